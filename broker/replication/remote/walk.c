// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/walk.h"

#include <stdio.h>

enum { READ_MIN = 64 * 1024, READ_MAX = 1024 * 1024, BATCH_MAX = 256 * 1024 * 1024 };

void kremote_walk_init(struct kremote_walk *w, struct kbucket_call *c, const char *name,
                       const struct ktier_manifest *m, uint64_t position)
{
    *w = (struct kremote_walk){.call = c, .name = name, .manifest = m, .step = READ_MIN};
    w->used = m->chunk_ends ? (size_t)(position % m->chunk_bytes) : 0;
    w->at = position - w->used;
}

void kremote_walk_fini(struct kremote_walk *w)
{
    buf_fini(&w->bytes);
}

bool kremote_walk_has_more(const struct kremote_walk *w)
{
    return w->at + w->used < (uint64_t)w->manifest->segment.size;
}

// Drops the batches that were seen, and reads on.
static enum err read_more(struct kremote_walk *w)
{
    const struct ktier_manifest *m = w->manifest;
    size_t seen = w->used < w->bytes.n ? w->used : w->bytes.n;
    if (seen) {
        memmove(w->bytes.p, w->bytes.p + seen, w->bytes.n - seen);
    }
    w->bytes.n -= seen;
    w->used -= seen;
    w->at += seen;
    uint64_t at = w->at + w->bytes.n, left = (uint64_t)m->segment.size - at;
    size_t n = m->chunk_ends ? m->chunk_bytes : w->step;
    n = left < n ? (size_t)left : n;
    w->step = w->step < READ_MAX ? 2 * w->step : w->step;
    return kobjects_get_log(w->call, w->name, m, at, buf_reserve(&w->bytes, n), n);
}

enum err kremote_walk_next(struct kremote_walk *w, struct kbatch *b)
{
    const struct ktier_record *segment = &w->manifest->segment;
    enum err e;
    for (;;) {
        struct slice rest =
            w->used < w->bytes.n ? slice_skip(buf_slice(&w->bytes), w->used) : SLICE_LIT("");
        e = kbatch_next(&rest, b);
        if (e != ERR_CUT || w->at + w->bytes.n >= (uint64_t)segment->size || rest.n >= BATCH_MAX) {
            break;
        }
        if ((e = read_more(w))) {
            return e;
        }
    }
    if (e || !kbatch_crc_is_valid(b) || b->base_offset < segment->start ||
        kbatch_last_offset(b) > segment->last) {
        snprintf(w->call->why, sizeof(w->call->why),
                 "%s" KTIER_LOG " in %s has a damaged batch at position %llu", w->name,
                 kbucket_name(w->call->bucket), (unsigned long long)w->at + w->used);
        return ERR_CORRUPT;
    }
    w->used += b->bytes.n;
    return ERR_OK;
}
