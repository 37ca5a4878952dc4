// SPDX-License-Identifier: Apache-2.0
#include "broker/base/indexes.h"

#include <stdlib.h>

#include "base/mem.h"

static int compare(const void *x, const void *y)
{
    int32_t a = *(const int32_t *)x, b = *(const int32_t *)y;
    return (a > b) - (a < b);
}

static void drop_duplicates(struct kindexes *s)
{
    if (s->n < 2) {
        return;
    }
    qsort(s->v, s->n, sizeof(*s->v), compare);
    size_t n = 1;
    for (size_t i = 1; i < s->n; i++) {
        if (s->v[i] != s->v[n - 1]) {
            s->v[n++] = s->v[i];
        }
    }
    s->n = n;
}

void kindexes_put(struct kindexes *s, int32_t index)
{
    if (s->n == s->cap) {
        drop_duplicates(s);
        mem_grow((void **)&s->v, &s->cap, s->n ? 2 * s->n : 1, sizeof(*s->v));
    }
    s->v[s->n++] = index;
}

struct kindexes kindexes_take(struct kindexes *s)
{
    struct kindexes all = *s;
    *s = (struct kindexes){0};
    drop_duplicates(&all);
    return all;
}

void kindexes_fini(struct kindexes *s)
{
    mem_free(s->v);
    *s = (struct kindexes){0};
}
