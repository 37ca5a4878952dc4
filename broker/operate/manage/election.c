// SPDX-License-Identifier: Apache-2.0
//
// Elects preferred or unclean leaders. It names only the partitions that need an election.
#include "broker/operate/manage/topic_changes.h"

static void add_outcome(
    struct kmanage_election *op, struct slice topic,
    const struct elect_leaders_response_replica_election_result_partition_result *x)
{
    struct ktask *t = &op->task;
    const char *name = arena_fmt(&t->mem, "%.*s-%d", SLICE_ARG(topic), x->partition_id);
    op->outcomes.v[op->outcomes.n++] = (struct kmanage_outcome){
        topic, x->partition_id,
        kmanage_failure(t, x->error_code, x->error_message, "partition", slice_str(name))};
}

static void on_elected(struct ktask *t)
{
    struct kmanage_election *op = (struct kmanage_election *)t;
    const struct elect_leaders_response *r = ktask_response(t, op->call);
    if (r == NULL || !kmanage_check(t, r->error_code, SLICE_NULL, "the election", SLICE_NULL)) {
        return;
    }
    size_t n = 1;
    for (int32_t i = 0; i < r->replica_election_results_n; i++) {
        n += (size_t)r->replica_election_results[i].partition_result_n;
    }
    op->outcomes.v = KMANAGE_ARRAY(t, struct kmanage_outcome, n);
    for (int32_t i = 0; i < r->replica_election_results_n; i++) {
        const struct elect_leaders_response_replica_election_result *x =
            &r->replica_election_results[i];
        for (int32_t k = 0; k < x->partition_result_n; k++) {
            if (x->partition_result[k].error_code != KERR_ELECTION_NOT_NEEDED) {
                add_outcome(op, x->topic, &x->partition_result[k]);
            }
        }
    }
}

// False: it has failed the task.
static bool choose(struct kmanage_election *op, const struct kmanage_topic *topic,
                   struct elect_leaders_request_topic_partition *x)
{
    struct ktask *t = &op->task;
    int32_t n = op->partitions_n ? op->partitions_n : topic->partitions_n;
    x->topic = topic->name;
    x->partitions = KMANAGE_ARRAY(t, int32_t, n + 1);
    for (int32_t i = 0; i < n; i++) {
        const struct kmanage_partition *p = op->partitions_n
                                                ? kmanage_partition_find(topic, op->partitions[i])
                                                : &topic->partitions[i];
        if (p == NULL) {
            ktask_fail(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, "topic %.*s has no partition %d",
                       SLICE_ARG(topic->name), op->partitions[i]);
            return false;
        }
        if (op->is_unclean ? p->leader < 0 : p->replicas_n > 0 && p->leader != p->replicas[0]) {
            x->partitions[x->partitions_n++] = p->index;
        }
    }
    return true;
}

static void on_topics(struct ktask *t)
{
    struct kmanage_election *op = (struct kmanage_election *)t;
    if (!kmanage_pass(t, &op->topics.task.failure)) {
        return;
    }
    struct elect_leaders_request *q = KTASK_NEW(t, elect_leaders_request);
    q->election_type = op->is_unclean ? 1 : 0;
    q->timeout_ms = kmanage_server_ms(t);
    q->topic_partitions =
        KTASK_ARRAY(t, elect_leaders_request_topic_partition, op->topics.topics_n + 1);
    for (int32_t i = 0; i < op->topics.topics_n; i++) {
        const struct kmanage_topic *topic = &op->topics.topics[i];
        struct elect_leaders_request_topic_partition *x =
            &q->topic_partitions[q->topic_partitions_n];
        if ((op->names_n > 0 && !kmanage_pass(t, &topic->failure)) || !choose(op, topic, x)) {
            return;
        }
        q->topic_partitions_n += x->partitions_n > 0;
    }
    if (q->topic_partitions_n > 0) {
        op->call = ktask_send(t, kto_controller(), KAPI_elect_leaders, q);
        op->call->version_min = op->is_unclean ? 1 : 0;
        ktask_then(t, on_elected);
    }
}

void kmanage_election_begin(struct kmanage_election *op)
{
    op->topics = (struct kmanage_topics){.names = op->names, .names_n = op->names_n};
    ktask_init_child(&op->topics.task, &op->task);
    kmanage_topics_begin(&op->topics);
    ktask_then(&op->task, on_topics);
}
