// SPDX-License-Identifier: Apache-2.0
//
// The JSON of links.h.
#include "broker/operate/manage/links.h"

static void put_lag(struct json *j, const struct kmanage_link_lag *lag)
{
    json_int_or_null(j, "lag", lag->records);
    json_int_or_null(j, "lag_ms", lag->ms);
    json_int_or_null(j, "skipped", lag->skipped);
}

static void put_copies(struct json *j, const struct kmanage_mirror *m)
{
    json_begin_array(j, "partitions");
    for (const struct kmanage_copy *c = m->copies; c < m->copies + m->copies_n; c++) {
        json_begin_object(j, NULL);
        json_int(j, "partition", c->is->index);
        json_int(j, "leader", c->leader);
        json_int_or_null(j, "end_offset", c->is->end);
        json_int_or_null(j, "source_end_offset", c->is->source_end);
        put_lag(j, &c->lag);
        json_text_or_null(j, "trouble", c->is->trouble);
        json_object_end(j);
    }
    json_array_end(j);
}

static void put_mirror(struct json *j, const struct kmanage_mirror *m, bool with_partitions)
{
    json_begin_object(j, NULL);
    json_text(j, "topic", m->topic);
    json_text(j, "state", slice_str(kmirror_state_name(m->state)));
    json_int(j, "since_ms", m->is->since_ms);
    json_text_or_null(j, "why", m->state == KMIRROR_STOPPED ? m->is->why : SLICE_NULL);
    json_bool(j, "own", m->is->is_own);
    json_text_or_null(j, "trouble", m->trouble);
    json_int(j, "partition_count", m->is->partition_count);
    json_int(j, "unreported", m->unreported);
    put_lag(j, &m->lag);
    json_begin_array(j, "ends");
    for (int32_t i = 0; m->state == KMIRROR_ENDED && i < m->is->ends_n; i++) {
        json_int(j, NULL, m->is->ends[i]);
    }
    json_array_end(j);
    if (with_partitions) {
        put_copies(j, m);
    }
    json_object_end(j);
}

static void put_link(struct json *j, const struct kmanage_link *l, bool with_partitions)
{
    json_begin_object(j, NULL);
    json_text(j, "name", l->name);
    json_text(j, "from", l->is->from);
    json_text(j, "source_cluster_id", l->is->source_cluster_id);
    json_text(j, "topics", l->is->topics);
    json_text(j, "groups", l->is->groups);
    json_bool(j, "acls", l->is->copies_acls);
    json_bool(j, "paused", l->is->is_paused);
    json_int_or_null(j, "rate", l->is->rate ? l->is->rate : -1);
    json_int_or_null(j, "replicas", l->is->replicas ? l->is->replicas : -1);
    json_text(j, "excluded_topics", l->is->excluded_topics);
    json_text(j, "excluded_groups", l->is->excluded_groups);
    json_text(j, "prefix", l->is->prefix);
    json_text(j, "source_prefix", l->is->source_prefix);
    if (l->is->start < 0) {
        json_text(j, "start", slice_str(l->is->start == KLINK_START_END ? "latest" : "earliest"));
    } else {
        json_int(j, "start", l->is->start);
    }
    json_bool(j, "archive", l->is->is_archive);
    json_int_or_null(j, "offsets_lag_ms", l->offsets_lag_ms);
    json_begin_object(j, "settings");
    for (int32_t i = 0; i < l->is->settings_n; i++) {
        json_key(j, l->is->settings[i].name);
        json_text_or_null(j, NULL, l->is->settings[i].value);
    }
    json_object_end(j);
    json_text(j, "state", slice_str(kmanage_link_state(l)));
    json_int(j, "bytes", l->bytes);
    put_lag(j, &l->lag);
    json_begin_array(j, "troubles");
    for (int32_t i = 0; i < l->troubles_n; i++) {
        json_text(j, NULL, l->troubles[i]);
    }
    json_array_end(j);
    json_begin_array(j, "mirrors");
    for (int32_t i = 0; i < l->mirrors_n; i++) {
        put_mirror(j, &l->mirrors[i], with_partitions);
    }
    json_array_end(j);
    json_object_end(j);
}

void kmanage_link_json(struct json *j, const struct kmanage_link *l)
{
    put_link(j, l, true);
}

void kmanage_links_json(struct json *j, const struct kmanage_links *op)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "links");
    for (int32_t i = 0; i < op->links_n; i++) {
        put_link(j, &op->links[i], false);
    }
    json_array_end(j);
    json_object_end(j);
}
