// SPDX-License-Identifier: Apache-2.0
//
// CreatePartitions: adds partitions to topics that exist.
#include "broker/admin/change.h"
#include "broker/api/creation.h"

enum { VERSION_STRICT_QUOTA = 3 };

// Returns the topic, or NULL if the item is refused.
static const struct kcluster_topic *check_growth(const struct khandlers *h, struct kpending *op,
                                                 struct kpending_item *i)
{
    const struct ktopic *t = ktopics_get(&h->meta->topics, i->name);
    if (i->is_duplicate) {
        kpending_refuse(op, i, KERR_INVALID_REQUEST, "the request names this topic twice");
    } else if (!t) {
        kpending_refuse(op, i, KERR_UNKNOWN_TOPIC_OR_PARTITION, "there is no such topic");
    } else if (t->image->deleting) {
        kpending_refuse(op, i, KERR_INVALID_TOPIC, "the topic is being deleted");
    } else if (i->partitions <= t->image->partitions_n || i->partitions > KLIMIT_TOPIC_PARTITIONS) {
        kpending_refuse(op, i, KERR_INVALID_PARTITIONS,
                        "the topic has %d partitions; it can get more, up to %d",
                        t->image->partitions_n, KLIMIT_TOPIC_PARTITIONS);
    }
    return t && !i->done ? t->image : NULL;
}

static bool check_new_assignments(const struct khandlers *h, struct kpending *op,
                                  struct kpending_item *i,
                                  const struct create_partitions_request_topic *q, int32_t more,
                                  int32_t replicas)
{
    bool good = !q->assignments || q->assignments_n == more;
    for (int32_t k = 0; good && q->assignments && k < q->assignments_n; k++) {
        good = q->assignments[k].broker_ids_n == replicas &&
               kplacement_can_begin(h->admin, q->assignments[k].broker_ids, replicas);
    }
    if (!good) {
        kpending_refuse(
            op, i, KERR_INVALID_REPLICA_ASSIGNMENT,
            "each of the %d new partitions needs a list of %d different brokers that are "
            "registered, not cordoned, and not all down",
            more, replicas);
    }
    return good;
}

static void grow(struct kpending *op, int32_t index)
{
    struct khandlers *h = krequest_of(op->owner)->handlers;
    const struct create_partitions_request *all = krequest_of(op->owner)->msg;
    const struct create_partitions_request_topic *q = &all->topics[index];
    struct kpending_item *i = &op->items[index];
    i->partitions = q->count;
    const struct kcluster_topic *t = check_growth(h, op, i);
    if (!t) {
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
    for (int32_t i = 0; i < q->topics_n; i++) {
        op->items[i].name = q->topics[i].name;
    }
    kpending_find_duplicates(op);
    kpending_serve(op, q->timeout_ms);
}
