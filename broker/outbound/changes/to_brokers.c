// SPDX-License-Identifier: Apache-2.0
//
// One update becomes a series of requests to one broker, each sent after the previous response. If
// one fails, the controller repeats the whole series. Kafka: ControllerChannelManager
//
// Kafka accepts every version of these requests that its release knows, whatever its
// inter.broker.protocol.version. So they have the versions of 2.7, or of 2.8 for topics with ids.
#include "broker/outbound/changes/to_brokers.h"

#include "base/log_rate.h"
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/changes/admin.h"
#include "broker/outbound/peer/pool.h"

enum { LEADERS_VERSION = 4, METADATA_VERSION = 6, STOP_VERSION = 3 }; // topic ids: one more

enum step {
    // The live brokers, which a follower must know before it learns its leader. Also the deleted
    // topics: in one request with a new topic of the same name, Kafka would forget the new id.
    STEP_BROKERS,
    STEP_LEADERS_BY_ID,
    STEP_LEADERS_BY_NAME,
    STEP_METADATA,
    STEP_STOPS,
    STEP_END
};

struct series {
    struct kpeers_call call;
    struct kadmin *admin;
    enum step step;
    struct kcluster_update *update;
    struct kcluster_change *result;
};

// Consecutive items with the same topic.
struct run {
    struct slice topic;
    struct kmsg_uuid id;
    int32_t first, n;
};

// The items of one request.
struct draft {
    struct arena mem;
    const struct kctl_item **items;
    struct run *runs;
    int32_t n, runs_n;
};

static bool belongs(const struct kctl_item *item, bool has_id, enum step step)
{
    switch (step) {
    case STEP_BROKERS:
    case STEP_METADATA:
        return (item->state.leader == KCTL_LEADER_DELETED) == (step == STEP_BROKERS);
    case STEP_LEADERS_BY_ID:
    case STEP_LEADERS_BY_NAME:
        return item->request == KCTL_LEADER_AND_ISR && has_id == (step == STEP_LEADERS_BY_ID);
    default:
        return item->request == KCTL_STOP_REPLICA || item->request == KCTL_DELETE_REPLICA;
    }
}

static void collect(const struct series *s, struct draft *d)
{
    for (int32_t i = 0; i < s->update->items_n; i++) {
        const struct kctl_item *item = &s->update->items[i];
        struct run run = {.topic = item->topic, .first = d->n};
        memcpy(run.id.bytes, item->topic_id, sizeof(run.id.bytes));
        if (!belongs(item, !ktopic_id_is_null(&run.id), s->step)) {
            continue;
        }
        if (!d->n || kname_compare(item->topic, d->items[d->n - 1]->topic) != 0) {
            d->runs[d->runs_n++] = run;
        }
        d->runs[d->runs_n - 1].n++;
        d->items[d->n++] = item;
    }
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

static struct update_metadata_request_partition metadata_of(const struct series *s,
                                                            const struct kctl_item *item,
                                                            struct arena *mem)
{
    const struct kcluster_partition *state = &item->state;
    struct update_metadata_request_partition p = {
        .partition_index = item->partition,
        .controller_epoch = s->update->party.controller_epoch,
        .leader = state->leader,
        .leader_epoch = state->leader_epoch,
        .isr = ids(state->isr),
        .isr_n = state->isr_n,
        .zk_version = state->version,
        .replicas = ids(state->replicas),
        .replicas_n = state->replicas_n,
        .offline_replicas = kcluster_ids_copy(mem, state->replicas, state->replicas_n)};
    for (int32_t i = 0; i < state->replicas_n; i++) {
        int32_t id = state->replicas[i];
        if (!kbrokers_find(s->admin->meta, id) ||
            kcluster_ids_have(item->offline, item->offline_n, id)) {
            p.offline_replicas[p.offline_replicas_n++] = id;
        }
    }
    return p;
}

static void send_metadata(struct series *s, struct draft *d)
{
    const struct kcluster_party *to = &s->update->party;
    int32_t live = s->admin->meta->brokers->brokers_n;
    struct update_metadata_request q = {
        .controller_id = s->admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_update_metadata_request_topic, d->runs_n),
        .live_brokers = kmsg_make(&d->mem, &kmsg_update_metadata_request_live_broker, live),
        .live_brokers_n = live};
    for (int32_t i = 0; i < live; i++) {
        q.live_brokers[i] = live_broker(&s->admin->meta->brokers->brokers[i], &d->mem);
    }
    struct update_metadata_request_partition *all =
        kmsg_make(&d->mem, &kmsg_update_metadata_request_partition, d->n);
    bool by_id = false;
    for (const struct run *r = d->runs; r < d->runs + d->runs_n; r++) {
        by_id |= !ktopic_id_is_null(&r->id);
        q.topic_states[q.topic_states_n++] =
            (struct update_metadata_request_topic){r->topic, r->id, &all[r->first], r->n};
    }
    for (int32_t i = 0; i < d->n; i++) {
        all[i] = metadata_of(s, d->items[i], &d->mem);
    }
    kpeers_request(s->admin->peers, to->id, KAPI_update_metadata,
                   (int16_t)(METADATA_VERSION + by_id), &q, &s->call);
}

// ---- LeaderAndIsr

static struct leader_and_isr_request_partition decision_of(const struct kctl_item *item,
                                                           const struct kcluster_party *to,
                                                           struct arena *mem)
{
    const struct kcluster_partition *state = &item->state;
    bool joins = kcluster_ids_have(state->adding, state->adding_n, to->id) &&
                 !kcluster_ids_have(state->isr, state->isr_n, to->id);
    struct leader_and_isr_request_partition p = {
        .partition_index = item->partition,
        .controller_epoch = to->controller_epoch,
        .leader = state->leader,
        .leader_epoch = state->leader_epoch,
        .isr = ids(state->isr),
        .isr_n = state->isr_n,
        .partition_epoch = state->version,
        .replicas = arena_alloc(mem, (size_t)(state->replicas_n + state->isr_n) * sizeof(int32_t)),
        .adding_replicas = ids(state->adding),
        .adding_replicas_n = state->adding_n,
        .removing_replicas = ids(state->removing),
        .removing_replicas_n = state->removing_n,
        // A broker with a failed disk creates a missing log only if it cannot have existed.
        .is_new = !to->first && (state->version == 0 || joins)};
    // After a cancelled reassignment the ISR can have a broker that is no longer a replica. Kafka
    // serves a partition only as one of its replicas.
    for (int32_t i = 0; i < state->replicas_n + state->isr_n; i++) {
        int32_t id = i < state->replicas_n ? state->replicas[i] : state->isr[i - state->replicas_n];
        if (!kcluster_ids_have(p.replicas, p.replicas_n, id)) {
            p.replicas[p.replicas_n++] = id;
        }
    }
    return p;
}

// live_leaders stays empty: Kafka takes the addresses from UpdateMetadata.
static void send_leaders(struct series *s, struct draft *d)
{
    const struct kcluster_party *to = &s->update->party;
    struct leader_and_isr_request q = {
        .controller_id = s->admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_leader_and_isr_request_topic, d->runs_n)};
    struct leader_and_isr_request_partition *all =
        kmsg_make(&d->mem, &kmsg_leader_and_isr_request_partition, d->n);
    for (const struct run *r = d->runs; r < d->runs + d->runs_n; r++) {
        q.topic_states[q.topic_states_n++] =
            (struct leader_and_isr_request_topic){r->topic, r->id, &all[r->first], r->n};
    }
    for (int32_t i = 0; i < d->n; i++) {
        all[i] = decision_of(d->items[i], to, &d->mem);
    }
    int16_t version = (int16_t)(LEADERS_VERSION + (s->step == STEP_LEADERS_BY_ID));
    kpeers_request(s->admin->peers, to->id, KAPI_leader_and_isr, version, &q, &s->call);
}

static void take_error(struct series *s, struct slice topic, int32_t partition, int16_t error)
{
    if (error == KERR_KAFKA_STORAGE_ERROR) {
        kcluster_change_add_target(s->result, topic, partition);
    }
    if (error && error != KERR_STALE_CONTROLLER_EPOCH) { // that error means that it knew the epoch
        log_some(&s->admin->env->log, LOG_WARN, LOG_ONE, (uint64_t)s->update->party.id,
                 "broker %d cannot serve its replica of %.*s-%d: %s", s->update->party.id,
                 SLICE_ARG(topic), partition, kerr_name(error));
    }
}

static struct slice name_of(const struct series *s, const struct kmsg_uuid *id)
{
    const struct ktopic *t = ktopics_get_id(&s->admin->meta->topics, id);
    for (int32_t i = 0; !t && i < s->update->items_n; i++) { // a new topic
        if (memcmp(s->update->items[i].topic_id, id->bytes, sizeof(id->bytes)) == 0) {
            return s->update->items[i].topic;
        }
    }
    return t ? t->image->name : SLICE_LIT("");
}

static int16_t take_leaders(struct series *s, const struct leader_and_isr_response *a)
{
    for (int32_t i = 0; !a->error_code && i < a->partition_errors_n; i++) {
        const struct leader_and_isr_response_partition_error *e = &a->partition_errors[i];
        take_error(s, e->topic_name, e->partition_index, e->error_code);
    }
    for (int32_t i = 0; !a->error_code && i < a->topics_n; i++) {
        const struct leader_and_isr_response_topic *t = &a->topics[i];
        struct slice name = name_of(s, &t->topic_id);
        for (int32_t k = 0; k < t->partition_errors_n; k++) {
            take_error(s, name, t->partition_errors[k].partition_index,
                       t->partition_errors[k].error_code);
        }
    }
    return a->error_code;
}

// ---- StopReplica

static void send_stops(struct series *s, struct draft *d)
{
    const struct kcluster_party *to = &s->update->party;
    struct stop_replica_request q = {
        .controller_id = s->admin->meta->self.id,
        .controller_epoch = to->controller_epoch,
        .broker_epoch = to->epoch,
        .topic_states = kmsg_make(&d->mem, &kmsg_stop_replica_request_topic_state, d->runs_n)};
    struct stop_replica_request_partition *all =
        kmsg_make(&d->mem, &kmsg_stop_replica_request_partition, d->n);
    for (const struct run *r = d->runs; r < d->runs + d->runs_n; r++) {
        q.topic_states[q.topic_states_n++] =
            (struct stop_replica_request_topic_state){r->topic, &all[r->first], r->n};
    }
    for (int32_t i = 0; i < d->n; i++) {
        const struct kctl_item *item = d->items[i];
        bool is_deleted = item->state.leader == KCTL_LEADER_DELETED;
        all[i] = (struct stop_replica_request_partition){
            .partition_index = item->partition,
            .leader_epoch = is_deleted ? KCTL_LEADER_DELETED : item->state.leader_epoch,
            .delete_partition = item->request == KCTL_DELETE_REPLICA};
    }
    kpeers_request(s->admin->peers, to->id, KAPI_stop_replica, STOP_VERSION, &q, &s->call);
}

static int16_t take_stops(struct series *s, const struct stop_replica_response *a)
{
    for (int32_t i = 0; !a->error_code && i < a->partition_errors_n; i++) {
        const struct stop_replica_response_partition_error *e = &a->partition_errors[i];
        take_error(s, e->topic_name, e->partition_index, e->error_code);
    }
    return a->error_code;
}

// ---- the series

static void finish(struct series *s, int16_t error)
{
    s->result->party = s->update->party;
    s->result->error = error;
    kchange_send(s->admin, s->result);
    kcluster_update_free(&s->update);
    mem_free(s);
}

// Sends the next request that has items. The first request is sent even without any.
static void send_next(struct series *s)
{
    struct draft d = {0};
    size_t most = (size_t)s->update->items_n + 1;
    d.items = arena_alloc(&d.mem, most * sizeof(struct kctl_item *));
    d.runs = arena_alloc(&d.mem, most * sizeof(*d.runs));
    for (; s->step < STEP_END; s->step++) {
        collect(s, &d);
        if (d.n || s->step == STEP_BROKERS) {
            break;
        }
    }
    if (s->step == STEP_END) {
        finish(s, KERR_NONE);
    } else if (s->step == STEP_STOPS) {
        send_stops(s, &d);
    } else if (s->step == STEP_BROKERS || s->step == STEP_METADATA) {
        send_metadata(s, &d);
    } else {
        send_leaders(s, &d);
    }
    arena_fini(&d.mem);
}

static void on_response(struct kpeers_call *c, const void *response)
{
    struct series *s = c->owner;
    int16_t error;
    if (!response) {
        error = KERR_BROKER_NOT_AVAILABLE;
    } else if (s->step == STEP_BROKERS || s->step == STEP_METADATA) {
        error = ((const struct update_metadata_response *)response)->error_code;
    } else {
        error = s->step == STEP_STOPS ? take_stops(s, response) : take_leaders(s, response);
    }
    if (error) {
        log_some(&s->admin->env->log, LOG_WARN, LOG_ONE, (uint64_t)s->update->party.id,
                 "broker %d has not taken a request of this controller: %s", s->update->party.id,
                 kerr_name(error));
        finish(s, error);
    } else {
        s->step++;
        send_next(s);
    }
}

void kto_brokers_send(struct kadmin *admin, struct kcluster_update *n)
{
    if (kloop_is_stopping(admin->loop)) {
        kcluster_update_free(&n);
        return;
    }
    struct series *s = mem_alloc(sizeof(*s));
    *s = (struct series){.call = {.use = KPEERS_TO_BROKERS, .done = on_response, .owner = s},
                         .admin = admin,
                         .update = n,
                         .result = kcluster_change_new(KCLUSTER_BROKER_RESPONSE, 0)};
    send_next(s);
}
