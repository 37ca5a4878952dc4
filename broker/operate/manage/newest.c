// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/newest.h"

#include <stdlib.h>

// A window has at least as many offsets as records, so this bounds the memory.
enum { WINDOWS_MAX = 1 << 20 };

// Timestamps need not rise. A record counts as no newer than those behind it, so the chosen records
// of a partition are always its last ones.
struct knewest_record {
    int64_t offset, ms;
    int64_t behind; // how many records of the partition follow it
    int32_t partition;
};

void knewest_put(struct knewest *s, int32_t i, int64_t offset, int64_t timestamp)
{
    if (s->records_n == s->cap) {
        s->cap = s->cap * 2 + 64;
        void *larger = arena_alloc(s->mem, s->cap * sizeof(*s->records));
        s->records =
            s->records ? memcpy(larger, s->records, s->records_n * sizeof(*s->records)) : larger;
    }
    s->records[s->records_n++] = (struct knewest_record){offset, timestamp, 0, i};
}

static int newest_first(const void *left, const void *right)
{
    const struct knewest_record *a = left, *b = right;
    return a->ms != b->ms           ? (a->ms > b->ms ? -1 : 1)
           : a->behind != b->behind ? (a->behind < b->behind ? -1 : 1)
                                    : b->partition - a->partition;
}

static void choose(struct knewest *s)
{
    for (size_t i = s->records_n; i-- > s->chosen_n;) {
        struct knewest_record *r = &s->records[i];
        struct knewest_partition *p = &s->v[r->partition];
        r->ms = p->oldest_ms = p->seen && p->oldest_ms < r->ms ? p->oldest_ms : r->ms;
        r->behind = p->seen++;
    }
    if (s->records_n > 1) {
        qsort(s->records, s->records_n, sizeof(*s->records), newest_first);
    }
    s->chosen_n = s->records_n =
        s->records_n < (size_t)s->wanted ? s->records_n : (size_t)s->wanted;
    for (int32_t i = 0; i < s->n; i++) {
        s->v[i].first = s->v[i].end;
        s->v[i].chosen = 0;
    }
    for (size_t i = 0; i < s->chosen_n; i++) {
        struct knewest_partition *p = &s->v[s->records[i].partition];
        p->first = s->records[i].offset;
        p->chosen++;
    }
}

bool knewest_step(struct knewest *s)
{
    choose(s);
    bool is_first = s->window == 0, goes_on = false;
    s->window = is_first                         ? s->wanted / s->n + 1
                : s->window < WINDOWS_MAX / s->n ? s->window * 2
                                                 : s->window;
    for (int32_t i = 0; i < s->n; i++) {
        struct knewest_partition *p = &s->v[i];
        p->to = p->from = is_first ? p->end : p->from;
        if (p->chosen == p->seen && p->chosen < s->wanted && p->to > p->start) {
            p->from = p->to - p->start > s->window ? p->to - s->window : p->start;
            goes_on = true;
        }
    }
    return goes_on;
}
