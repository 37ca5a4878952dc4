// SPDX-License-Identifier: Apache-2.0
//
// OffsetFetch. Kafka: GroupCoordinator.handleFetchOffsets, OffsetFetchResponse.
#include "broker/coordination/group/offsets/offsets.h"

enum { VERSION_GROUP_ERROR = 2, VERSION_MANY_GROUPS = 8, VERSION_TOPIC_IDS = 10 };

typedef struct offset_fetch_response_partition put_partition;

static bool needs_stable(const struct kcoord_request *r)
{
    return ((const struct offset_fetch_request *)r->msg)->require_stable;
}

static void put_offset(const struct koffset *o, const struct kcoord_request *r, put_partition *to)
{
    to->committed_offset = -1;
    to->metadata = SLICE_LIT("");
    if (o && o->pending && needs_stable(r)) {
        to->error_code = KERR_UNSTABLE_OFFSET_COMMIT;
    } else if (o && o->known) {
        to->committed_offset = o->offset;
        to->committed_leader_epoch =
            r->origin == KORIGIN_LINK ? korigin_as_epoch((enum korigin)o->origin) : o->leader_epoch;
        to->metadata = o->metadata;
    }
}

// With `by_id`, only the offsets of topics that exist are listed.
static void put_all_offsets(struct kgroup_coord *c, const struct kgroup *g,
                            const struct kcoord_request *r, bool by_id,
                            struct offset_fetch_response_group *to)
{
    struct koffset **all = koffset_sorted(c, g);
    int32_t n = (int32_t)g->offsets.n;
    to->topics = kframe_make(&c->frame, &kmsg_offset_fetch_response_topic, n);
    put_partition *p = kframe_make(&c->frame, &kmsg_offset_fetch_response_partition, n);
    struct offset_fetch_response_topic *topic = NULL;
    for (; *all; all++) {
        const struct kcatalog_topic *t =
            by_id ? kcatalog_get(&c->catalog, koffset_topic(*all)) : NULL;
        if (!(*all)->known || koffset_is_of_former_topic(c, *all) ||
            (by_id && (!t || !t->partitions))) {
            continue;
        }
        if (!topic || !slice_eq(topic->name, koffset_topic(*all))) {
            topic = &to->topics[to->topics_n++];
            topic->name = koffset_topic(*all);
            topic->topic_id = t ? t->id : topic->topic_id;
            topic->partitions = p;
        }
        topic->partitions_n++;
        p->partition_index = koffset_partition(*all);
        put_offset(*all, r, p++);
    }
}

// `refused` has the errors of this group's partitions, or is NULL. Returns those of the next group.
static const int16_t *put_requested_offsets(struct kgroup_coord *c, const struct kgroup *g,
                                            const struct kcoord_request *r,
                                            const struct offset_fetch_request_group *from,
                                            const int16_t *refused,
                                            struct offset_fetch_response_group *to)
{
    to->topics_n = from->topics_n;
    to->topics = kframe_make(&c->frame, &kmsg_offset_fetch_response_topic, from->topics_n);
    for (int32_t i = 0; i < from->topics_n; i++) {
        const struct offset_fetch_request_topic *requested = &from->topics[i];
        struct offset_fetch_response_topic *topic = &to->topics[i];
        topic->name = requested->name;
        topic->topic_id = requested->topic_id;
        topic->partitions_n = requested->partition_indexes_n;
        topic->partitions = kframe_make(&c->frame, &kmsg_offset_fetch_response_partition,
                                        requested->partition_indexes_n);
        for (int32_t k = 0; k < requested->partition_indexes_n; k++) {
            put_partition *p = &topic->partitions[k];
            int32_t index = requested->partition_indexes[k];
            int16_t error = refused ? *refused++ : KERR_NONE;
            p->partition_index = index;
            const struct koffset *o =
                g && !error ? koffset_find(c, g, requested->name, index) : NULL;
            bool is_of_another =
                o &&
                (koffset_is_of_former_topic(c, o) || !koffset_is_of(o, &requested->topic_id)) &&
                !(o->pending && needs_stable(r));
            put_offset(is_of_another ? NULL : o, r, p);
            p->error_code = error ? error : p->error_code;
        }
    }
    return refused;
}

// Before version 8 a request has one group, and before version 2 each partition repeats its error.
static void respond_for_one_group(struct kgroup_coord *c, const struct kcoord_request *r,
                                  const struct offset_fetch_response_group *g)
{
    struct offset_fetch_response *a = kframe_make(&c->frame, &kmsg_offset_fetch_response, 1);
    a->error_code = g->error_code;
    a->topics_n = g->topics_n;
    a->topics = g->topics;
    for (int32_t i = 0; g->error_code && i < g->topics_n; i++) {
        for (int32_t k = 0; k < g->topics[i].partitions_n; k++) {
            a->topics[i].partitions[k].error_code = g->error_code;
        }
    }
    kframe_respond(&c->frame, r, a);
}

void kgroup_on_offset_fetch(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct offset_fetch_request *q = r->msg;
    struct offset_fetch_request_group one = {
        .group_id = q->group_id, .topics = q->topics, .topics_n = q->topics_n};
    bool has_many = r->version >= VERSION_MANY_GROUPS;
    const struct offset_fetch_request_group *from = has_many ? q->groups : &one;
    int32_t n = has_many ? q->groups_n : 1;
    struct offset_fetch_response_group *to =
        kframe_make(&c->frame, &kmsg_offset_fetch_response_group, n);
    const int16_t *refused = r->refused;
    for (int32_t i = 0; i < n; i++) {
        to[i].group_id = from[i].group_id;
        to[i].error_code = kgroup_status(c, from[i].group_id, true);
        const struct kgroup *g = to[i].error_code ? NULL : kgroup_find(c, from[i].group_id);
        if (g && r->version > VERSION_MANY_GROUPS && kgroup_ops(g)->check_fetch) {
            to[i].error_code = kgroup_ops(g)->check_fetch(g, &from[i]);
        }
        if (from[i].topics) {
            refused = put_requested_offsets(c, g, r, &from[i], refused, &to[i]);
        } else if (g) {
            put_all_offsets(c, g, r, r->version >= VERSION_TOPIC_IDS, &to[i]);
        }
        if (to[i].error_code && r->version >= VERSION_GROUP_ERROR) {
            to[i].topics_n = 0;
        }
    }
    if (!has_many) {
        respond_for_one_group(c, r, to);
        return;
    }
    struct offset_fetch_response *a = kframe_make(&c->frame, &kmsg_offset_fetch_response, 1);
    a->groups = to;
    a->groups_n = n;
    kframe_respond(&c->frame, r, a);
}
