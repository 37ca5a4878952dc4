// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/share_state/batches.h"

#include "broker/coordination/share_state/request.h"

static int32_t rank(const struct share_state_batch *b)
{
    return b->delivery_count * 256 + b->delivery_state;
}

static void append(struct kshare_batches *to, struct share_state_batch b)
{
    struct share_state_batch *last = to->n ? &to->v[to->n - 1] : NULL;
    if (last && last->last_offset == b.first_offset - 1 && rank(last) == rank(&b)) {
        last->last_offset = b.last_offset;
    } else {
        to->v[to->n++] = b;
    }
}

// Drops what lies before `at` from the front of *list. Returns false if nothing is left, and else
// the rest of the first batch.
static bool peek(struct kshare_batches *list, int64_t at, struct share_state_batch *rest)
{
    while (list->n && list->v->last_offset < at) {
        list->v++;
        list->n--;
    }
    if (list->n) {
        *rest = *list->v;
        rest->first_offset = rest->first_offset > at ? rest->first_offset : at;
    }
    return list->n > 0;
}

// Returns the first range of x and y in which the winner stays the same. x does not begin later.
static struct share_state_batch first_range(struct share_state_batch x, struct share_state_batch y)
{
    bool overlap = x.first_offset == y.first_offset;
    int64_t limit = overlap ? y.last_offset : y.first_offset - 1;
    struct share_state_batch range = overlap && rank(&y) > rank(&x) ? y : x;
    range.last_offset = x.last_offset < limit ? x.last_offset : limit;
    return range;
}

struct kshare_batches kshare_batches_merge(struct arena *mem, struct kshare_batches a,
                                           struct kshare_batches b, int64_t start)
{
    struct kshare_batches all = {arena_alloc(mem, 2 * (size_t)(a.n + b.n) * sizeof(*all.v)), 0};
    for (int64_t at = start > 0 ? start : 0;;) {
        struct share_state_batch x = {0}, y = {0};
        bool has_x = peek(&a, at, &x), has_y = peek(&b, at, &y);
        if (!has_x && !has_y) {
            return all;
        }
        struct share_state_batch range = !has_y                             ? x
                                         : !has_x                           ? y
                                         : x.first_offset <= y.first_offset ? first_range(x, y)
                                                                            : first_range(y, x);
        append(&all, range);
        if (range.last_offset == INT64_MAX) {
            return all;
        }
        at = range.last_offset + 1;
    }
}

// A share partition sends its batches in order, so one pass usually does it.
struct kshare_batches kshare_batches_of(struct arena *mem, const struct share_state_batch *v,
                                        int32_t n)
{
    bool is_sorted = true;
    for (int32_t i = 1; i < n && is_sorted; i++) {
        is_sorted = v[i - 1].first_offset <= v[i - 1].last_offset &&
                    v[i - 1].last_offset < v[i].first_offset;
    }
    if (!is_sorted) {
        struct kshare_batches front = kshare_batches_of(mem, v, n / 2);
        return kshare_batches_merge(mem, front, kshare_batches_of(mem, v + n / 2, n - n / 2), 0);
    }
    struct kshare_batches all = {arena_alloc(mem, (size_t)n * sizeof(*v)), 0};
    for (int32_t i = 0; i < n; i++) {
        struct share_state_batch b = v[i];
        b.first_offset = b.first_offset > 0 ? b.first_offset : 0;
        if (b.first_offset <= b.last_offset) {
            append(&all, b);
        }
    }
    return all;
}

struct kshare_batches kshare_batches_below(struct arena *mem, struct kshare_batches a, int64_t end)
{
    struct kshare_batches kept = {arena_alloc(mem, (size_t)a.n * sizeof(*a.v)), 0};
    for (; kept.n < a.n && a.v[kept.n].first_offset < end; kept.n++) {
        struct share_state_batch b = a.v[kept.n];
        b.last_offset = b.last_offset < end ? b.last_offset : end - 1;
        kept.v[kept.n] = b;
    }
    return kept;
}

int32_t kshare_batches_complete(struct kshare_batches a)
{
    int64_t n = 0;
    for (int32_t i = 0; i < a.n; i++) {
        int8_t state = a.v[i].delivery_state;
        bool is_done = state == KSHARE_ACKNOWLEDGED || state == KSHARE_ARCHIVED;
        n += is_done ? a.v[i].last_offset - a.v[i].first_offset + 1 : 0;
    }
    return n < INT32_MAX ? (int32_t)n : INT32_MAX;
}
