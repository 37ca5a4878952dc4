// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/lookup.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/objects.h"
#include "broker/replication/remote/remote.h"

enum { READ_MIN = 64 * 1024, READ_MAX = 1024 * 1024, BATCH_MAX = 256 * 1024 * 1024 };

// ---- life

static void on_done(struct ktransfer *t)
{
    struct klookup *x = (struct klookup *)t;
    kremote_on_read(x->remote, t, &x->segment, x->is_for_follower);
    if (x->done) {
        x->done(x);
    }
    plog_epochs_fini(&x->epochs);
    buf_fini(&x->producers);
    arena_fini(&x->mem);
    mem_free(x);
}

static struct klookup *begin(struct klookup options, const struct ktier_partition *of,
                             const struct ktier_segment *s, enum err (*run)(struct ktransfer *t))
{
    struct klookup *x = mem_alloc(sizeof(*x));
    *x = options;
    x->segment = kremote_record_of(of, s, &x->mem);
    x->name = ktier_segment_name(&x->mem, x->remote->conf->prefix, &x->segment);
    x->transfer = (struct ktransfer){.kind = KTRANSFER_READ, .run = run, .done = on_done};
    ktransfer_begin(&x->remote->transfers, &x->transfer);
    return x;
}

void klookup_cancel(struct klookup **x)
{
    if (*x) {
        (*x)->done = NULL;
        ktransfer_cancel(&(*x)->transfer);
        *x = NULL;
    }
}

// ---- a time

// A walk over the batches of a segment. `bytes` has those from `at` on.
struct walk {
    struct klookup *of;
    struct ktier_manifest manifest;
    struct buf bytes;
    uint64_t at;
    size_t used, step;
};

// Returns where to begin. A wrong index only makes that too early, or shows as damage.
static uint64_t position_of(const struct klookup *x, const struct slice parts[KTIER_INDEX_KINDS])
{
    struct plog_index times = {.bytes = parts[KTIER_TIMES], .size = parts[KTIER_TIMES].n};
    struct plog_index offsets = {.bytes = parts[KTIER_OFFSETS], .size = parts[KTIER_OFFSETS].n};
    struct plog_time t = {-1, -1};
    uint64_t at = 0;
    if (!plog_timeindex_is_sound(times.bytes) ||
        plog_index_find_time(&times, x->segment.start, x->ms - 1, &t)) {
        t.offset = -1;
    }
    int64_t offset = t.offset > x->from ? t.offset : x->from;
    bool is_sound = plog_index_is_sound(offsets.bytes, (uint64_t)x->segment.size);
    return is_sound && !plog_index_find(&offsets, x->segment.start, offset, &at) ? at : 0;
}

// Drops the batches that were seen, and reads on.
static enum err read_more(struct walk *w)
{
    const struct ktier_manifest *m = &w->manifest;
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
    return kobjects_get_log(&w->of->transfer.call, w->of->name, m, at, buf_reserve(&w->bytes, n),
                            n);
}

static enum err scan(struct walk *w)
{
    struct klookup *x = w->of;
    uint64_t size = (uint64_t)x->segment.size;
    while (w->at + w->used < size) {
        struct slice rest =
            w->used < w->bytes.n ? slice_skip(buf_slice(&w->bytes), w->used) : SLICE_LIT("");
        struct kbatch b;
        enum err e = kbatch_next(&rest, &b);
        if (e == ERR_CUT && w->at + w->bytes.n < size && rest.n < BATCH_MAX) {
            if ((e = read_more(w))) {
                return e;
            }
            continue;
        }
        if (e || !kbatch_crc_is_valid(&b) || b.base_offset < x->segment.start ||
            kbatch_last_offset(&b) > x->segment.last) {
            snprintf(x->transfer.call.why, sizeof(x->transfer.call.why),
                     "%s" KTIER_LOG " in %s has a damaged batch at position %llu", x->name,
                     kbucket_name(x->transfer.call.bucket), (unsigned long long)w->at + w->used);
            return ERR_CORRUPT;
        }
        kbatch_guess_time(&b);
        if (b.base_offset >= x->end ||
            (b.max_timestamp >= x->ms && kbatch_last_offset(&b) >= x->from &&
             plog_find_record(&b, x->ms, x->from, &x->found))) {
            break;
        }
        w->used += b.bytes.n;
    }
    return ERR_OK;
}

static enum err find_time(struct ktransfer *t)
{
    struct klookup *x = (struct klookup *)t;
    struct walk w = {.of = x, .step = READ_MIN};
    struct slice parts[KTIER_INDEX_KINDS];
    struct buf indexes = {0};
    enum err e =
        kremote_get_indexes(&t->call, x->name, &x->segment, &x->mem, &w.manifest, &indexes, parts);
    if (!e) {
        w.at = position_of(x, parts);
        w.used = w.manifest.chunk_ends ? (size_t)(w.at % w.manifest.chunk_bytes) : 0;
        w.at -= w.used;
    }
    buf_fini(&indexes);
    e = e ? e : scan(&w);
    buf_fini(&w.bytes);
    return e;
}

struct klookup *klookup_time(struct kremote *r, const struct ktier_partition *of,
                             const struct ktier_segment *s, int64_t ms, int64_t from, int64_t end)
{
    struct klookup x = {.remote = r, .ms = ms, .from = from, .end = end, .found = {-1, -1, -1}};
    return begin(x, of, s, find_time);
}

// ---- the state at the end

static enum err get_state(struct ktransfer *t)
{
    struct klookup *x = (struct klookup *)t;
    struct ktier_manifest manifest;
    struct slice parts[KTIER_INDEX_KINDS];
    struct buf indexes = {0};
    enum err e =
        kremote_get_indexes(&t->call, x->name, &x->segment, &x->mem, &manifest, &indexes, parts);
    if (!e && (e = plog_epochs_parse(&x->epochs, parts[KTIER_EPOCHS]))) {
        snprintf(t->call.why, sizeof(t->call.why), "%s" KTIER_INDEXES " has damaged leader epochs",
                 x->name);
    }
    if (!e) {
        buf_put_slice(&x->producers, parts[KTIER_PRODUCERS]);
    }
    buf_fini(&indexes);
    return e;
}

struct klookup *klookup_state(struct kremote *r, const struct ktier_partition *of,
                              const struct ktier_segment *s)
{
    return begin((struct klookup){.remote = r, .is_for_follower = true}, of, s, get_state);
}
