// SPDX-License-Identifier: Apache-2.0
//
// Questions that the logs answer: ListOffsets, OffsetForLeaderEpoch, DescribeProducers,
// DeleteRecords.
#include "base/hash.h"
#include "base/mem.h"
#include "broker/api/handlers.h"
#include "broker/metadata/metadata.h"
#include "broker/replica/manager.h"
#include "broker/replica/replica.h"

// The partitions of a request that are asked, and where their answers go.
struct question {
    struct ktask task;
    const void *answer;
    void **to;                     // of each work
    const struct kreplica **named; // a hash table for is_repeated()
    size_t named_n;
    struct kdelayed delayed; // DeleteRecords
};

static struct question *ask(struct krequest *r, enum ktask_op op, size_t parts,
                            void (*done)(struct ktask *), const void *answer)
{
    struct question *q = arena_zalloc(&r->mem, sizeof(*q));
    q->task = (struct ktask){.op = op, .owner = r, .done = done};
    q->task.work = arena_alloc(&r->mem, (parts + 1) * sizeof(*q->task.work));
    q->to = arena_alloc(&r->mem, (parts + 1) * sizeof(void *));
    q->answer = answer;
    q->named_n = 2 * parts + 1;
    return q;
}

// Whether this was called for the partition before. It keeps a small request from asking for the
// same expensive search many times.
static bool is_repeated(struct question *q, const struct kreplica *p)
{
    if (!q->named) {
        q->named = arena_zalloc(&krequest_of(q->task.owner)->mem, q->named_n * sizeof(*q->named));
    }
    size_t i = hash_bytes(0, slice_of(&p, sizeof(p))) % q->named_n;
    while (q->named[i] && q->named[i] != p) {
        i = (i + 1) % q->named_n;
    }
    bool repeated = q->named[i] != NULL;
    q->named[i] = p;
    return repeated;
}

static void add(struct question *q, struct kwork work, void *to)
{
    q->to[q->task.work_n] = to;
    q->task.work[q->task.work_n++] = work;
}

static void begin(struct khandlers *h, struct question *q)
{
    if (q->task.work_n) {
        kstore_put(h->store, &q->task);
    } else {
        krequest_respond(q->task.owner, q->answer);
    }
}

// ---- ListOffsets

// Instead of a time, from some version on. There is no tiered storage, so all records are local.
enum { EARLIEST_LOCAL = -4, LATEST_TIERED = -5 };
enum { VERSION_MAX_TIMESTAMP = 7, VERSION_EARLIEST_LOCAL = 8, VERSION_LATEST_TIERED = 9 };

static int64_t wanted_time(const struct krequest *r, int64_t time, int16_t *error)
{
    int16_t version = r->head.version;
    bool known = time >= PLOG_EARLIEST ||
                 (time == PLOG_MAX_TIMESTAMP && version >= VERSION_MAX_TIMESTAMP) ||
                 (time == EARLIEST_LOCAL && version >= VERSION_EARLIEST_LOCAL) ||
                 (time == LATEST_TIERED && version >= VERSION_LATEST_TIERED);
    if (!known) {
        *error = KERR_UNSUPPORTED_VERSION;
    }
    return time == EARLIEST_LOCAL ? PLOG_EARLIEST : time;
}

// A new leader's high watermark may be below that of the former one, and the latest offset must not
// go back. Kafka: Partition.fetchOffsetForTimestamp
static int16_t check_latest(const struct krequest *r, const struct kpart *core)
{
    enum { VERSION_NOT_AVAILABLE = 5 };
    if (core->high_watermark >= core->epoch_start) {
        return KERR_NONE;
    }
    return r->head.version >= VERSION_NOT_AVAILABLE ? KERR_OFFSET_NOT_AVAILABLE
                                                    : KERR_LEADER_NOT_AVAILABLE;
}

static void put_offset(struct krequest *r, const struct kwork *w,
                       struct list_offsets_response_partition *to)
{
    to->error_code = w->error;
    to->offset = w->time.out.offset;
    to->leader_epoch = w->time.out.leader_epoch;
    // For the two ends of a log there is no record whose time could be told.
    to->timestamp = w->time.wanted == PLOG_LATEST || w->time.wanted == PLOG_EARLIEST
                        ? -1
                        : w->time.out.timestamp_ms;
    if (r->head.version == 0 && !w->error && to->offset >= 0) {
        to->old_style_offsets = arena_alloc(&r->mem, sizeof(int64_t));
        to->old_style_offsets[0] = to->offset;
        to->old_style_offsets_n = 1;
    }
}

static void on_offsets(struct ktask *t)
{
    struct question *q = (struct question *)t;
    for (int32_t i = 0; i < t->work_n; i++) {
        kreplica_on_work(&t->work[i], 0);
        put_offset(t->owner, &t->work[i], q->to[i]);
    }
    krequest_respond(t->owner, q->answer);
}

// A follower sends this request when its offset is out of range. It needs no ACLs on topics.
enum kaccess kprecheck_list_offsets(struct krequest *r)
{
    const struct list_offsets_request *q = r->msg;
    bool is_follower = q->replica_id >= 0 && krequest_may_cluster(r, KACL_CLUSTER_ACTION);
    return is_follower ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

void kserve_list_offsets(struct khandlers *h, struct krequest *r)
{
    const struct list_offsets_request *m = r->msg;
    struct list_offsets_response *a = krequest_make(r, &kmsg_list_offsets_response, 1);
    size_t parts = 0;
    for (int32_t i = 0; i < m->topics_n; i++) {
        parts += (size_t)m->topics[i].partitions_n;
    }
    struct question *q = ask(r, KTASK_FIND_TIME, parts, on_offsets, a);
    a->topics_n = m->topics_n;
    a->topics = krequest_make(r, &kmsg_list_offsets_response_topic, m->topics_n);
    for (int32_t i = 0; i < m->topics_n; i++) {
        const struct list_offsets_request_topic *from = &m->topics[i];
        struct list_offsets_response_topic *to = &a->topics[i];
        to->name = from->name;
        to->partitions_n = from->partitions_n;
        to->partitions =
            krequest_make(r, &kmsg_list_offsets_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            const struct list_offsets_request_partition *p = &from->partitions[k];
            to->partitions[k].partition_index = p->partition_index;
            struct kreplica *at =
                kreplica_find(h->replicas, from->name, p->partition_index, p->current_leader_epoch,
                              &to->partitions[k].error_code);
            int64_t time = wanted_time(r, p->timestamp, &to->partitions[k].error_code);
            if (at && m->replica_id < 0 && time == PLOG_LATEST) {
                to->partitions[k].error_code = check_latest(r, &at->core);
            } else if (at && (time >= 0 || time == PLOG_MAX_TIMESTAMP) && is_repeated(q, at)) {
                to->partitions[k].error_code = KERR_INVALID_REQUEST;
            }
            if (at && !to->partitions[k].error_code && time != LATEST_TIERED) {
                int64_t limit =
                    m->replica_id >= 0
                        ? at->core.log.end
                        : kpart_limit(&at->core, m->isolation_level == KISOLATION_COMMITTED);
                add(q, (struct kwork){.log = &at->log, .time = {.wanted = time, .limit = limit}},
                    &to->partitions[k]);
            }
        }
    }
    begin(h, q);
}

// ---- OffsetForLeaderEpoch

static void on_epochs(struct ktask *t)
{
    struct question *q = (struct question *)t;
    for (int32_t i = 0; i < t->work_n; i++) {
        struct offset_for_leader_epoch_response_partition *to = q->to[i];
        to->error_code = t->work[i].error;
        to->leader_epoch = t->work[i].epoch_end.out.epoch;
        to->end_offset = t->work[i].epoch_end.out.end_offset;
    }
    krequest_respond(t->owner, q->answer);
}

// Followers need no ACLs on topics.
enum kaccess kprecheck_offset_for_leader_epoch(struct krequest *r)
{
    return krequest_may_cluster(r, KACL_CLUSTER_ACTION) ? KACCESS_GRANTED : KACCESS_BY_RULES;
}

void kserve_offset_for_leader_epoch(struct khandlers *h, struct krequest *r)
{
    const struct offset_for_leader_epoch_request *m = r->msg;
    struct offset_for_leader_epoch_response *a =
        krequest_make(r, &kmsg_offset_for_leader_epoch_response, 1);
    size_t parts = 0;
    for (int32_t i = 0; i < m->topics_n; i++) {
        parts += (size_t)m->topics[i].partitions_n;
    }
    struct question *q = ask(r, KTASK_FIND_EPOCH, parts, on_epochs, a);
    a->topics_n = m->topics_n;
    a->topics = krequest_make(r, &kmsg_offset_for_leader_epoch_response_topic, m->topics_n);
    for (int32_t i = 0; i < m->topics_n; i++) {
        const struct offset_for_leader_epoch_request_topic *from = &m->topics[i];
        struct offset_for_leader_epoch_response_topic *to = &a->topics[i];
        to->topic = from->topic;
        to->partitions_n = from->partitions_n;
        to->partitions =
            krequest_make(r, &kmsg_offset_for_leader_epoch_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            const struct offset_for_leader_epoch_request_partition *p = &from->partitions[k];
            to->partitions[k].partition = p->partition;
            struct kreplica *at =
                kreplica_find(h->replicas, from->topic, p->partition, p->current_leader_epoch,
                              &to->partitions[k].error_code);
            if (at) {
                add(q, (struct kwork){.log = &at->log, .epoch_end.wanted = p->leader_epoch},
                    &to->partitions[k]);
            }
        }
    }
    begin(h, q);
}

// ---- DescribeProducers

static void put_producers(struct krequest *r, struct kwork *w,
                          struct describe_producers_response_partition *to)
{
    to->error_code = w->error;
    if (w->error) {
        return;
    }
    to->active_producers_n = (int32_t)w->senders.n;
    to->active_producers =
        krequest_make(r, &kmsg_describe_producers_response_active_producer, to->active_producers_n);
    for (size_t i = 0; i < w->senders.n; i++) {
        const struct plog_producer_info *s = &w->senders.v[i];
        to->active_producers[i] = (struct describe_producers_response_active_producer){
            .producer_id = s->id,
            .producer_epoch = s->epoch,
            .last_sequence = s->last_sequence,
            .last_timestamp = s->last_ms,
            .coordinator_epoch = s->coordinator_epoch,
            .current_txn_start_offset = s->txn_start,
        };
    }
    mem_free(w->senders.v);
}

static void on_producers(struct ktask *t)
{
    struct question *q = (struct question *)t;
    for (int32_t i = 0; i < t->work_n; i++) {
        put_producers(t->owner, &t->work[i], q->to[i]);
    }
    krequest_respond(t->owner, q->answer);
}

void kserve_describe_producers(struct khandlers *h, struct krequest *r)
{
    const struct describe_producers_request *m = r->msg;
    struct describe_producers_response *a = krequest_make(r, &kmsg_describe_producers_response, 1);
    size_t parts = 0;
    for (int32_t i = 0; i < m->topics_n; i++) {
        parts += (size_t)m->topics[i].partition_indexes_n;
    }
    struct question *q = ask(r, KTASK_LIST_PRODUCERS, parts, on_producers, a);
    a->topics_n = m->topics_n;
    a->topics = krequest_make(r, &kmsg_describe_producers_response_topic, m->topics_n);
    for (int32_t i = 0; i < m->topics_n; i++) {
        const struct describe_producers_request_topic *from = &m->topics[i];
        struct describe_producers_response_topic *to = &a->topics[i];
        to->name = from->name;
        to->partitions_n = from->partition_indexes_n;
        to->partitions =
            krequest_make(r, &kmsg_describe_producers_response_partition, to->partitions_n);
        for (int32_t k = 0; k < to->partitions_n; k++) {
            struct describe_producers_response_partition *p = &to->partitions[k];
            p->partition_index = from->partition_indexes[k];
            const struct ktopic *t = ktopics_get(&h->meta->topics, from->name);
            struct kreplica *at = kreplica_find_open(t, p->partition_index, &p->error_code);
            if (at && is_repeated(q, at)) {
                p->error_code = KERR_INVALID_REQUEST;
            } else if (at) {
                add(q, (struct kwork){.log = &at->log}, p);
            } else if (!t) {
                p->error_message = SLICE_LIT("there is no such topic");
            }
        }
    }
    begin(h, q);
}

// ---- DeleteRecords

enum { TO_HIGH_WATERMARK = -1 }; // instead of an offset

// What the client would be told now of records that the leader has deleted. They could return
// with a new leader until all in-sync replicas have deleted them.
static int16_t deletion_result(const struct khandlers *h, struct slice topic,
                               const struct delete_records_response_partition *is)
{
    if (is->error_code) {
        return is->error_code;
    }
    int16_t error;
    const struct kreplica *p =
        kreplica_find_open(ktopics_get(&h->meta->topics, topic), is->partition_index, &error);
    if (!p) {
        return error;
    }
    for (int32_t i = 0; p->core.role == KPART_LEADER && i < p->core.replicas_n; i++) {
        const struct kpart_replica *r = &p->core.replicas[i];
        if (r->in_sync && r->id != h->meta->self.id && r->start < is->low_watermark) {
            return KERR_REQUEST_TIMED_OUT;
        }
    }
    return kpart_check_epoch(&p->core, -1);
}

static bool followers_have_deleted(void *owner)
{
    const struct question *q = owner;
    const struct khandlers *h = krequest_of(q->task.owner)->handlers;
    const struct delete_records_response *all = q->answer;
    for (int32_t i = 0; i < all->topics_n; i++) {
        const struct delete_records_response_topic *t = &all->topics[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            if (deletion_result(h, t->name, &t->partitions[k]) == KERR_REQUEST_TIMED_OUT) {
                return false;
            }
        }
    }
    return true;
}

static void finish_deletion(void *owner)
{
    const struct question *q = owner;
    struct khandlers *h = krequest_of(q->task.owner)->handlers;
    const struct delete_records_response *all = q->answer;
    for (int32_t i = 0; i < all->topics_n; i++) {
        const struct delete_records_response_topic *t = &all->topics[i];
        for (int32_t k = 0; k < t->partitions_n; k++) {
            t->partitions[k].error_code = deletion_result(h, t->name, &t->partitions[k]);
        }
    }
    krequest_respond(q->task.owner, all);
}

static void on_deleted(struct ktask *t)
{
    struct khandlers *h = krequest_of(t->owner)->handlers;
    struct question *q = (struct question *)t;
    for (int32_t i = 0; i < t->work_n; i++) {
        struct delete_records_response_partition *to = q->to[i];
        kreplica_on_work(&t->work[i], 0);
        to->error_code = t->work[i].error;
        to->low_watermark = t->work[i].error ? -1 : t->work[i].state.start;
    }
    const struct delete_records_request *m = krequest_of(t->owner)->msg;
    q->delayed = (struct kdelayed){
        .is_complete = followers_have_deleted, .done = finish_deletion, .owner = q};
    if (!kdelayed_begin(&h->replicas->waits, &q->delayed, m->timeout_ms > 0 ? m->timeout_ms : 0)) {
        finish_deletion(q);
    }
}

void kserve_delete_records(struct khandlers *h, struct krequest *r)
{
    const struct delete_records_request *m = r->msg;
    struct delete_records_response *a = krequest_make(r, &kmsg_delete_records_response, 1);
    size_t parts = 0;
    for (int32_t i = 0; i < m->topics_n; i++) {
        parts += (size_t)m->topics[i].partitions_n;
    }
    struct question *q = ask(r, KTASK_DELETE_RECORDS, parts, on_deleted, a);
    a->topics_n = m->topics_n;
    a->topics = krequest_make(r, &kmsg_delete_records_response_topic, m->topics_n);
    for (int32_t i = 0; i < m->topics_n; i++) {
        const struct delete_records_request_topic *from = &m->topics[i];
        struct delete_records_response_topic *to = &a->topics[i];
        to->name = from->name;
        to->partitions_n = from->partitions_n;
        to->partitions =
            krequest_make(r, &kmsg_delete_records_response_partition, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            const struct delete_records_request_partition *p = &from->partitions[k];
            to->partitions[k].partition_index = p->partition_index;
            to->partitions[k].low_watermark = -1;
            int16_t *error = &to->partitions[k].error_code;
            struct kreplica *at =
                kreplica_find(h->replicas, from->name, p->partition_index, -1, error);
            if (at && !(at->topic->conf.cleanup & KCLEANUP_DELETE)) {
                *error = KERR_POLICY_VIOLATION; // the last record of each key is to stay
            } else if (at && p->offset < TO_HIGH_WATERMARK) {
                *error = KERR_OFFSET_OUT_OF_RANGE;
            } else if (at) {
                int64_t before = p->offset < 0 ? at->core.high_watermark : p->offset;
                add(q, (struct kwork){.log = &at->log, .delete_before = before},
                    &to->partitions[k]);
            }
        }
    }
    begin(h, q);
}
