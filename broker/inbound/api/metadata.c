// SPDX-License-Identifier: Apache-2.0
//
// Metadata: the brokers, and the leader and replicas of each partition. It may auto-create topics.
#include "broker/inbound/api/metadata.h"
#include "broker/config/remote.h"

#include "broker/coordination/share_fetch/shares.h"
#include "broker/inbound/api/forwarded.h"
#include "broker/inbound/net/conn.h"
#include "broker/inbound/net/quota.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/links.h"
#include "broker/outbound/changes/auto_create.h"
#include "broker/replication/replica/replica.h"

enum { VERSION_BY_ID = 12 };

static bool leads_any(const struct metadata_response *out, int32_t id)
{
    for (int32_t i = 0; i < out->topics_n; i++) {
        for (int32_t k = 0; k < out->topics[i].partitions_n; k++) {
            if (out->topics[i].partitions[k].leader_id == id) {
                return true;
            }
        }
    }
    return false;
}

// Java's share consumer 4.4 stays with a former leader that does not respond, as long as that
// broker is listed. So it would wait until the session of a failed broker has ended.
static bool hides(struct khandlers *h, const struct krequest *r, const struct kcluster_broker *of,
                  const struct metadata_response *out)
{
    return of->health.verdict && of->id != h->meta->self.id && r->conn &&
           kshares_have_session(h->shares, r->conn->serial) && !leads_any(out, of->id);
}

// The response already has its topics.
static void put_brokers(struct khandlers *h, struct krequest *r, struct metadata_response *out)
{
    int32_t n = h->meta->brokers->brokers_n;
    out->brokers = krequest_make(r, &kmsg_metadata_response_broker, n);
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *of = &h->meta->brokers->brokers[i];
        const struct kcluster_endpoint *e = krequest_endpoint(r, of);
        if (e && !hides(h, r, of, out)) {
            out->brokers[out->brokers_n++] = (struct metadata_response_broker){
                .node_id = of->id, .host = e->host, .port = e->port, .rack = of->rack};
        }
    }
}

// A replica is offline if its broker is down, or if its disk has failed. Only Kafka's controllers
// tell that of other brokers.
static bool is_offline(const struct khandlers *h, const struct ktopic_partition *of,
                       const struct kcluster_partition *state, int32_t i)
{
    const struct kcluster_broker *at = kbrokers_find(h->meta, state->replicas[i]);
    if (at && state->dirs && !kbrokers_has_online_dir(at, state->dirs[i])) {
        return true;
    }
    return state->replicas[i] == h->meta->self.id ? of->state == KREPLICA_OFFLINE : !at;
}

static void put_offline(struct krequest *r, const struct ktopic_partition *of,
                        const struct kcluster_partition *state,
                        struct metadata_response_partition *p)
{
    if (state->isr_n == state->replicas_n && !p->error_code && !state->dirs &&
        of->state != KREPLICA_OFFLINE) {
        return;
    }
    for (int32_t i = 0; i < state->replicas_n; i++) {
        if (!is_offline(r->handlers, of, state, i)) {
            continue;
        }
        if (!p->offline_replicas_n) {
            p->offline_replicas = kcluster_ids_copy(&r->mem, state->replicas, state->replicas_n);
        }
        p->offline_replicas[p->offline_replicas_n++] = state->replicas[i];
    }
}

// In version 0, a list names only brokers that the response describes. Kafka's clients up to 0.9
// cannot read the response otherwise.
static void keep_reachable(const struct khandlers *h, struct krequest *r, int32_t **ids, int32_t *n)
{
    int32_t *kept = kcluster_ids_copy(&r->mem, *ids, *n), kept_n = 0;
    for (int32_t i = 0; i < *n; i++) {
        const struct kcluster_broker *of = kbrokers_find(h->meta, kept[i]);
        if (of && krequest_endpoint(r, of)) {
            kept[kept_n++] = of->id;
        }
    }
    *ids = kept;
    *n = kept_n;
}

// A new log or a new role takes a moment, in which clients retry. The recovery of a log after a
// start can take long. A failed replica stays the leader until its successor is elected, as in the
// metadata of the other brokers.
static bool is_available(const struct ktopic *t, int32_t index)
{
    const struct kreplica *p = t->replicas[index];
    bool recovers =
        (t->image->partitions[index].before_start || p->is_initial) && !p->log.state.segments;
    if (p->state == KREPLICA_CLOSING || p->state == KREPLICA_OFFLINE) {
        return kleaders_latest(t, index)->isr_n > 1;
    }
    return p->state == KREPLICA_OPEN || (p->state == KREPLICA_OPENING && !recovers);
}

void kdescribe_partition(struct krequest *r, const struct ktopic *t, int32_t index,
                         struct metadata_response_partition *p)
{
    const struct khandlers *h = r->handlers;
    const struct kcluster_partition *state = kleaders_latest(t, index);
    bool has_leader =
        state->leader >= 0 && (state->leader != h->meta->self.id || is_available(t, index));
    p->error_code = has_leader ? KERR_NONE : KERR_LEADER_NOT_AVAILABLE;
    p->partition_index = index;
    p->leader_id = has_leader ? state->leader : -1;
    p->leader_epoch = state->leader_epoch;
    p->replica_nodes = (int32_t *)(uintptr_t)state->replicas;
    p->replica_nodes_n = state->replicas_n;
    p->isr_nodes = (int32_t *)(uintptr_t)state->isr;
    p->isr_nodes_n = state->isr_n;
    put_offline(r, &t->partitions[index], state, p);
}

static void put_partitions(const struct khandlers *h, struct krequest *r, const struct ktopic *t,
                           struct metadata_response_topic *to)
{
    KLIST_MAKE(r, to->partitions, metadata_response_partition, t->image->partitions_n);
    for (int32_t i = 0; i < to->partitions_n; i++) {
        struct metadata_response_partition *p = &to->partitions[i];
        kdescribe_partition(r, t, i, p);
        if (r->head.version == 0) {
            int32_t replicas_n = p->replica_nodes_n;
            keep_reachable(h, r, &p->replica_nodes, &p->replica_nodes_n);
            keep_reachable(h, r, &p->isr_nodes, &p->isr_nodes_n);
            if (!p->error_code && p->replica_nodes_n < replicas_n) {
                p->error_code = KERR_REPLICA_NOT_AVAILABLE;
            }
        }
    }
}

static void put_topic(struct khandlers *h, struct krequest *r, struct ktopic *t,
                      struct metadata_response *out)
{
    const struct metadata_request *q = r->msg;
    if (t->listed_in == h->metadata_responses) {
        return; // the request names it twice
    }
    t->listed_in = h->metadata_responses;
    struct metadata_response_topic *to = &out->topics[out->topics_n++];
    to->name = t->image->name;
    memcpy(to->topic_id.bytes, t->image->id, sizeof(t->image->id));
    to->is_internal = ktopic_name_is_internal(to->name);
    to->mirrors_target =
        q->link_target.n &&
        slice_eq(klink_conf_get(h->meta, kmirror_writer(h->meta, t)).cluster_id, q->link_target);
    if (q->include_topic_authorized_operations) {
        to->topic_authorized_operations =
            krequest_operations(r, KACL_TOPIC, to->name, KOPERATIONS_OF_TOPIC);
    }
    put_partitions(h, r, t, to);
}

static bool creates(const struct khandlers *h, const struct metadata_request *q)
{
    return h->set->auto_create && q->allow_auto_topic_creation;
}

static bool creates_topic(const struct khandlers *h, const struct metadata_request *q,
                          struct slice name)
{
    return creates(h, q) && !kremote_settings_is_list(h->set, name);
}

static bool may_create_all(struct khandlers *h, const struct krequest *r)
{
    return creates(h, r->msg) && krequest_may_cluster(r, KACL_CREATE);
}

// all: the result of may_create_all(), which is the same for every name of a request.
static bool may_create(struct khandlers *h, struct krequest *r, bool all, struct slice name)
{
    return creates_topic(h, r->msg, name) &&
           (all || krequest_authorize(r, KACL_TOPIC, name, KACL_CREATE));
}

// The client may not even know whether the topic exists.
static void put_hidden(const struct metadata_request_topic *wanted, struct metadata_response *out)
{
    struct metadata_response_topic *to = &out->topics[out->topics_n++];
    to->name = wanted->name;
    to->topic_id = wanted->topic_id;
    to->error_code = KERR_TOPIC_AUTHORIZATION_FAILED;
}

// The policy takes time for each name, so it is applied to no more names than can be created.
static int16_t error_of_creation(const struct khandlers *h, const struct metadata_response *out,
                                 struct slice name)
{
    return out->topics_n <= KLIMIT_REQUEST_NEW_TOPICS ? kauto_create_error(h->admin, name)
                                                      : KERR_LEADER_NOT_AVAILABLE;
}

static void put_missing(struct khandlers *h, struct krequest *r, bool creates_all,
                        const struct metadata_request_topic *wanted, struct metadata_response *out)
{
    const struct metadata_request *q = r->msg;
    struct metadata_response_topic *to = &out->topics[out->topics_n++];
    if (!ktopic_id_is_null(&wanted->topic_id)) {
        to->topic_id = wanted->topic_id;
        to->error_code = KERR_UNKNOWN_TOPIC_ID;
        return;
    }
    to->name = wanted->name;
    to->is_internal = ktopic_name_is_internal(to->name);
    to->error_code = !ktopic_name_is_valid(to->name)           ? KERR_INVALID_TOPIC
                     : may_create(h, r, creates_all, to->name) ? error_of_creation(h, out, to->name)
                     : creates_topic(h, q, to->name)           ? KERR_TOPIC_AUTHORIZATION_FAILED
                                                               : KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (to->error_code != KERR_INVALID_TOPIC && q->include_topic_authorized_operations) {
        to->topic_authorized_operations =
            krequest_operations(r, KACL_TOPIC, to->name, KOPERATIONS_OF_TOPIC);
    }
}

// Versions 10 and 11 have a field for topic ids, but Kafka does not accept ids in it.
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
    struct metadata_response *out = krequest_make(r, &kmsg_metadata_response, 1);
    KLIST_MAKE(r, out->topics, metadata_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        out->topics[i].error_code = KERR_INVALID_REQUEST;
        out->topics[i].name = q->topics[i].name.p ? q->topics[i].name : SLICE_LIT("");
        out->topics[i].topic_id = q->topics[i].topic_id;
    }
    krequest_respond(r, out);
}

// If a request has any topic id, its topics without an id are ignored.
static bool has_ids(const struct metadata_request *q)
{
    for (int32_t i = 0; i < q->topics_n; i++) {
        if (!ktopic_id_is_null(&q->topics[i].topic_id)) {
            return true;
        }
    }
    return false;
}

static void put_named_topics(struct khandlers *h, struct krequest *r, struct metadata_response *out)
{
    const struct metadata_request *q = r->msg;
    bool ids = has_ids(q), creates_all = may_create_all(h, r);
    out->topics = krequest_make(r, &kmsg_metadata_response_topic, q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        const struct metadata_request_topic *wanted = &q->topics[i];
        if (ids && ktopic_id_is_null(&wanted->topic_id)) {
            continue;
        }
        struct ktopic *t = ids ? ktopics_get_id(&h->meta->topics, &wanted->topic_id)
                               : ktopics_get(&h->meta->topics, wanted->name);
        if ((t || !ids) &&
            !krequest_authorize(r, KACL_TOPIC, t ? t->image->name : wanted->name, KACL_DESCRIBE)) {
            put_hidden(wanted, out);
        } else if (t) {
            put_topic(h, r, t, out);
        } else {
            put_missing(h, r, creates_all, wanted, out);
        }
    }
}

static void put_all_topics(struct khandlers *h, struct krequest *r, struct metadata_response *out)
{
    struct ktopic **all = h->meta->topics.by_name;
    out->topics = krequest_make(r, &kmsg_metadata_response_topic, (int32_t)h->meta->topics.table.n);
    for (size_t i = 0; i < h->meta->topics.table.n; i++) {
        if (!all[i]->image->deleting &&
            krequest_may(r, KACL_TOPIC, all[i]->image->name, KACL_DESCRIBE)) {
            put_topic(h, r, all[i], out);
        }
    }
}

static void respond(void *owner)
{
    struct krequest *r = owner;
    struct khandlers *h = r->handlers;
    const struct metadata_request *q = r->msg;
    struct metadata_response *out = krequest_make(r, &kmsg_metadata_response, 1);
    out->cluster_id = slice_str(h->meta->self.cluster_id);
    out->controller_id = kbrokers_named_controller(h->meta);
    out->cluster_authorized_operations =
        q->include_cluster_authorized_operations
            ? krequest_operations(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KOPERATIONS_OF_CLUSTER)
            : out->cluster_authorized_operations;
    h->metadata_responses++;
    if (!q->topics || (r->head.version == 0 && q->topics_n == 0)) {
        put_all_topics(h, r, out);
    } else {
        put_named_topics(h, r, out);
    }
    put_brokers(h, r, out);
    krequest_respond(r, out);
}

void kserve_metadata(struct khandlers *h, struct krequest *r)
{
    const struct metadata_request *q = r->msg;
    if (has_bad_topic(r)) {
        refuse(r);
        return;
    }
    bool creating = false, may = creates(h, q) && !has_ids(q), all = may_create_all(h, r);
    for (int32_t i = 0, tries = 0; may && i < q->topics_n && tries < KLIMIT_REQUEST_NEW_TOPICS;
         i++) {
        struct slice name = q->topics[i].name;
        bool is_missing = !ktopics_get(&h->meta->topics, name);
        tries += is_missing;
        if (is_missing && ktopic_name_is_valid(name) &&
            krequest_may(r, KACL_TOPIC, name, KACL_DESCRIBE) && may_create(h, r, all, name) &&
            kquotas_may_mutate(r) && kauto_create_topic_for(h->admin, name, krequest_sender(r))) {
            kquotas_on_mutations(r, h->set->partitions);
            creating = true;
        }
    }
    if (!kauto_create_wait(h->admin, q, creating, &r->mem, respond, r)) {
        respond(r);
    }
}
