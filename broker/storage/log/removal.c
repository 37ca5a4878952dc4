// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/removal.h"

#include <string.h>

#include "broker/limits.h"

typedef bool proof_fn(const struct kremoval *r, const struct kremoval_facts *f);

// ---- proofs for the head of a log

static bool is_committed(const struct kremoval *r, const struct kremoval_facts *f)
{
    return r->offset <= f->high_watermark;
}

static bool is_too_old(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_committed(r, f) && f->retention_ms >= 0 && r->now_ms - r->newest_ms > f->retention_ms;
}

static bool is_too_large(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_committed(r, f) && f->retention_bytes >= 0 && f->kept_bytes >= f->retention_bytes;
}

// A log that ends below the other one's start has nothing that could still be committed.
static bool is_deleted_there(const struct kremoval *r, const struct kremoval_facts *f)
{
    return r->offset <= r->bound && (is_committed(r, f) || r->offset > f->end);
}

// Local records go only if the list of segments has recorded that start.
static bool is_remote(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_committed(r, f) && (r->offset <= f->local_start || r->offset <= r->bound);
}

static bool is_untiered(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->is_untiered && r->offset <= f->local_start;
}

static bool is_copied(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->is_tiered && is_committed(r, f) && r->offset <= r->bound;
}

// ---- proofs for its tail, and for all of it

static bool has_no_proof(const struct kremoval *r, const struct kremoval_facts *f)
{
    (void)r, (void)f;
    return false;
}

// A follower's high watermark lags, and falls back to a checkpoint in a crash. So the records above
// it are only known to be uncommitted if each leader since then has had all committed ones.
static bool is_uncommitted(const struct kremoval *r, const struct kremoval_facts *f)
{
    bool is_above = r->offset >= f->high_watermark || f->start >= f->high_watermark;
    return is_above && (r->lossy <= 0 || r->lossy <= f->last_epoch);
}

static bool is_stored_there(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->end <= r->bound;
}

static bool is_surpassed(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_stored_there(r, f) && r->epoch >= f->last_epoch;
}

// ---- proofs for single records

// A record gives way only to a later one that no truncation, abort or power cut can take back. A
// repair could bring an old value back after its tombstone has gone.
static bool may_be_compacted(const struct kremoval *r, const struct kremoval_facts *f)
{
    int64_t read_to = r->read_to > r->bound ? r->read_to : r->bound;
    return f->is_compacted && !f->is_damaged && read_to <= f->high_watermark &&
           read_to <= f->synced_end && (f->open_txn < 0 || read_to <= f->open_txn);
}

static bool is_in_open_txn(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->open_txn >= 0 && f->open_txn < r->bound && r->bound <= f->synced_end;
}

// ---- proofs of recovery

// The disk was free to lose bytes that were not synced, so they must not keep a full one closed.
static bool is_torn(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->is_torn || (r->is_full && f->unsynced_from >= 0 && r->offset >= f->unsynced_from);
}

// A reset checkpoints the new start first, and a recovery point that is no higher. `bound` is the
// recovery point. In any other case the checkpoint may be what is wrong.
static bool is_interrupted(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->end < f->saved_start && r->bound <= f->saved_start && f->unsynced_from >= 0;
}

// ---- proofs for files and objects

// The copy reaches `offset`, and has `bound` bytes of the segment's own batches. Another pass over
// the segment has counted its intact bytes.
static bool keeps_intact(const struct kremoval *r, const struct kremoval_facts *f)
{
    return r->offset >= f->end && r->bound >= f->kept_bytes;
}

static bool is_dispensable(const struct kremoval *r, const struct kremoval_facts *f)
{
    int64_t age_ms = r->now_ms - r->newest_ms;
    return r->is_full || age_ms > KLIMIT_UNCLEAN_COPY_MS ||
           (f->retention_ms >= 0 && age_ms > f->retention_ms);
}

// `bound` is the high watermark that the log had, and `epoch` that of its last record then.
static bool is_refetched(const struct kremoval *r, const struct kremoval_facts *f)
{
    return !f->is_damaged && f->end >= r->bound &&
           (r->lossy <= 0 || r->lossy <= r->epoch || f->allows_unclean);
}

static bool has_sound_original(const struct kremoval *r, const struct kremoval_facts *f)
{
    (void)r;
    return !f->is_damaged || f->start >= f->end;
}

static bool has_same_id(const struct kremoval *r, const struct kremoval_facts *f)
{
    return memcmp(r->topic_id, f->topic_id, sizeof(r->topic_id)) == 0;
}

// The removal names the topic id that the copy has.
static bool has_whole_copy(const struct kremoval *r, const struct kremoval_facts *f)
{
    return has_same_id(r, f) && f->copied_bytes >= f->bytes;
}

// A topic can get its id while its log is open.
static bool is_of_topic(const struct kremoval *r, const struct kremoval_facts *f)
{
    return has_same_id(r, f) || f->is_open;
}

// A leader that may have lacked committed records has made this log drop those, if the log has
// followed it or a later one. `epoch` is the latest one in which it is known to have done so.
static bool has_followed(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_of_topic(r, f) && (r->lossy <= 0 || r->lossy <= r->epoch ||
                                 r->lossy <= f->last_epoch || f->local_start >= f->end);
}

// `bound` is the time at which the period of a deleted topic ends.
static bool is_overdue(const struct kremoval *r, const struct kremoval_facts *f)
{
    return has_same_id(r, f) && r->now_ms >= r->bound;
}

// `now_ms` is when the controllers have last confirmed that this broker's metadata are current.
static bool is_abandoned(const struct kremoval *r, const struct kremoval_facts *f)
{
    return is_overdue(r, f) && !f->is_in_use;
}

static bool lacks_room(const struct kremoval *r, const struct kremoval_facts *f)
{
    return has_same_id(r, f) && r->is_full;
}

static bool was_ordered(const struct kremoval *r, const struct kremoval_facts *f)
{
    (void)r;
    return f->is_aside;
}

static bool is_below_starts(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->end <= r->bound && !f->is_in_use;
}

// `bound` is the start of all in-sync replicas, and `offset` the leader's local start.
static bool is_unneeded(const struct kremoval *r, const struct kremoval_facts *f)
{
    return f->is_untiered && r->bound >= r->offset && !f->is_in_use;
}

static bool was_decided(const struct kremoval *r, const struct kremoval_facts *f)
{
    (void)f;
    return r->epoch <= r->leader_epoch;
}

// The offset is the round of the object, and the bound that of the oldest kept point. Later points
// use an older object only if that one does.
static bool is_in_no_point(const struct kremoval *r, const struct kremoval_facts *f)
{
    return r->offset <= r->bound && !f->is_in_use;
}

// ---- the judge

static const struct row {
    const char *name, *why;
    proof_fn *proof;
    enum kremoval_part part;
    enum kremoval_verdict otherwise;
} rows[KREMOVAL_REASONS] = {
    {"none", "no reason is given", has_no_proof, KREMOVAL_FILES, KREMOVAL_REFUSE},
#define REASON(id, name, part, proof, otherwise, why) \
    {name, why, proof, KREMOVAL_##part, KREMOVAL_##otherwise},
#include "broker/storage/log/removal.def"
#undef REASON
};

static int64_t within(int64_t offset, int64_t low, int64_t high)
{
    return offset < low ? low : offset < high ? offset : high;
}

struct kremoval_range kremoval_range_of(const struct kremoval *r, const struct kremoval_facts *f)
{
    switch (rows[r->reason].part) {
    case KREMOVAL_HEAD:
        return (struct kremoval_range){f->start, within(r->offset, f->start, f->end)};
    case KREMOVAL_LOCAL_HEAD:
        return (struct kremoval_range){f->local_start, within(r->offset, f->local_start, f->end)};
    case KREMOVAL_TAIL:
        return (struct kremoval_range){within(r->offset, f->start, f->end), f->end};
    case KREMOVAL_ALL:
        return (struct kremoval_range){f->local_start, f->end};
    case KREMOVAL_BYTES:
    case KREMOVAL_SEGMENTS:
        return (struct kremoval_range){r->offset, INT64_MAX};
    case KREMOVAL_SOME:
        return (struct kremoval_range){r->offset, r->bound};
    default:
        return (struct kremoval_range){f->start, f->end};
    }
}

static bool is_of_other_topic(const struct kremoval *r, const struct kremoval_facts *f)
{
    static const uint8_t none[16];
    return memcmp(r->topic_id, none, sizeof(none)) != 0 &&
           memcmp(f->topic_id, none, sizeof(none)) != 0 && !has_same_id(r, f);
}

enum kremoval_verdict kremoval_judge(const struct kremoval *r, const struct kremoval_facts *f)
{
    const struct row *row = &rows[r->reason];
    if (is_of_other_topic(r, f) || r->leader_epoch < f->led_epoch || r->offset < 0) {
        return KREMOVAL_REFUSE;
    }
    if (row->proof(r, f)) {
        return KREMOVAL_DELETE;
    }
    // Moving the offsets of an empty log needs no proof, but DeleteRecords must not do it.
    struct kremoval_range range = kremoval_range_of(r, f);
    bool is_of_log =
        row->part <= KREMOVAL_ALL && (row->part != KREMOVAL_HEAD || r->offset <= f->end);
    if (is_of_log && range.from >= range.to) {
        return KREMOVAL_DELETE;
    }
    // With unclean elections the operator prefers a replica that follows to one that has a copy.
    if (r->reason == KREMOVAL_DIVERGED && r->is_full) {
        return f->allows_unclean ? KREMOVAL_DELETE : KREMOVAL_REFUSE;
    }
    return row->otherwise;
}

enum kremoval_part kremoval_part_of(enum kremoval_reason reason)
{
    return rows[reason].part;
}

const char *kremoval_name(enum kremoval_reason reason)
{
    return rows[reason].name;
}

const char *kremoval_why(enum kremoval_reason reason)
{
    return rows[reason].why;
}
