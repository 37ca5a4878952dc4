// SPDX-License-Identifier: Apache-2.0
//
// Metadata and DescribeCluster: who the brokers are, and who leads which partition.
#include "broker/metadata/metadata.h"
#include "broker/admin/auto_create.h"
#include "broker/api/handlers.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"

enum { VERSION_BY_ID = 12 };
enum { ENDPOINTS_BROKERS = 1, ENDPOINTS_CONTROLLERS = 2 }; // endpoint_type of DescribeCluster

static void put_brokers(struct khandlers *h, struct krequest *r, struct metadata_response *a)
{
    int32_t n = h->meta->brokers->brokers_n;
    a->brokers = krequest_make(r, &kmsg_metadata_response_broker, n);
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *of = &h->meta->brokers->brokers[i];
        const struct kcluster_endpoint *e = kbroker_endpoint(h, r, of);
        if (e) {
            a->brokers[a->brokers_n++] = (struct metadata_response_broker){
                .node_id = of->id, .host = e->host, .port = e->port, .rack = of->rack};
        }
    }
}

// Replicas whose brokers do not run, and the own one if its disk has failed.
static void put_offline(const struct khandlers *h, struct krequest *r,
                        const struct ktopic_partition *of, struct metadata_response_partition *p)
{
    if (p->isr_nodes_n == p->replica_nodes_n && !p->error_code) {
        return;
    }
    p->offline_replicas = kcluster_ids_copy(&r->mem, p->replica_nodes, p->replica_nodes_n);
    for (int32_t i = 0; i < p->replica_nodes_n; i++) {
        int32_t id = p->replica_nodes[i];
        if (id == h->meta->self.id ? of->state == KREPLICA_OFFLINE : !kbrokers_find(h->meta, id)) {
            p->offline_replicas[p->offline_replicas_n++] = id;
        }
    }
}

// In version 0 a list names only brokers that the answer describes. Kafka's clients up to 0.9
// cannot read the answer otherwise.
static void keep_reachable(const struct khandlers *h, struct krequest *r, int32_t **ids, int32_t *n)
{
    int32_t *kept = kcluster_ids_copy(&r->mem, *ids, *n), kept_n = 0;
    for (int32_t i = 0; i < *n; i++) {
        const struct kcluster_broker *of = kbrokers_find(h->meta, kept[i]);
        if (of && kbroker_endpoint(h, r, of)) {
            kept[kept_n++] = of->id;
        }
    }
    *ids = kept;
    *n = kept_n;
}

static void put_partitions(const struct khandlers *h, struct krequest *r, const struct ktopic *t,
                           struct metadata_response_topic *to)
{
    to->partitions = krequest_make(r, &kmsg_metadata_response_partition, t->image->partitions_n);
    to->partitions_n = t->image->partitions_n;
    for (int32_t i = 0; i < to->partitions_n; i++) {
        const struct kcluster_partition *is = kleaders_latest(t, i);
        struct metadata_response_partition *p = &to->partitions[i];
        // A log that is still being opened is a leader that is not there yet.
        bool there = is->leader >= 0 &&
                     (is->leader != h->meta->self.id || t->partitions[i].state == KREPLICA_OPEN);
        p->error_code = there ? KERR_NONE : KERR_LEADER_NOT_AVAILABLE;
        p->partition_index = i;
        p->leader_id = there ? is->leader : -1;
        p->leader_epoch = is->leader_epoch;
        p->replica_nodes = (int32_t *)(uintptr_t)is->replicas;
        p->replica_nodes_n = is->replicas_n;
        p->isr_nodes = (int32_t *)(uintptr_t)is->isr;
        p->isr_nodes_n = is->isr_n;
        put_offline(h, r, &t->partitions[i], p);
        if (r->head.version == 0) {
            keep_reachable(h, r, &p->replica_nodes, &p->replica_nodes_n);
            keep_reachable(h, r, &p->isr_nodes, &p->isr_nodes_n);
            if (there && p->replica_nodes_n < is->replicas_n) {
                p->error_code = KERR_REPLICA_NOT_AVAILABLE;
            }
        }
    }
}

static void put_topic(struct khandlers *h, struct krequest *r, struct ktopic *t,
                      struct metadata_response *a)
{
    const struct metadata_request *q = r->msg;
    if (t->listed_in == h->metadata_answers) {
        return; // the request names it twice
    }
    t->listed_in = h->metadata_answers;
    struct metadata_response_topic *to = &a->topics[a->topics_n++];
    to->name = t->image->name;
    memcpy(to->topic_id.bytes, t->image->id, sizeof(t->image->id));
    to->is_internal = ktopic_name_is_internal(to->name);
    to->topic_authorized_operations =
        q->include_topic_authorized_operations
            ? krequest_operations(r, KACL_TOPIC, to->name, KOPERATIONS_OF_TOPIC)
            : to->topic_authorized_operations;
    put_partitions(h, r, t, to);
}

static bool creates(const struct khandlers *h, const struct metadata_request *q)
{
    return h->set->auto_create && q->allow_auto_topic_creation;
}

static bool may_create_all(struct khandlers *h, const struct krequest *r)
{
    return creates(h, r->msg) && krequest_may_cluster(r, KACL_CREATE);
}

// all: the result of may_create_all(), which is the same for every name of a request.
static bool may_create(struct khandlers *h, const struct krequest *r, bool all, struct slice name)
{
    return all || (creates(h, r->msg) && krequest_may(r, KACL_TOPIC, name, KACL_CREATE));
}

// The client may not even know whether the topic exists.
static void put_hidden(const struct metadata_request_topic *asked, struct metadata_response *a)
{
    struct metadata_response_topic *to = &a->topics[a->topics_n++];
    to->name = asked->name;
    to->topic_id = asked->topic_id;
    to->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
}

static void put_missing(struct khandlers *h, struct krequest *r, bool creates_all,
                        const struct metadata_request_topic *asked, struct metadata_response *a)
{
    const struct metadata_request *q = r->msg;
    struct metadata_response_topic *to = &a->topics[a->topics_n++];
    if (!ktopic_id_is_null(&asked->topic_id)) {
        to->topic_id = asked->topic_id;
        to->error_code = KERR_UNKNOWN_TOPIC_ID;
        return;
    }
    to->name = asked->name;
    to->is_internal = ktopic_name_is_internal(to->name);
    to->error_code = !ktopic_name_is_valid(to->name) ? KERR_INVALID_TOPIC
                     : may_create(h, r, creates_all, to->name)
                         ? kauto_create_error(h->admin, to->name)
                     : creates(h, q) ? KERR_TOPIC_AUTHORIZATION_FAILED
                                     : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (to->error_code != KERR_INVALID_TOPIC && q->include_topic_authorized_operations) {
        to->topic_authorized_operations =
            krequest_operations(r, KACL_TOPIC, to->name, KOPERATIONS_OF_TOPIC);
    }
}

// Versions 10 and 11 have ids, but no broker lets clients ask by them.
static bool has_bad_topic(const struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    for (int32_t i = 0; i < q->topics_n; i++) {
        bool by_id = !ktopic_id_is_null(&q->topics[i].topic_id);
        if (r->head.version < VERSION_BY_ID ? by_id || !q->topics[i].name.p
                                            : !by_id && !q->topics[i].name.p) {
            return true;
        }
    }
    return false;
}

static void refuse(struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    struct metadata_response *a = krequest_make(r, &kmsg_metadata_response, 1);
    a->topics_n = q->topics_n;
    a->topics = krequest_make(r, &kmsg_metadata_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        a->topics[i].error_code = KERR_INVALID_REQUEST;
        a->topics[i].name = q->topics[i].name.p ? q->topics[i].name : SLICE_LIT("");
        a->topics[i].topic_id = q->topics[i].topic_id;
    }
    krequest_respond(r, a);
}

// A request that has ids asks by ids alone.
static bool has_ids(const struct metadata_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        if (!ktopic_id_is_null(&q->topics[i].topic_id)) {
            return true;
        }
    }
    return false;
}

static void put_asked(struct khandlers *h, struct krequest *r, struct metadata_response *a)
{
    const struct metadata_request *q = r->msg;
    bool ids = has_ids(q), creates_all = may_create_all(h, r);
    a->topics = krequest_make(r, &kmsg_metadata_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct metadata_request_topic *asked = &q->topics[i];
        if (ids && ktopic_id_is_null(&asked->topic_id)) {
            continue;
        }
        struct ktopic *t = ids ? ktopics_get_id(&h->meta->topics, &asked->topic_id)
                               : ktopics_get(&h->meta->topics, asked->name);
        if (!krequest_may(r, KACL_TOPIC, t ? t->image->name : asked->name, KACL_DESCRIBE) &&
            (t || !ids)) {
            put_hidden(asked, a);
        } else if (t) {
            put_topic(h, r, t, a);
        } else {
            put_missing(h, r, creates_all, asked, a);
        }
    }
}

static void put_all_topics(struct khandlers *h, struct krequest *r, struct metadata_response *a)
{
    struct ktopic **all = ktopics_sorted(&h->meta->topics, &r->mem);
    a->topics = krequest_make(r, &kmsg_metadata_response_topic, (int32_t)h->meta->topics.table.n);
    for (size_t i = 0; i < h->meta->topics.table.n; i++) {
        if (krequest_may(r, KACL_TOPIC, all[i]->image->name, KACL_DESCRIBE)) {
            put_topic(h, r, all[i], a);
        }
    }
}

static void respond(void *owner)
{
    struct krequest *r = owner;
    struct khandlers *h = r->handlers;
    const struct metadata_request *q = r->msg;
    struct metadata_response *a = krequest_make(r, &kmsg_metadata_response, 1);
    put_brokers(h, r, a);
    a->cluster_id = slice_str(h->meta->self.cluster_id);
    a->controller_id = h->meta->controller;
    a->cluster_authorized_operations =
        q->include_cluster_authorized_operations
            ? krequest_operations(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KOPERATIONS_OF_CLUSTER)
            : a->cluster_authorized_operations;
    h->metadata_answers++;
    if (!q->topics || (r->head.version == 0 && q->topics_n == 0)) {
        put_all_topics(h, r, a);
    } else {
        put_asked(h, r, a);
    }
    krequest_respond(r, a);
}

void kserve_metadata(struct khandlers *h, struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    if (has_bad_topic(r)) {
        refuse(r);
        return;
    }
    bool made = false, may = creates(h, q) && !has_ids(q), all = may_create_all(h, r);
    for (int32_t i = 0; may && i < q->topics_n; i++) {
        struct slice name = q->topics[i].name;
        if (!ktopics_get(&h->meta->topics, name) && ktopic_name_is_valid(name) &&
            may_create(h, r, all, name) && krequest_may(r, KACL_TOPIC, name, KACL_DESCRIBE)) {
            made = kauto_create_topic(h->admin, name) || made;
        }
    }
    if (!kauto_create_wait(h->admin, q, made, &r->mem, respond, r)) {
        respond(r);
    }
}

void kserve_describe_cluster(struct khandlers *h, struct krequest *r)
{
    const struct describe_cluster_request *q = r->msg;
    struct describe_cluster_response *a = krequest_make(r, &kmsg_describe_cluster_response, 1);
    if (q->endpoint_type != ENDPOINTS_BROKERS) {
        a->error_code = q->endpoint_type == ENDPOINTS_CONTROLLERS ? KERR_MISMATCHED_ENDPOINT_TYPE
                                                                  : KERR_UNSUPPORTED_ENDPOINT_TYPE;
        a->error_message = SLICE_LIT("only the endpoints of brokers can be asked for here");
        krequest_respond(r, a);
        return;
    }
    int32_t n = h->meta->brokers->brokers_n;
    a->cluster_authorized_operations =
        q->include_cluster_authorized_operations
            ? krequest_operations(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KOPERATIONS_OF_CLUSTER)
            : a->cluster_authorized_operations;
    a->cluster_id = slice_str(h->meta->self.cluster_id);
    a->controller_id = h->meta->controller;
    a->brokers = krequest_make(r, &kmsg_describe_cluster_response_broker, n);
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *of = &h->meta->brokers->brokers[i];
        const struct kcluster_endpoint *e = kbroker_endpoint(h, r, of);
        if (e) {
            a->brokers[a->brokers_n++] = (struct describe_cluster_response_broker){
                .broker_id = of->id, .host = e->host, .port = e->port, .rack = of->rack};
        }
    }
    krequest_respond(r, a);
}
