// SPDX-License-Identifier: Apache-2.0
//
// Responses with lists of names or paths, whose order the server may choose.
#include <stdlib.h>

#include "sim/model.h"
#include "wire/jute.h"

struct row {
    struct slice name, stat, data;
};

// Reads a vector of names. NULL: it is malformed.
static struct row *get_names(struct jute_in *in, int32_t *n, struct arena *a)
{
    *n = jute_get_count(in, 4);
    if (in->err || *n < 0) {
        return NULL;
    }
    struct row *rows = arena_zalloc(a, (size_t)*n * sizeof(*rows) + 1);
    for (int32_t i = 0; i < *n; i++) {
        rows[i].name = jute_get_bytes(in);
    }
    return in->err ? NULL : rows;
}

static struct slice get_stat(struct jute_in *in)
{
    const uint8_t *begin = in->p;
    struct node_stat stat;
    jute_get_record(in, &record_node_stat, &stat, NULL);
    return slice_of(begin, (size_t)(in->p - begin));
}

// Reads the stats and the data of a response to listDetails. False: they do not match the names.
static bool get_details(struct jute_in *in, const struct ask *q, struct row *rows, int32_t n)
{
    bool fits = jute_get_int(in) == (q->with_stat ? n : 0);
    for (int32_t i = 0; i < n && q->with_stat; i++) {
        rows[i].stat = get_stat(in);
    }
    fits &= jute_get_int(in) == (q->with_data ? n : 0);
    for (int32_t i = 0; i < n && q->with_data; i++) {
        rows[i].data = jute_get_bytes(in);
    }
    return fits && !in->err;
}

static void put_details(struct buf *b, const struct ask *q, const struct row *rows, int32_t n)
{
    buf_put_i32(b, q->with_stat ? n : 0);
    for (int32_t i = 0; i < n && q->with_stat; i++) {
        buf_put_slice(b, rows[i].stat);
    }
    buf_put_i32(b, q->with_data ? n : 0);
    for (int32_t i = 0; i < n && q->with_data; i++) {
        jute_put_bytes(b, rows[i].data);
    }
}

static int by_name(const void *a, const void *b)
{
    return model_compare(((const struct row *)a)->name, ((const struct row *)b)->name);
}

static bool begins_with_names(int32_t type)
{
    return type == OP_GET_CHILDREN || type == OP_GET_CHILDREN2 || type == OP_GET_EPHEMERALS ||
           type == OP_FILTERED_LIST || type == OP_LIST_DETAILS || type == OP_FIRST_PAGE;
}

struct slice lists_sorted(const struct ask *q, struct slice body, struct arena *a)
{
    int32_t n;
    struct jute_in in = jute_in(body, SIZE_MAX);
    struct row *rows = begins_with_names(q->type) ? get_names(&in, &n, a) : NULL;
    bool details = rows && q->type == OP_LIST_DETAILS;
    struct slice parent = details ? get_stat(&in) : SLICE_NULL;
    if (!rows || (details && !get_details(&in, q, rows, n))) {
        return body;
    }
    qsort(rows, (size_t)n, sizeof(*rows), by_name);
    struct buf b = {0};
    buf_put_i32(&b, n);
    for (int32_t i = 0; i < n; i++) {
        buf_put_i32(&b, (int32_t)rows[i].name.n);
        buf_put_slice(&b, rows[i].name);
    }
    if (details) {
        buf_put_slice(&b, parent);
        put_details(&b, q, rows, n);
    }
    buf_put(&b, in.p, jute_left(&in));
    struct slice sorted = arena_copy(a, buf_slice(&b));
    buf_fini(&b);
    return sorted;
}

static bool has(const struct row *rows, int32_t n, struct slice name)
{
    for (int32_t i = 0; i < n; i++) {
        if (model_compare(rows[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

bool lists_is_subtree(const struct ask *q, struct slice body, struct slice all, struct arena *a)
{
    int32_t n, all_n;
    struct jute_in in = jute_in(body, SIZE_MAX), all_in = jute_in(all, SIZE_MAX);
    const struct row *rows = get_names(&in, &n, a), *all_rows = get_names(&all_in, &all_n, a);
    bool right = rows && all_rows && !jute_left(&in) &&
                 n == ((uint32_t)all_n < (uint32_t)q->limit ? all_n : q->limit);
    for (int32_t i = 0; i < n && right; i++) {
        struct slice path = rows[i].name, parent = model_parent(path);
        right = has(all_rows, all_n, path) && !has(rows, i, path) &&
                (slice_eq(parent, q->path) || has(rows, i, parent));
    }
    return right;
}
