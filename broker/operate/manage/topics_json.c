// SPDX-License-Identifier: Apache-2.0
//
// The JSON of topics.h.
#include "broker/operate/manage/topics.h"

const char *kmanage_health_name(enum kmanage_health h)
{
    static const char *const names[] = {"ok", "under_replicated", "below_min_isr", "offline"};
    return names[h];
}

static void put_partition(struct json *j, const struct kmanage_partition *p, enum kmanage_health h)
{
    json_begin_object(j, NULL);
    json_int(j, "partition", p->index);
    json_int_or_null(j, "leader", p->leader);
    json_int_or_null(j, "leader_epoch", p->leader_epoch);
    json_ints(j, "replicas", p->replicas, (size_t)p->replicas_n);
    json_ints(j, "isr", p->isr, (size_t)p->isr_n);
    json_ints(j, "offline_replicas", p->offline, (size_t)p->offline_n);
    json_ints(j, "eligible", p->eligible, (size_t)p->eligible_n);
    json_ints(j, "adding", p->adding, (size_t)p->adding_n);
    json_text(j, "health", slice_str(kmanage_health_name(h)));
    json_int_or_null(j, "start_offset", p->start_offset);
    json_int_or_null(j, "end_offset", p->end_offset);
    json_int_or_null(j, "bytes", p->bytes);
    kmanage_tier_json(j, &p->tier);
    json_object_end(j);
}

static void put_topic(struct json *j, const struct kmanage_topic *t, bool is_whole)
{
    char id[KID_TEXT + 1];
    json_begin_object(j, NULL);
    json_text(j, "name", t->name);
    json_text_or_null(j, "id", kmanage_id_text(&t->id, id));
    json_bool(j, "internal", t->is_internal);
    kmanage_failure_json(j, "error", &t->failure);
    json_int(j, "partition_count", t->partitions_n);
    json_int(j, "replication_factor", t->replication_factor);
    json_int_or_null(j, "min_isr", t->min_isr);
    json_text(j, "health", slice_str(kmanage_health_name(kmanage_topic_health(t))));
    for (enum kmanage_health h = KMANAGE_UNDER_REPLICATED; h < KMANAGE_HEALTHS; h++) {
        json_int(j, kmanage_health_name(h), t->counts[h]);
    }
    json_int_or_null(j, "records", t->records);
    json_int_or_null(j, "bytes", t->bytes);
    json_int_or_null(j, "all_bytes", t->all_bytes);
    kmanage_tier_json(j, &t->tier);
    if (t->link.p) {
        json_begin_object(j, "mirror");
        json_text(j, "link", t->link);
        json_text(j, "state", slice_str(t->mirror_state));
        json_object_end(j);
    }
    if (is_whole) {
        json_begin_array(j, "partitions");
        for (int32_t i = 0; i < t->partitions_n; i++) {
            put_partition(j, &t->partitions[i], t->health[i]);
        }
        json_array_end(j);
        kmanage_settings_json(j, "settings", t->config);
    }
    json_object_end(j);
}

static void put_topics(struct json *j, const struct kmanage_topics *op, bool are_whole)
{
    json_begin_object(j, NULL);
    json_begin_array(j, "topics");
    for (int32_t i = 0; i < op->topics_n; i++) {
        put_topic(j, &op->topics[i], are_whole);
    }
    json_array_end(j);
    json_object_end(j);
}

void kmanage_topics_json(struct json *j, const struct kmanage_topics *op)
{
    put_topics(j, op, false);
}

void kmanage_topics_describe_json(struct json *j, const struct kmanage_topics *op)
{
    put_topics(j, op, true);
}
