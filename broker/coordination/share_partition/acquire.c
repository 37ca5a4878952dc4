// SPDX-License-Identifier: Apache-2.0
//
// Chooses the records for a member. It walks the runs and the batches of the log side by side.
//
// A record that crashes its consumer takes the records around it to the delivery limit, too. So
// from half of the limit on, records are delivered in portions that halve each time, and the last
// delivery of a record has no other record of its partition.
#include "broker/coordination/share_partition/runs.h"
#include "broker/limits.h"

struct walk {
    struct kshare *s;
    const struct kshare_acquisition *q;
    struct arena *mem;
    const struct kshare_batch *batch, *batches_end;
    const struct kshare_batch *last; // from which records were taken last
    int64_t portion;                 // the most records, if they are near the delivery limit
    int32_t ranges_cap;
    struct kshare_acquired out;
};

static bool is_ready(const struct kshare_run *r)
{
    return r->state == KSHARE_AVAILABLE && r->sync == KSHARE_CLEAN;
}

// A start offset that was chosen here must not be chosen again after a failover, when `latest` has
// moved on. So the first write precedes the first delivery.
struct kshare_supply kshare_supply(const struct kshare *s, int64_t limit)
{
    struct kshare_supply supply = {0};
    const struct kshare_run *r = s->is_new ? NULL : TAILQ_FIRST(&s->runs);
    for (; r && r->first < limit; r = TAILQ_NEXT(r, link)) {
        if (!is_ready(r)) {
            continue;
        }
        int64_t n = kshare_min(r->end, limit) - r->first;
        n = r->count ? n : kshare_min(n, s->conf.locks_max - (r->first - s->start));
        if (n <= 0) {
            break;
        }
        supply.first = supply.n ? supply.first : r->first;
        supply.n += n;
    }
    return supply;
}

// ---- limits. Each returns how many more records it allows.

// Returns the size of the portions in which the records are delivered, or 0 for any size.
// Kafka: SharePartition.acquireSubsetBatchRecords
static int64_t portion_of(const struct kshare *s, const struct kshare_run *r)
{
    int32_t limit = s->conf.deliveries_max, halvings = r->count - (limit + 1) / 2 + 1;
    if (r->count < 2 || halvings < 1) {
        return 0;
    }
    int32_t n = r->count >= limit - 1 || halvings > 30 ? 1 : r->span >> halvings;
    return n > 1 ? n : 1;
}

static int64_t allowed_by_portion(const struct walk *w, const struct kshare_run *r)
{
    int64_t portion = portion_of(w->s, r);
    if (w->out.records && !portion != !w->portion) {
        return 0;
    }
    return portion ? kshare_min(portion, w->out.records ? w->portion : portion) - w->out.records
                   : INT64_MAX;
}

// A limit of records that is rounded up to the end of a batch, unless the member forbids that.
static int64_t rounded(const struct walk *w, int64_t left)
{
    return !w->q->is_exact && (left > 0 || w->batch == w->last) ? INT64_MAX : left;
}

static int64_t allowed_by_locks(const struct walk *w, int64_t offset)
{
    int64_t in_flight = offset - w->s->start;
    return kshare_min(rounded(w, w->s->conf.locks_max - in_flight),
                      KLIMIT_SHARE_IN_FLIGHT - in_flight);
}

static bool has_room(const struct walk *w)
{
    const struct kshare_batch *b = w->batch;
    return w->last ? b == w->last || b->at + b->n - w->out.at <= w->q->room
                   : w->q->may_exceed || b->n <= w->q->room;
}

static int64_t allowed(const struct walk *w, const struct kshare_run *r, int64_t offset)
{
    int64_t n = has_room(w) ? kshare_min(r->end, w->batch->end) - offset : 0;
    n = kshare_min(n, rounded(w, w->q->max_records - w->out.records));
    n = kshare_min(n, allowed_by_portion(w, r));
    n = kshare_min(n, KLIMIT_SHARE_IN_FLIGHT - w->out.records);
    return r->count ? n : kshare_min(n, allowed_by_locks(w, offset));
}

// ---- taking

static void add_range(struct walk *w, int64_t first, int64_t end, int16_t count)
{
    struct kshare_acquired *out = &w->out;
    struct share_fetch_response_acquired_record *r = out->ranges;
    if (out->ranges_n) {
        r += out->ranges_n - 1;
        if (r->last_offset + 1 == first && r->delivery_count == count &&
            (w->q->is_exact || w->batch == w->last ||
             first - r->first_offset < w->q->range_records)) {
            r->last_offset = end - 1;
            return;
        }
    }
    if (out->ranges_n == w->ranges_cap) {
        w->ranges_cap = 2 * w->ranges_cap + 2;
        r = arena_alloc(w->mem, (size_t)w->ranges_cap * sizeof(*r));
        out->ranges =
            out->ranges_n ? memcpy(r, out->ranges, (size_t)out->ranges_n * sizeof(*r)) : r;
    }
    out->ranges[out->ranges_n++] =
        (struct share_fetch_response_acquired_record){first, end - 1, count};
}

// Takes records of the run from batches that follow each other. Returns the offset behind them.
static int64_t take(struct walk *w, const struct kshare_run *r)
{
    int64_t offset = r->first, n;
    while (w->batch < w->batches_end && w->batch->first <= offset && !w->batch->is_void &&
           (n = allowed(w, r, offset)) > 0) {
        add_range(w, offset, offset + n, (int16_t)kshare_min(r->count + 1, INT16_MAX));
        int64_t portion = portion_of(w->s, r);
        w->portion = w->last ? kshare_min(w->portion, portion) : portion;
        w->out.at = w->last ? w->out.at : w->batch->at;
        w->out.n = w->batch->at + w->batch->n - w->out.at;
        w->out.records += (int32_t)n;
        w->last = w->batch;
        offset += n;
        w->batch += offset == w->batch->end;
    }
    return offset;
}

// Locks or archives the first part of a run that is ready. False: the acquisition is complete.
static bool visit(struct walk *w, struct kshare_run *r)
{
    struct kshare *s = w->s;
    while (w->batch < w->batches_end && w->batch->end <= r->first) {
        w->batch++;
    }
    if (w->batch == w->batches_end) {
        return false;
    }
    if (w->batch->is_void || r->first < w->batch->first) {
        kshare_cut(s, r, w->batch->is_void ? w->batch->end : w->batch->first);
        kshare_move(s, r, KSHARE_ARCHIVED);
        s->tally->skipped += r->end - r->first;
        s->start = s->start == r->first ? r->end : s->start; // a gap must not use up the locks
        return true;
    }
    int64_t end = take(w, r);
    if (end == r->first) {
        return false;
    }
    kshare_cut(s, r, end);
    kshare_move(s, r, KSHARE_ACQUIRED);
    r->member = w->q->member;
    r->deadline = mono_add_ms(w->q->now, s->conf.lock_ms);
    return true;
}

struct kshare_acquired kshare_acquire(struct kshare *s, const struct kshare_acquisition *q,
                                      struct arena *mem)
{
    must(q->member);
    struct walk w = {
        .s = s, .q = q, .mem = mem, .batch = q->batches, .batches_end = q->batches + q->batches_n};
    struct kshare_run *r = s->is_new ? NULL : TAILQ_FIRST(&s->runs);
    while (r && (!is_ready(r) || visit(&w, r))) {
        r = TAILQ_NEXT(r, link);
    }
    TAILQ_FOREACH (r, &s->runs, link) {
        r->span = r->state == KSHARE_ACQUIRED && !r->span ? w.out.records : r->span;
    }
    s->tally->delivered += w.out.records;
    kshare_settle(s);
    return w.out;
}
