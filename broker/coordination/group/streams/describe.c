// SPDX-License-Identifier: Apache-2.0
//
// StreamsGroupDescribe. Kafka: StreamsGroup.asDescribedGroup.
#include <stdlib.h>

#include "broker/coordination/group/streams/streams.h"

enum { DESCRIPTION_NOT_STORED = 1 }; // Kafka needs a plug-in to store that of a topology

// Both kinds of elements begin with their name.
static int compare_names(const void *a, const void *b)
{
    return kname_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static void *sorted(struct kgroup_coord *c, const void *list, int32_t n, size_t size)
{
    void *copy = arena_alloc(&c->frame.mem, ((size_t)n + 1) * size);
    if (n) {
        qsort(memcpy(copy, list, (size_t)n * size), (size_t)n, size, compare_names);
    }
    return copy;
}

static struct streams_topic_info *describe_topics(struct kgroup_coord *c, const struct ktopology *t,
                                                  const struct streams_topic_info *list, int32_t n)
{
    struct streams_topic_info *to = sorted(c, list, n, sizeof(*list));
    for (int32_t i = 0; t->status == KSTREAMS_READY && i < n; i++) {
        to[i].partitions = ktopology_find_topic(t, to[i].name)->planned;
    }
    return to;
}

static struct streams_group_describe_response_topology *describe_topology(struct kgroup_coord *c,
                                                                          struct ktopology *t)
{
    ktopology_plan(t);
    struct streams_group_describe_response_topology *to =
        kframe_make(&c->frame, &kmsg_streams_group_describe_response_topology, 1);
    to->epoch = t->value.epoch;
    to->subtopologies = kframe_make(&c->frame, &kmsg_streams_group_describe_response_subtopology,
                                    t->subtopologies_n);
    for (; to->subtopologies_n < t->subtopologies_n; to->subtopologies_n++) {
        const struct streams_subtopology *s = t->subtopologies[to->subtopologies_n].is;
        to->subtopologies[to->subtopologies_n] =
            (struct streams_group_describe_response_subtopology){
                s->subtopology_id,
                sorted(c, s->source_topics, s->source_topics_n, sizeof(struct slice)),
                s->source_topics_n,
                sorted(c, s->repartition_sink_topics, s->repartition_sink_topics_n,
                       sizeof(struct slice)),
                s->repartition_sink_topics_n,
                describe_topics(c, t, s->state_changelog_topics, s->state_changelog_topics_n),
                s->state_changelog_topics_n,
                describe_topics(c, t, s->repartition_source_topics, s->repartition_source_topics_n),
                s->repartition_source_topics_n};
    }
    return to;
}

static struct streams_group_describe_response_member describe_member(struct kgroup_coord *c,
                                                                     const struct kmodern_member *m)
{
    const struct streams_group_member_metadata_value *v = kstreams_metadata_of(c, m);
    const struct kstreams_member *own = m->streams ? m->streams : &(struct kstreams_member){0};
    const struct streams_task_offsets *offsets =
        kstreams_unpack(c, &kmsg_streams_task_offsets, own->offsets);
    const struct streams_task_offsets *ends =
        kstreams_unpack(c, &kmsg_streams_task_offsets, own->end_offsets);
    return (struct streams_group_describe_response_member){
        .member_id = m->id.name,
        .member_epoch = m->current.epoch,
        .instance_id = v->instance_id,
        .rack_id = v->rack_id,
        .client_id = v->client_id,
        .client_host = v->client_host,
        .topology_epoch = v->topology_epoch,
        .process_id = v->process_id,
        .user_endpoint = v->user_endpoint,
        .client_tags = v->client_tags,
        .client_tags_n = v->client_tags_n,
        .task_offsets = offsets->of,
        .task_offsets_n = offsets->of_n,
        .task_end_offsets = ends->of,
        .task_end_offsets_n = ends->of_n,
        .assignment = kstreams_encode(m->group, m->current.assigned),
        .target_assignment = kstreams_encode(m->group, m->target)};
}

static void describe(const struct kgroup *g, const struct streams_group_describe_request *q,
                     struct streams_group_describe_response_group *to)
{
    struct kgroup_coord *c = g->coord;
    const struct kmodern *s = g->modern;
    to->group_state = slice_str(kgroup_ops(g)->state_name(g));
    to->group_epoch = s->epoch;
    to->assignment_epoch = s->assignment_epoch;
    to->assignor_name = SLICE_LIT("sticky");
    to->topology = s->streams->topology ? describe_topology(c, s->streams->topology) : NULL;
    to->topology_description_status = q->include_topology_description ? DESCRIPTION_NOT_STORED : 0;
    to->authorized_operations =
        q->include_authorized_operations ? KGROUP_OPERATIONS : to->authorized_operations;
    to->members =
        kframe_make(&c->frame, &kmsg_streams_group_describe_response_member, s->members_n);
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        to->members[to->members_n++] = describe_member(c, m);
    }
}

static struct streams_group_describe_response *response_of(struct kgroup_coord *c,
                                                           const struct kcoord_request *r,
                                                           int16_t error)
{
    const struct streams_group_describe_request *q = r->msg;
    struct streams_group_describe_response *a =
        kframe_make(&c->frame, &kmsg_streams_group_describe_response, 1);
    a->groups = kframe_make(&c->frame, &kmsg_streams_group_describe_response_group, q->group_ids_n);
    for (; a->groups_n < q->group_ids_n; a->groups_n++) {
        struct streams_group_describe_response_group *to = &a->groups[a->groups_n];
        to->group_id = q->group_ids[a->groups_n];
        to->error_code = error;
        to->error_message = to->assignor_name = SLICE_NULL;
    }
    return a;
}

static void refuse(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error)
{
    kframe_respond(&c->frame, r, response_of(c, r, error));
}

// The broker passes one group at a time (net/split.h), so the response waits for one partition.
void kgroup_on_streams_describe(struct kgroup_coord *c, const struct kcoord_request *r)
{
    struct kgroup_config config = kgroup_config(c, SLICE_LIT(""));
    if (!kstreams_is_on(c, &config)) {
        refuse(c, r, KERR_UNSUPPORTED_VERSION);
        return;
    }
    struct streams_group_describe_response *a = response_of(c, r, KERR_NONE);
    struct kgroup *shown = NULL;
    for (int32_t i = 0; i < a->groups_n; i++) {
        struct streams_group_describe_response_group *to = &a->groups[i];
        struct kgroup *g;
        to->error_code =
            kmodern_find_shown(c, to->group_id, KGROUP_STREAMS, &g, &to->error_message);
        if (g) {
            describe(g, r->msg, to);
            shown = g;
        }
    }
    if (shown) {
        kwrites_respond(shown, r, a, refuse);
    } else {
        kframe_respond(&c->frame, r, a);
    }
}
