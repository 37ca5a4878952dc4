// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/lookup.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/remote.h"
#include "broker/replication/remote/walk.h"
#include "broker/storage/producers/producers.h"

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

static enum err scan(struct klookup *x, const struct ktier_manifest *m, uint64_t position)
{
    struct kremote_walk w;
    struct kbatch b;
    enum err e = ERR_OK;
    kremote_walk_init(&w, &x->transfer.call, x->name, m, position);
    while (kremote_walk_has_more(&w) && !(e = kremote_walk_next(&w, &b))) {
        kbatch_guess_time(&b);
        if (b.base_offset >= x->end ||
            (b.max_timestamp >= x->ms && kbatch_last_offset(&b) >= x->from &&
             plog_find_record(&b, x->ms, x->from, &x->found))) {
            break;
        }
    }
    kremote_walk_fini(&w);
    return e;
}

static enum err find_time(struct ktransfer *t)
{
    struct klookup *x = (struct klookup *)t;
    struct ktier_manifest manifest;
    struct slice parts[KTIER_INDEX_KINDS];
    struct buf indexes = {0};
    enum err e =
        kremote_get_indexes(&t->call, x->name, &x->segment, &x->mem, &manifest, &indexes, parts);
    uint64_t position = e ? 0 : position_of(x, parts);
    buf_fini(&indexes);
    manifest.segment = x->segment; // the batches must have the offsets that are listed
    return e ? e : scan(x, &manifest, position);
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

// ---- the producers in the middle

static void note_batch(struct plog_producers *p, struct kbatch *b)
{
    struct plog_marker m =
        b->attributes & KBATCH_CONTROL ? plog_marker_of(b) : (struct plog_marker){0};
    kbatch_guess_time(b);
    plog_producers_note(p, b);
    if (m.is_marker) {
        plog_producers_end_txn(p, b, &m);
    } else if (m.forgets) {
        plog_producers_clear(p);
    }
}

static enum err replay(struct ktransfer *t)
{
    struct klookup *x = (struct klookup *)t;
    struct ktier_manifest manifest;
    struct plog_producers state = {.seed = x->remote->env->seed};
    if (x->producers.n && plog_producers_decode(&state, buf_slice(&x->producers))) {
        snprintf(t->call.why, sizeof(t->call.why), "the snapshot before %s is damaged", x->name);
        return ERR_CORRUPT;
    }
    struct slice parts[KTIER_INDEX_KINDS];
    struct buf indexes = {0};
    enum err e =
        kremote_get_indexes(&t->call, x->name, &x->segment, &x->mem, &manifest, &indexes, parts);
    buf_fini(&indexes);
    if (!e) {
        struct kremote_walk w;
        struct kbatch b;
        manifest.segment = x->segment;
        kremote_walk_init(&w, &t->call, x->name, &manifest, 0);
        while (kremote_walk_has_more(&w) && !(e = kremote_walk_next(&w, &b)) &&
               b.base_offset < x->end) {
            if (kbatch_last_offset(&b) >= x->end) {
                x->ends_early = true;
                x->end = b.base_offset > x->from ? b.base_offset : x->from;
                break;
            }
            if (kbatch_last_offset(&b) >= x->from) {
                note_batch(&state, &b);
            }
        }
        kremote_walk_fini(&w);
    }
    buf_clear(&x->producers);
    plog_producers_encode(&state, &x->producers);
    plog_producers_fini(&state);
    return e;
}

struct klookup *klookup_replay(struct kremote *r, const struct ktier_partition *of,
                               const struct ktier_segment *s, struct slice producers, int64_t from,
                               int64_t end)
{
    struct klookup x = {.remote = r, .is_for_follower = true, .from = from, .end = end};
    buf_put_slice(&x.producers, producers);
    return begin(x, of, s, replay);
}

struct klookup *klookup_producers(struct kremote *r, const struct ktier_partition *of,
                                  const struct ktier_list *list, const struct plog_epochs *epochs,
                                  struct slice producers, int64_t *at, int64_t end)
{
    const struct ktier_segment *base = NULL;
    int64_t from = *at, reach;
    for (const struct ktier_segment *s = list->v; s < list->v + list->n; s++) {
        if (s->state == KTIER_COPIED && s->end > *at && s->end <= end &&
            ktier_segment_valid_end(s, epochs) == s->end) {
            base = s;
            *at = s->end;
        }
    }
    if (base) {
        return klookup_state(r, of, base);
    }
    if (from >= end || !(base = ktier_list_find(list, epochs, from, &reach))) {
        return NULL;
    }
    *at = reach < end ? reach : end;
    return klookup_replay(r, of, base, producers, from, *at);
}
