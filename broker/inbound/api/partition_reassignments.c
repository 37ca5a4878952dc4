// SPDX-License-Identifier: Apache-2.0
//
// AlterPartitionReassignments and ListPartitionReassignments.
#include "broker/inbound/api/policy.h"
#include "broker/inbound/api/targets.h"
#include "broker/metadata/brokers.h"

static bool is_reassigning(const struct kcluster_partition *p)
{
    return p->adding_n || p->removing_n;
}

static bool has_replicas(const struct kcluster_partition *p, const int32_t *ids, int32_t n)
{
    return !is_reassigning(p) && p->replicas_n == n &&
           memcmp(p->replicas, ids, (size_t)n * sizeof(*ids)) == 0;
}

// A reassignment is cancelled by a reassignment to the former replicas.
static void cancel(struct kcluster_change *change, struct slice topic, int32_t partition,
                   const struct kcluster_partition *p)
{
    struct kcluster_target *target = kcluster_change_add_target(change, topic, partition);
    int32_t *ids = arena_alloc(&change->mem, (size_t)p->replicas_n * sizeof(*ids));
    for (int32_t i = 0; i < p->replicas_n; i++) {
        if (!kcluster_ids_have(p->adding, p->adding_n, p->replicas[i])) {
            ids[target->replicas_n++] = p->replicas[i];
        }
    }
    target->replicas = ids;
}

// The controller of an earlier release drops a request that adds a broker without a session.
static bool would_be_ignored(const struct kmetadata *meta, const struct kcluster_partition *p,
                             const int32_t *ids, int32_t n)
{
    const struct kcluster_broker *controller = kbrokers_find(meta, meta->controller);
    bool adds = false;
    for (int32_t i = 0; i < n; i++) {
        adds |=
            !kbrokers_find(meta, ids[i]) && !kcluster_ids_have(p->replicas, p->replicas_n, ids[i]);
    }
    return adds && controller && !controller->cleans_up;
}

static void reassign(struct krequest *r, struct kcluster_change *change, struct slice topic,
                     bool keeps_factor,
                     const struct alter_partition_reassignments_request_topic_partition *q,
                     struct alter_partition_reassignments_response_response_partition *to)
{
    const struct khandlers *h = r->handlers;
    const struct ktopic *t = ktopic_with_partition(h, topic, q->partition_index);
    const struct kcluster_partition *p = t ? &t->image->partitions[q->partition_index] : NULL;
    to->partition_index = q->partition_index;
    if (!q->replicas && (!p || !is_reassigning(p))) {
        to->error_code = KERR_NO_REASSIGNMENT_IN_PROGRESS;
        to->error_message = SLICE_LIT("there is nothing to cancel");
    } else if (!p) {
        to->error_code = KERR_UNKNOWN_TOPIC_OR_PARTITION;
        to->error_message = SLICE_LIT("there is no such partition");
    } else if (!q->replicas) {
        cancel(change, topic, q->partition_index, p);
    } else if (!kplacement_is_valid(h->admin, q->replicas, q->replicas_n)) {
        to->error_code = KERR_INVALID_REPLICA_ASSIGNMENT;
        to->error_message =
            SLICE_LIT("replicas are different brokers that are registered and not cordoned");
    } else if (would_be_ignored(h->meta, p, q->replicas, q->replicas_n)) {
        to->error_code = KERR_INVALID_REPLICA_ASSIGNMENT;
        to->error_message =
            SLICE_LIT("until the controller is upgraded, new replicas need brokers that run");
    } else if (keeps_factor && q->replicas_n != p->replicas_n - p->removing_n) {
        to->error_code = KERR_INVALID_REPLICATION_FACTOR;
        to->error_message =
            slice_str(arena_fmt(&r->mem, "The replication factor is changed from %d to %d",
                                p->replicas_n - p->removing_n, q->replicas_n));
    } else if (!has_replicas(p, q->replicas, q->replicas_n) &&
               kpolicy_admits_replicas(r, topic, q, to)) {
        struct kcluster_target *target =
            kcluster_change_add_target(change, topic, q->partition_index);
        target->replicas = kcluster_ids_copy(&change->mem, q->replicas, q->replicas_n);
        target->replicas_n = q->replicas_n;
    }
}

void kserve_alter_partition_reassignments(struct khandlers *h, struct krequest *r)
{
    const struct alter_partition_reassignments_request *q = r->msg;
    struct alter_partition_reassignments_response *out =
        krequest_make(r, &kmsg_alter_partition_reassignments_response, 1);
    struct kcluster_change *change = kchange_message(h->admin, KCLUSTER_REASSIGN, SLICE_LIT(""));
    out->allow_replication_factor_change = q->allow_replication_factor_change;
    KLIST_MAKE(r, out->responses, alter_partition_reassignments_response_response, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct alter_partition_reassignments_request_topic *from = &q->topics[i];
        struct alter_partition_reassignments_response_response *to = &out->responses[i];
        to->name = from->name;
        KLIST_MAKE(r, to->partitions, alter_partition_reassignments_response_response_partition,
                   from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            reassign(r, change, from->name, !q->allow_replication_factor_change,
                     &from->partitions[k], &to->partitions[k]);
        }
    }
    ktargets_serve(h, r, change, out, &out->error_code, &out->error_message, q->timeout_ms);
}

// Lists the partitions among `indexes` that are being reassigned. NULL stands for all partitions.
static void list_topic(struct krequest *r, const struct kcluster_topic *t, const int32_t *indexes,
                       int32_t n, struct list_partition_reassignments_response *out)
{
    struct list_partition_reassignments_response_topic *to = &out->topics[out->topics_n];
    for (int32_t i = 0; i < n; i++) {
        int32_t index = indexes ? indexes[i] : i;
        const struct kcluster_partition *p =
            index >= 0 && index < t->partitions_n ? &t->partitions[index] : NULL;
        if (!p || !is_reassigning(p)) {
            continue;
        }
        if (!to->partitions) {
            to->name = t->name;
            to->partitions = arena_alloc(&r->mem, (size_t)(n - i) * sizeof(*to->partitions));
            out->topics_n++;
        }
        to->partitions[to->partitions_n++] =
            (struct list_partition_reassignments_response_topic_partition){
                .partition_index = index,
                .replicas = (int32_t *)(uintptr_t)p->replicas,
                .replicas_n = p->replicas_n,
                .adding_replicas = (int32_t *)(uintptr_t)p->adding,
                .adding_replicas_n = p->adding_n,
                .removing_replicas = (int32_t *)(uintptr_t)p->removing,
                .removing_replicas_n = p->removing_n};
    }
}

void kserve_list_partition_reassignments(struct khandlers *h, struct krequest *r)
{
    const struct list_partition_reassignments_request *q = r->msg;
    struct list_partition_reassignments_response *out =
        krequest_make(r, &kmsg_list_partition_reassignments_response, 1);
    struct ktopic **all = h->meta->topics.by_name;
    int32_t n = q->topics ? q->topics_n : (int32_t)h->meta->topics.table.n;
    out->topics = krequest_make(r, &kmsg_list_partition_reassignments_response_topic, n + 1);
    for (int32_t i = 0; i < n; i++) {
        const struct ktopic *t =
            q->topics ? ktopics_get(&h->meta->topics, q->topics[i].name) : all[i];
        if (!q->topics) {
            list_topic(r, t->image, NULL, t->image->partitions_n, out);
        } else if (t) {
            list_topic(r, t->image, q->topics[i].partition_indexes,
                       q->topics[i].partition_indexes_n, out);
        }
    }
    krequest_respond(r, out);
}
