// SPDX-License-Identifier: Apache-2.0
//
// The ends of a delivery: an acknowledgement, the end of a lock or a session, and a dead letter.
#include "broker/coordination/share_partition/runs.h"
#include "broker/wire/api.h"

// ---- moves

static void give_up(struct kshare *s, struct kshare_run *r, bool is_rejected)
{
    kshare_move(s, r, s->conf.has_dead_letters ? KSHARE_ARCHIVING : KSHARE_ARCHIVED);
    r->is_rejected = is_rejected && s->conf.has_dead_letters;
}

static void release(struct kshare *s, struct kshare_run *r)
{
    if (r->count < s->conf.deliveries_max) {
        kshare_move(s, r, KSHARE_AVAILABLE);
        return;
    }
    s->tally->exhausted += r->end - r->first;
    give_up(s, r, false);
}

static void apply(struct kshare *s, struct kshare_run *r, int8_t type, struct mono now)
{
    switch ((enum kshare_ack_type)type) {
    case KSHARE_GAP:
        kshare_move(s, r, KSHARE_ARCHIVED);
        break;
    case KSHARE_ACCEPT:
        s->tally->accepted += r->end - r->first;
        kshare_move(s, r, KSHARE_ACKNOWLEDGED);
        break;
    case KSHARE_RELEASE:
        s->tally->released += r->end - r->first;
        release(s, r);
        break;
    case KSHARE_REJECT:
        s->tally->rejected += r->end - r->first;
        give_up(s, r, true);
        break;
    case KSHARE_RENEW:
        r->deadline = mono_add_ms(now, s->conf.lock_ms);
        break;
    }
}

// ---- acknowledgements

static bool has_type(const struct share_acknowledgement *b, int8_t least, int8_t most)
{
    for (int32_t i = 0; i < b->acknowledge_types_n; i++) {
        if (b->acknowledge_types[i] >= least && b->acknowledge_types[i] <= most) {
            return true;
        }
    }
    return false;
}

// Kafka: KafkaApis.validateAcknowledgementBatches
bool kshare_acks_are_valid(const struct kshare_acks *q, bool may_renew)
{
    int64_t last = -1;
    for (int32_t i = 0; i < q->batches_n; i++) {
        const struct share_acknowledgement *b = &q->batches[i];
        int32_t n = b->acknowledge_types_n;
        if (b->first_offset < last || b->first_offset > b->last_offset || n < 1 ||
            (n > 1 && b->last_offset - (n - 1) != b->first_offset) || has_type(b, INT8_MIN, -1) ||
            has_type(b, may_renew ? KSHARE_RENEW + 1 : KSHARE_RENEW, INT8_MAX)) {
            return false;
        }
        last = b->last_offset;
    }
    return true;
}

// Returns the first offset of the range whose acknowledgement has an effect.
static int64_t first_of(const struct kshare *s, const struct share_acknowledgement *b)
{
    int64_t floor = s->start > s->log_start ? s->start : s->log_start;
    return b->first_offset > floor ? b->first_offset : floor;
}

// Returns the type for an offset of the range. *end: up to where, below its present value, the
// following offsets have the same type.
static int8_t type_at(const struct share_acknowledgement *b, int64_t offset, int64_t *end)
{
    if (b->acknowledge_types_n == 1) {
        return b->acknowledge_types[0];
    }
    const int8_t *types = &b->acknowledge_types[offset - b->first_offset];
    int64_t n = 1;
    while (offset + n < *end && types[n] == types[0]) {
        n++;
    }
    *end = offset + n;
    return types[0];
}

// Whether the range says of the run's records from `offset` on what a failed acknowledgement of the
// member has said. Kafka undoes such an acknowledgement, so clients expect their retry to succeed.
static bool is_retry(const struct kshare_run *r, uint64_t member,
                     const struct share_acknowledgement *b, int64_t offset)
{
    int64_t end = kshare_min(r->end, b->last_offset + 1), alike_end = end;
    return r->may_retry && r->acker == member && type_at(b, offset, &alike_end) == r->ack_type &&
           alike_end == end;
}

static struct kshare_verdict refusal(int16_t error, const char *why)
{
    return (struct kshare_verdict){.error = error, .why = why};
}

static struct kshare_verdict judge(const struct kshare *s, const struct kshare_acks *q)
{
    const struct kshare_run *untouched = TAILQ_LAST(&s->runs, kshare_runs);
    struct kshare_run *r = TAILQ_FIRST(&s->runs);
    for (int32_t i = 0; i < q->batches_n; i++) {
        const struct share_acknowledgement *b = &q->batches[i];
        int64_t offset = first_of(s, b);
        if (offset > b->last_offset) {
            continue;
        }
        if (b->last_offset >= untouched->first) {
            return refusal(untouched->first == s->start ? KERR_INVALID_RECORD_STATE
                                                        : KERR_INVALID_REQUEST,
                           "The range has records that were not acquired.");
        }
        if (i && offset == b[-1].last_offset) {
            return refusal(KERR_INVALID_RECORD_STATE, "A record is acknowledged twice.");
        }
        for (; offset <= b->last_offset; offset = r->end) {
            r = kshare_seek(r, offset);
            if (r->member != q->member && !is_retry(r, q->member, b, offset)) {
                return refusal(KERR_INVALID_RECORD_STATE,
                               r->member ? "Another member has acquired the record."
                                         : "The record is not acquired. Its lock may have ended.");
            }
        }
        if (!s->conf.may_renew && has_type(b, KSHARE_RENEW, KSHARE_RENEW)) {
            return refusal(KERR_INVALID_RECORD_STATE,
                           "Locks are not renewed: share.renew.acknowledge.enable is false.");
        }
    }
    return (struct kshare_verdict){0};
}

struct kshare_verdict kshare_acknowledge(struct kshare *s, const struct kshare_acks *q)
{
    must(q->member);
    struct kshare_verdict verdict = judge(s, q);
    struct kshare_run *r = TAILQ_FIRST(&s->runs);
    bool only_renews = true;
    if (verdict.error) {
        return verdict;
    }
    for (const struct share_acknowledgement *b = q->batches; b < q->batches + q->batches_n; b++) {
        only_renews &= !has_type(b, KSHARE_GAP, KSHARE_REJECT);
        for (int64_t offset = first_of(s, b); offset <= b->last_offset; offset = r->end) {
            r = kshare_seek(r, offset);
            if (r->member != q->member) {
                continue; // a retry
            }
            int64_t end = kshare_min(r->end, b->last_offset + 1);
            int8_t type = type_at(b, offset, &end);
            r = kshare_carve(s, r, offset, end);
            apply(s, r, type, q->now);
            if (type != KSHARE_RENEW) {
                r->acker = q->member;
                r->ack_type = type;
                r->may_retry = false;
            }
        }
    }
    kshare_settle(s);
    // A record below the start offset is done only when that offset is durable, too.
    verdict.change = only_renews ? 0 : s->changes;
    return verdict;
}

// ---- locks

bool kshare_has_locks(const struct kshare *s, uint64_t member)
{
    const struct kshare_run *r = TAILQ_FIRST(&s->runs);
    while (r && r->member != member) {
        r = TAILQ_NEXT(r, link);
    }
    return r != NULL;
}

void kshare_release(struct kshare *s, uint64_t member)
{
    must(member);
    struct kshare_run *r;
    TAILQ_FOREACH (r, &s->runs, link) {
        if (r->member == member) {
            apply(s, r, KSHARE_RELEASE, (struct mono){0});
        }
    }
    kshare_settle(s);
}

void kshare_expire(struct kshare *s, struct mono now)
{
    if (now.ns < s->expiry.ns) {
        return;
    }
    struct kshare_run *r;
    TAILQ_FOREACH (r, &s->runs, link) {
        if (r->state == KSHARE_ACQUIRED && r->deadline.ns <= now.ns) {
            s->tally->expired += r->end - r->first;
            release(s, r);
        }
    }
    kshare_settle(s);
}

// ---- dead letters

int32_t kshare_list_letters(const struct kshare *s, struct kshare_letters *to, int32_t max)
{
    int32_t n = 0;
    const struct kshare_run *r = TAILQ_FIRST(&s->runs);
    for (; r && n < max; r = TAILQ_NEXT(r, link)) {
        if (r->state == KSHARE_ARCHIVING && r->sync == KSHARE_CLEAN) {
            to[n++] = (struct kshare_letters){r->first, r->end, r->count, r->is_rejected};
        }
    }
    return n;
}

void kshare_on_letters(struct kshare *s, const struct kshare_letters *sent, int32_t n)
{
    struct kshare_run *r = TAILQ_FIRST(&s->runs);
    for (int32_t i = 0; i < n; i++) {
        for (int64_t offset = sent[i].first; offset < sent[i].end; offset = r->end) {
            r = kshare_carve(s, kshare_seek(r, offset), offset, sent[i].end);
            must(r->state == KSHARE_ARCHIVING);
            kshare_move(s, r, KSHARE_ARCHIVED);
        }
    }
    kshare_settle(s);
}
