// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/group_removal.h"

#include "base/must.h"

static const struct kfailure unconfirmed = {KERR_UNKNOWN_SERVER_ERROR,
                                            "the coordinator has not confirmed it"};

// ---- groups

static void on_groups_deleted(struct ktask *t)
{
    struct kmanage_delete_groups *op = (struct kmanage_delete_groups *)t;
    for (int32_t i = 0; i < op->outcomes.n; i++) {
        const struct delete_groups_response *r = op->calls[i]->response;
        struct kmanage_outcome *o = &op->outcomes.v[i];
        o->failure = r ? unconfirmed : op->calls[i]->failure;
        if (r && r->results_n == 1) {
            o->failure = kmanage_failure(t, r->results->error_code, r->results->error_message,
                                         "group", o->name);
        }
    }
}

void kmanage_delete_groups_begin(struct kmanage_delete_groups *op)
{
    struct ktask *t = &op->task;
    kmanage_outcomes_init(t, &op->outcomes, op->names, op->names_n);
    op->calls = KMANAGE_ARRAY(t, struct kcall *, op->outcomes.n);
    for (int32_t i = 0; i < op->outcomes.n; i++) {
        struct slice *name = &op->outcomes.v[i].name;
        struct delete_groups_request *q = KTASK_NEW(t, delete_groups_request);
        *q = (struct delete_groups_request){.groups_names = name, .groups_names_n = 1};
        op->calls[i] = ktask_send(t, kto_coordinator(KTO_GROUP, *name), KAPI_delete_groups, q);
    }
    ktask_then(t, on_groups_deleted);
}

// ---- offsets

static bool is_named(const struct kmanage_delete_offsets *op, const struct kmanage_position *p)
{
    return slice_eq(p->topic, op->topic) &&
           (!op->partitions_n || kcluster_ids_have(op->partitions, op->partitions_n, p->partition));
}

int32_t kmanage_delete_offsets_count(const struct kmanage_delete_offsets *op)
{
    int32_t n = 0;
    for (int32_t i = 0; i < op->group->positions_n; i++) {
        n += is_named(op, &op->group->positions[i]);
    }
    return n;
}

static void on_shared_deleted(struct ktask *t)
{
    struct kmanage_delete_offsets *op = (struct kmanage_delete_offsets *)t;
    const struct delete_share_group_offsets_response *r = ktask_response(t, op->call);
    if (r && kmanage_check(t, r->error_code, r->error_message, "group", op->group->name) &&
        r->responses_n == 1) {
        op->outcomes.v->failure = kmanage_failure(t, r->responses->error_code,
                                                  r->responses->error_message, "topic", op->topic);
    }
}

static void delete_shared(struct kmanage_delete_offsets *op, struct kto to)
{
    struct ktask *t = &op->task;
    struct delete_share_group_offsets_request *q = KTASK_NEW(t, delete_share_group_offsets_request);
    must(!op->partitions_n);
    *q = (struct delete_share_group_offsets_request){
        op->group->name, KTASK_NEW(t, delete_share_group_offsets_request_topic), 1};
    q->topics->topic_name = op->topic;
    op->outcomes.v[op->outcomes.n++] = (struct kmanage_outcome){op->topic, -1, unconfirmed};
    op->call = ktask_send(t, to, KAPI_delete_share_group_offsets, q);
    ktask_then(t, on_shared_deleted);
}

static void on_committed_deleted(struct ktask *t)
{
    struct kmanage_delete_offsets *op = (struct kmanage_delete_offsets *)t;
    const struct offset_delete_response *r = ktask_response(t, op->call);
    if (!r || !kmanage_check(t, r->error_code, SLICE_NULL, "group", op->group->name)) {
        return;
    }
    for (int32_t i = 0; r->topics_n == 1 && i < r->topics->partitions_n; i++) {
        const struct offset_delete_response_partition *p = &r->topics->partitions[i];
        for (int32_t j = 0; j < op->outcomes.n; j++) { // The order is mostly that of the request.
            struct kmanage_outcome *o = &op->outcomes.v[(i + j) % op->outcomes.n];
            if (o->partition == p->partition_index) {
                o->failure = kmanage_failure(t, p->error_code, SLICE_NULL, "topic", op->topic);
                break;
            }
        }
    }
}

static void delete_committed(struct kmanage_delete_offsets *op, struct kto to)
{
    struct ktask *t = &op->task;
    const struct kmanage_group *g = op->group;
    struct offset_delete_request *q = KTASK_NEW(t, offset_delete_request);
    struct offset_delete_request_topic *x = KTASK_NEW(t, offset_delete_request_topic);
    *q = (struct offset_delete_request){g->name, x, 1};
    x->name = op->topic;
    x->partitions = KTASK_ARRAY(t, offset_delete_request_partition, g->positions_n);
    for (const struct kmanage_position *p = g->positions; p < g->positions + g->positions_n; p++) {
        if (is_named(op, p)) {
            x->partitions[x->partitions_n++].partition_index = p->partition;
            op->outcomes.v[op->outcomes.n++] =
                (struct kmanage_outcome){op->topic, p->partition, unconfirmed};
        }
    }
    op->call = ktask_send(t, to, KAPI_offset_delete, q);
    ktask_then(t, on_committed_deleted);
}

void kmanage_delete_offsets_begin(struct kmanage_delete_offsets *op)
{
    int32_t n = kmanage_delete_offsets_count(op);
    struct kto to = kto_coordinator(KTO_GROUP, op->group->name);
    must(n > 0);
    op->outcomes.v = KMANAGE_ARRAY(&op->task, struct kmanage_outcome, n);
    (op->group->type == KMANAGE_GROUP_SHARE ? delete_shared : delete_committed)(op, to);
}
