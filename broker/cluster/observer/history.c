// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/observer/history.h"

#include "broker/wire/batch.h"

enum khistory khistory_of_log(const struct kraft_image *m, struct slice records)
{
    struct kbatch b;
    if (kbatch_next(&records, &b) || !kbatch_crc_is_valid(&b)) {
        return KHISTORY_UNKNOWN;
    }
    bool is_same = kbatch_last_offset(&b) == m->end.offset - 1 && b.leader_epoch == m->end.epoch &&
                   b.max_timestamp == m->timestamp_ms;
    return is_same ? KHISTORY_SAME : KHISTORY_OTHER;
}

static bool has_fallen(const struct kraft_topic *was, const struct kraft_topic *now)
{
    bool has = now->partitions_n < was->partitions_n;
    for (int32_t i = 0; !has && i < was->partitions_n; i++) {
        const struct partition_record *a = &was->partitions[i]->r, *b = &now->partitions[i]->r;
        has = b->leader_epoch < a->leader_epoch || b->partition_epoch < a->partition_epoch;
    }
    return has;
}

enum khistory khistory_of_snapshot(const struct kraft_image *m, const struct kraft_image *later)
{
    size_t at = 0;
    for (const struct kraft_topic *was; (was = kraft_image_next(m, KRAFT_TOPICS, &at));) {
        const struct kraft_topic *now = kraft_image_topic_by_id(later, was->id);
        if (now && has_fallen(was, now)) {
            return KHISTORY_OTHER;
        }
    }
    return later->next_producer_id < m->next_producer_id ? KHISTORY_OTHER : KHISTORY_UNKNOWN;
}
