// SPDX-License-Identifier: Apache-2.0
//
// One order is a series of requests to one broker, each sent when the one before is answered. If
// one fails, the controller repeats the whole order. Kafka: ControllerChannelManager
//
// Kafka takes every version of these requests that its release knows, whatever its
// inter.broker.protocol.version. So they have the versions of 2.7, or of 2.8 for topics with ids.
#include "broker/admin/to_brokers.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/admin/admin.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"
#include "broker/peer/pool.h"

enum { LEADERS_VERSION = 4, METADATA_VERSION = 6, STOP_VERSION = 3 }; // topic ids: one more

enum step {
    // Who lives, which a follower must know before it hears of its leader. Also the deleted topics:
    // in one request with a new topic of the same name, Kafka would forget the id of the new one.
    STEP_BROKERS,
    STEP_LEADERS_BY_ID,
    STEP_LEADERS_BY_NAME,
    STEP_METADATA,
    STEP_STOPS,
    STEP_END
};

struct korder {
    struct kpeers_call call; // first
    enum step step;
    struct kcluster_update *news;
    struct kcluster_change *result;
};

// The items of one request.
struct draft {
    struct arena mem;
    const struct kctl_item **items;
    int32_t n;
};

static struct kmsg_uuid id_of(const struct kctl_item *item)
{
    struct kmsg_uuid id;
    memcpy(id.bytes, item->topic_id, sizeof(id.bytes));
    return id;
}

static bool has_id(const struct kctl_item *item)
{
    struct kmsg_uuid id = id_of(item);
    return !ktopic_id_is_null(&id);
}

static bool belongs(const struct kctl_item *item, enum step step)
{
    switch (step) {
    case STEP_BROKERS:
    case STEP_METADATA:
        return (item->state.leader == KCTL_LEADER_DELETED) == (step == STEP_BROKERS);
    case STEP_LEADERS_BY_ID:
    case STEP_LEADERS_BY_NAME:
        return item->part == KCTL_HOLDS && has_id(item) == (step == STEP_LEADERS_BY_ID);
    default:
        return item->part == KCTL_STOPS || item->part == KCTL_DELETES;
    }
}

static bool begins_topic(const struct draft *d, int32_t i)
{
    return i == 0 || kname_compare(d->items[i]->topic, d->items[i - 1]->topic) != 0;
}

static int32_t *ids(const int32_t *of) // the encoder only reads them
{
    return (int32_t *)(uintptr_t)of;
}

// ---- UpdateMetadata

static int16_t protocol_number(struct slice name)
{
    static const char *const names[] = {"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"};
    int16_t i = sizeof(names) / sizeof(*names) - 1;
    while (i > 0 && !slice_eq_str(name, names[i])) {
        i--;
    }
    return i;
}

static struct update_metadata_request_live_broker live_broker(const struct kcluster_broker *of,
                                                              struct arena *mem)
{
    struct update_metadata_request_endpoint *all =
        kmsg_make(mem, &kmsg_update_metadata_request_endpoint, of->endpoints_n);
    for (int32_t i = 0; i < of->endpoints_n; i++) {
        const struct kcluster_endpoint *e = &of->endpoints[i];
        all[i] = (struct update_metadata_request_endpoint){e->port, e->host, e->listener,
                                                           protocol_number(e->protocol)};
    }
    return (struct update_metadata_request_live_broker){
        .id = of->id, .endpoints = all, .endpoints_n = of->endpoints_n, .rack = of->rack};
}

static struct update_metadata_request_partition metadata_of(const struct kadmin *admin,
                                                            const struct kctl_item *item,
                                                            struct arena *mem)
{
    const struct kcluster_partition *is = &item->state;
    struct update_metadata_request_partition p = {
        .partition_index = item->partition,
        .leader = is->leader,
        .leader_epoch = is->leader_epoch,
        .isr = ids(is->isr),
        .isr_n = is->isr_n,
        .zk_version = is->version,
        .replicas = ids(is->replicas),
        .replicas_n = is->replicas_n,
        .offline_replicas = kcluster_ids_copy(mem, is->replicas, is->replicas_n)};
    for (int32_t i = 0; i < is->replicas_n; i++) {
        int32_t id = is->replicas[i];
        if (!kbrokers_find(admin->meta, id) ||
            kcluster_ids_have(item->offline, item->offline_n, id)) {
            p.offline_replicas[p.offline_replicas_n++] = id;
        }
    }
    return p;
}

static void send_metadata(struct kadmin *admin, struct korder *o, struct draft *d)
{
    const struct kcluster_party *to = &o->news->party;
    int32_t live = admin->meta->brokers->brokers_n;
    struct update_metadata_request q = {
        .controller_id = admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_update_metadata_request_topic, d->n),
        .live_brokers = kmsg_make(&d->mem, &kmsg_update_metadata_request_live_broker, live),
        .live_brokers_n = live};
    for (int32_t i = 0; i < live; i++) {
        q.live_brokers[i] = live_broker(&admin->meta->brokers->brokers[i], &d->mem);
    }
    struct update_metadata_request_partition *all =
        kmsg_make(&d->mem, &kmsg_update_metadata_request_partition, d->n);
    bool by_id = false;
    for (int32_t i = 0; i < d->n; i++) {
        const struct kctl_item *item = d->items[i];
        if (begins_topic(d, i)) {
            by_id |= has_id(item);
            q.topic_states[q.topic_states_n++] =
                (struct update_metadata_request_topic){item->topic, id_of(item), &all[i], 0};
        }
        q.topic_states[q.topic_states_n - 1].partition_states_n++;
        all[i] = metadata_of(admin, item, &d->mem);
        all[i].controller_epoch = to->controller_epoch;
    }
    kpeers_request(admin->peers, to->id, KAPI_update_metadata, (int16_t)(METADATA_VERSION + by_id),
                   &q, &o->call);
}

// ---- LeaderAndIsr

static struct leader_and_isr_request_partition decision_of(const struct kctl_item *item,
                                                           const struct kcluster_party *to,
                                                           struct arena *mem)
{
    const struct kcluster_partition *is = &item->state;
    bool joins = kcluster_ids_have(is->adding, is->adding_n, to->id) &&
                 !kcluster_ids_have(is->isr, is->isr_n, to->id);
    struct leader_and_isr_request_partition p = {
        .partition_index = item->partition,
        .controller_epoch = to->controller_epoch,
        .leader = is->leader,
        .leader_epoch = is->leader_epoch,
        .isr = ids(is->isr),
        .isr_n = is->isr_n,
        .partition_epoch = is->version,
        .replicas = arena_alloc(mem, (size_t)(is->replicas_n + is->isr_n) * sizeof(int32_t)),
        .adding_replicas = ids(is->adding),
        .adding_replicas_n = is->adding_n,
        .removing_replicas = ids(is->removing),
        .removing_replicas_n = is->removing_n,
        // A broker with a failed disk creates a missing log only if it cannot have been there.
        .is_new = !to->first && (is->version == 0 || joins)};
    // After a cancelled reassignment a broker can be in sync that is no replica any more. Kafka
    // serves a partition only as one of its replicas.
    for (int32_t i = 0; i < is->replicas_n + is->isr_n; i++) {
        int32_t id = i < is->replicas_n ? is->replicas[i] : is->isr[i - is->replicas_n];
        if (!kcluster_ids_have(p.replicas, p.replicas_n, id)) {
            p.replicas[p.replicas_n++] = id;
        }
    }
    return p;
}

// live_leaders stays empty: Kafka takes the addresses from UpdateMetadata.
static void send_leaders(struct kadmin *admin, struct korder *o, struct draft *d)
{
    const struct kcluster_party *to = &o->news->party;
    struct leader_and_isr_request q = {
        .controller_id = admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_leader_and_isr_request_topic, d->n)};
    struct leader_and_isr_request_partition *all =
        kmsg_make(&d->mem, &kmsg_leader_and_isr_request_partition, d->n);
    for (int32_t i = 0; i < d->n; i++) {
        const struct kctl_item *item = d->items[i];
        if (begins_topic(d, i)) {
            q.topic_states[q.topic_states_n++] =
                (struct leader_and_isr_request_topic){item->topic, id_of(item), &all[i], 0};
        }
        q.topic_states[q.topic_states_n - 1].partition_states_n++;
        all[i] = decision_of(item, to, &d->mem);
    }
    int16_t version = (int16_t)(LEADERS_VERSION + (o->step == STEP_LEADERS_BY_ID));
    kpeers_request(admin->peers, to->id, KAPI_leader_and_isr, version, &q, &o->call);
}

static void take_error(struct kadmin *admin, struct korder *o, struct slice topic,
                       int32_t partition, int16_t error)
{
    if (error == KERR_KAFKA_STORAGE_ERROR) {
        kcluster_change_add_target(o->result, topic, partition);
    }
    if (error && error != KERR_STALE_CONTROLLER_EPOCH) { // which says that it knew the epoch
        log_some(&admin->env->log, LOG_WARN, LOG_ONE, (uint64_t)o->news->party.id,
                 "broker %d cannot serve its replica of %.*s-%d: %s", o->news->party.id,
                 SLICE_ARG(topic), partition, kerr_name(error));
    }
}

static struct slice name_of(const struct kadmin *admin, const struct korder *o,
                            const struct kmsg_uuid *id)
{
    const struct ktopic *t = ktopics_get_id(&admin->meta->topics, id);
    for (int32_t i = 0; !t && i < o->news->items_n; i++) { // a new topic
        if (memcmp(o->news->items[i].topic_id, id->bytes, sizeof(id->bytes)) == 0) {
            return o->news->items[i].topic;
        }
    }
    return t ? t->image->name : SLICE_LIT("");
}

static int16_t take_leaders(struct kadmin *admin, struct korder *o,
                            const struct leader_and_isr_response *a)
{
    for (int32_t i = 0; !a->error_code && i < a->partition_errors_n; i++) {
        const struct leader_and_isr_response_partition_error *e = &a->partition_errors[i];
        take_error(admin, o, e->topic_name, e->partition_index, e->error_code);
    }
    for (int32_t i = 0; !a->error_code && i < a->topics_n; i++) {
        const struct leader_and_isr_response_topic *t = &a->topics[i];
        struct slice name = name_of(admin, o, &t->topic_id);
        for (int32_t k = 0; k < t->partition_errors_n; k++) {
            take_error(admin, o, name, t->partition_errors[k].partition_index,
                       t->partition_errors[k].error_code);
        }
    }
    return a->error_code;
}

// ---- StopReplica

static void send_stops(struct kadmin *admin, struct korder *o, struct draft *d)
{
    const struct kcluster_party *to = &o->news->party;
    struct stop_replica_request q = {
        .controller_id = admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_stop_replica_request_topic_state, d->n)};
    struct stop_replica_request_partition *all =
        kmsg_make(&d->mem, &kmsg_stop_replica_request_partition, d->n);
    for (int32_t i = 0; i < d->n; i++) {
        const struct kctl_item *item = d->items[i];
        if (begins_topic(d, i)) {
            q.topic_states[q.topic_states_n++] =
                (struct stop_replica_request_topic_state){item->topic, &all[i], 0};
        }
        q.topic_states[q.topic_states_n - 1].partition_states_n++;
        bool goes = item->state.leader == KCTL_LEADER_DELETED;
        all[i] = (struct stop_replica_request_partition){
            .partition_index = item->partition,
            .leader_epoch = goes ? KCTL_LEADER_DELETED : item->state.leader_epoch,
            .delete_partition = item->part == KCTL_DELETES};
    }
    kpeers_request(admin->peers, to->id, KAPI_stop_replica, STOP_VERSION, &q, &o->call);
}

static int16_t take_stops(struct kadmin *admin, struct korder *o,
                          const struct stop_replica_response *a)
{
    for (int32_t i = 0; !a->error_code && i < a->partition_errors_n; i++) {
        const struct stop_replica_response_partition_error *e = &a->partition_errors[i];
        take_error(admin, o, e->topic_name, e->partition_index, e->error_code);
    }
    return a->error_code;
}

// ---- the series

static void finish(struct kadmin *admin, struct korder *o, int16_t error)
{
    o->result->party = o->news->party;
    o->result->error = error;
    kchange_send(admin, o->result);
    kcluster_update_free(&o->news);
    mem_free(o);
}

// Sends the next request that has something to say.
static void go_on(struct kadmin *admin, struct korder *o)
{
    struct draft d = {0};
    d.items = arena_alloc(&d.mem, ((size_t)o->news->items_n + 1) * sizeof(struct kctl_item *));
    for (; o->step < STEP_END; o->step++) {
        for (int32_t i = 0; i < o->news->items_n; i++) {
            if (belongs(&o->news->items[i], o->step)) {
                d.items[d.n++] = &o->news->items[i];
            }
        }
        if (d.n || o->step == STEP_BROKERS) {
            break;
        }
    }
    if (o->step == STEP_END) {
        finish(admin, o, KERR_NONE);
    } else if (o->step == STEP_STOPS) {
        send_stops(admin, o, &d);
    } else if (o->step == STEP_BROKERS || o->step == STEP_METADATA) {
        send_metadata(admin, o, &d);
    } else {
        send_leaders(admin, o, &d);
    }
    arena_fini(&d.mem);
}

static int16_t take_answer(struct kadmin *admin, struct korder *o, const void *answer)
{
    if (o->step == STEP_BROKERS || o->step == STEP_METADATA) {
        return ((const struct update_metadata_response *)answer)->error_code;
    }
    if (o->step == STEP_STOPS) {
        return take_stops(admin, o, answer);
    }
    return take_leaders(admin, o, answer);
}

static void on_answer(struct kpeers_call *c, const void *answer)
{
    struct kadmin *admin = c->owner;
    struct korder *o = (struct korder *)c;
    int16_t error = KERR_BROKER_NOT_AVAILABLE;
    if (answer) {
        error = take_answer(admin, o, answer);
    }
    if (error) {
        log_some(&admin->env->log, LOG_WARN, LOG_ONE, (uint64_t)o->news->party.id,
                 "broker %d has not taken a request of this controller: %s", o->news->party.id,
                 kerr_name(error));
        finish(admin, o, error);
    } else {
        o->step++;
        go_on(admin, o);
    }
}

void kto_brokers_send(struct kadmin *admin, struct kcluster_update *n)
{
    if (kloop_is_stopping(admin->loop)) {
        kcluster_update_free(&n);
        return;
    }
    struct korder *o = mem_zalloc(sizeof(*o));
    o->call = (struct kpeers_call){.use = KPEERS_TO_BROKERS, .done = on_answer, .owner = admin};
    o->news = n;
    o->result = kcluster_change_new(KCLUSTER_BROKER_RESPONSE, 0);
    go_on(admin, o);
}
