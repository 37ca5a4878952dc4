// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/holes.h"

#include "base/crc32c.h"
#include "base/mem.h"
#include "broker/storage/files/checkpoint.h"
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

// ---- the file

void plog_holes_load(struct plog *log, struct plog_holes *stored)
{
    struct buf text = {0};
    struct plog_lines in = {0};
    enum err e = plog_lines_load(log->env, log->path, PLOG_HOLES_FILE, &text);
    e = e ? e : plog_lines_begin(&in, buf_slice(&text));
    for (int64_t from, to; !e && in.left && !(e = plog_lines_next(&in, NULL, &from, &to));) {
        plog_holes_add(stored, from, to);
    }
    if (e) {
        log_warn(&log->env->log, "%s/" PLOG_HOLES_FILE " cannot be read: %s", log->path,
                 err_text(e));
    }
    log->holes.has_file = true;
    log->holes.file_sum = crc32c(0, buf_slice(&text));
    buf_fini(&text);
}

void plog_holes_save(struct plog *log)
{
    struct plog_holes *h = &log->holes;
    plog_holes_remove(h, 0, plog_local_start(log));
    if (!h->n) {
        h->has_file = h->has_file && plog_small_remove(log->env, log->path, PLOG_HOLES_FILE);
        return;
    }
    struct buf text = {0};
    buf_fmt(&text, "0\n%zu\n", h->n);
    for (size_t i = 0; i < h->n; i++) {
        buf_fmt(&text, "%lld %lld\n", (long long)h->v[i].from, (long long)h->v[i].to);
    }
    plog_lines_seal(&text);
    uint32_t sum = crc32c(0, buf_slice(&text));
    if ((!h->has_file || sum != h->file_sum) &&
        !plog_small_replace(log->env, log->path, PLOG_HOLES_FILE, buf_slice(&text))) {
        h->has_file = true;
        h->file_sum = sum;
    }
    buf_fini(&text);
}
