// SPDX-License-Identifier: Apache-2.0
//
// The JSON of groups. groups.h shows its shape.
#include "broker/operate/manage/groups.h"

static void put_time(struct json *j, int64_t ms, const struct kfailure *f)
{
    json_int_or_null(j, "lag_ms", ms);
    kmanage_failure_json(j, "lag_ms_error", f);
}

static void put_topic_lags(struct json *j, const struct kmanage_group *g, bool with_times)
{
    json_begin_array(j, "topic_lags");
    for (int32_t i = 0; i < g->topics_n; i++) {
        const struct kmanage_topic_lag *x = &g->topics[i];
        json_begin_object(j, NULL);
        json_text(j, "topic", x->topic);
        json_int(j, "partitions", x->partitions);
        json_int_or_null(j, "lag", x->lag);
        json_bool(j, "lag_is_partial", x->is_partial);
        if (with_times) {
            put_time(j, x->lag_ms, &x->time_failure);
        }
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_summary(struct json *j, const struct kmanage_group *g, bool with_times)
{
    json_text(j, "name", g->name);
    json_text_or_null(j, "type", slice_str(kmanage_group_type_name(g->type)));
    json_text_or_null(j, "protocol", g->protocol);
    json_text_or_null(j, "state", g->state);
    json_text_or_null(j, "assignor", g->assignor);
    json_int_or_null(j, "coordinator", g->coordinator);
    json_int_or_null(j, "member_count", g->members_n);
    json_begin_array(j, "topics");
    for (int32_t i = 0; i < g->positions_n; i++) {
        if (i == 0 || !slice_eq(g->positions[i].topic, g->positions[i - 1].topic)) {
            json_text(j, NULL, g->positions[i].topic);
        }
    }
    json_array_end(j);
    json_int_or_null(j, "lag", g->lag);
    json_bool(j, "lag_is_partial", g->is_lag_partial);
    kmanage_failure_json(j, "error", &g->failure);
    if (with_times) {
        put_time(j, g->lag_ms, &g->time_failure);
    }
    put_topic_lags(j, g, with_times);
}

static void put_assignment(struct json *j, const struct kmanage_member *m)
{
    if (!m->assigned) {
        json_put_null(j, "assignment");
        return;
    }
    json_begin_array(j, "assignment");
    for (int32_t i = 0; i < m->assigned_n && !json_is_full(j); i++) {
        json_begin_object(j, NULL);
        json_text(j, "topic", m->assigned[i].topic);
        json_ints(j, "partitions", m->assigned[i].partitions, (size_t)m->assigned[i].partitions_n);
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_task_ids(struct json *j, const char *key, const struct streams_task_ids *v,
                         int32_t n)
{
    json_begin_array(j, key);
    for (int32_t i = 0; i < n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "subtopology", v[i].subtopology_id);
        json_ints(j, "partitions", v[i].partitions, (size_t)v[i].partitions_n);
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_tasks(struct json *j, const char *key, const struct streams_assignment *a)
{
    json_begin_object(j, key);
    put_task_ids(j, "active", a->active_tasks, a->active_tasks_n);
    put_task_ids(j, "standby", a->standby_tasks, a->standby_tasks_n);
    put_task_ids(j, "warmup", a->warmup_tasks, a->warmup_tasks_n);
    json_object_end(j);
}

static void put_streams_member(struct json *j,
                               const struct streams_group_describe_response_member *m)
{
    const struct streams_endpoint *e = m->user_endpoint;
    json_text(j, "process_id", m->process_id);
    if (e) {
        json_fmt(j, "endpoint", "%.*s:%d", SLICE_ARG(e->host), (uint16_t)e->port);
    } else {
        json_put_null(j, "endpoint");
    }
    json_begin_object(j, "tags");
    for (int32_t i = 0; i < m->client_tags_n; i++) {
        json_key(j, m->client_tags[i].key);
        json_text(j, NULL, m->client_tags[i].value);
    }
    json_object_end(j);
    put_tasks(j, "tasks", &m->assignment);
    put_tasks(j, "target_tasks", &m->target_assignment);
}

static void put_topology(struct json *j, const struct kmanage_topology *x)
{
    json_begin_array(j, "status");
    for (int32_t i = 0; x && i < x->status_n; i++) {
        json_text(j, NULL, slice_str(x->status[i]));
    }
    json_array_end(j);
    if (x) {
        kmanage_topology_json(j, "topology", x);
    } else {
        json_put_null(j, "topology");
    }
}

static void put_identity(struct json *j, const struct kmanage_member *m)
{
    json_text_or_null(j, "member_id", m ? m->id : SLICE_NULL);
    json_text_or_null(j, "client_id", m ? m->client_id : SLICE_NULL);
    json_text_or_null(j, "host", m ? m->host : SLICE_NULL);
}

static void put_details(struct json *j, const struct kmanage_group *g, bool with_times)
{
    if (g->type == KMANAGE_GROUP_STREAMS) {
        put_topology(j, g->topology);
    }
    json_begin_array(j, "members");
    for (int32_t i = 0; i < g->members_n; i++) {
        const struct kmanage_member *m = &g->members[i];
        json_begin_object(j, NULL);
        put_identity(j, m);
        json_text_or_null(j, "instance_id", m->instance_id);
        json_text_or_null(j, "rack", m->rack);
        json_int_or_null(j, "epoch", m->epoch);
        json_int_or_null(j, "lag", m->lag);
        put_assignment(j, m);
        if (m->streams) {
            put_streams_member(j, m->streams);
        }
        json_object_end(j);
    }
    json_array_end(j);
    // Each row repeats names that a member has chosen, so the text can outgrow the responses.
    json_begin_array(j, "partitions");
    for (int32_t i = 0; i < g->positions_n && !json_is_full(j); i++) {
        const struct kmanage_position *p = &g->positions[i];
        json_begin_object(j, NULL);
        json_text(j, "topic", p->topic);
        json_int(j, "partition", p->partition);
        json_int_or_null(j, "offset", p->offset);
        json_int_or_null(j, "start_offset", p->start_offset);
        json_int_or_null(j, "end_offset", p->end_offset);
        json_int_or_null(j, "lag", p->lag);
        json_text_or_null(j, "metadata", p->metadata);
        put_identity(j, p->member >= 0 ? &g->members[p->member] : NULL);
        kmanage_failure_json(j, "error", &p->failure);
        if (with_times) {
            put_time(j, p->lag_ms, &p->time_failure);
            json_int_or_null(j, "unread_offset", p->unread_offset);
        }
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_groups(struct json *j, const struct kmanage_groups *op, bool with_details)
{
    bool with_times = op->time_bytes_max > 0;
    json_begin_object(j, NULL);
    kmanage_failure_json(j, "incomplete", &op->gap);
    if (with_times) {
        json_int(j, "time_bytes", (int64_t)op->time_bytes);
    }
    json_begin_array(j, "groups");
    for (int32_t i = 0; i < op->groups_n; i++) {
        json_begin_object(j, NULL);
        put_summary(j, &op->groups[i], with_times);
        if (with_details) {
            put_details(j, &op->groups[i], with_times);
        }
        json_object_end(j);
    }
    json_array_end(j);
    json_object_end(j);
}

void kmanage_groups_json(struct json *j, const struct kmanage_groups *op)
{
    put_groups(j, op, false);
}

void kmanage_groups_describe_json(struct json *j, const struct kmanage_groups *op)
{
    put_groups(j, op, true);
}
