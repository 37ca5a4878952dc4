// SPDX-License-Identifier: Apache-2.0
//
// OffsetFetch: the committed offsets of groups. A client needs DESCRIBE on the group and on each
// topic. A request need not name its topics, so the checks are made on the response.
#include "broker/inbound/api/groups.h"

enum { VERSION_GROUP_ERROR = 2, VERSION_MANY_GROUPS = 8, VERSION_TOPIC_IDS = 10 };

// A request without a list of topics fetches all offsets. A group that the client may not describe
// gets an empty list instead, so that the coordinator does no work for it.
enum kaccess kprecheck_offset_fetch(struct krequest *r)
{
    struct offset_fetch_request *q = r->msg;
    if (r->head.version < VERSION_MANY_GROUPS && !q->topics &&
        !krequest_may(r, KACL_GROUP, q->group_id, KACL_DESCRIBE)) {
        q->topics = krequest_make(r, &kmsg_offset_fetch_request_topic, 0);
    }
    for (int32_t i = 0; i < q->groups_n; i++) {
        struct offset_fetch_request_group *g = &q->groups[i];
        if (!g->topics && !krequest_may(r, KACL_GROUP, g->group_id, KACL_DESCRIBE)) {
            g->topics = krequest_make(r, &kmsg_offset_fetch_request_topic, 0);
        }
    }
    return KACCESS_BY_RULES;
}

// Gives the topics their names. The unknown ones move to the end, where Kafka lists them.
static void name_topics(struct krequest *r, struct offset_fetch_request_group *g)
{
    for (int32_t i = 0, known = 0; i < g->topics_n; i++) {
        g->topics[i].name = kgroup_topic_name(r, &g->topics[i].topic_id);
        struct offset_fetch_request_topic t = g->topics[i];
        if (t.name.n) {
            g->topics[i] = g->topics[known];
            g->topics[known++] = t;
        }
    }
}

// Returns an error for each partition.
static const int16_t *resolve_ids(struct krequest *r)
{
    const struct offset_fetch_request *q = r->msg;
    size_t n = 0;
    for (int32_t i = 0; i < q->groups_n; i++) {
        name_topics(r, &q->groups[i]);
        n += (size_t)KLIST_TOTAL(q->groups[i].topics, partition_indexes);
    }
    int16_t *errors = arena_alloc(&r->mem, (n + 1) * sizeof(*errors)), *to = errors;
    for (int32_t i = 0; i < q->groups_n; i++) {
        for (int32_t k = 0; k < q->groups[i].topics_n; k++) {
            struct offset_fetch_request_topic *t = &q->groups[i].topics[k];
            for (int32_t p = 0; p < t->partition_indexes_n; p++) {
                *to++ = t->name.n ? KERR_NONE : KERR_UNKNOWN_TOPIC_ID;
            }
        }
    }
    return errors;
}

void kserve_offset_fetch(struct khandlers *h, struct krequest *r)
{
    kgroup_request_serve(h, r, r->head.version >= VERSION_TOPIC_IDS ? resolve_ids(r) : NULL);
}

// A topic that the client may not describe gets an error if the request names it, and is left out
// otherwise. Before version 2, the partitions also carry the error of the group.
static void filter_group(struct krequest *r, bool names_topics,
                         struct offset_fetch_response_group *g)
{
    int32_t kept = 0;
    bool may = krequest_authorize(r, KACL_GROUP, g->group_id, KACL_DESCRIBE);
    int16_t error = may ? KERR_TOPIC_AUTHORIZATION_FAILED : KERR_GROUP_AUTHORIZATION_FAILED;
    if (!may && r->head.version >= VERSION_GROUP_ERROR) {
        g->error_code = error;
        g->topics_n = 0;
    }
    for (int32_t i = 0; i < g->topics_n; i++) {
        struct offset_fetch_response_topic t = g->topics[i];
        bool is_unknown = r->head.version >= VERSION_TOPIC_IDS && !t.name.n;
        bool sees = may && (is_unknown || krequest_sees_topic(r, t.name, names_topics));
        for (int32_t k = 0; !sees && k < t.partitions_n; k++) {
            t.partitions[k] = (struct offset_fetch_response_partition){
                t.partitions[k].partition_index, -1, -1, SLICE_LIT(""), error};
        }
        if (sees || names_topics) {
            g->topics[kept++] = t;
        }
    }
    g->topics_n = kept;
}

void kfilter_offset_fetch(struct krequest *r, void *response)
{
    const struct offset_fetch_request *q = r->msg;
    struct offset_fetch_response *out = response;
    if (r->head.version < VERSION_MANY_GROUPS) {
        struct offset_fetch_response_group g = {q->group_id, out->topics, out->topics_n,
                                                out->error_code};
        filter_group(r, q->topics != NULL, &g);
        out->topics_n = g.topics_n;
        out->error_code = g.error_code;
    }
    for (int32_t i = 0; i < out->groups_n; i++) {
        bool is_same =
            i < q->groups_n && kname_compare(q->groups[i].group_id, out->groups[i].group_id) == 0;
        filter_group(r, is_same && q->groups[i].topics, &out->groups[i]);
    }
}
