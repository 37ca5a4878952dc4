// SPDX-License-Identifier: Apache-2.0
//
// Creates, extends and deletes topics. The controller responds before all brokers know of the
// change. So the operations then ask the brokers, and the next command of a script sees the change
// whichever broker it reaches.
#include "broker/operate/manage/topic_changes.h"

#include "base/must.h"
#include "broker/outbound/client/client.h"

enum { SPREAD_MS = 2000, FIRST_PAUSE_MS = 5, PAUSE_MAX_MS = 200 };

static bool shows_change(const struct kmanage_topic_change *op,
                         const struct metadata_response_topic *t)
{
    bool is_unknown = t->error_code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    if (op->call->key == KAPI_delete_topics) {
        return t->error_code != KERR_NONE;
    }
    if (t->error_code) {
        return !is_unknown && t->error_code != KERR_LEADER_NOT_AVAILABLE;
    }
    for (int32_t i = 0; op->call->key == KAPI_create_topics && i < t->partitions_n; i++) {
        if (t->partitions[i].leader_id < 0) {
            return false;
        }
    }
    return t->partitions_n >= op->partitions;
}

static void ask_brokers(struct ktask *t);

static void on_seen(struct ktask *t)
{
    struct kmanage_topic_change *op = (struct kmanage_topic_change *)t;
    bool is_spread = true;
    for (int32_t b = 0; b < op->seen->n; b++) {
        const struct metadata_response *r = op->seen->v[b]->response;
        for (int32_t i = 0; r && i < r->topics_n; i++) {
            is_spread &= shows_change(op, &r->topics[i]);
        }
    }
    int64_t waited_ms = mono_diff_ms(kclient_loop(t->client)->env->now, op->changed_at);
    if (!is_spread && waited_ms < SPREAD_MS) {
        ktask_after(t, waited_ms / 4 < PAUSE_MAX_MS ? FIRST_PAUSE_MS + waited_ms / 4 : PAUSE_MAX_MS,
                    ask_brokers);
    }
}

static void ask_brokers(struct ktask *t)
{
    struct kmanage_topic_change *op = (struct kmanage_topic_change *)t;
    struct metadata_request *q = KTASK_NEW(t, metadata_request);
    q->allow_auto_topic_creation = false;
    q->topics = KTASK_ARRAY(t, metadata_request_topic, op->outcomes.n + 1);
    for (int32_t i = 0; i < op->outcomes.n; i++) {
        if (op->outcomes.v[i].failure.code == KERR_NONE) {
            q->topics[q->topics_n++].name = op->outcomes.v[i].name;
        }
    }
    if (q->topics_n > 0 && !op->is_dry_run) {
        op->seen = ktask_send_to_all(t, KAPI_metadata, q);
        op->seen->like.timeout_ms = SPREAD_MS;
        op->seen->like.retry_ms = 1;
        ktask_then(t, on_seen);
    }
}

static void set_outcome(struct kmanage_topic_change *op, struct slice name, int16_t code,
                        struct slice message)
{
    kmanage_outcome_set(&op->task, &op->outcomes, code, message, "topic", name);
}

// Before version 4, a broker takes the request for a default as a negative number (KIP-464).
static struct slice creation_message(const struct kmanage_topic_change *op,
                                     const struct create_topics_response_topic *x)
{
    bool wants_default =
        (x->error_code == KERR_INVALID_PARTITIONS && op->partitions == 0) ||
        (x->error_code == KERR_INVALID_REPLICATION_FACTOR && op->replication_factor == 0);
    return wants_default && op->call->version < 4
               ? SLICE_LIT("Kafka before 2.4 needs both the partitions and the replication factor")
               : x->error_message;
}

static void on_changed(struct ktask *t)
{
    struct kmanage_topic_change *op = (struct kmanage_topic_change *)t;
    const void *response = ktask_response(t, op->call);
    if (response == NULL) {
        return;
    }
    if (op->call->key == KAPI_create_topics) {
        const struct create_topics_response *r = response;
        for (int32_t i = 0; i < r->topics_n; i++) {
            const struct create_topics_response_topic *x = &r->topics[i];
            set_outcome(op, x->name, x->error_code, creation_message(op, x));
        }
    } else if (op->call->key == KAPI_create_partitions) {
        const struct create_partitions_response *r = response;
        for (int32_t i = 0; i < r->results_n; i++) {
            const struct create_partitions_response_result *x = &r->results[i];
            set_outcome(op, x->name, x->error_code, x->error_message);
        }
    } else {
        const struct delete_topics_response *r = response;
        for (int32_t i = 0; i < r->responses_n; i++) {
            const struct delete_topics_response_result *x = &r->responses[i];
            set_outcome(op, x->name, x->error_code, x->error_message);
        }
    }
    op->changed_at = kclient_loop(t->client)->env->now;
    ask_brokers(t);
}

static void send_change(struct kmanage_topic_change *op, int16_t key, const void *request)
{
    op->call = ktask_send(&op->task, kto_controller(), key, request);
    ktask_then(&op->task, on_changed);
}

// All topics of a request are like this one, except for their names.
static struct create_topics_request_topic new_topic(struct kmanage_topic_change *op)
{
    struct ktask *t = &op->task;
    struct create_topics_request_topic x = {
        .num_partitions = op->partitions > 0 ? op->partitions : -1,
        .replication_factor = (int16_t)(op->replication_factor > 0 ? op->replication_factor : -1),
        .assignments = KTASK_ARRAY(t, create_topics_request_assignment, op->placements_n + 1),
        .assignments_n = op->placements_n,
        .configs = KTASK_ARRAY(t, create_topics_request_config, op->settings_n + 1),
        .configs_n = op->settings_n};
    for (int32_t i = 0; i < op->placements_n; i++) {
        x.assignments[i] = (struct create_topics_request_assignment){i, op->placements[i].brokers,
                                                                     op->placements[i].brokers_n};
    }
    for (int32_t i = 0; i < op->settings_n; i++) {
        x.configs[i] =
            (struct create_topics_request_config){op->settings[i].name, op->settings[i].value};
    }
    return x;
}

void kmanage_create_topics_begin(struct kmanage_topic_change *op)
{
    struct ktask *t = &op->task;
    struct create_topics_request *q = KTASK_NEW(t, create_topics_request);
    struct create_topics_request_topic like = new_topic(op);
    kmanage_outcomes_init(t, &op->outcomes, op->names, op->names_n);
    q->topics_n = op->outcomes.n;
    q->topics = KTASK_ARRAY(t, create_topics_request_topic, q->topics_n + 1);
    for (int32_t i = 0; i < q->topics_n; i++) {
        q->topics[i] = like;
        q->topics[i].name = op->outcomes.v[i].name;
    }
    q->timeout_ms = kmanage_server_ms(t);
    q->validate_only = op->is_dry_run;
    send_change(op, KAPI_create_topics, q);
    op->call->version_min = 1; // for validate_only
}

void kmanage_extend_topics_begin(struct kmanage_topic_change *op)
{
    struct ktask *t = &op->task;
    struct create_partitions_request *q = KTASK_NEW(t, create_partitions_request);
    struct create_partitions_request_assignment *placed =
        op->placements_n ? KTASK_ARRAY(t, create_partitions_request_assignment, op->placements_n)
                         : NULL;
    for (int32_t i = 0; i < op->placements_n; i++) {
        placed[i] = (struct create_partitions_request_assignment){op->placements[i].brokers,
                                                                  op->placements[i].brokers_n};
    }
    kmanage_outcomes_init(t, &op->outcomes, op->names, op->names_n);
    q->topics_n = op->outcomes.n;
    q->topics = KTASK_ARRAY(t, create_partitions_request_topic, q->topics_n + 1);
    for (int32_t i = 0; i < q->topics_n; i++) {
        q->topics[i] = (struct create_partitions_request_topic){
            op->outcomes.v[i].name, op->partitions, placed, op->placements_n};
    }
    q->timeout_ms = kmanage_server_ms(t);
    q->validate_only = op->is_dry_run;
    send_change(op, KAPI_create_partitions, q);
}

void kmanage_delete_topics_begin(struct kmanage_topic_change *op)
{
    struct ktask *t = &op->task;
    struct delete_topics_request *q = KTASK_NEW(t, delete_topics_request);
    must(!op->is_dry_run);
    kmanage_outcomes_init(t, &op->outcomes, op->names, op->names_n);
    q->topics_n = q->topic_names_n = op->outcomes.n;
    q->topics = KTASK_ARRAY(t, delete_topics_request_topic, q->topics_n + 1);
    q->topic_names = KMANAGE_ARRAY(t, struct slice, q->topics_n + 1);
    for (int32_t i = 0; i < q->topics_n; i++) {
        q->topics[i].name = q->topic_names[i] = op->outcomes.v[i].name;
    }
    q->timeout_ms = kmanage_server_ms(t);
    send_change(op, KAPI_delete_topics, q);
}
