// SPDX-License-Identifier: Apache-2.0
//
// Deletes the oldest records of partitions. The plan has fixed offsets, so records that arrive
// while the user looks at it are kept.
#include "broker/operate/manage/topic_changes.h"

static struct kfailure failure_of(struct kmanage_trim *op, const struct kmanage_cut *c,
                                  int16_t code)
{
    struct ktask *t = &op->task;
    const char *name = arena_fmt(&t->mem, "%.*s-%d", SLICE_ARG(op->topic), c->partition);
    struct slice why = code == KERR_POLICY_VIOLATION
                           ? SLICE_LIT("only a topic with cleanup.policy=delete can be trimmed")
                           : SLICE_NULL;
    return kmanage_failure(t, code, why, "partition", slice_str(name));
}

static bool is_open(const struct kmanage_cut *c)
{
    return c->failure.code == KERR_NONE && c->offset > c->start_offset;
}

static void on_times(struct ktask *t)
{
    struct kmanage_trim *op = (struct kmanage_trim *)t;
    const struct list_offsets_response *r = op->call->response;
    const struct list_offsets_response_partition *x = r->topics->partitions;
    for (struct kmanage_cut *c = op->cuts; c < op->cuts + op->cuts_n; c++) {
        if (!is_open(c)) {
            continue;
        }
        c->failure = failure_of(op, c, x->error_code);
        if (x->offset >= 0 && x->offset < c->offset) {
            c->offset = x->offset > c->start_offset ? x->offset : c->start_offset;
        }
        x++;
    }
}

static void ask_times(struct kmanage_trim *op)
{
    struct ktask *t = &op->task;
    struct list_offsets_request *q = KTASK_NEW(t, list_offsets_request);
    struct list_offsets_request_topic *x = q->topics = KTASK_NEW(t, list_offsets_request_topic);
    q->replica_id = -1;
    q->timeout_ms = kmanage_server_ms(t);
    q->topics_n = 1;
    x->name = op->topic;
    x->partitions = KTASK_ARRAY(t, list_offsets_request_partition, op->cuts_n + 1);
    for (int32_t i = 0; i < op->cuts_n; i++) {
        if (is_open(&op->cuts[i])) {
            x->partitions[x->partitions_n].partition_index = op->cuts[i].partition;
            x->partitions[x->partitions_n++].timestamp = op->time_ms;
        }
    }
    if (x->partitions_n > 0) {
        op->call = ktask_send_to_leaders(t, KAPI_list_offsets, q);
        ktask_then(t, on_times);
    }
}

static void plan_cut(struct kmanage_trim *op, struct kmanage_cut *c,
                     const struct kmanage_partition *p)
{
    c->start_offset = c->offset = p ? p->start_offset : -1;
    if (p == NULL || p->start_offset < 0 || p->end_offset < 0) {
        c->failure =
            failure_of(op, c, p ? KERR_NOT_LEADER_OR_FOLLOWER : KERR_UNKNOWN_TOPIC_OR_PARTITION);
        return;
    }
    c->end_offset = p->end_offset;
    int64_t offset = op->offset < 0 || op->offset > p->end_offset ? p->end_offset : op->offset;
    c->offset = offset > p->start_offset ? offset : p->start_offset;
}

static void on_topic(struct ktask *t)
{
    struct kmanage_trim *op = (struct kmanage_trim *)t;
    if (!kmanage_pass(t, &op->topics.task.failure)) {
        return;
    }
    const struct kmanage_topic *topic = kmanage_topic_find(&op->topics, op->topic);
    if (topic == NULL) {
        kmanage_check(t, KERR_UNKNOWN_TOPIC_OR_PARTITION, SLICE_NULL, "topic", op->topic);
    }
    if (topic == NULL || !kmanage_pass(t, &topic->failure)) {
        return;
    }
    op->cuts_n = op->partitions_n ? op->partitions_n : topic->partitions_n;
    op->cuts = KMANAGE_ARRAY(t, struct kmanage_cut, op->cuts_n + 1);
    for (int32_t i = 0; i < op->cuts_n; i++) {
        struct kmanage_cut *c = &op->cuts[i];
        c->partition = op->partitions_n ? op->partitions[i] : topic->partitions[i].index;
        plan_cut(op, c, kmanage_partition_find(topic, c->partition));
    }
    if (op->time_ms >= 0) {
        ask_times(op);
    }
}

void kmanage_trim_plan_begin(struct kmanage_trim *op)
{
    op->topics =
        (struct kmanage_topics){.names = &op->topic, .names_n = 1, .details = KMANAGE_WITH_OFFSETS};
    ktask_init_child(&op->topics.task, &op->task);
    kmanage_topics_begin(&op->topics);
    ktask_then(&op->task, on_topic);
}

struct trimming {
    struct ktask task;
    struct kmanage_trim *plan;
    struct kcall *call;
};

static void on_trimmed(struct ktask *t)
{
    struct trimming *w = (struct trimming *)t;
    struct kmanage_trim *op = w->plan;
    const struct delete_records_response *r = w->call->response;
    const struct delete_records_response_partition *x = r->topics->partitions;
    for (struct kmanage_cut *c = op->cuts; c < op->cuts + op->cuts_n; c++) {
        if (is_open(c)) {
            c->failure = failure_of(op, c, x->error_code);
            if (x->error_code == KERR_INVALID_REQUEST && w->call->failure.code == x->error_code) {
                // The leader has refused the Envelope, and only the call tells why.
                c->failure.text = arena_fmt(&op->task.mem, "%s", w->call->failure.text);
            }
            c->offset = x->low_watermark;
            x++;
        }
    }
}

void kmanage_trim_begin(struct ktask *t, struct kmanage_trim *plan)
{
    struct delete_records_request *q = KTASK_NEW(t, delete_records_request);
    struct delete_records_request_topic *x = q->topics = KTASK_NEW(t, delete_records_request_topic);
    q->timeout_ms = kmanage_server_ms(t);
    q->topics_n = 1;
    x->name = plan->topic;
    x->partitions = KTASK_ARRAY(t, delete_records_request_partition, plan->cuts_n + 1);
    for (const struct kmanage_cut *c = plan->cuts; c < plan->cuts + plan->cuts_n; c++) {
        if (is_open(c)) {
            x->partitions[x->partitions_n++] =
                (struct delete_records_request_partition){c->partition, c->offset};
        }
    }
    if (x->partitions_n > 0) {
        struct trimming *w = KMANAGE_ARRAY(t, struct trimming, 1);
        ktask_init_child(&w->task, t);
        w->plan = plan;
        w->call = ktask_send_to_leaders(&w->task, KAPI_delete_records, q);
        ktask_then(&w->task, on_trimmed);
    }
}

void kmanage_trim_json(struct json *j, const struct kmanage_trim *op)
{
    json_begin_object(j, NULL);
    json_text(j, "topic", op->topic);
    json_begin_array(j, "partitions");
    for (const struct kmanage_cut *c = op->cuts; c < op->cuts + op->cuts_n; c++) {
        json_begin_object(j, NULL);
        json_int(j, "partition", c->partition);
        json_int_or_null(j, "former_start_offset", c->start_offset);
        json_int_or_null(j, "start_offset", c->failure.code ? -1 : c->offset);
        kmanage_failure_json(j, "error", &c->failure);
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}
