// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/policy.h"

#include "broker/inbound/api/forwarded.h"
#include "broker/inbound/api/groups.h"
#include "broker/metadata/policy.h"

// Frees `why`.
static bool conclude(struct kpending_item *i, bool is_allowed, struct buf *why)
{
    bool is_admitted = is_allowed || krequest_is_of_link(i->of->owner);
    if (!is_admitted) {
        kpending_refuse(i->of, i, KERR_POLICY_VIOLATION, "%.*s", SLICE_ARG(buf_slice(why)));
    }
    buf_fini(why);
    return is_admitted;
}

bool kpolicy_admits_topic(struct kpending_item *i, int32_t replicas, struct kconfig own)
{
    struct buf why = {0};
    const struct kmetadata *meta = i->of->admin->meta;
    return conclude(i, kpolicy_allows_topic(meta, i->name, i->partitions, replicas, own, &why),
                    &why);
}

bool kpolicy_admits_growth(struct kpending_item *i)
{
    struct buf why = {0};
    const struct kmetadata *meta = i->of->admin->meta;
    return conclude(i, kpolicy_allows_growth(meta, i->name, i->partitions, &why), &why);
}

// Corrects the error of a refused change if the topic does not exist.
static void blame_absence(struct kpending_item *i)
{
    if (!ktopics_get(&i->of->admin->meta->topics, i->name)) {
        kpending_refuse(i->of, i, KERR_UNKNOWN_TOPIC_OR_PARTITION,
                        "The topic '%.*s' does not exist.", SLICE_ARG(i->name));
    }
}

bool kpolicy_admits_changes(struct kpending_item *i, const struct kconfig_change *changes,
                            int32_t n, bool keeps)
{
    struct buf why = {0};
    const struct kmetadata *meta = i->of->admin->meta;
    if (conclude(i, kpolicy_allows_changes(meta, i->name, changes, n, keeps, &why), &why)) {
        return true;
    }
    blame_absence(i);
    return false;
}

bool kpolicy_admits_replicas(struct krequest *r, struct slice topic,
                             const struct alter_partition_reassignments_request_topic_partition *q,
                             struct alter_partition_reassignments_response_response_partition *to)
{
    struct buf why = {0};
    bool is_allowed =
        !q->replicas ||
        kpolicy_allows_replicas(r->handlers->meta, topic, q->partition_index, q->replicas_n, &why);
    if (!is_allowed) {
        to->partition_index = q->partition_index;
        to->error_code = KERR_POLICY_VIOLATION;
        to->error_message = arena_copy(&r->mem, buf_slice(&why));
    }
    buf_fini(&why);
    return is_allowed;
}

// ---- under Kafka's controllers
//
// They would have authorized an item before all else. So a client without the right learns neither
// the rule nor whether the topic exists.

static void blame_rights(struct kpending_item *i, enum kacl_operation operation)
{
    struct krequest *r = i->of->owner;
    bool may = (operation == KACL_CREATE && krequest_may_cluster(r, KACL_CREATE)) ||
               krequest_authorize(r, KACL_TOPIC, i->name, operation);
    if (!may) {
        kpending_refuse(i->of, i, KERR_TOPIC_AUTHORIZATION_FAILED, "Authorization failed.");
    }
}

static bool admits_creation(struct kpending_item *i, const struct create_topics_request_topic *q)
{
    struct arena mem = {0};
    struct kcluster_setting *own = arena_alloc(&mem, (size_t)(q->configs_n + 1) * sizeof(*own));
    for (int32_t k = 0; k < q->configs_n; k++) {
        own[k] = (struct kcluster_setting){q->configs[k].name, q->configs[k].value};
    }
    i->partitions = q->assignments_n ? q->assignments_n : q->num_partitions;
    int32_t replicas = q->assignments_n ? q->assignments[0].broker_ids_n : q->replication_factor;
    bool is_admitted = kpolicy_admits_topic(i, replicas, (struct kconfig){own, q->configs_n});
    arena_fini(&mem);
    // Applications create their topics at each start, and expect this error.
    if (!is_admitted && ktopics_get(&i->of->admin->meta->topics, i->name)) {
        kpending_refuse(i->of, i, KERR_TOPIC_ALREADY_EXISTS, "Topic '%.*s' already exists.",
                        SLICE_ARG(i->name));
    }
    return is_admitted;
}

// A copy of a list of a response, with room for further items.
static void *lengthen(struct krequest *r, const struct kmsg_struct *type, const void *list,
                      int32_t n, int32_t more)
{
    void *longer = krequest_make(r, type, n + more);
    return n ? memcpy(longer, list, (size_t)n * type->size) : longer;
}

static void add_refused_topics(void *pending, void *response)
{
    const struct kpending *op = pending;
    struct create_topics_response *to = response;
    to->topics = lengthen(op->owner, &kmsg_create_topics_response_topic, to->topics, to->topics_n,
                          op->items_n);
    for (const struct kpending_item *i = op->items; i < op->items + op->items_n; i++) {
        struct create_topics_response_topic *x = &to->topics[to->topics_n++];
        x->name = i->name;
        x->error_code = i->error;
        x->error_message = i->text;
        x->configs = krequest_make(op->owner, &kmsg_create_topics_response_config, 0);
    }
}

static void forward_creations(struct krequest *r, struct create_topics_request *q)
{
    int32_t n = q->topics_n;
    struct kpending *refused = kpending_of(r, n, NULL);
    refused->items_n = q->topics_n = 0;
    for (int32_t k = 0; k < n; k++) {
        struct kpending_item *i = &refused->items[refused->items_n];
        i->name = q->topics[k].name;
        if (admits_creation(i, &q->topics[k])) {
            q->topics[q->topics_n++] = q->topics[k];
        } else {
            blame_rights(i, KACL_CREATE);
            refused->items_n++;
        }
    }
    krequest_forward(r, add_refused_topics, refused);
}

static void add_refused_growth(void *pending, void *response)
{
    const struct kpending *op = pending;
    struct create_partitions_response *to = response;
    to->results = lengthen(op->owner, &kmsg_create_partitions_response_result, to->results,
                           to->results_n, op->items_n);
    for (const struct kpending_item *i = op->items; i < op->items + op->items_n; i++) {
        to->results[to->results_n++] =
            (struct create_partitions_response_result){i->name, i->error, i->text};
    }
}

static void forward_growth(struct krequest *r, struct create_partitions_request *q)
{
    int32_t n = q->topics_n;
    struct kpending *refused = kpending_of(r, n, NULL);
    refused->items_n = q->topics_n = 0;
    for (int32_t k = 0; k < n; k++) {
        struct kpending_item *i = &refused->items[refused->items_n];
        i->name = q->topics[k].name;
        i->partitions = q->topics[k].count;
        if (kpolicy_admits_growth(i)) {
            q->topics[q->topics_n++] = q->topics[k];
        } else {
            blame_absence(i);
            blame_rights(i, KACL_ALTER);
            refused->items_n++;
        }
    }
    krequest_forward(r, add_refused_growth, refused);
}

struct refused_replicas {
    struct krequest *request;
    struct alter_partition_reassignments_response_response *topics; // one for each of the request
    int32_t topics_n;
};

// The request has kept all its topics, and the controller responds to them in their order. An error
// of the whole response stands for all partitions.
static void add_refused_replicas(void *owner, void *response)
{
    const struct refused_replicas *refused = owner;
    struct alter_partition_reassignments_response *out = response;
    for (int32_t i = 0; !out->error_code && i < out->responses_n && i < refused->topics_n; i++) {
        const struct alter_partition_reassignments_response_response *from = &refused->topics[i];
        struct alter_partition_reassignments_response_response *to = &out->responses[i];
        to->partitions = lengthen(refused->request,
                                  &kmsg_alter_partition_reassignments_response_response_partition,
                                  to->partitions, to->partitions_n, from->partitions_n);
        for (int32_t k = 0; k < from->partitions_n; k++) {
            to->partitions[to->partitions_n++] = from->partitions[k];
        }
    }
}

static void forward_reassignments(struct krequest *r,
                                  struct alter_partition_reassignments_request *q)
{
    struct refused_replicas *refused = arena_alloc(&r->mem, sizeof(*refused));
    refused->request = r;
    KLIST_MAKE(r, refused->topics, alter_partition_reassignments_response_response, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct alter_partition_reassignments_request_topic *t = &q->topics[i];
        struct alter_partition_reassignments_response_response *to = &refused->topics[i];
        int32_t n = t->partitions_n;
        KLIST_MAKE(r, to->partitions, alter_partition_reassignments_response_response_partition, n);
        to->partitions_n = t->partitions_n = 0;
        for (int32_t k = 0; k < n; k++) {
            if (kpolicy_admits_replicas(r, t->name, &t->partitions[k],
                                        &to->partitions[to->partitions_n])) {
                t->partitions[t->partitions_n++] = t->partitions[k];
            } else {
                to->partitions_n++;
            }
        }
    }
    krequest_forward(r, add_refused_replicas, refused);
}

// Kafka creates at most 10,000 partitions for a request, so a longer one is not worth judging.
static bool is_too_long(const struct krequest *r)
{
    bool creates = r->head.key == KAPI_create_topics || r->head.key == KAPI_create_partitions;
    return creates &&
           kmsg_array(r->msg, kmsg_field(r->api->request, "topics"))->n > KLIMIT_REQUEST_NEW_TOPICS;
}

void kserve_forwarded(struct khandlers *h, struct krequest *r)
{
    bool judges = !kpolicy_is_empty(&h->meta->config.policy);
    if (judges && is_too_long(r)) {
        krequest_respond(r, krequest_make_refusal(r, r->route->rules, KERR_POLICY_VIOLATION));
    } else if (judges && r->head.key == KAPI_create_topics) {
        forward_creations(r, r->msg);
    } else if (judges && r->head.key == KAPI_create_partitions) {
        forward_growth(r, r->msg);
    } else if (judges && r->head.key == KAPI_alter_partition_reassignments) {
        forward_reassignments(r, r->msg);
    } else {
        krequest_forward(r, NULL, NULL);
    }
}
