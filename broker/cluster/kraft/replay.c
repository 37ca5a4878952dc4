// SPDX-License-Identifier: Apache-2.0
//
// A batch is decoded as a whole before any of it is applied. The image's `held` has the offset and
// the value of each record of the open transaction.
#include "broker/cluster/kraft/replay.h"

#include <inttypes.h>

static void hold(struct kraft_image *m, const struct kraft_record *r, int64_t offset)
{
    buf_put_i64(&m->held, offset);
    size_t at = m->held.n;
    buf_put_i32(&m->held, 0);
    kraft_record_encode(&m->held, r);
    be32_put(m->held.p + at, (uint32_t)(m->held.n - at - 4));
}

static enum err apply_held(struct kraft_image *m, struct buf *why)
{
    struct arena a = {0};
    struct kin in = kin_of(buf_slice(&m->held));
    enum err e = ERR_OK;
    while (!e && kin_left(&in)) {
        int64_t offset = kin_i64(&in);
        struct kraft_record r;
        e = kraft_record_decode(&(struct krecord){.value = kin_bytes(&in)}, false, &a, why, &r);
        e = e ? e : kraft_image_apply(m, &r, offset, why);
        arena_reset(&a);
    }
    arena_fini(&a);
    return e;
}

static enum err take_record(struct kraft_image *m, const struct kraft_record *r, int64_t offset,
                            struct buf *why)
{
    bool begins = r->type == KRAFT_BEGIN_RECORD;
    bool ends = r->type == KRAFT_END_RECORD || r->type == KRAFT_ABORT_RECORD;
    if (m->in_transaction ? begins : ends) {
        buf_fmt(why, "A transaction %s",
                begins ? "begins inside another" : "ends, but none is open");
        return ERR_CORRUPT;
    }
    enum err e = ERR_OK;
    if (begins) {
        m->in_transaction = true;
    } else if (ends) {
        e = r->type == KRAFT_END_RECORD ? apply_held(m, why) : ERR_OK;
        buf_fini(&m->held);
        m->in_transaction = false;
    } else if (m->in_transaction && !kraft_is_control(r->type)) {
        hold(m, r, offset);
    } else {
        e = kraft_image_apply(m, r, offset, why);
    }
    m->applied = m->in_transaction ? m->applied : offset;
    return e;
}

static enum err check_batch(const struct kraft_image *m, const struct kbatch *b,
                            const struct kraft_record *records, struct buf *why)
{
    if (b->base_offset > m->end.offset) {
        buf_fmt(why, "The records from offset %" PRId64 " on are missing", m->end.offset);
        return ERR_CORRUPT;
    }
    if (b->leader_epoch < m->end.epoch) {
        buf_fmt(why, "The epoch falls from %" PRId32 " to %" PRId32, m->end.epoch, b->leader_epoch);
        return ERR_CORRUPT;
    }
    for (int32_t i = 0; i < b->count; i++) {
        const struct feature_record *f = &records[i].feature;
        if (records[i].type == KRAFT_FEATURE_RECORD && f->level > KRAFT_LEVEL_MAX &&
            slice_eq_str(f->name, KRAFT_LEVEL_FEATURE)) {
            return kraft_level_check(f->level, why);
        }
    }
    return ERR_OK;
}

static enum err take_batch(struct kraft_image *m, const struct kbatch *b, struct arena *a,
                           struct buf *why)
{
    struct kraft_record *records;
    enum err e = kraft_batch_decode(b, a, why, &records);
    e = e ? e : check_batch(m, b, records, why);
    for (int64_t offset = m->end.offset; !e && offset <= kbatch_last_offset(b); offset++) {
        e = take_record(m, &records[offset - b->base_offset], offset, why);
    }
    e = e ? e : kraft_image_check_whole(m, why);
    if (e) {
        buf_fmt(why, " (in the batch at offset %" PRId64 ")", b->base_offset);
        return e;
    }
    m->end = (struct kraft_position){kbatch_last_offset(b) + 1, b->leader_epoch};
    m->timestamp_ms = b->max_timestamp;
    return ERR_OK;
}

enum err kraft_replay(struct kraft_image *m, struct slice *in, int64_t high_watermark,
                      struct buf *why)
{
    struct arena a = {0};
    enum err e = ERR_OK;
    while (!e) {
        struct slice rest = *in;
        struct kbatch b;
        enum err next = kbatch_next(&rest, &b);
        if (next == ERR_CUT || (!next && kbatch_last_offset(&b) >= high_watermark)) {
            break;
        }
        if (next) {
            buf_fmt(why, "No batch begins at offset %" PRId64, m->end.offset);
            e = ERR_CORRUPT;
        } else if (kbatch_last_offset(&b) >= m->end.offset || !kbatch_crc_is_valid(&b)) {
            e = take_batch(m, &b, &a, why);
        }
        *in = e ? *in : rest;
        arena_reset(&a);
    }
    arena_fini(&a);
    return e;
}
