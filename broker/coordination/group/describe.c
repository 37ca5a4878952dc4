// SPDX-License-Identifier: Apache-2.0
//
// ListGroups, DescribeGroups and the metrics. Kafka: GroupCoordinator.handleListGroups,
// GroupMetadata.summary.
#include <strings.h>

#include "broker/coordination/group/coord.h"

enum { VERSION_OF_4 = 6 }; // the first DescribeGroups that Kafka 3.9 lacks

static bool has_word(const struct slice *of, int32_t n, const char *word)
{
    bool found = !n; // no filter
    for (int32_t i = 0; i < n && !found; i++) {
        found = of[i].n == strlen(word) && !strncasecmp((const char *)of[i].p, word, of[i].n);
    }
    return found;
}

// Remembers its verdict on each state, because a request's filter can be long.
struct state_filter {
    const struct list_groups_request *request;
    struct {
        const char *name;
        bool is_wanted;
    } known[8];
};

static bool is_wanted(struct state_filter *f, const char *state)
{
    size_t i = 0;
    while (f->known[i].name && strcmp(f->known[i].name, state) != 0) {
        must(++i < sizeof(f->known) / sizeof(*f->known));
    }
    if (!f->known[i].name) {
        f->known[i].name = state;
        f->known[i].is_wanted =
            has_word(f->request->states_filter, f->request->states_filter_n, state);
    }
    return f->known[i].is_wanted;
}

void kgroup_on_list_groups(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct list_groups_request *q = r->msg;
    struct list_groups_response *a = kframe_make(&c->frame, &kmsg_list_groups_response, 1);
    a->groups = kframe_make(&c->frame, &kmsg_list_groups_response_group, (int32_t)c->groups.n);
    bool types[KGROUP_TYPES];
    for (enum kgroup_type type = KGROUP_CLASSIC; type < KGROUP_TYPES; type++) {
        types[type] = has_word(q->types_filter, q->types_filter_n, c->types[type]->name);
    }
    struct state_filter states = {.request = q};
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        const struct kgroup_part *part = &c->parts[i];
        if (kframe_state(&c->frame, part->index) == KFRAME_LOADING) {
            a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS;
            continue;
        }
        const struct kgroup *g;
        TAILQ_FOREACH (g, &part->groups, link) {
            const char *state = kgroup_ops(g)->state_name(g);
            struct slice type = slice_str(kgroup_ops(g)->name);
            if (types[g->type] && is_wanted(&states, state)) {
                a->groups[a->groups_n++] = (struct list_groups_response_group){
                    g->id.name, g->modern ? type : g->protocol_type, slice_str(state), type};
            }
        }
    }
    kframe_respond(&c->frame, r, a);
}

static void describe(struct kgroup_coord *c, const struct kgroup *g,
                     struct describe_groups_response_group *to)
{
    bool stable = g->state == KGROUP_STABLE;
    to->group_state = slice_str(kgroup_state_name(g));
    to->protocol_type = g->protocol_type;
    to->protocol_data = stable ? g->protocol : SLICE_LIT("");
    to->members = kframe_make(&c->frame, &kmsg_describe_groups_response_member, g->members_n);
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        to->members[to->members_n++] = (struct describe_groups_response_member){
            .member_id = m->id.name,
            .group_instance_id = m->instance.name,
            .client_id = m->client_id,
            .client_host = m->client_host,
            .member_metadata = stable ? kmember_metadata(m) : SLICE_LIT(""),
            .member_assignment = stable ? m->assignment : SLICE_LIT("")};
    }
}

void kgroup_on_describe_groups(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct describe_groups_request *q = r->msg;
    struct describe_groups_response *a = kframe_make(&c->frame, &kmsg_describe_groups_response, 1);
    a->groups = kframe_make(&c->frame, &kmsg_describe_groups_response_group, q->groups_n);
    a->groups_n = q->groups_n;
    for (int32_t i = 0; i < q->groups_n; i++) {
        struct describe_groups_response_group *to = &a->groups[i];
        to->group_id = q->groups[i];
        to->error_code = kgroup_status(c, q->groups[i], true);
        const struct kgroup *g = to->error_code ? NULL : kgroup_find(c, q->groups[i]);
        if (g && !g->modern) {
            describe(c, g, to);
        } else if (!to->error_code && r->version >= VERSION_OF_4) {
            to->group_state = SLICE_LIT("Dead");
            to->error_code = KERR_GROUP_ID_NOT_FOUND;
            to->error_message = kgroup_not_found(c, q->groups[i], KGROUP_CLASSIC);
        } else if (!to->error_code) {
            to->group_state = SLICE_LIT("Dead");
        }
        if (q->include_authorized_operations && !to->error_code) {
            to->authorized_operations =
                r->version >= VERSION_OF_4 ? KGROUP_OPERATIONS : KGROUP_OPERATIONS_OF_3;
        }
    }
    kframe_respond(&c->frame, r, a);
}

static void count_state(struct kgroup_states *s, const char *state)
{
    s->all++;
    s->empty += strcmp(state, "Empty") == 0;
    s->not_ready += strcmp(state, "NotReady") == 0;
    s->assigning += strcmp(state, "Assigning") == 0;
    s->reconciling += strcmp(state, "Reconciling") == 0;
    s->stable += strcmp(state, "Stable") == 0;
}

struct kgroup_stats kgroup_stats(const struct kgroup_coord *c)
{
    struct kgroup_stats s = {
        .members_bytes = c->members_bytes, .assignments = c->assignments, .reloads = c->reloads};
    size_t at = 0;
    for (const struct kgroup *g; (g = (struct kgroup *)knames_next(&c->groups, &at));) {
        s.classic += g->type == KGROUP_CLASSIC;
        s.share += g->type == KGROUP_SHARE;
        if (g->type == KGROUP_CONSUMER || g->type == KGROUP_STREAMS) {
            count_state(g->type == KGROUP_CONSUMER ? &s.consumer : &s.streams,
                        kgroup_ops(g)->state_name(g));
        }
    }
    return s;
}

bool kgroup_is_loaded(const struct kgroup_coord *c, int32_t partition)
{
    return partition < c->frame.parts_n && c->frame.parts[partition].state == KFRAME_LOADED;
}

bool kgroup_visit_positions(const struct kgroup_coord *c, int32_t partition,
                            kgroup_position_fn *visit, void *ctx)
{
    if (partition >= c->frame.parts_n) {
        return false;
    }
    if (!kgroup_is_loaded(c, partition)) {
        return true;
    }
    const struct kgroup *g;
    TAILQ_FOREACH (g, &c->parts[partition].groups, link) {
        kgroup_ops(g)->visit_positions(g, visit, ctx);
    }
    return true;
}

void kgroup_visit_topic(const struct kgroup_coord *c, struct slice topic,
                        const struct kmsg_uuid *id, kgroup_position_fn *visit, void *ctx)
{
    const struct ktopic_offsets *t = kgroup_table_get(&c->topics, topic);
    for (struct koffset *o = t ? LIST_FIRST(&t->all) : NULL; o; o = LIST_NEXT(o, topic_link)) {
        if (o->known && koffset_is_of(o, id) && kgroup_is_loaded(c, o->group->part->index)) {
            visit(ctx, &(struct kgroup_position){.group = o->group->id.name,
                                                 .topic = topic,
                                                 .partition = koffset_partition(o),
                                                 .offset = o->offset,
                                                 .metadata = o->metadata});
        }
    }
}

bool kgroup_is_share(const struct kgroup_coord *c, struct slice group_id)
{
    const struct kgroup *g = kgroup_find(c, group_id);
    return g && g->type == KGROUP_SHARE;
}

bool kgroup_had_members(const struct kgroup_coord *c, struct slice group_id)
{
    const struct kgroup *g = kgroup_find(c, group_id);
    return g && (g->modern || g->protocol_type.n);
}

int64_t kgroup_committed(struct kgroup_coord *c, struct slice group_id, struct slice topic,
                         int32_t partition)
{
    const struct kgroup *g = kgroup_find(c, group_id);
    const struct koffset *o = g ? koffset_find(c, g, topic, partition) : NULL;
    return o && o->known ? o->offset : -1;
}

struct create_topics_request kgroup_missing_topics(const struct kgroup_coord *c,
                                                   struct slice group_id, struct arena *a)
{
    const struct kgroup *g = kgroup_find(c, group_id);
    const struct ktopology *t =
        g && g->type == KGROUP_STREAMS ? g->modern->streams->topology : NULL;
    return t ? ktopology_missing(t, a) : (struct create_topics_request){0};
}
