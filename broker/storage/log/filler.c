// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/log/filler.h"

#include "broker/storage/log/log.h"

void plog_put_forgetting(struct buf *to, int64_t offset, int32_t leader_epoch, int64_t ms)
{
    uint8_t key[4] = {0}, value[6] = {0}; // they have the form of a transaction's marker
    be16_put(key + 2, PLOG_CONTROL_FORGETS);
    struct kbatch_builder m;
    kbatch_begin(&m, to, KBATCH_CONTROL, ms < 0 ? ms : 0); // as in plog_abort_open()
    kbatch_put(&m, slice_of(key, sizeof(key)), slice_of(value, sizeof(value)), ms);
    kbatch_end(&m);
    kbatch_assign_offset(to->p + m.at, offset, leader_epoch);
}

void plog_put_filler(struct buf *to, int64_t offset, bool forgets)
{
    struct kbatch empty = {.base_offset = offset,
                           .base_timestamp = -1,
                           .max_timestamp = -1,
                           .producer_id = -1,
                           .producer_epoch = -1,
                           .base_sequence = -1};
    if (forgets) {
        plog_put_forgetting(to, offset, 0, -1);
    } else {
        kbatch_encode(to, &empty, SLICE_NULL);
    }
}

bool plog_is_filler(const struct kbatch *b)
{
    return b->max_timestamp < 0 && b->producer_id < 0 && b->last_delta == 0 &&
           (kbatch_is_empty(b) || (b->attributes & KBATCH_CONTROL));
}

int16_t plog_append_filler(struct plog *log, int64_t offset, int32_t leader_epoch, struct wall now)
{
    struct buf b = {0};
    struct plog_appended out;
    plog_put_filler(&b, offset, false);
    kbatch_assign_offset(b.p, offset, leader_epoch);
    plog_append_as_follower(log, buf_slice(&b), now, &out);
    buf_fini(&b);
    return out.error;
}
