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
    for (int32_t i = 0; i < m->assigned_n; i++) {
        json_begin_object(j, NULL);
        json_text(j, "topic", m->assigned[i].topic);
        json_ints(j, "partitions", m->assigned[i].partitions, (size_t)m->assigned[i].partitions_n);
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_identity(struct json *j, const struct kmanage_member *m)
{
    json_text_or_null(j, "member_id", m ? m->id : SLICE_NULL);
    json_text_or_null(j, "client_id", m ? m->client_id : SLICE_NULL);
    json_text_or_null(j, "host", m ? m->host : SLICE_NULL);
}

static void put_details(struct json *j, const struct kmanage_group *g, bool with_times)
{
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
