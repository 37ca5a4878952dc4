// SPDX-License-Identifier: Apache-2.0
//
// The record of a classic group, and the operations of its type.
#include "broker/base/text.h"
#include "broker/coordination/group/classic/classic.h"

struct group_metadata_value krecords_value_of(struct kgroup *g, bool next_assignment)
{
    struct kgroup_coord *c = g->coord;
    struct group_metadata_value v = {
        .protocol_type = g->protocol_type,
        .generation = g->generation,
        .protocol = g->protocol,
        .leader = g->leader ? g->leader->id.name : SLICE_NULL,
        .current_state_timestamp = g->since_ms,
        .members = kframe_make(&c->frame, &kmsg_group_metadata_value_member, g->members_n)};
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        v.members[v.members_n++] = (struct group_metadata_value_member){
            .member_id = m->id.name,
            .group_instance_id = m->instance.name,
            .client_id = m->client_id,
            .client_host = m->client_host,
            .rebalance_timeout = m->rebalance_timeout_ms,
            .session_timeout = m->session_timeout_ms,
            .subscription = kmember_metadata(m),
            .assignment = next_assignment ? m->next_assignment : m->assignment};
    }
    return v;
}

struct kwrite *krecords_of_group(struct kgroup *g, enum kwrite_kind kind)
{
    struct group_metadata_value v = krecords_value_of(g, kind == KWRITE_ASSIGNMENT);
    struct krecords s;
    krecords_begin(&s, g, NULL);
    krecords_put_group(&s, &v);
    return krecords_end(&s, kind);
}

static void add_member(struct kgroup_coord *c, struct kgroup *g, int16_t version,
                       const struct group_metadata_value_member *from)
{
    struct kmember *m = kmember_new(c, g, from->member_id, from->group_instance_id);
    m->client_id = ktext_keep(from->client_id);
    m->client_host = ktext_keep(from->client_host);
    m->session_timeout_ms = from->session_timeout;
    m->rebalance_timeout_ms = version ? from->rebalance_timeout : from->session_timeout;
    m->assignment = ktext_keep(from->assignment);
    struct join_group_request_protocol p = {g->protocol, from->subscription};
    kmember_set_protocols(c, m, &p, 1);
}

bool kclassic_restore(struct kgroup_coord *c, struct kgroup *g)
{
    struct group_metadata_value v;
    struct kin in = kin_of(g->record);
    int16_t version = kin_i16(&in);
    if (!krecords_decode(c, &in, version, &kmsg_group_metadata_value, &v) || v.generation < 0 ||
        (v.members_n && (!v.protocol.p || !v.generation))) {
        return false;
    }
    g->generation = v.generation;
    g->has_record = true;
    g->since_ms = v.current_state_timestamp;
    g->protocol_type = ktext_keep(v.protocol_type.n ? v.protocol_type : SLICE_NULL);
    g->protocol = ktext_keep(v.protocol);
    g->state = v.members_n ? KGROUP_STABLE : KGROUP_EMPTY;
    for (int32_t i = 0; i < v.members_n; i++) {
        const struct group_metadata_value_member *m = &v.members[i];
        if (!kmember_find(g, m->member_id) && !kmember_find_instance(g, m->group_instance_id)) {
            add_member(c, g, version, m);
        }
    }
    struct kmember *leader = kmember_find(g, v.leader.p ? v.leader : SLICE_LIT(""));
    g->leader = leader ? leader : g->leader;
    g->lacks_leader = v.members_n && !v.leader.p;
    return true;
}

// Checks whether the client may commit. Any client may if the group has no members: consumers that
// assign their own partitions, and administrators. Kafka: validateOffsetCommit, doCommitOffsets
static int16_t check_commit(const struct kgroup *g, const struct kwaiter *t)
{
    const struct kcoord_request *r = t->request;
    const struct offset_commit_request *q = r->msg;
    int32_t generation = q->generation_id_or_member_epoch;
    bool knows_members = r->version >= KCOMMIT_WITH_MEMBERS;
    if (!knows_members || (g->state == KGROUP_EMPTY && generation < 0)) {
        return KERR_NONE;
    }
    if (r->in_txn && generation < 0 && !q->member_id.n && !q->group_instance_id.p) {
        return KERR_NONE; // a producer that does not know the group's members
    }
    int16_t error;
    struct kmember *m = kmember_named(g, q->member_id, q->group_instance_id, &error);
    if (error) {
        return error;
    }
    if (generation != g->generation) {
        return KERR_ILLEGAL_GENERATION;
    }
    if (r->in_txn) {
        return KERR_NONE;
    }
    if (g->state == KGROUP_COMPLETING_REBALANCE) {
        return KERR_REBALANCE_IN_PROGRESS;
    }
    kmember_renew_session(g->coord, m);
    return KERR_NONE;
}

const struct kgroup_ops kclassic_ops = {.name = "classic",
                                        .state_name = kgroup_state_name,
                                        .visit_positions = koffset_visit_all,
                                        .check_commit = check_commit};
