// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/tier/outline.h"

#include "base/mem.h"
#include "broker/storage/producers/producers.h"
#include "broker/storage/segment/index.h"

enum { ABORTED_BYTES = 34, STRIDE_MIN = 64 * 1024 };

static void take_marks(struct ktier_outline *o, const struct ktier_record *segment,
                       struct slice index)
{
    uint64_t size = (uint64_t)segment->size, stride = size / KTIER_MARKS_MAX + 1, at = 0;
    stride = stride > STRIDE_MIN ? stride : STRIDE_MIN;
    if (!plog_index_is_sound(index, size)) {
        return;
    }
    o->marks = mem_alloc((size / stride + 1) * sizeof(*o->marks));
    for (size_t i = 0; i < index.n; i += PLOG_INDEX_ENTRY) {
        struct ktier_mark m = {segment->start + be32_get(index.p + i), be32_get(index.p + i + 4)};
        if (m.at - at >= stride) {
            o->marks[o->marks_n++] = m;
            at = m.at;
        }
    }
}

void ktier_outline_add(struct ktier_outline *o, struct ktier_aborted a)
{
    mem_grow((void **)&o->aborted, &o->aborted_cap, o->aborted_n + 1, sizeof(*o->aborted));
    o->aborted[o->aborted_n++] = a;
}

static enum err take_aborted(struct ktier_outline *o, const struct ktier_record *segment,
                             struct slice index)
{
    struct kin in = kin_of(index);
    int64_t lowest = segment->start;
    if (index.n % ABORTED_BYTES) {
        return ERR_CORRUPT;
    }
    while (kin_left(&in)) {
        int16_t version = kin_i16(&in);
        struct ktier_aborted a = {.producer_id = kin_i64(&in)};
        a.first = kin_i64(&in);
        a.last = kin_i64(&in);
        a.stable = kin_i64(&in);
        if (version || a.first < 0 || a.first > a.last || a.last < lowest ||
            a.last > segment->last) {
            return ERR_CORRUPT;
        }
        lowest = a.last;
        ktier_outline_add(o, a);
    }
    return ERR_OK;
}

static int64_t find_open(struct slice snapshot, uint64_t seed)
{
    struct plog_producers state = {.seed = seed};
    int64_t open = plog_producers_decode(&state, snapshot) ? 0 : plog_producers_open_txn(&state);
    plog_producers_fini(&state);
    return open >= 0 ? open : INT64_MAX;
}

enum err ktier_outline_init(struct ktier_outline *o, const struct ktier_record *segment,
                            const struct slice parts[KTIER_INDEX_KINDS], uint64_t seed)
{
    *o = (struct ktier_outline){.open_from = find_open(parts[KTIER_PRODUCERS], seed)};
    take_marks(o, segment, parts[KTIER_OFFSETS]);
    enum err e = take_aborted(o, segment, parts[KTIER_ABORTS]);
    if (e) {
        ktier_outline_fini(o);
    }
    return e;
}

void ktier_outline_fini(struct ktier_outline *o)
{
    mem_free(o->marks);
    mem_free(o->aborted);
    *o = (struct ktier_outline){0};
}

size_t ktier_outline_bytes(const struct ktier_outline *o)
{
    return o->marks_n * sizeof(*o->marks) + o->aborted_cap * sizeof(*o->aborted);
}

const struct ktier_mark *ktier_outline_find(const struct ktier_outline *o, int64_t offset)
{
    size_t n = o->marks_n;
    while (n && o->marks[n - 1].last > offset) {
        n--;
    }
    return n ? &o->marks[n - 1] : NULL;
}

int64_t ktier_outline_bound(const struct ktier_outline *o, uint64_t at)
{
    for (size_t i = 0; i < o->marks_n; i++) {
        if (o->marks[i].at >= at) {
            return o->marks[i].last;
        }
    }
    return INT64_MAX;
}

size_t ktier_outline_first_aborted(const struct ktier_outline *o, int64_t offset)
{
    size_t low = 0, high = o->aborted_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (o->aborted[middle].last < offset) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}
