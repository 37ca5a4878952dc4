// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/controller/list.h"

#include <string.h>

#include "base/mem.h"
#include "broker/base/update.h"

struct klist *klist_new(const int32_t *id, int32_t n)
{
    if (n <= 0) {
        return NULL;
    }
    struct klist *l = mem_alloc(sizeof(*l) + (size_t)n * sizeof(*id));
    l->n = n;
    memcpy(l->id, id, (size_t)n * sizeof(*id));
    return l;
}

void klist_free(struct klist **l)
{
    mem_free(*l);
    *l = NULL;
}

int32_t klist_n(const struct klist *l)
{
    return l ? l->n : 0;
}

bool klist_has(const struct klist *l, int32_t id)
{
    return l && kcluster_ids_have(l->id, l->n, id);
}

bool klist_are(const struct klist *l, const int32_t *id, int32_t n)
{
    return klist_n(l) == n && (n == 0 || memcmp(l->id, id, (size_t)n * sizeof(*id)) == 0);
}

bool klist_eq(const struct klist *a, const struct klist *b)
{
    return klist_are(a, b ? b->id : NULL, klist_n(b));
}

bool klist_match(const struct klist *a, const struct klist *b)
{
    for (int32_t i = 0; i < klist_n(a); i++) {
        if (!klist_has(b, a->id[i])) {
            return false;
        }
    }
    return klist_n(a) == klist_n(b);
}

struct klist *klist_without(const struct klist *a, const struct klist *b)
{
    struct klist *l = a ? klist_new(a->id, a->n) : NULL;
    int32_t n = 0;
    for (int32_t i = 0; i < klist_n(a); i++) {
        if (!klist_has(b, a->id[i])) {
            l->id[n++] = a->id[i];
        }
    }
    if (l && n == 0) {
        klist_free(&l);
    } else if (l) {
        l->n = n;
    }
    return l;
}

struct klist *klist_with(const struct klist *a, const struct klist *b)
{
    struct klist *more = klist_without(b, a);
    int32_t n = klist_n(a);
    if (!more || !n) {
        return more ? more : klist_new(a ? a->id : NULL, n);
    }
    struct klist *l = mem_alloc(sizeof(*l) + (size_t)(n + more->n) * sizeof(l->id[0]));
    l->n = n + more->n;
    memcpy(l->id, a->id, (size_t)n * sizeof(l->id[0]));
    memcpy(l->id + n, more->id, (size_t)more->n * sizeof(l->id[0]));
    klist_free(&more);
    return l;
}
