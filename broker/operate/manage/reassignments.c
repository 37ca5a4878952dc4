// SPDX-License-Identifier: Apache-2.0
//
// The controller lists the reassignments. Their progress is the size of each new replica beside
// that of the leader's, which needs only the rights to describe the cluster and the topic.
#include "broker/operate/manage/reassignments.h"

#include <stdlib.h>

#include "broker/base/names.h"

// The reserve of a disk is a twentieth of its size, but at most this.
#define RESERVE_BYTES_MAX ((int64_t)1 << 30)

static int by_partition(const void *x, const void *y)
{
    const struct kmanage_reassignment *a = x, *b = y;
    int d = kname_compare(a->topic, b->topic);
    return d ? d : (a->partition > b->partition) - (a->partition < b->partition);
}

static struct kmanage_reassignment *find(const struct kmanage_reassignments *op, struct slice topic,
                                         int32_t index)
{
    struct kmanage_reassignment key = {.topic = topic, .partition = index};
    return op->n ? bsearch(&key, op->v, (size_t)op->n, sizeof(key), by_partition) : NULL;
}

const struct kmanage_reassignment *kmanage_reassignment_find(const struct kmanage_reassignments *op,
                                                             struct slice topic, int32_t index)
{
    return find(op, topic, index);
}

// ---- obstacles

static bool is_up(const struct metadata_response *m, int32_t id)
{
    for (int32_t i = 0; i < m->brokers_n; i++) {
        if (m->brokers[i].node_id == id) {
            return true;
        }
    }
    return false;
}

static const struct kcall *log_dirs_of(const struct kmanage_reassignments *op, int32_t id)
{
    const struct kcalls *calls = op->topics.log_dirs;
    for (int32_t i = 0; calls && i < calls->n; i++) {
        if (calls->v[i]->to.number == id) {
            return calls->v[i];
        }
    }
    return NULL;
}

int64_t kmanage_disk_room(int64_t free_bytes, int64_t total_bytes)
{
    int64_t reserve = total_bytes > 0 ? total_bytes / 20 : 0;
    reserve = reserve < RESERVE_BYTES_MAX ? reserve : RESERVE_BYTES_MAX;
    return free_bytes < 0 ? -1 : free_bytes > reserve ? free_bytes - reserve : 0;
}

int64_t kmanage_reassignments_room(const struct kmanage_reassignments *op, int32_t broker)
{
    const struct kcall *call = log_dirs_of(op, broker);
    const struct describe_log_dirs_response *r = call ? call->response : NULL;
    int64_t room = -1;
    for (int32_t i = 0; r && i < r->results_n; i++) {
        const struct describe_log_dirs_response_result *dir = &r->results[i];
        if (!dir->error_code && !dir->is_cordoned) {
            kmanage_add(&room, kmanage_disk_room(dir->usable_bytes, dir->total_bytes));
        }
    }
    return room;
}

const char *kmanage_reassignment_obstacle(struct kmanage_reassignments *op,
                                          const struct kmanage_partition *p, const int32_t *from,
                                          int32_t from_n, const int32_t *to, int32_t to_n)
{
    struct arena *mem = &op->task.mem;
    if (p->leader < 0) {
        return "it has no leader to copy from; start a broker that has its records";
    }
    for (int32_t i = 0; i < to_n; i++) {
        if (!is_up(op->topics.metadata, to[i])) {
            return arena_fmt(mem, "broker %d is down; start it, or drain it", to[i]);
        }
        if (kcluster_ids_have(p->isr, p->isr_n, to[i])) {
            continue;
        }
        const struct kcall *call = log_dirs_of(op, to[i]);
        if (call && kmanage_is_unreachable(&call->failure)) {
            return arena_fmt(mem, "broker %d does not answer", to[i]);
        }
        if (kcluster_ids_have(p->offline, p->offline_n, to[i])) {
            return arena_fmt(mem, "its replica at broker %d is offline; look at the disks there",
                             to[i]);
        }
        if (kcluster_ids_have(from, from_n, to[i])) {
            return arena_fmt(mem, "its replica at broker %d is not in sync", to[i]);
        }
        if (kmanage_reassignments_room(op, to[i]) == 0) {
            return arena_fmt(mem, "broker %d is short of disk space", to[i]);
        }
    }
    return NULL;
}

// ---- progress

static void add_sizes(struct kmanage_reassignments *op, int32_t broker,
                      const struct describe_log_dirs_response_topic *t)
{
    for (int32_t i = 0; i < t->partitions_n; i++) {
        const struct describe_log_dirs_response_partition *p = &t->partitions[i];
        struct kmanage_reassignment *r = find(op, t->name, p->partition_index);
        if (r && r->total_bytes > 0 && !p->is_future_key && p->partition_size > 0 &&
            kcluster_ids_have(r->adding, r->adding_n, broker) &&
            !kcluster_ids_have(r->now->isr, r->now->isr_n, broker)) {
            int64_t left = r->total_bytes - r->copied_bytes;
            left = left < r->now->bytes ? left : r->now->bytes;
            r->copied_bytes += p->partition_size < left ? p->partition_size : left;
        }
    }
}

// A replica that stays on a broker that is down does not hold up the copies.
static const char *find_obstacle(struct kmanage_reassignments *op,
                                 const struct kmanage_reassignment *r)
{
    bool copies = false;
    for (int32_t i = 0; i < r->adding_n; i++) {
        copies |= !kcluster_ids_have(r->now->isr, r->now->isr_n, r->adding[i]);
    }
    int32_t *needed = KMANAGE_ARRAY(&op->task, int32_t, r->to_n), n = 0;
    for (int32_t i = 0; i < r->to_n; i++) {
        needed[n] = r->to[i];
        n += !copies || is_up(op->topics.metadata, r->to[i]) ||
             kcluster_ids_have(r->adding, r->adding_n, r->to[i]);
    }
    return kmanage_reassignment_obstacle(op, r->now, r->from, r->from_n, needed, n);
}

static void examine(struct kmanage_reassignments *op, struct kmanage_reassignment *r)
{
    r->now = kmanage_partition_find(kmanage_topic_find(&op->topics, r->topic), r->partition);
    if (!r->now) {
        return;
    }
    r->stuck = find_obstacle(op, r);
    if (r->now->bytes >= 0 && r->now->bytes < INT64_MAX / (r->adding_n + 1)) {
        r->total_bytes = r->now->bytes * r->adding_n;
        r->copied_bytes = 0;
        for (int32_t i = 0; i < r->adding_n; i++) {
            bool is_whole = kcluster_ids_have(r->now->isr, r->now->isr_n, r->adding[i]);
            r->copied_bytes += is_whole ? r->now->bytes : 0;
        }
    }
}

static void on_topics(struct ktask *t)
{
    struct kmanage_reassignments *op = (struct kmanage_reassignments *)t;
    if (!kmanage_pass(t, &op->topics.task.failure)) {
        return;
    }
    for (int32_t i = 0; i < op->n; i++) {
        examine(op, &op->v[i]);
    }
    const struct kcalls *calls = op->topics.log_dirs;
    for (int32_t i = 0; calls && i < calls->n; i++) {
        const struct describe_log_dirs_response *r = calls->v[i]->response;
        for (int32_t dir = 0; r && dir < r->results_n; dir++) {
            for (int32_t k = 0; k < r->results[dir].topics_n; k++) {
                add_sizes(op, calls->v[i]->node, &r->results[dir].topics[k]);
            }
        }
    }
}

// ---- the list

static const int32_t *without(struct ktask *t, const int32_t *all, int32_t all_n,
                              const int32_t *some, int32_t some_n, int32_t *n)
{
    int32_t *rest = KMANAGE_ARRAY(t, int32_t, all_n);
    for (int32_t i = 0; i < all_n; i++) {
        if (!kcluster_ids_have(some, some_n, all[i])) {
            rest[(*n)++] = all[i];
        }
    }
    return rest;
}

static void add(struct kmanage_reassignments *op, struct slice topic,
                const struct list_partition_reassignments_response_topic_partition *p)
{
    struct kmanage_reassignment *r = &op->v[op->n++];
    *r = (struct kmanage_reassignment){.topic = topic,
                                       .partition = p->partition_index,
                                       .adding = p->adding_replicas,
                                       .adding_n = p->adding_replicas_n,
                                       .removing = p->removing_replicas,
                                       .removing_n = p->removing_replicas_n,
                                       .total_bytes = -1,
                                       .copied_bytes = -1};
    r->from = without(&op->task, p->replicas, p->replicas_n, r->adding, r->adding_n, &r->from_n);
    r->to = without(&op->task, p->replicas, p->replicas_n, r->removing, r->removing_n, &r->to_n);
}

static void describe(struct kmanage_reassignments *op, struct slice *names, int32_t n)
{
    op->topics = (struct kmanage_topics){.names = names,
                                         .names_n = kmanage_sort_unique(names, n, sizeof(*names)),
                                         .details = KMANAGE_WITH_SIZES};
    ktask_init_child(&op->topics.task, &op->task);
    kmanage_topics_begin(&op->topics);
    ktask_then(&op->task, on_topics);
}

static void on_list(struct ktask *t)
{
    struct kmanage_reassignments *op = (struct kmanage_reassignments *)t;
    const struct list_partition_reassignments_response *r = ktask_response(t, op->call);
    if (!r || !kmanage_check(t, r->error_code, r->error_message, "cluster", SLICE_NULL)) {
        return;
    }
    struct slice *names = KMANAGE_ARRAY(t, struct slice, r->topics_n + op->also_n);
    int32_t count = 0, names_n = 0;
    for (int32_t i = 0; i < r->topics_n; i++) {
        count += r->topics[i].partitions_n;
        names[names_n++] = r->topics[i].name;
    }
    for (int32_t i = 0; i < op->also_n; i++) {
        names[names_n++] = op->also[i];
    }
    op->v = KMANAGE_ARRAY(t, struct kmanage_reassignment, count);
    for (int32_t i = 0; i < r->topics_n; i++) {
        for (int32_t k = 0; k < r->topics[i].partitions_n; k++) {
            add(op, r->topics[i].name, &r->topics[i].partitions[k]);
        }
    }
    if (names_n) {
        qsort(op->v, (size_t)op->n, sizeof(*op->v), by_partition);
        describe(op, names, names_n);
    }
}

void kmanage_reassignments_begin(struct kmanage_reassignments *op)
{
    struct list_partition_reassignments_request *q =
        KTASK_NEW(&op->task, list_partition_reassignments_request);
    q->timeout_ms = op->task.timeout_ms;
    q->topics = NULL;
    op->call = ktask_send(&op->task, kto_controller(), KAPI_list_partition_reassignments, q);
    ktask_then(&op->task, on_list);
}

void kmanage_reassignments_json(struct json *j, const struct kmanage_reassignments *op)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "reassignments");
    for (int32_t i = 0; i < op->n; i++) {
        const struct kmanage_reassignment *r = &op->v[i];
        json_begin_object(j, NULL);
        json_text(j, "topic", r->topic);
        json_int(j, "partition", r->partition);
        json_ints(j, "from", r->from, (size_t)r->from_n);
        json_ints(j, "to", r->to, (size_t)r->to_n);
        json_ints(j, "adding", r->adding, (size_t)r->adding_n);
        json_ints(j, "removing", r->removing, (size_t)r->removing_n);
        json_int_or_null(j, "leader", r->now ? r->now->leader : -1);
        json_ints(j, "isr", r->now ? r->now->isr : NULL, r->now ? (size_t)r->now->isr_n : 0);
        json_int_or_null(j, "total_bytes", r->total_bytes);
        json_int_or_null(j, "copied_bytes", r->copied_bytes);
        json_text_or_null(j, "stuck", slice_str(r->stuck));
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}
