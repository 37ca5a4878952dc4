// SPDX-License-Identifier: Apache-2.0
//
// ListOffsets: the offset for a timestamp, or the start or end of a log.
#include "broker/inbound/api/log_task.h"
#include "broker/replication/fetch/fetch_session.h"
#include "broker/replication/replica/search.h"

enum {
    VERSION_MAX_TIMESTAMP = 7,
    VERSION_EARLIEST_LOCAL = 8,
    VERSION_LATEST_TIERED = 9,
    VERSION_PENDING_UPLOAD = 11
};

enum { OLD_OFFSETS_MAX = 3 }; // see add_old_offsets()

// The operations of a request: one task for the logs that are only on the disk, and a search for
// each of the others.
struct lookups {
    struct krequest *request;
    struct list_offsets_response *response;
    struct klog_task *task;
    int32_t running;
};

struct tiered_lookup {
    struct ksearch search; // first
    struct list_offsets_response_partition *to;
};

static bool is_known(const struct krequest *r, int64_t time)
{
    int16_t version = r->head.version;
    return time >= PLOG_EARLIEST ||
           (time == PLOG_MAX_TIMESTAMP && version >= VERSION_MAX_TIMESTAMP) ||
           (time == KSEARCH_LOCAL_START && version >= VERSION_EARLIEST_LOCAL) ||
           (time == KSEARCH_LAST_COPIED && version >= VERSION_LATEST_TIERED) ||
           (time == KSEARCH_FIRST_UNCOPIED && version >= VERSION_PENDING_UPLOAD);
}

// A new leader's high watermark may be below that of the former leader, but the latest offset must
// not decrease, and a search by time must not miss a committed record.
// Kafka: Partition.fetchOffsetForTimestamp
static int16_t check_latest(const struct krequest *r, const struct kpart *core)
{
    enum { VERSION_NOT_AVAILABLE = 5 };
    if (core->high_watermark >= core->epoch_start) {
        return KERR_NONE;
    }
    return r->head.version >= VERSION_NOT_AVAILABLE ? KERR_OFFSET_NOT_AVAILABLE
                                                    : KERR_LEADER_NOT_AVAILABLE;
}

// If nothing is found, the error that `to` already has stays. Clients of version 0 expect the end
// of the log for a time after all records.
static void put_found(struct krequest *r, int64_t wanted, int64_t limit, int16_t error,
                      struct plog_timestamp_offset found,
                      struct list_offsets_response_partition *to)
{
    to->error_code = error || found.offset >= 0 ? error : to->error_code;
    to->offset = found.offset;
    to->leader_epoch = found.leader_epoch;
    // The start and the end of a log have no timestamp.
    to->timestamp = wanted == PLOG_LATEST || wanted == PLOG_EARLIEST ? -1 : found.timestamp_ms;
    if (r->head.version == 0 && !to->error_code) {
        to->old_style_offsets = arena_alloc(&r->mem, OLD_OFFSETS_MAX * sizeof(int64_t));
        to->old_style_offsets[0] = to->offset >= 0 ? to->offset : limit;
        to->old_style_offsets_n = 1;
    }
}

static void put_result(struct krequest *r, struct kwork *w, void *item)
{
    kreplica_on_work(w, 0);
    put_found(r, w->time.wanted, w->time.limit, w->error, w->time.out, item);
}

// In version 0 a client can ask for the beginnings of earlier segments, too. Some take the lowest
// for the start of the log. They get those of the last segment and of the log.
static void add_old_offsets(const struct khandlers *h,
                            const struct list_offsets_request_topic *from,
                            struct list_offsets_response_topic *out)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, from->name);
    for (int32_t k = 0; k < from->partitions_n; k++) {
        struct list_offsets_response_partition *to = &out->partitions[k];
        int32_t *n = &to->old_style_offsets_n;
        int16_t error;
        const struct kreplica *at = *n ? kreplica_find_open(t, to->partition_index, &error) : NULL;
        for (int i = 1; at && i < OLD_OFFSETS_MAX && *n < from->partitions[k].max_num_offsets;
             i++) {
            int64_t start = kreplica_start(at), base = at->log.state.active_base;
            int64_t offset = i == 1 && base > start ? base : start;
            if (offset < to->old_style_offsets[*n - 1]) {
                to->old_style_offsets[(*n)++] = offset;
            }
        }
    }
}

static void end_one(struct lookups *all)
{
    struct krequest *r = all->request;
    const struct list_offsets_request *q = r->msg;
    if (--all->running) {
        return;
    }
    for (int32_t i = 0; r->head.version == 0 && i < q->topics_n; i++) {
        add_old_offsets(r->handlers, &q->topics[i], &all->response->topics[i]);
    }
    krequest_respond(r, all->response);
}

static void on_task(struct klog_task *t)
{
    end_one(t->owner);
}

static void on_search(struct ksearch *s)
{
    struct lookups *all = s->owner;
    put_found(all->request, s->wanted, s->limit, s->error, s->found,
              ((struct tiered_lookup *)s)->to);
    end_one(all);
}

static void begin_lookup(struct lookups *all, struct kreplica *at, int64_t time, int64_t limit,
                         struct list_offsets_response_partition *to)
{
    struct krequest *r = all->request;
    const struct list_offsets_request *q = r->msg;
    int64_t start = kreplica_start(at);
    if (at->tier && time != PLOG_LATEST && time != PLOG_EARLIEST) {
        struct tiered_lookup *x = arena_alloc(&r->mem, sizeof(*x));
        int64_t ms =
            q->timeout_ms > 0 ? q->timeout_ms : r->handlers->set->remote_offsets_timeout_ms;
        *x = (struct tiered_lookup){
            {.wanted = time, .limit = limit, .timeout_ms = ms, .done = on_search, .owner = all},
            to};
        all->running++;
        ksearch_begin(at, &x->search);
    } else if (time == PLOG_EARLIEST && q->replica_id < 0 && start > at->core.log.start) {
        struct plog_timestamp_offset found = {.offset = start,
                                              .leader_epoch = plog_epochs_at(&at->epochs, start)};
        put_found(r, time, limit, KERR_NONE, found, to);
    } else if (time >= KSEARCH_LOCAL_START) {
        time = time == KSEARCH_LOCAL_START ? PLOG_EARLIEST : time;
        klog_task_add(all->task,
                      (struct kwork){.log = &at->log, .time = {.wanted = time, .limit = limit}},
                      to);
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
    struct lookups *all = arena_alloc(&r->mem, sizeof(*all));
    struct klog_task *task =
        klog_task_new(r, KSTORE_FIND_TIME, KLIST_TOTAL(q->topics, partitions), out, put_result);
    *all = (struct lookups){.request = r, .response = out, .task = task, .running = 1};
    task->done = on_task;
    task->owner = all;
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
            int64_t time = p->timestamp;
            if (!is_known(r, time)) {
                *error = KERR_UNSUPPORTED_VERSION;
            } else if (at && is_consumer && time == PLOG_LATEST) {
                *error = check_latest(r, &at->core);
            } else if (at &&
                       (time >= 0 || time == PLOG_MAX_TIMESTAMP ||
                        (at->tier && time < PLOG_MAX_TIMESTAMP)) &&
                       klog_task_repeats(task, at)) {
                *error = KERR_INVALID_REQUEST;
            }
            if (at && !*error) {
                int64_t limit =
                    !is_consumer
                        ? at->core.log.end
                        : kpart_limit(&at->core, q->isolation_level == KISOLATION_COMMITTED);
                *error = is_consumer && time >= 0 ? check_latest(r, &at->core) : KERR_NONE;
                begin_lookup(all, at, time, limit, &to->partitions[k]);
            }
        }
    }
    if (task->task.work_n) {
        klog_task_serve(task);
    } else {
        end_one(all);
    }
}
