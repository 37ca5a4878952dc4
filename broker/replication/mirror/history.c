// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/mirror/history.h"

#include "broker/storage/batch/old_format.h"
#include "broker/storage/log/filler.h"

enum {
    CONTROL_KEY_BYTES = 4, // a version and a type
    OLD_ATTRIBUTES_AT = 17 // in a message of format 0 or 1
};

static bool must_compare(const struct khistory *h)
{
    return h->has_last && !h->is_verified;
}

int64_t khistory_fetch_offset(const struct khistory *h)
{
    return must_compare(h) ? kbatch_last_offset(&h->last) : h->next;
}

static uint32_t sum_of(const struct kbatch *b)
{
    return b->magic == KBATCH_MAGIC ? b->crc : be32_get(b->bytes.p + KBATCH_LENGTH_AT);
}

void khistory_set_last(struct khistory *h, const struct kbatch *b)
{
    h->has_last = true;
    h->last = *b;
    h->last.crc = sum_of(b);
    h->last.bytes = h->last.records = SLICE_NULL;
}

static bool lacks_records(const struct kbatch *b)
{
    return b->magic == KBATCH_MAGIC && b->count <= b->last_delta;
}

// A mirror drops the producer of a batch outside transactions. After a reversal it is the source
// that lacks it.
static bool may_have_same_producer(const struct kbatch *a, const struct kbatch *b)
{
    return a->producer_id < 0 || b->producer_id < 0 ||
           (a->producer_id == b->producer_id && a->producer_epoch == b->producer_epoch &&
            a->base_sequence == b->base_sequence);
}

// Whether `part` has a later record than a batch from which no record has been removed.
static bool is_later(const struct kbatch *part, const struct kbatch *whole)
{
    return !lacks_records(whole) && whole->max_timestamp >= 0 &&
           part->max_timestamp > whole->max_timestamp;
}

// One side has a message of format 0 or 1, and the other one the batch that a mirror has made of
// it. Only `theirs` has its bytes. It is not decompressed, which could take long.
static bool is_converted(const struct kbatch *ours, const struct kbatch *theirs)
{
    if (kbatch_last_offset(ours) != kbatch_last_offset(theirs)) {
        return false;
    }
    if (kbatch_is_empty(ours) || kbatch_is_empty(theirs)) {
        return true;
    }
    if (theirs->magic == KBATCH_MAGIC || (theirs->bytes.p[OLD_ATTRIBUTES_AT] & KBATCH_CODEC_MASK) ||
        (ours->attributes & KBATCH_DELETE_HORIZON)) {
        return !is_later(theirs, ours);
    }
    struct buf made = {0};
    struct kbatch b;
    bool is =
        !plog_upgrade(theirs, &made) && !kbatch_peek(buf_slice(&made), &b) && b.crc == ours->crc;
    buf_fini(&made);
    return is;
}

// Compaction, at either side, keeps the offsets of a batch and its producer. It may empty the
// producer's fields together with the batch.
static bool is_same(const struct kbatch *ours, const struct kbatch *theirs)
{
    if ((ours->magic == KBATCH_MAGIC) != (theirs->magic == KBATCH_MAGIC)) {
        return is_converted(ours, theirs);
    }
    if (ours->base_offset != theirs->base_offset || ours->last_delta != theirs->last_delta) {
        return false;
    }
    if (kbatch_is_empty(ours) || kbatch_is_empty(theirs)) {
        return true;
    }
    if (!may_have_same_producer(ours, theirs)) {
        return false;
    }
    if (lacks_records(ours) || lacks_records(theirs) ||
        ((ours->attributes | theirs->attributes) & KBATCH_DELETE_HORIZON)) {
        return !is_later(ours, theirs) && !is_later(theirs, ours);
    }
    uint32_t sum =
        theirs->magic == KBATCH_MAGIC ? kbatch_crc_with_producer(theirs, ours) : sum_of(theirs);
    return ours->crc == sum && ours->max_timestamp == theirs->max_timestamp;
}

// The log reads the record of a control batch, and no other.
static bool has_marker(const struct kbatch *b)
{
    struct kin in = kin_of(b->records);
    struct krecord r;
    krecord_next(&in, &r);
    return kbatch_codec(b) == KBATCH_PLAIN && !in.err && r.key.n >= CONTROL_KEY_BYTES;
}

static bool is_well_formed(const struct kbatch *b)
{
    if (b->base_offset < 0 || b->last_delta < 0 ||
        b->base_offset > PLOG_OFFSET_MAX - b->last_delta) {
        return false;
    }
    return b->magic != KBATCH_MAGIC ||
           (b->count >= 0 && b->count - 1 <= b->last_delta && kbatch_codec(b) <= KBATCH_ZSTD &&
            (!(b->attributes & KBATCH_CONTROL) || !b->count || has_marker(b)));
}

// Skips the batch that the mirror has. If the source lacks it, its compaction has removed it. Or
// one side has a filler for it, because the batch was missing on the replica that it came from.
static enum khistory_verdict verify(struct khistory *h, struct slice *records)
{
    struct kbatch b;
    struct slice rest = *records;
    if (kbatch_next(&rest, &b)) {
        return KHISTORY_CONTINUES; // the caller meets the same error
    }
    if (!is_well_formed(&b) || !kbatch_crc_is_valid(&b)) {
        return KHISTORY_DAMAGED;
    }
    if (b.base_offset < h->next) {
        bool was_filled = plog_is_filler(&h->last) && kbatch_last_offset(&b) + 1 == h->next;
        if (!is_same(&h->last, &b) && !plog_is_filler(&b) && !was_filled) {
            return KHISTORY_DIVERGES;
        }
        *records = rest;
    }
    h->is_verified = true;
    return KHISTORY_CONTINUES;
}

bool khistory_leaps(const struct khistory *h, struct slice records, int64_t source_end)
{
    int64_t last = h->next - 1;
    for (struct kbatch b; kbatch_next(&records, &b) == ERR_OK; last = kbatch_last_offset(&b)) {
        if (b.magic == KBATCH_MAGIC && b.base_offset > source_end && b.base_offset > last &&
            b.base_offset - 1 != last) {
            return true;
        }
    }
    return false;
}

// A filler has taken an offset of this batch, because another broker of the source lacked it.
static void skip_filled(struct khistory *h, struct slice *records)
{
    struct kbatch b;
    struct slice rest = *records;
    if (kbatch_next(&rest, &b) == ERR_OK && is_well_formed(&b) && b.base_offset < h->filled &&
        kbatch_last_offset(&b) >= h->next && !h->has_last) {
        h->next = kbatch_last_offset(&b) + 1;
        *records = rest;
    }
}

enum khistory_verdict khistory_take(struct khistory *h, struct slice records, struct slice *fresh)
{
    *fresh = SLICE_NULL;
    enum khistory_verdict verdict = must_compare(h) ? verify(h, &records) : KHISTORY_CONTINUES;
    skip_filled(h, &records);
    struct khistory after = *h;
    struct slice rest = records;
    enum err e = ERR_OK;
    for (struct kbatch b; !verdict && rest.n && !(e = kbatch_next(&rest, &b));) {
        // The source's log may begin inside its first batch.
        int64_t first = after.has_last ? b.base_offset : kbatch_last_offset(&b);
        if (!is_well_formed(&b) || first < after.next) {
            return KHISTORY_DAMAGED;
        }
        bool has_gap = b.magic == KBATCH_MAGIC && b.base_offset > after.next;
        if (after.next < h->guarded_end && (has_gap || lacks_records(&b))) {
            return KHISTORY_THINNED;
        }
        after.next = kbatch_last_offset(&b) + 1;
        after.has_hole = false;
        khistory_set_last(&after, &b);
        after.is_verified = true;
    }
    if (verdict || (e && e != ERR_CUT)) {
        return verdict ? verdict : KHISTORY_DAMAGED;
    }
    *h = after;
    h->is_verified |= !h->has_last;
    *fresh = slice_head(records, records.n - rest.n);
    return KHISTORY_CONTINUES;
}
