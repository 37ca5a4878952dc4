// SPDX-License-Identifier: Apache-2.0
//
// The list of runs, and its way from and to the durable state.
#include "base/mem.h"
#include "broker/coordination/share_partition/runs.h"

// ---- runs

static struct kshare_run *new_run(struct kshare *s, struct kshare_run like)
{
    struct kshare_run *r = mem_alloc(sizeof(*r));
    *r = like;
    s->tally->runs++;
    return r;
}

static void remove_run(struct kshare *s, struct kshare_run *r)
{
    TAILQ_REMOVE(&s->runs, r, link);
    s->tally->runs--;
    mem_free(r);
}

void kshare_cut(struct kshare *s, struct kshare_run *r, int64_t end)
{
    must(end > r->first);
    if (end < r->end) {
        struct kshare_run *rest = new_run(s, *r);
        rest->first = r->end = end;
        TAILQ_INSERT_AFTER(&s->runs, r, rest, link);
    }
}

struct kshare_run *kshare_carve(struct kshare *s, struct kshare_run *r, int64_t first, int64_t end)
{
    if (first > r->first) {
        kshare_cut(s, r, first);
        r = TAILQ_NEXT(r, link);
    }
    kshare_cut(s, r, end);
    return r;
}

void kshare_move(struct kshare *s, struct kshare_run *r, enum kshare_record_state to)
{
    static const unsigned legal[KSHARE_ARCHIVED + 1] = {
        [KSHARE_AVAILABLE] = 1 << KSHARE_ACQUIRED | 1 << KSHARE_ARCHIVED,
        [KSHARE_ACQUIRED] = 1 << KSHARE_AVAILABLE | 1 << KSHARE_ACKNOWLEDGED |
                            1 << KSHARE_ARCHIVING | 1 << KSHARE_ARCHIVED,
        [KSHARE_ARCHIVING] = 1 << KSHARE_ARCHIVED};
    must(legal[r->state] & 1u << to);
    r->state = (uint8_t)to;
    if (to == KSHARE_ACQUIRED) {
        r->count = (int16_t)kshare_min(r->count + 1, INT16_MAX);
        return;
    }
    r->member = 0;
    r->deadline = (struct mono){0};
    r->span = to == KSHARE_AVAILABLE ? r->span : 0;
    r->is_rejected = false;
    r->sync = KSHARE_DIRTY;
    s->changes++;
}

static bool are_alike(const struct kshare_run *a, const struct kshare_run *b)
{
    return a->state == b->state && a->count == b->count && a->sync == b->sync &&
           a->member == b->member && a->deadline.ns == b->deadline.ns && a->span == b->span &&
           a->is_rejected == b->is_rejected && a->acker == b->acker && a->ack_type == b->ack_type &&
           a->may_retry == b->may_retry;
}

void kshare_settle(struct kshare *s)
{
    struct kshare_run *r, *next;
    for (r = TAILQ_FIRST(&s->runs); kshare_run_is_done(r); r = next) {
        next = TAILQ_NEXT(r, link);
        remove_run(s, r);
    }
    s->start = r->first;
    s->expiry.ns = INT64_MAX;
    while ((next = TAILQ_NEXT(r, link))) {
        if (are_alike(r, next)) {
            r->end = next->end;
            remove_run(s, next);
            continue;
        }
        if (r->state == KSHARE_ACQUIRED) {
            s->expiry.ns = kshare_min(s->expiry.ns, r->deadline.ns);
        }
        r = next;
    }
}

// ---- life

static void load(struct kshare *s, const struct share_state_batch *b)
{
    struct kshare_run *r = TAILQ_LAST(&s->runs, kshare_runs);
    int64_t end = kshare_min(b->last_offset, INT64_MAX - 2) + 1;
    if (end <= r->first || end <= b->first_offset) {
        return;
    }
    r = kshare_carve(s, r, b->first_offset, end); // nothing is stored during a first delivery
    bool is_known = b->delivery_state > KSHARE_ACQUIRED && b->delivery_state <= KSHARE_ARCHIVED;
    r->state = is_known ? (uint8_t)b->delivery_state : KSHARE_AVAILABLE;
    r->count = b->delivery_count > 0 ? b->delivery_count : 0;
    if (r->state == KSHARE_AVAILABLE && r->count) {
        r->span = (int32_t)kshare_min(r->end - r->first, INT32_MAX);
    }
    r->is_rejected = r->state == KSHARE_ARCHIVING && r->count < s->conf.deliveries_max;
}

void kshare_init(struct kshare *s, struct kshare_conf conf, struct kshare_tally *tally,
                 const struct kshare_state *stored, bool is_new)
{
    must(stored->start_offset >= 0);
    *s = (struct kshare){.conf = conf, .tally = tally, .changes = is_new, .is_new = is_new};
    int64_t start = kshare_min(stored->start_offset, INT64_MAX - 1);
    struct kshare_run *all = new_run(s, (struct kshare_run){.first = start, .end = INT64_MAX});
    TAILQ_INIT(&s->runs);
    TAILQ_INSERT_TAIL(&s->runs, all, link);
    for (int32_t i = 0; i < stored->batches_n; i++) {
        load(s, &stored->batches[i]);
    }
    kshare_settle(s);
    s->changes += s->start != start; // Kafka stores a start offset one write late
}

void kshare_fini(struct kshare *s)
{
    for (struct kshare_run *r = TAILQ_FIRST(&s->runs), *next; r; r = next) {
        next = TAILQ_NEXT(r, link);
        remove_run(s, r);
    }
}

// Kafka: SharePartition.updateCacheAndOffsets
void kshare_on_log_start(struct kshare *s, int64_t offset)
{
    if (offset <= s->log_start) {
        return;
    }
    s->log_start = offset;
    for (struct kshare_run *r = TAILQ_FIRST(&s->runs); r->first < offset; r = TAILQ_NEXT(r, link)) {
        kshare_cut(s, r, offset);
        if (r->state == KSHARE_AVAILABLE || r->state == KSHARE_ACQUIRED) {
            kshare_move(s, r, KSHARE_ARCHIVED);
        }
    }
    kshare_settle(s);
}

// ---- writes

static bool continues(const struct share_state_batch *b, const struct kshare_run *r)
{
    return b->last_offset + 1 == r->first && b->delivery_state == (int8_t)r->state &&
           b->delivery_count == r->count;
}

struct kshare_state kshare_begin_write(struct kshare *s, struct arena *mem)
{
    must(s->writing == s->durable);
    struct kshare_run *r;
    int64_t complete = 0;
    size_t n = 0;
    TAILQ_FOREACH (r, &s->runs, link) {
        n += r->sync == KSHARE_DIRTY;
        complete += kshare_run_is_done(r) ? r->end - r->first : 0;
    }
    struct share_state_batch *to = arena_alloc(mem, n * sizeof(*to));
    n = 0;
    TAILQ_FOREACH (r, &s->runs, link) {
        if (r->sync != KSHARE_DIRTY) {
            continue;
        }
        r->sync = KSHARE_WRITING;
        if (!n || !continues(&to[n - 1], r)) {
            to[n++] = (struct share_state_batch){.first_offset = r->first,
                                                 .delivery_state = (int8_t)r->state,
                                                 .delivery_count = r->count};
        }
        to[n - 1].last_offset = r->end - 1;
    }
    s->writing = s->changes;
    kshare_settle(s);
    return (struct kshare_state){.start_offset = s->start,
                                 .complete_count = (int32_t)kshare_min(complete, INT32_MAX),
                                 .batches = to,
                                 .batches_n = (int32_t)n};
}

void kshare_end_write(struct kshare *s, bool is_written)
{
    struct kshare_run *r;
    TAILQ_FOREACH (r, &s->runs, link) {
        if (r->sync == KSHARE_WRITING) {
            r->sync = is_written ? KSHARE_CLEAN : KSHARE_DIRTY;
        }
        r->may_retry |= r->acker && !is_written;
        if (r->sync == KSHARE_CLEAN && !r->may_retry) {
            r->acker = 0;
            r->ack_type = 0;
        }
    }
    s->is_new &= !is_written;
    s->durable = s->writing = is_written ? s->writing : s->durable;
    kshare_settle(s);
}

// ---- invariants

static void check_run(const struct kshare *s, const struct kshare_run *r)
{
    bool is_locked = r->state == KSHARE_ACQUIRED;
    must(r->first < r->end);
    must(is_locked == (r->member != 0));
    must(!is_locked || (r->sync == KSHARE_CLEAN && r->count > 0));
    must(!is_locked || r->deadline.ns >= s->expiry.ns);
    must(r->sync != KSHARE_DIRTY || s->changes > s->writing);
    must(r->sync != KSHARE_WRITING || s->writing > s->durable);
    must(r->first >= s->log_start || (!is_locked && r->state != KSHARE_AVAILABLE));
}

void kshare_check(const struct kshare *s)
{
    const struct kshare_run *r, *before = NULL;
    TAILQ_FOREACH (r, &s->runs, link) {
        check_run(s, r);
        must(r->first == (before ? before->end : s->start));
        must(before ? !are_alike(before, r) : !kshare_run_is_done(r));
        before = r;
    }
    must(before && before->end == INT64_MAX);
    must(before->state == KSHARE_AVAILABLE && before->count == 0);
    must(s->durable <= s->writing && s->writing <= s->changes);
}
