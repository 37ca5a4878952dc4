// SPDX-License-Identifier: Apache-2.0
//
// CreatePartitions: adds partitions to topics that exist.
#include "broker/inbound/api/creation.h"
#include "broker/inbound/api/policy.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/links.h"
#include "broker/outbound/changes/change.h"
#include "broker/wire/copied_offsets.h"

enum { VERSION_STRICT_QUOTA = 3 };

// Returns the topic, or NULL if the item is refused.
static const struct kcluster_topic *check_growth(const struct khandlers *h, struct kpending *op,
                                                 struct kpending_item *i)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (i->is_duplicate) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the request names this topic twice");
    } else if (!t) {
        kpending_refuse(op, i, KERR_UNKNOWN_TOPIC_OR_PARTITION,
                        "This server does not host this topic-partition.");
    } else if (t->image->deleting) {
        kpending_refuse(op, i, KERR_INVALID_TOPIC, "the topic is being deleted");
    } else if (kmirror_writer(h->meta, t).p &&
               !slice_eq_str(krequest_of(op->owner)->head.client, KCOPY_CLIENT_ID)) {
        kpending_refuse(op, i, KERR_POLICY_VIOLATION,
                        "the topic is a mirror of the link %.*s; add the partitions at its source",
                        SLICE_ARG(kmirror_writer(h->meta, t)));
    } else if (i->partitions == t->image->partitions_n) {
        kpending_refuse(op, i, KERR_INVALID_PARTITIONS, "Topic already has %d partition(s).",
                        i->partitions);
    } else if (i->partitions < t->image->partitions_n) {
        kpending_refuse(
            op, i, KERR_INVALID_PARTITIONS,
            "The topic %.*s currently has %d partition(s); %d would not be an increase.",
            SLICE_ARG(i->name), t->image->partitions_n, i->partitions);
    } else if (i->partitions > KLIMIT_TOPIC_PARTITIONS) {
        kpending_refuse(op, i, KERR_INVALID_PARTITIONS, "a topic has at most %d partitions",
                        KLIMIT_TOPIC_PARTITIONS);
    }
    return t && !i->done ? t->image : NULL;
}

// Returns what makes the list unfit for a new partition, or NULL.
static const char *fault_of(const struct khandlers *h, const int32_t *ids, int32_t n,
                            int32_t replicas, struct arena *mem)
{
    for (int32_t k = 0; k < n; k++) {
        if (!kbrokers_member(h->meta, ids[k])) {
            return arena_fmt(mem, "broker %d, but no such broker is registered", ids[k]);
        }
        if (kcluster_ids_have(ids, k, ids[k])) {
            return arena_fmt(mem, "the broker %d more than once", ids[k]);
        }
    }
    if (n != replicas) {
        return arena_fmt(mem,
                         "a partition with %d replica(s), but this is not consistent with previous "
                         "partitions, which have %d replica(s)",
                         n, replicas);
    }
    return kplacement_can_begin(h->admin, ids, n)
               ? NULL
               : "a cordoned broker, or only brokers that are down";
}

static bool check_new_assignments(const struct khandlers *h, struct kpending *op,
                                  struct kpending_item *i,
                                  const struct create_partitions_request_topic *q, int32_t more,
                                  int32_t replicas)
{
    if (q->assignments && q->assignments_n != more) {
        kpending_refuse(op, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                        "Attempted to add %d additional partition(s), but only %d assignment(s) "
                        "were specified.",
                        more, q->assignments_n);
    }
    for (int32_t k = 0; !i->done && q->assignments && k < q->assignments_n; k++) {
        const char *fault = fault_of(h, q->assignments[k].broker_ids,
                                     q->assignments[k].broker_ids_n, replicas, op->mem);
        if (fault) {
            kpending_refuse(op, i, KERR_INVALID_REPLICA_ASSIGNMENT,
                            "The manual partition assignment includes %s.", fault);
        }
    }
    return !i->done;
}

static void grow(struct kpending *op, int32_t index)
{
    struct khandlers *h = krequest_of(op->owner)->handlers;
    const struct create_partitions_request *all = krequest_of(op->owner)->msg;
    const struct create_partitions_request_topic *q = &all->topics[index];
    struct kpending_item *i = &op->items[index];
    i->partitions = q->count;
    const struct kcluster_topic *t = check_growth(h, op, i);
    if (!t || !kpolicy_admits_growth(i)) {
        return;
    }
    int32_t old = t->partitions_n, more = q->count - old;
    int32_t replicas = old ? t->partitions->replicas_n - t->partitions->removing_n : 1;
    if (!check_new_assignments(h, op, i, q, more, replicas) ||
        !kcreation_check_replicas(i, replicas) || !kcreation_add_partitions(op->context, i, more)) {
        return;
    }
    struct kcluster_change *change = kchange_message(h->admin, KCLUSTER_GROW, q->name);
    memcpy(change->topic.id, t->id, sizeof(change->topic.id));
    struct kcluster_partition *p = kplacement_assign(h->admin, change, q->count, replicas) + old;
    for (int32_t k = 0; q->assignments && k < q->assignments_n; k++) {
        p[k].replicas = kcluster_ids_copy(&change->mem, q->assignments[k].broker_ids, replicas);
    }
    bool good = kcreation_add_replicas(op->context, i, p, more);
    kcreation_send(i, change,
                   good && !all->validate_only && kcreation_charge(i, more, VERSION_STRICT_QUOTA));
}

static void finish(struct kpending *op)
{
    struct krequest *r = op->owner;
    struct create_partitions_response *to = krequest_make(r, &kmsg_create_partitions_response, 1);
    KLIST_MAKE(r, to->results, create_partitions_response_result, op->items_n);
    for (int32_t i = 0; i < op->items_n; i++) {
        to->results[i].name = op->items[i].name;
        to->results[i].error_code = op->items[i].error;
        to->results[i].error_message = op->items[i].text;
    }
    krequest_respond(r, to);
}

void kserve_create_partitions(struct khandlers *h, struct krequest *r)
{
    const struct create_partitions_request *q = r->msg;
    struct kpending *op = kpending_of(r, q->topics_n, finish);
    struct kcreation *totals = arena_alloc(&r->mem, sizeof(*totals));
    *totals = (struct kcreation){.replicas_here = h->meta->topics.replicas_here};
    op->context = totals;
    op->begin = grow;
    op->is_limited = true;
    for (int32_t i = 0; i < q->topics_n; i++) {
        op->items[i].name = q->topics[i].name;
    }
    kpending_find_duplicates(op);
    kpending_serve(op, q->timeout_ms);
}
