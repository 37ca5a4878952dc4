// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/cache.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/objects.h"
#include "broker/replication/remote/remote.h"

enum {
    RETURN_MS = 1000, // for a consumer whose fetch has ended before its records came
    RETRY_MS = 500,   // after a failure
    STALE_MS = 5000,  // read-ahead that nobody has touched for so long makes room for another
    IDLE_MS = 30000,
    CHECK_MS = 50,            // while demands wait
    SEGMENT_BYTES = 8 * 1024, // of an outline, beside its arrays
    INDEXES_RATIO = 200       // a segment is at least so much larger than its usual indexes
};

static struct mono now_of(const struct kcache *c)
{
    return c->remote->env->now;
}

static bool is_window(const struct kcached *x)
{
    return x != &x->segment->item;
}

// Outlines may have two eighths of the budget, and windows four and what the outlines leave. One
// eighth is for responses (read.c), and one for backups.
size_t kcache_max(const struct kcache_pool *pool)
{
    const struct kcache *c = pool->cache;
    size_t eighth = (size_t)c->remote->set->remote_memory_bytes / 8, outlines = 2 * eighth;
    size_t unused = c->outlines.bytes < outlines ? outlines - c->outlines.bytes : 0;
    return pool == &c->outlines ? outlines : 4 * eighth + unused;
}

// ---- eviction

static void keep_spare(struct kcache *c, const struct kwindow *w)
{
    if (w->p) {
        buf_fini(&c->spare);
        c->spare = (struct buf){.p = w->p, .cap = (size_t)w->n};
    }
}

static uint8_t *take_memory(struct kcache *c, size_t n)
{
    if (c->spare.cap != n) {
        buf_fini(&c->spare);
        return mem_alloc(n);
    }
    uint8_t *p = c->spare.p;
    c->spare = (struct buf){0};
    return p;
}

static void drop(struct kcached *x)
{
    struct kcache_pool *pool = x->pool;
    struct kcached_segment *g = x->segment;
    kremote_wake_all(&x->waits);
    if (x->state == KCACHED_QUEUED) {
        TAILQ_REMOVE(&pool->queued, x, link);
    } else {
        TAILQ_REMOVE(&pool->lru, x, link);
        pool->bytes -= x->bytes;
    }
    if (is_window(x)) {
        LIST_REMOVE((struct kwindow *)x, sibling);
        keep_spare(pool->cache, (struct kwindow *)x);
    } else {
        while (!LIST_EMPTY(&g->windows)) {
            drop(&LIST_FIRST(&g->windows)->item);
        }
        knames_del(&pool->cache->segments, &g->key);
        ktier_outline_fini(&g->outline);
        ktier_outline_fini(&g->later);
        arena_fini(&g->mem);
    }
    mem_free(x);
}

static bool is_free(const struct kcached *x)
{
    if (x->state < KCACHED_READY || x->users || x->kept_until.ns >= now_of(x->pool->cache).ns) {
        return false;
    }
    const struct kwindow *w = is_window(x) ? NULL : LIST_FIRST(&x->segment->windows);
    while (w && is_free(&w->item)) {
        w = LIST_NEXT(w, sibling);
    }
    return !w;
}

static bool is_idle_for(const struct kcached *x, int64_t ms)
{
    return mono_diff_ms(now_of(x->pool->cache), x->used) >= ms;
}

// An outline needs far more memory while it loads than afterwards. If those could take the whole
// pool, a few would evict all others, whose readers would then demand them again.
static size_t loading_outlines_max(const struct kcache *c)
{
    return kcache_max(&c->outlines) / 4 * 3;
}

// An item that is larger than the pool gets it alone.
static bool make_room(struct kcache_pool *pool, size_t bytes, bool is_demand)
{
    size_t max = kcache_max(pool), half = (size_t)pool->cache->remote->set->remote_memory_bytes / 2;
    max = is_demand && max > half ? half : max; // many readers also need memory outside the cache
    if (pool == &pool->cache->outlines && pool->loading &&
        pool->loading + bytes > loading_outlines_max(pool->cache)) {
        return false;
    }
    for (struct kcached *x = TAILQ_FIRST(&pool->lru), *next; x && pool->bytes + bytes > max;
         x = next) {
        next = TAILQ_NEXT(x, link);
        if (!is_demand && !x->is_spent && !is_idle_for(x, STALE_MS)) {
            break;
        }
        if (is_free(x)) {
            drop(x);
        }
    }
    return pool->bytes + bytes <= max || (is_demand && !pool->bytes);
}

void kcache_touch(struct kcached *x)
{
    struct mono now = now_of(x->pool->cache);
    x->used = now;
    x->is_spent = false;
    x->kept_until = x->kept_until.ns > now.ns ? x->kept_until : now;
    if (x->state >= KCACHED_READY) {
        TAILQ_REMOVE(&x->pool->lru, x, link);
        TAILQ_INSERT_TAIL(&x->pool->lru, x, link);
    }
}

void kcache_spend(struct kwindow *w)
{
    struct kcached *x = &w->item;
    x->is_spent = true;
    x->kept_until = (struct mono){INT64_MIN};
    TAILQ_REMOVE(&x->pool->lru, x, link);
    TAILQ_INSERT_HEAD(&x->pool->lru, x, link);
}

void kcache_pin(struct kwindow *w)
{
    w->item.users++;
    kcache_touch(&w->item);
}

void kcache_unpin(struct kwindow *w)
{
    w->item.users--;
    w->item.kept_until = (struct mono){INT64_MIN};
}

void kcache_await(struct kcached *x, struct kremote_wait *w)
{
    x->is_demanded = true;
    kcache_touch(x);
    kremote_wait_begin(&x->waits, w);
}

void kcache_discard(struct kcached_segment *g, uint64_t at)
{
    for (struct kwindow *w = LIST_FIRST(&g->windows), *next; w; w = next) {
        next = LIST_NEXT(w, sibling);
        if (w->item.state >= KCACHED_READY && !w->item.users && w->at + w->n > at) {
            drop(&w->item);
        }
    }
}

// ---- loading

static enum err load_window(struct ktransfer *t)
{
    struct kwindow *w = (struct kwindow *)t;
    const struct kcached_segment *g = w->item.segment;
    uint64_t step = g->manifest.chunk_ends ? g->manifest.chunk_bytes : w->n;
    enum err e = ERR_OK;
    for (uint64_t done = 0; done < w->n && !e; done += step) {
        size_t n = (size_t)(w->n - done < step ? w->n - done : step);
        e = kobjects_get_log(&t->call, g->name, &g->manifest, w->at + done, w->p + done, n);
    }
    return e;
}

static enum err load_outline(struct ktransfer *t)
{
    struct kcached_segment *g = (struct kcached_segment *)t;
    struct slice parts[KTIER_INDEX_KINDS];
    struct buf bytes = {0};
    enum err e =
        kremote_get_indexes(&t->call, g->name, &g->record, &g->mem, &g->manifest, &bytes, parts);
    if (!e && (e = ktier_outline_init(&g->outline, &g->record, parts, t->job.env->seed))) {
        snprintf(t->call.why, sizeof(t->call.why),
                 "%s" KTIER_INDEXES " has a damaged index of aborted transactions", g->name);
    }
    buf_fini(&bytes);
    return e;
}

void kcache_recount(struct kcached_segment *g)
{
    struct kcached *x = &g->item;
    x->pool->bytes -= x->bytes;
    x->bytes = SEGMENT_BYTES + ktier_outline_bytes(&g->outline) + ktier_outline_bytes(&g->later) +
               (g->manifest.chunk_ends ? g->manifest.chunks_n * sizeof(uint64_t) : 0);
    x->pool->bytes += x->bytes;
}

static void on_loaded(struct ktransfer *t)
{
    struct kcached *x = (struct kcached *)t;
    struct kcache *c = x->pool->cache;
    x->state = t->err ? KCACHED_FAILED : KCACHED_READY;
    x->pool->loading -= x->bytes;
    x->used = now_of(c);
    if (x->is_demanded) {
        x->kept_until = mono_add_ms(x->used, t->err ? RETRY_MS : RETURN_MS);
    }
    TAILQ_INSERT_TAIL(&x->pool->lru, x, link);
    if (!is_window(x)) {
        kcache_recount(x->segment);
    } else if (t->err == ERR_CORRUPT) {
        x->segment->is_doubted = true;
    }
    kremote_on_read(c->remote, t, &x->segment->record, false);
    kremote_wake_all(&x->waits);
}

static void begin_load(struct kcached *x)
{
    struct kcache *c = x->pool->cache;
    x->state = KCACHED_LOADING;
    x->pool->bytes += x->bytes;
    x->pool->loading += x->bytes;
    x->transfer = (struct ktransfer){.kind = KTRANSFER_READ,
                                     .run = is_window(x) ? load_window : load_outline,
                                     .done = on_loaded};
    if (is_window(x)) {
        struct kwindow *w = (struct kwindow *)x;
        w->p = take_memory(c, (size_t)w->n);
        kaccount_owe(&c->rate, now_of(c), (double)w->n);
    }
    ktransfer_begin(&c->remote->transfers, &x->transfer);
}

static int32_t throttle_ms(struct kcache *c)
{
    c->rate.rate = (double)c->remote->set->remote_fetch_rate;
    return kaccount_wait_ms(&c->rate, now_of(c), 1000, CHECK_MS);
}

// Read-ahead does not queue for a thread either, where it would delay a demand.
static bool may_read_ahead(struct kcache_pool *pool, size_t bytes)
{
    struct kcache *c = pool->cache;
    return now_of(c).ns >= c->short_until.ns && TAILQ_EMPTY(&pool->queued) &&
           ktransfers_have_room(&c->remote->transfers, KTRANSFER_READ) && !throttle_ms(c) &&
           make_room(pool, bytes, false);
}

static void add(struct kcached *x, struct kcache_pool *pool, size_t bytes, bool is_demand)
{
    x->pool = pool;
    x->bytes = bytes;
    x->used = now_of(pool->cache);
    x->kept_until = (struct mono){INT64_MIN};
    if (is_demand) {
        TAILQ_INSERT_TAIL(&pool->queued, x, link);
    } else {
        begin_load(x);
    }
}

// ---- finding

// A failure is remembered for a moment, and then makes way for another attempt.
static bool has_expired(const struct kcached *x)
{
    return x->state == KCACHED_FAILED && is_idle_for(x, RETRY_MS);
}

struct kcached_segment *kcache_segment(struct kcache *c, const struct ktier_partition *of,
                                       const struct ktier_segment *s, bool is_demand)
{
    struct kname *key = knames_get(&c->segments, slice_of(s->id, KTIER_ID));
    struct kcached_segment *g =
        key ? (struct kcached_segment *)((char *)key - offsetof(struct kcached_segment, key))
            : NULL;
    if (g && !has_expired(&g->item) && !(g->is_doubted && is_free(&g->item))) {
        return g;
    }
    if (g) {
        drop(&g->item);
    }
    size_t bytes = SEGMENT_BYTES + (size_t)s->size / INDEXES_RATIO;
    bytes = bytes < loading_outlines_max(c) ? bytes : loading_outlines_max(c);
    if (!is_demand && !may_read_ahead(&c->outlines, bytes)) {
        return NULL;
    }
    g = mem_zalloc(sizeof(*g));
    g->item.segment = g;
    g->record = kremote_record_of(of, s, &g->mem);
    g->name = ktier_segment_name(&g->mem, c->remote->conf->prefix, &g->record);
    g->key.name = slice_of(g->record.id, KTIER_ID);
    knames_put(&c->segments, &g->key);
    add(&g->item, &c->outlines, bytes, is_demand);
    return g;
}

struct kwindow *kcache_add_window(struct kcached_segment *g, uint64_t at, uint64_t n,
                                  bool is_demand)
{
    struct kcache *c = g->item.pool->cache;
    uint64_t unit = g->manifest.chunk_ends ? g->manifest.chunk_bytes : 1;
    uint64_t end = (at + n + unit - 1) / unit * unit, size = (uint64_t)g->record.size;
    at -= at % unit;
    n = (end < size ? end : size) - at;
    size_t bytes = sizeof(struct kwindow) + (size_t)n;
    kcache_touch(&g->item);
    if (!is_demand && !may_read_ahead(&c->windows, bytes)) {
        return NULL;
    }
    struct kwindow *w = mem_alloc(sizeof(*w));
    *w = (struct kwindow){.item.segment = g, .at = at, .n = n};
    LIST_INSERT_HEAD(&g->windows, w, sibling);
    add(&w->item, &c->windows, bytes, is_demand);
    return w;
}

struct kwindow *kcache_window_at(const struct kcached_segment *g, uint64_t at)
{
    struct kwindow *best = NULL;
    for (struct kwindow *w = LIST_FIRST(&g->windows), *next; w; w = next) {
        next = LIST_NEXT(w, sibling);
        bool is_ready = w->item.state == KCACHED_READY;
        if (has_expired(&w->item)) {
            drop(&w->item);
        } else if (w->at <= at && at < w->at + w->n &&
                   (!best || is_ready > (best->item.state == KCACHED_READY) ||
                    (is_ready == (best->item.state == KCACHED_READY) &&
                     w->at + w->n > best->at + best->n))) {
            best = w;
        }
    }
    return best;
}

// ---- rounds

static void admit(struct kcache_pool *pool)
{
    struct kcache *c = pool->cache;
    for (struct kcached *x; (x = TAILQ_FIRST(&pool->queued));) {
        if (LIST_EMPTY(&x->waits) && is_idle_for(x, STALE_MS)) { // its reader has gone
            drop(x);
        } else if (is_window(x) && throttle_ms(c)) {
            return;
        } else if (make_room(pool, x->bytes, true)) {
            TAILQ_REMOVE(&pool->queued, x, link);
            begin_load(x);
        } else {
            c->short_until = mono_add_ms(now_of(c), RETURN_MS);
            return;
        }
    }
}

static void on_timer(void *owner)
{
    struct kcache *c = owner;
    struct kcache_pool *pools[] = {&c->windows, &c->outlines};
    for (size_t i = 0; i < 2; i++) {
        for (struct kcached *x;
             (x = TAILQ_FIRST(&pools[i]->lru)) && is_free(x) && is_idle_for(x, IDLE_MS);) {
            drop(x);
        }
    }
    buf_fini(&c->spare);
}

void kcache_run(struct kcache *c)
{
    if (!c->segments.n) {
        return;
    }
    admit(&c->windows);
    admit(&c->outlines);
    bool waits = !TAILQ_EMPTY(&c->windows.queued) || !TAILQ_EMPTY(&c->outlines.queued);
    struct mono at = mono_add_ms(now_of(c), waits ? CHECK_MS : STALE_MS);
    if (!c->timer.place || at.ns < c->timer.at.ns) {
        kloop_at(c->remote->loop, &c->timer, at);
    }
}

static void init_pool(struct kcache *c, struct kcache_pool *pool)
{
    *pool = (struct kcache_pool){.cache = c};
    TAILQ_INIT(&pool->queued);
    TAILQ_INIT(&pool->lru);
}

void kcache_init(struct kcache *c, struct kremote *r)
{
    *c = (struct kcache){.remote = r, .rate.at = r->env->now, .short_until = r->env->now};
    knames_init(&c->segments, r->env->seed);
    init_pool(c, &c->outlines);
    init_pool(c, &c->windows);
    ktimer_init(&c->timer, on_timer, c);
}

void kcache_fini(struct kcache *c)
{
    for (struct kcached *x;
         (x = TAILQ_FIRST(&c->outlines.lru)) || (x = TAILQ_FIRST(&c->outlines.queued));) {
        drop(x);
    }
    buf_fini(&c->spare);
    knames_fini(&c->segments);
    kloop_cancel(c->remote->loop, &c->timer);
}
