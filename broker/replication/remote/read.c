// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/read.h"

#include "base/hash.h"
#include "base/mem.h"
#include "broker/replication/remote/remote.h"

enum {
    DEMAND_MIN = 64 * 1024,
    DEMAND_MAX = 1024 * 1024, // unless one batch is larger
    AHEAD_WINDOWS = 16,       // of the largest size fit into the budget
    AHEAD_WINDOW_MAX = 16 * 1024 * 1024,
    AHEAD_SEGMENTS = 32,
    AHEAD_GROWTH = 8,              // a reader gets so many times what it has read in a row
    BATCH_MAX = 256 * 1024 * 1024, // a greater length is taken for damage
    DAMAGED_MS = 1000,             // until a damaged range is downloaded again
    SILENT_SEGMENTS = 16,          // see search_later()
    PLACE_SETS = 2048,
    PLACE_WAYS = 4
};

struct kplace_key {
    uint8_t partition[KFEED_KEY];
    int32_t epoch; // the log's latest, because an unclean election changes what an offset means
    int64_t offset;
    int32_t skips_markers, keeps_empty; // wide enough to leave no padding
};

struct kplace {
    struct kplace_key key;
    int64_t offset; // there is no record between the key's offset and this one
    uint8_t segment[KTIER_ID];
    struct ktier_cursor cursor;
    int64_t run;    // bytes that its reader has read in a row
    int64_t second; // in which its reader was counted
    struct mono used;
};

// A read that a job has, and then a response.
struct taken {
    struct kread_source source; // first
    struct kremote *remote;
    struct kplace place;
    struct kcached_segment *segment;
    struct kwindow *windows[KTIER_PIECES_MAX];
    size_t bytes;               // that it may check
    struct plog_epoch epochs[]; // of the span, because the log's may change while the job runs
};

// ---- places

void kplaces_fini(struct kplaces *all)
{
    mem_free(all->v);
    *all = (struct kplaces){0};
}

static struct kplace *place_of(struct kremote *r, const struct kplace_key *key)
{
    struct kplaces *all = &r->places;
    all->v = all->v ? all->v : mem_zalloc((size_t)PLACE_SETS * PLACE_WAYS * sizeof(*all->v));
    uint64_t hash = hash_bytes(r->env->seed, slice_of(key, sizeof(*key)));
    struct kplace *set = all->v + hash % PLACE_SETS * PLACE_WAYS, *x = set;
    for (struct kplace *way = set; way < set + PLACE_WAYS; way++) {
        if (memcmp(&way->key, key, sizeof(*key)) == 0) {
            way->used = r->env->now;
            return way;
        }
        x = way->used.ns < x->used.ns ? way : x;
    }
    *x = (struct kplace){.key = *key, .offset = key->offset, .second = -1, .used = r->env->now};
    return x;
}

// The read-ahead that one reader may have when it takes so many bytes.
static uint64_t share_of(struct kremote *r, struct kplace *x, size_t bytes)
{
    struct kplaces *all = &r->places;
    int64_t second = r->env->now.ns / 1000000000;
    if (second != all->second) {
        all->last_readers = second == all->second + 1 ? all->readers : 0;
        all->readers = 0;
        all->second = second;
    }
    all->readers += x->second != second;
    x->second = second;
    int64_t readers = all->readers > all->last_readers ? all->readers : all->last_readers;
    uint64_t share = kcache_max(&r->cache.windows) / 8 * 7 / (uint64_t)(readers ? readers : 1);
    uint64_t run = (uint64_t)x->run + bytes;
    return run < share / AHEAD_GROWTH ? run * AHEAD_GROWTH : share;
}

// Jobs may be checking so many bytes for responses. If as many are unsent, further responses are so
// small that their sockets take them at once.
static size_t checks_max(const struct kremote *r)
{
    return (size_t)r->set->remote_memory_bytes / 16;
}

// ---- outcomes

static enum kremote_poll fail(struct kremote_read *q, enum err e)
{
    q->error = kremote_error_of(e);
    return KREMOTE_FAILED;
}

static enum kremote_poll await(struct kremote_read *q, struct kcached *x)
{
    if (x->state == KCACHED_FAILED) {
        if (kremote_error_of(x->transfer.err) != KERR_KAFKA_STORAGE_ERROR) {
            ktroubles_on_failure(q->remote, q->log, q->place->offset);
        }
        return fail(q, x->transfer.err);
    }
    if (x->state == KCACHED_READY) {
        kcache_touch(x);
        return KREMOTE_READY;
    }
    kcache_await(x, q->wait);
    return KREMOTE_WAITS;
}

static void note_damage(struct kremote *r, struct kcached_segment *g, uint64_t at, int64_t offset)
{
    g->damaged_at = at;
    g->damaged_until = mono_add_ms(r->env->now, DAMAGED_MS);
    kcache_discard(g, at);
    kremote_on_loss(r, &g->record.of, offset,
                    "%s" KTIER_LOG " in %s has a damaged batch at position %llu", g->name,
                    kbucket_name(r->bucket), (unsigned long long)at);
}

static enum kremote_poll on_hole(struct kremote_read *q, int64_t offset)
{
    if (!q->log->is_loaded) {
        kremote_wait_begin(&q->log->waits, q->wait);
        return KREMOTE_WAITS;
    }
    if (ktier_list_has_deleted(&q->log->list, q->epochs, offset)) {
        return fail(q, ERR_IO); // the log's start lags behind that deletion, which does not last
    }
    kremote_on_hole(q->remote, &q->log->of, offset);
    return fail(q, ERR_NOTFOUND);
}

// ---- aborted transactions

static void add_later(struct kcached_segment *g, int64_t begun_below,
                      const struct ktier_outline *from, int64_t end)
{
    for (size_t i = ktier_outline_first_aborted(from, g->searched);
         i < from->aborted_n && from->aborted[i].last < end; i++) {
        if (from->aborted[i].first < begun_below) {
            ktier_outline_add(&g->later, from->aborted[i]);
        }
    }
    kcache_recount(g);
}

// Follows the transactions that are open at the end of the segment, until a snapshot shows that all
// have ended or the disk begins. Of the segments without an abort, only a few are loaded for that.
static enum kremote_poll search_later(struct kremote_read *q)
{
    struct kcached_segment *g = q->segment;
    if (!g->searched || g->epoch != plog_epochs_latest(q->epochs)) {
        g->epoch = plog_epochs_latest(q->epochs);
        g->later.aborted_n = 0;
        g->searched = q->valid_end;
        g->is_settled = q->valid_end > g->record.last && g->outline.open_from >= q->valid_end;
    }
    for (int silent = 0; !g->is_settled && g->searched < q->local_start;) {
        int64_t end;
        const struct ktier_segment *s =
            ktier_list_find(&q->log->list, q->epochs, g->searched, &end);
        if (!s) {
            return on_hole(q, g->searched);
        }
        if (!s->has_no_aborts || ++silent % SILENT_SEGMENTS == 0) {
            struct kcached_segment *next = kcache_segment(&q->remote->cache, &q->log->of, s, true);
            enum kremote_poll result = await(q, &next->item);
            if (result != KREMOTE_READY) {
                return result;
            }
            add_later(g, q->valid_end, &next->outline, end);
            g->is_settled = end == s->end && next->outline.open_from >= q->valid_end;
        }
        g->searched = end;
    }
    return KREMOTE_READY;
}

static void list_aborted(const struct ktier_outline *o, int64_t from, int64_t to,
                         int64_t markers_end, struct kwork *w)
{
    for (size_t i = ktier_outline_first_aborted(o, from);
         i < o->aborted_n && o->aborted[i].last < markers_end; i++) {
        if (o->aborted[i].first < to) {
            kreads_add_aborted(w, o->aborted[i].producer_id, o->aborted[i].first);
        }
        if (o->aborted[i].stable >= to) {
            break;
        }
    }
}

// ---- batches

static void make_span(struct kremote_read *q)
{
    const struct ktier_record *of = &q->segment->record;
    struct ktier_span *s = &q->span;
    *s = (struct ktier_span){.at = q->place->cursor.at,
                             .size = (uint64_t)of->size,
                             .end = of->last + 1,
                             .epoch = plog_epochs_latest(q->epochs),
                             .epochs = q->epochs->v,
                             .epochs_n = q->epochs->n,
                             .valid_end = q->valid_end};
    while (s->epochs_n && s->epochs[s->epochs_n - 1].start >= s->valid_end) {
        s->epochs_n--;
    }
    for (; s->epochs_n > 1 && s->epochs[1].start <= of->start; s->epochs_n--) {
        s->epochs++;
    }
    while (s->pieces_n < KTIER_PIECES_MAX) {
        struct kwindow *w = kcache_window_at(q->segment, s->at + s->n);
        if (!w || w->item.state != KCACHED_READY) {
            break;
        }
        size_t skipped = (size_t)(s->at + s->n - w->at);
        q->windows[s->pieces_n] = w;
        s->pieces[s->pieces_n++] = slice_of(w->p + skipped, (size_t)w->n - skipped);
        s->n += w->n - skipped;
    }
}

static void spend_passed(struct kwindow *const *windows, size_t n, uint64_t at)
{
    for (size_t i = 0; i < n && windows[i]->at + windows[i]->n <= at; i++) {
        kcache_spend(windows[i]);
    }
}

// The span begins at the cursor, and is too short.
static enum kremote_poll demand(struct kremote_read *q, size_t need)
{
    const struct ktier_span *s = &q->span;
    struct kwindow *w = kcache_window_at(q->segment, s->at + s->n);
    if (!w || w->item.state == KCACHED_READY || w->at + w->n < s->at + need) {
        size_t n = q->max < DEMAND_MIN ? DEMAND_MIN : q->max > DEMAND_MAX ? DEMAND_MAX : q->max;
        spend_passed(q->windows, s->pieces_n, UINT64_MAX);
        w = kcache_add_window(q->segment, s->at, (need > n ? need : n) + KBATCH_HEADER, true);
    }
    return await(q, &w->item);
}

static void enter(struct kplace *x, const struct kcached_segment *g)
{
    const struct ktier_mark *m = ktier_outline_find(&g->outline, x->offset);
    memcpy(x->segment, g->record.id, KTIER_ID);
    x->cursor = (struct ktier_cursor){
        .at = m ? m->at : 0, .next = g->record.start, .mark = m ? m->last : -1};
}

// KREMOTE_LOCAL: the segment has no further record.
static enum kremote_poll seek(struct kremote_read *q)
{
    struct kplace *x = q->place;
    struct kcached_segment *g = q->segment;
    struct ktier_wish wish = {x->offset, q->valid_end, q->skips_markers, q->keeps_empty,
                              q->log_end};
    if (memcmp(x->segment, g->record.id, KTIER_ID) != 0) {
        enter(x, g);
    }
    for (;;) {
        if (x->cursor.at == g->damaged_at && q->remote->env->now.ns < g->damaged_until.ns) {
            return fail(q, ERR_CORRUPT);
        }
        q->need = 0;
        make_span(q);
        enum ktier_seek result = ktier_span_seek(&q->span, &wish, &x->cursor, &q->need);
        if (result == KTIER_MISPLACED) {
            g->outline.marks_n = 0;
            enter(x, g);
        } else if (result == KTIER_DAMAGED || q->need > BATCH_MAX) {
            note_damage(q->remote, g, x->cursor.at, x->offset);
            return fail(q, ERR_CORRUPT);
        } else if (result == KTIER_ENDED || x->cursor.at != q->span.at) {
            spend_passed(q->windows, q->span.pieces_n, x->cursor.at);
            if (result == KTIER_ENDED) {
                return KREMOTE_LOCAL;
            }
        } else {
            return result == KTIER_FOUND ? await(q, &q->windows[0]->item) : demand(q, q->need);
        }
    }
}

enum kremote_poll kremote_read_poll(struct kremote *r, struct kremote_read *q,
                                    struct kremote_wait *wait)
{
    q->remote = r;
    q->wait = wait;
    kremote_wait_cancel(wait);
    struct kplace_key key = {.epoch = plog_epochs_latest(q->epochs),
                             .offset = q->offset,
                             .skips_markers = q->skips_markers,
                             .keeps_empty = q->keeps_empty};
    memcpy(key.partition, q->log->key_bytes, KFEED_KEY);
    struct kplace *x = q->place = place_of(r, &key);
    size_t most = r->loop->budget.responses > checks_max(r) ? DEMAND_MIN : checks_max(r);
    q->max = q->max < most ? q->max : most;
    for (; x->offset < q->local_start; x->offset = q->valid_end) {
        const struct ktier_segment *s =
            ktier_list_find(&q->log->list, q->epochs, x->offset, &q->valid_end);
        if (!s) {
            return on_hole(q, x->offset);
        }
        q->segment = kcache_segment(&r->cache, &q->log->of, s, true);
        enum kremote_poll result = await(q, &q->segment->item);
        result = result == KREMOTE_READY && q->committed ? search_later(q) : result;
        result = result == KREMOTE_READY ? seek(q) : result;
        if (result == KREMOTE_READY && r->places.checking >= checks_max(r)) {
            kremote_wait_begin(&r->places.waits, wait);
            return KREMOTE_WAITS;
        }
        if (result != KREMOTE_LOCAL) {
            return result;
        }
    }
    q->next = x->offset;
    return KREMOTE_LOCAL;
}

bool kremote_read_check(const struct kremote_read *q)
{
    struct ktier_cursor c = q->place->cursor;
    struct ktier_wish wish = {.limit = q->valid_end, .keeps_empty = q->keeps_empty};
    if (!ktier_span_check(&q->span, &wish, &c, 1, true)) {
        note_damage(q->remote, q->segment, c.at, q->place->offset);
        return false;
    }
    return true;
}

// ---- read-ahead

// Returns false if the cache has no more room.
static bool fill(struct kcached_segment *g, uint64_t at, uint64_t end, uint64_t step)
{
    while (at < end && at < (uint64_t)g->record.size) {
        struct kwindow *w = kcache_window_at(g, at);
        if (!w && !(w = kcache_add_window(g, at, step, false))) {
            return false;
        }
        at = w->at + w->n;
    }
    return true;
}

// A window needs its outline, so those are loaded twice as far ahead.
static void read_ahead(struct kremote_read *q, size_t bytes)
{
    uint64_t ahead = share_of(q->remote, q->place, bytes), step = ahead / 4,
             at = q->place->cursor.at;
    if (step < DEMAND_MIN) {
        return;
    }
    uint64_t most = (uint64_t)q->remote->set->remote_memory_bytes / AHEAD_WINDOWS;
    most = most < AHEAD_WINDOW_MAX ? most : AHEAD_WINDOW_MAX;
    step = step < most ? step : most;
    bool has_room = fill(q->segment, at, at + ahead, step);
    uint64_t distance = (uint64_t)q->segment->record.size - at;
    int64_t offset = q->valid_end;
    for (int i = 0;
         i < AHEAD_SEGMENTS && has_room && distance < 2 * ahead && offset < q->local_start; i++) {
        const struct ktier_segment *s = ktier_list_find(&q->log->list, q->epochs, offset, &offset);
        struct kcached_segment *g =
            s ? kcache_segment(&q->remote->cache, &q->log->of, s, false) : NULL;
        has_room = g && (g->item.state != KCACHED_READY || distance >= ahead ||
                         fill(g, 0, ahead - distance, step));
        distance += s ? (uint64_t)s->size : 0;
    }
}

// ---- taking

static void on_read(struct kread_source *source)
{
    struct taken *t = (struct taken *)source;
    const struct ktier_cursor *c = &source->cursor;
    if (c->at > source->span.at) {
        ktroubles_on_progress(t->remote, t->place.key.partition, t->place.key.offset, c->next);
        t->place.key.offset = t->place.offset = c->next;
        t->place.run += (int64_t)(c->at - source->span.at);
        t->place.cursor = *c;
        t->place.used = t->remote->env->now;
        *place_of(t->remote, &t->place.key) = t->place;
    }
    t->remote->places.checking -= t->bytes;
    kremote_wake_all(&t->remote->places.waits);
}

static void release(struct kread_source *source)
{
    struct taken *t = (struct taken *)source;
    for (size_t i = 0; i < source->span.pieces_n; i++) {
        kcache_unpin(t->windows[i]);
    }
    spend_passed(t->windows, source->span.pieces_n, source->cursor.at);
    if (source->is_damaged) {
        note_damage(t->remote, t->segment, source->cursor.at, t->place.offset);
    }
    mem_free(t);
}

void kremote_read_take(struct kremote_read *q, struct kwork *w)
{
    const struct kcached_segment *g = q->segment;
    struct ktier_span *s = &q->span;
    while (s->pieces_n > 1 && s->n - s->pieces[s->pieces_n - 1].n > q->max + KBATCH_HEADER &&
           s->n - s->pieces[s->pieces_n - 1].n >= q->need) {
        s->n -= s->pieces[--s->pieces_n].n;
    }
    struct taken *t = mem_alloc(sizeof(*t) + s->epochs_n * sizeof(*s->epochs));
    *t = (struct taken){.source = {.span = *s,
                                   .cursor = q->place->cursor,
                                   .aborts_from = -1,
                                   .on_read = on_read,
                                   .release = release},
                        .remote = q->remote,
                        .segment = q->segment};
    for (size_t i = 0; i < s->epochs_n; i++) {
        t->epochs[i] = s->epochs[i];
    }
    t->source.span.epochs = t->epochs;
    for (size_t i = 0; i < s->pieces_n; i++) {
        kcache_pin(t->windows[i] = q->windows[i]);
    }
    t->bytes = q->need > q->max ? q->need : s->n < q->max ? (size_t)s->n : q->max;
    q->remote->places.checking += t->bytes;
    w->read.max = q->max;
    w->read.source = &t->source;
    w->read.limit = w->read.limit < q->valid_end ? w->read.limit : q->valid_end;
    if (q->committed) {
        int64_t to = ktier_outline_bound(&g->outline, s->at + s->n);
        to = to < w->read.limit ? to : w->read.limit;
        list_aborted(&g->outline, q->offset, to, q->valid_end, w);
        list_aborted(&g->later, q->offset, to, INT64_MAX, w);
        t->source.aborts_from = g->is_settled ? -1 : g->searched;
    }
    read_ahead(q, t->bytes);
    t->place = *q->place;
}
