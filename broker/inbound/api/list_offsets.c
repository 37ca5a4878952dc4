// SPDX-License-Identifier: Apache-2.0
//
// ListOffsets: the offset for a timestamp, or the start or end of a log.
#include "broker/inbound/api/log_task.h"

// Special timestamps of newer versions. There is no tiered storage, so all records are local.
enum { EARLIEST_LOCAL = -4, LATEST_TIERED = -5, EARLIEST_PENDING_UPLOAD = -6 };
enum {
    VERSION_MAX_TIMESTAMP = 7,
    VERSION_EARLIEST_LOCAL = 8,
    VERSION_LATEST_TIERED = 9,
    VERSION_PENDING_UPLOAD = 11
};

static int64_t wanted_time(const struct krequest *r, int64_t time, int16_t *error)
{
    int16_t version = r->head.version;
    bool known = time >= PLOG_EARLIEST ||
                 (time == PLOG_MAX_TIMESTAMP && version >= VERSION_MAX_TIMESTAMP) ||
                 (time == EARLIEST_LOCAL && version >= VERSION_EARLIEST_LOCAL) ||
                 (time == LATEST_TIERED && version >= VERSION_LATEST_TIERED) ||
                 (time == EARLIEST_PENDING_UPLOAD && version >= VERSION_PENDING_UPLOAD);
    if (!known) {
        *error = KERR_UNSUPPORTED_VERSION;
    }
    return time == EARLIEST_LOCAL ? PLOG_EARLIEST : time;
}

// A new leader's high watermark may be below that of the former leader, but the latest offset must
// not decrease. Kafka: Partition.fetchOffsetForTimestamp
static int16_t check_latest(const struct krequest *r, const struct kpart *core)
{
    enum { VERSION_NOT_AVAILABLE = 5 };
    if (core->high_watermark >= core->epoch_start) {
        return KERR_NONE;
    }
    return r->head.version >= VERSION_NOT_AVAILABLE ? KERR_OFFSET_NOT_AVAILABLE
                                                    : KERR_LEADER_NOT_AVAILABLE;
}

static void put_result(struct krequest *r, struct kwork *w, void *item)
{
    struct list_offsets_response_partition *to = item;
    kreplica_on_work(w, 0);
    to->error_code = w->error;
    to->offset = w->time.out.offset;
    to->leader_epoch = w->time.out.leader_epoch;
    // The start and the end of a log have no timestamp.
    to->timestamp = w->time.wanted == PLOG_LATEST || w->time.wanted == PLOG_EARLIEST
                        ? -1
                        : w->time.out.timestamp_ms;
    if (r->head.version == 0 && !w->error && to->offset >= 0) {
        to->old_style_offsets = arena_alloc(&r->mem, sizeof(int64_t));
        to->old_style_offsets[0] = to->offset;
        to->old_style_offsets_n = 1;
    }
}

// A follower sends this request when its offset is out of range. It needs no ACLs on topics.
enum kaccess kprecheck_list_offsets(struct krequest *r)
{
    const struct list_offsets_request *q = r->msg;
    bool is_follower = q->replica_id >= 0 && krequest_may_cluster(r, KACL_CLUSTER_ACTION);
    return is_follower ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

static struct kreplica *find(const struct khandlers *h, int32_t replica_id, struct slice topic,
                             const struct list_offsets_request_partition *p, int16_t *error)
{
    if (replica_id != KREPLICA_DEBUGGING) {
        return kreplica_find(h->replicas, topic, p->partition_index, p->current_leader_epoch,
                             error);
    }
    struct kreplica *at =
        kreplica_find_open(ktopics_get(&h->meta->topics, topic), p->partition_index, error);
    if (at) {
        *error = kpart_compare_epoch(&at->core, p->current_leader_epoch);
    }
    return *error ? NULL : at;
}

void kserve_list_offsets(struct khandlers *h, struct krequest *r)
{
    const struct list_offsets_request *q = r->msg;
    bool is_consumer = q->replica_id == -1;
    struct list_offsets_response *out = krequest_make(r, &kmsg_list_offsets_response, 1);
    struct klog_task *task =
        klog_task_new(r, KSTORE_FIND_TIME, KLIST_TOTAL(q->topics, partitions), out, put_result);
    KLIST_MAKE(r, out->topics, list_offsets_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct list_offsets_request_topic *from = &q->topics[i];
        struct list_offsets_response_topic *to = &out->topics[i];
        to->name = from->name;
        KLIST_MAKE(r, to->partitions, list_offsets_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            const struct list_offsets_request_partition *p = &from->partitions[k];
            to->partitions[k].partition_index = p->partition_index;
            int16_t *error = &to->partitions[k].error_code;
            struct kreplica *at = find(h, q->replica_id, from->name, p, error);
            int64_t time = wanted_time(r, p->timestamp, error);
            if (at && is_consumer && time == PLOG_LATEST) {
                *error = check_latest(r, &at->core);
            } else if (at && (time >= 0 || time == PLOG_MAX_TIMESTAMP) &&
                       klog_task_repeats(task, at)) {
                *error = KERR_INVALID_REQUEST;
            }
            if (at && !*error && time != LATEST_TIERED && time != EARLIEST_PENDING_UPLOAD) {
                int64_t limit =
                    !is_consumer
                        ? at->core.log.end
                        : kpart_limit(&at->core, q->isolation_level == KISOLATION_COMMITTED);
                klog_task_add(
                    task, (struct kwork){.log = &at->log, .time = {.wanted = time, .limit = limit}},
                    &to->partitions[k]);
            }
        }
    }
    klog_task_serve(task);
}
