// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/holes.h"

#include "base/mem.h"
#include "broker/storage/log/log.h"

static size_t count_before(const struct plog_holes *h, int64_t offset)
{
    size_t i = 0;
    while (i < h->n && h->v[i].to <= offset) {
        i++;
    }
    return i;
}

// Puts one hole in the place of those from `first` to below `after`.
static void replace(struct plog_holes *h, size_t first, size_t after, struct plog_hole hole)
{
    size_t added = hole.from < hole.to;
    mem_grow((void **)&h->v, &h->cap, h->n + 1, sizeof(*h->v));
    memmove(h->v + first + added, h->v + after, (h->n - after) * sizeof(*h->v));
    h->n = h->n + added - (after - first);
    if (added) {
        h->v[first] = hole;
    }
}

void plog_holes_add(struct plog_holes *h, int64_t from, int64_t to)
{
    if (from >= to) {
        return;
    }
    size_t first = count_before(h, from - 1), after = first;
    while (after < h->n && h->v[after].from <= to) {
        after++;
    }
    if (first == after && h->n >= PLOG_HOLES_MAX) {
        first -= first > 0;
        after = first + 1;
    }
    if (first < after) {
        from = h->v[first].from < from ? h->v[first].from : from;
        to = h->v[after - 1].to > to ? h->v[after - 1].to : to;
    }
    replace(h, first, after, (struct plog_hole){from, to});
}

void plog_holes_remove(struct plog_holes *h, int64_t from, int64_t to)
{
    size_t first = count_before(h, from), after = first;
    while (after < h->n && h->v[after].from < to) {
        after++;
    }
    if (first < after) {
        struct plog_hole head = {h->v[first].from, from}, tail = {to, h->v[after - 1].to};
        replace(h, first, after, head);
        plog_holes_add(h, tail.from, tail.to);
    }
}

const struct plog_hole *plog_holes_find(const struct plog_holes *h, int64_t offset)
{
    size_t i = count_before(h, offset);
    return i < h->n ? &h->v[i] : NULL;
}

bool plog_limit_to_hole(const struct plog *log, int64_t offset, int64_t *limit)
{
    const struct plog_hole *hole = plog_holes_find(&log->holes, offset);
    if (!hole || offset < plog_local_start(log) || offset >= *limit) {
        return true;
    }
    *limit = hole->from < *limit ? hole->from : *limit;
    return offset < hole->from;
}

int64_t plog_next_damage(const struct plog *log, int64_t offset)
{
    offset = offset > plog_local_start(log) ? offset : plog_local_start(log);
    const struct plog_hole *hole = plog_holes_find(&log->holes, offset);
    int64_t first = hole ? hole->from : INT64_MAX;
    if (log->damaged_from < log->damaged_to && offset < log->damaged_to &&
        log->damaged_from < first) {
        first = log->damaged_from;
    }
    first = first > offset ? first : offset;
    return first < log->end ? first : -1;
}
