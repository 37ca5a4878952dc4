// SPDX-License-Identifier: Apache-2.0
//
// Open addressing with linear probing; deletion moves later entries back, so no mark stays behind.
#include "broker/base/names.h"

#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/must.h"

enum { SLOTS_MIN = 16 };

void knames_init(struct knames *t, uint64_t seed)
{
    *t = (struct knames){.seed = seed, .slots_n = SLOTS_MIN};
    t->slots = mem_zalloc(SLOTS_MIN * sizeof(struct kname *));
}

void knames_fini(struct knames *t)
{
    mem_free(t->slots);
    *t = (struct knames){0};
}

static size_t next(const struct knames *t, size_t i)
{
    return (i + 1) & (t->slots_n - 1);
}

static size_t home(const struct knames *t, const struct kname *x)
{
    return x->hash & (t->slots_n - 1);
}

static void insert(struct knames *t, struct kname *x)
{
    size_t i = home(t, x);
    while (t->slots[i]) {
        i = next(t, i);
    }
    t->slots[i] = x;
}

void knames_put(struct knames *t, struct kname *x)
{
    must(!knames_get(t, x->name));
    if (++t->n > t->slots_n / 2) {
        struct kname **old = t->slots;
        size_t old_n = t->slots_n;
        t->slots_n *= 2;
        t->slots = mem_zalloc(t->slots_n * sizeof(struct kname *));
        for (size_t i = 0; i < old_n; i++) {
            if (old[i]) {
                insert(t, old[i]);
            }
        }
        mem_free(old);
    }
    x->hash = hash_bytes(t->seed, x->name);
    insert(t, x);
}

void knames_del(struct knames *t, struct kname *x)
{
    size_t hole = home(t, x);
    while (t->slots[hole] != x) {
        must(t->slots[hole]);
        hole = next(t, hole);
    }
    t->n--;
    // A search stops at the first free slot, so none may lie between an entry and its home slot.
    for (size_t i = next(t, hole); t->slots[i]; i = next(t, i)) {
        size_t from_home = (i - home(t, t->slots[i])) & (t->slots_n - 1);
        if (from_home >= ((i - hole) & (t->slots_n - 1))) {
            t->slots[hole] = t->slots[i];
            hole = i;
        }
    }
    t->slots[hole] = NULL;
}

struct kname *knames_get(const struct knames *t, struct slice name)
{
    uint64_t hash = hash_bytes(t->seed, name);
    for (size_t i = hash & (t->slots_n - 1); t->slots[i]; i = next(t, i)) {
        if (t->slots[i]->hash == hash && slice_eq(t->slots[i]->name, name)) {
            return t->slots[i];
        }
    }
    return NULL;
}

struct kname *knames_next(const struct knames *t, size_t *i)
{
    while (*i < t->slots_n) {
        struct kname *x = t->slots[(*i)++];
        if (x) {
            return x;
        }
    }
    return NULL;
}

int kname_compare(struct slice a, struct slice b)
{
    size_t n = a.n < b.n ? a.n : b.n;
    int order = n ? memcmp(a.p, b.p, n) : 0;
    return order ? order : (a.n > b.n) - (a.n < b.n);
}

static int compare(const void *x, const void *y)
{
    return kname_compare((*(struct kname *const *)x)->name, (*(struct kname *const *)y)->name);
}

struct kname **knames_sorted(const struct knames *t, struct arena *a)
{
    struct kname **all = arena_alloc(a, (t->n + 1) * sizeof(*all));
    size_t n = 0, i = 0;
    for (struct kname *x; (x = knames_next(t, &i));) {
        all[n++] = x;
    }
    qsort(all, n, sizeof(*all), compare);
    return all;
}
