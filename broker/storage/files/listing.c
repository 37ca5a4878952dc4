// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/files/listing.h"

#include <stdlib.h>

#include "base/mem.h"

static void add(void *ctx, const char *name, uint64_t size)
{
    struct plog_listing *l = ctx;
    struct plog_name n;
    if (plog_name_parse(name, &n)) {
        mem_grow((void **)&l->v, &l->cap, l->n + 1, sizeof(*l->v));
        l->v[l->n++] = (struct plog_listed){n, size};
    } else {
        buf_put(&l->others, name, strlen(name) + 1);
    }
}

static int by_offset(const void *a, const void *b)
{
    const struct plog_name *x = &((const struct plog_listed *)a)->name;
    const struct plog_name *y = &((const struct plog_listed *)b)->name;
    if (x->offset != y->offset) {
        return x->offset < y->offset ? -1 : 1;
    }
    return x->kind != y->kind ? (int)x->kind - (int)y->kind : (int)x->stage - (int)y->stage;
}

enum err plog_listing_read(struct plog_listing *l, struct env *env, const char *dir)
{
    l->n = 0;
    buf_clear(&l->others);
    enum err e = env->ops->list(env, dir, add, l);
    if (l->n) {
        qsort(l->v, l->n, sizeof(*l->v), by_offset);
    }
    return e;
}

const char *plog_listing_next_other(const struct plog_listing *l, size_t *at)
{
    const char *name = *at < l->others.n ? (const char *)l->others.p + *at : NULL;
    *at += name ? strlen(name) + 1 : 0;
    return name;
}

bool plog_listing_has_other(const struct plog_listing *l, const char *name)
{
    size_t at = 0;
    for (const char *other; (other = plog_listing_next_other(l, &at));) {
        if (strcmp(other, name) == 0) {
            return true;
        }
    }
    return false;
}

void plog_listing_fini(struct plog_listing *l)
{
    mem_free(l->v);
    buf_fini(&l->others);
    *l = (struct plog_listing){0};
}

enum err plog_listed_remove(struct env *env, const char *dir, const struct plog_name *name)
{
    char text[PLOG_NAME_MAX];
    plog_name_fmt(text, name->offset, name->kind, name->stage);
    return plog_small_remove(env, dir, text);
}
