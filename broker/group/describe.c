// SPDX-License-Identifier: Apache-2.0
//
// ListGroups and DescribeGroups. Kafka: GroupCoordinator.handleListGroups, GroupMetadata.summary.
#include <strings.h>

#include "broker/group/coord.h"

// The bits of READ, DELETE and DESCRIBE. Without an authorizer Kafka reports all these operations.
enum { ALL_OPERATIONS = 1 << 3 | 1 << 6 | 1 << 8 };

static bool has_word(const struct slice *of, int32_t n, const char *word)
{
    bool found = !n; // no filter
    for (int32_t i = 0; i < n && !found; i++) {
        found = of[i].n == strlen(word) && !strncasecmp((const char *)of[i].p, word, of[i].n);
    }
    return found;
}

void kgroup_on_list_groups(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct list_groups_request *q = r->msg;
    struct list_groups_response *a = kframe_make(&c->frame, &kmsg_list_groups_response, 1);
    a->groups = kframe_make(&c->frame, &kmsg_list_groups_response_group, (int32_t)c->groups.n);
    bool any = has_word(q->types_filter, q->types_filter_n, "classic");
    bool wanted[KGROUP_STABLE + 1];
    for (enum kgroup_state s = KGROUP_EMPTY; s <= KGROUP_STABLE; s++) {
        wanted[s] = any && has_word(q->states_filter, q->states_filter_n, kgroup_state_name(s));
    }
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        const struct kgroup_part *part = &c->parts[i];
        if (kframe_state(&c->frame, part->index) == KFRAME_LOADING) {
            a->error_code = KERR_COORDINATOR_LOAD_IN_PROGRESS;
            continue;
        }
        const struct kgroup *g;
        TAILQ_FOREACH (g, &part->groups, link) {
            const char *state = kgroup_state_name(g->state);
            if (wanted[g->state]) {
                a->groups[a->groups_n++] = (struct list_groups_response_group){
                    g->id.name, g->protocol_type, slice_str(state), SLICE_LIT("classic")};
            }
        }
    }
    kframe_respond(&c->frame, r, a);
}

static void describe(struct kgroup_coord *c, const struct kgroup *g,
                     struct describe_groups_response_group *to)
{
    bool stable = g->state == KGROUP_STABLE;
    to->group_state = slice_str(kgroup_state_name(g->state));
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
        if (g) {
            describe(c, g, to);
        } else if (!to->error_code) {
            to->group_state = SLICE_LIT("Dead");
        }
        if (q->include_authorized_operations && !to->error_code) {
            to->authorized_operations = ALL_OPERATIONS;
        }
    }
    kframe_respond(&c->frame, r, a);
}
