// SPDX-License-Identifier: Apache-2.0
//
// JoinGroup, SyncGroup, Heartbeat and LeaveGroup in a consumer group. Its classic members are led
// through the same reconciliation as the others. A JoinGroup stands for a heartbeat, and is
// answered at once with the member epoch as the generation and with no leader. SyncGroup fetches
// the assignment, and Heartbeat sends the member back to JoinGroup when that has to change. Kafka:
// GroupMetadataManager.classicGroupJoinToConsumerGroup and its neighbours.
#include "broker/coordination/group/consumer/consumer.h"
#include "broker/limits.h"

enum { VERSION_MEMBER_ID_FIRST = 4, VERSION_LEAVE_MANY = 3 };

// An empty id is allowed if the caller is an administrator, who knows only the instance id.
static int16_t find(const struct kgroup *g, struct slice id, struct slice instance, bool any_id,
                    struct kmodern_member **m)
{
    *m = instance.p ? kmodern_find_instance(g, instance) : kmodern_find(g, id);
    if (!*m) {
        return KERR_UNKNOWN_MEMBER_ID;
    }
    return slice_eq((*m)->id.name, id) || (any_id && !id.n) ? KERR_NONE : KERR_FENCED_INSTANCE_ID;
}

static void renew_session(struct kmodern_member *m)
{
    struct kgroup_config config = kgroup_config(m->group->coord, m->group->id.name);
    kmodern_renew_session(m, &config);
}

static void refresh_targets(struct kgroup *g, bool changed)
{
    kmodern_refresh(g, changed);
    kmodern_assign(g);
}

// ---- JoinGroup

static int16_t check_join(const struct kgroup *g, const struct kcoord_request *r,
                          struct kmodern_member **m)
{
    const struct join_group_request *q = r->msg;
    const struct kmodern *group = g->modern;
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    if (config.migration == KGROUP_MIGRATION_NONE || !slice_eq_str(q->protocol_type, "consumer") ||
        q->protocols_n > KLIMIT_MEMBER_PROTOCOLS ||
        !ksupports_any(&group->supports, group->classic_n, q->protocols, q->protocols_n)) {
        return KERR_INCONSISTENT_GROUP_PROTOCOL;
    }
    int16_t error = find(g, q->member_id, q->group_instance_id, true, m);
    if (error && q->group_instance_id.p && q->member_id.n) {
        return error;
    }
    if (!*m && group->members_n >= config.consumer.members_max) {
        return KERR_GROUP_MAX_SIZE_REACHED;
    }
    return kwrites_may_begin(g->coord, g->part) ? KERR_NONE : KERR_COORDINATOR_NOT_AVAILABLE;
}

static void refuse_join(struct kgroup_coord *c, const struct kcoord_request *r, int16_t error)
{
    const struct join_group_request *q = r->msg;
    bool is_final = error == KERR_INCONSISTENT_GROUP_PROTOCOL;
    kjoin_respond_error(c, r, is_final ? SLICE_LIT("") : q->member_id, error);
}

static void join(struct kgroup *g, const struct kcoord_request *r, struct slice id,
                 const struct kmodern_metadata *v, const struct kembedded_partitions *owned)
{
    const struct join_group_request *q = r->msg;
    struct kgroup_coord *c = g->coord;
    int32_t others = g->modern->members_n - g->modern->classic_n; // of the consumer protocol
    struct kmodern_member *m = kmodern_take_over(g, id, q->group_instance_id, NULL);
    bool differs = kmodern_differs(m, v);
    refresh_targets(g, differs && kmodern_update(g, KGROUP_CONSUMER, id, v));
    m = kmodern_find(g, id);
    kmodern_reconcile(m, owned->has_unknown ? NULL : &owned->known, differs);
    renew_session(m);
    kframe_set_timer(&c->frame, &m->deadline, v->rebalance_timeout_ms);

    struct join_group_response *a = kframe_make(&c->frame, &kmsg_join_group_response, 1);
    a->member_id = id;
    a->generation_id = m->current.epoch;
    a->protocol_type = q->protocol_type;
    a->protocol_name = q->protocols[0].name;
    if (others && kconsumer_downgrade(g)) {
        a->protocol_name = arena_copy(&c->frame.mem, g->protocol);
    }
    kwrites_respond(g, r, a, refuse_join);
}

static void on_join_group(struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    struct kgroup_coord *c = g->coord;
    struct kembedded_subscription s;
    struct kmodern_member *m;
    int16_t error = check_join(g, r, &m);
    if (error) {
        refuse_join(c, r, error);
        return;
    }
    struct slice id = q->member_id.n ? q->member_id : kconsumer_make_id(c), message;
    if (!q->member_id.n && !q->group_instance_id.p && r->version >= VERSION_MEMBER_ID_FIRST) {
        kjoin_respond_error(c, r, id, KERR_MEMBER_ID_REQUIRED);
        return;
    }
    if (!kembedded_decode_subscription(c, q->protocols[0].metadata, &s)) {
        refuse_join(c, r, KERR_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    struct kmodern_classic classic = {q->session_timeout_ms, q->protocols, q->protocols_n};
    struct kmodern_metadata v = {.instance_id = q->group_instance_id,
                                 .rack_id = s.rack,
                                 .subscribed_topic_names = s.topics,
                                 .subscribed_topic_names_n = s.topics_n,
                                 .subscribed_topic_regex = SLICE_LIT(""),
                                 .rebalance_timeout_ms = kjoin_rebalance_timeout_ms(r),
                                 .classic_member_metadata = &classic};
    // The successor of a static member keeps its vote, so that the group keeps its assignment.
    v.server_assignor = arena_copy(&c->frame.mem, kmodern_metadata_of(m).server_assignor);
    kmodern_set_client(c, &v, r);
    error = kmodern_admit(g, m, id, &v, &message);
    if (error) {
        refuse_join(c, r, error);
    } else {
        join(g, r, id, &v, &s.owned);
    }
}

// ---- SyncGroup and Heartbeat

static int16_t find_classic(const struct kgroup *g, struct slice id, struct slice instance,
                            int32_t generation, struct kmodern_member **m)
{
    int16_t error = find(g, id, instance, false, m);
    if (error || !kmodern_is_classic(*m)) {
        return error ? error : KERR_UNKNOWN_MEMBER_ID;
    }
    if (generation != (*m)->current.epoch) {
        return KERR_ILLEGAL_GENERATION;
    }
    renew_session(*m);
    return KERR_NONE;
}

static int16_t send_to_join(struct kmodern_member *m)
{
    if (!m->deadline.place) {
        kframe_set_timer(&m->group->coord->frame, &m->deadline, m->metadata.rebalance_timeout_ms);
    }
    return KERR_REBALANCE_IN_PROGRESS;
}

static bool is_behind(const struct kmodern_member *m)
{
    return m->current.epoch != m->group->modern->assignment_epoch;
}

// A member that has joined the classic group names the protocol that was selected there.
static int16_t check_sync(struct kmodern_member *m, const struct sync_group_request *q)
{
    bool is_known = !q->protocol_name.p;
    for (int32_t i = 0; i < m->protocols_n; i++) {
        is_known = is_known || slice_eq(m->protocols[i].name, q->protocol_name);
    }
    if (!is_known || (q->protocol_type.p && !slice_eq_str(q->protocol_type, "consumer"))) {
        return KERR_INCONSISTENT_GROUP_PROTOCOL;
    }
    return is_behind(m) && m->current.state != KMODERN_UNREVOKED ? send_to_join(m) : KERR_NONE;
}

static void on_sync_group(struct kgroup *g, const struct kcoord_request *r)
{
    const struct sync_group_request *q = r->msg;
    struct sync_group_response *a = kframe_make(&g->coord->frame, &kmsg_sync_group_response, 1);
    struct kmodern_member *m;
    a->error_code = find_classic(g, q->member_id, q->group_instance_id, q->generation_id, &m);
    a->error_code = a->error_code ? a->error_code : check_sync(m, q);
    if (!a->error_code) {
        ktimers_clear(&g->coord->frame.timers, &m->deadline);
        a->protocol_type = q->protocol_type;
        a->protocol_name = q->protocol_name;
        a->assignment =
            kembedded_encode_assignment(g->coord, m->current.assigned, m->protocols[0].metadata);
    }
    kwrites_respond(g, r, a, NULL);
}

static bool must_join(const struct kmodern_member *m)
{
    bool is_free = m->current.state == KMODERN_UNRELEASED;
    for (int32_t i = 0; is_free && i < m->target.n; i++) {
        is_free = kmodern_is_free(m, &m->target.of[i]);
    }
    return is_free || is_behind(m) || m->current.state == KMODERN_UNREVOKED;
}

// The group may have only classic members, so their heartbeats keep the targets current too.
static void on_heartbeat(struct kgroup *g, const struct kcoord_request *r)
{
    const struct heartbeat_request *q = r->msg;
    struct heartbeat_response *a = kframe_make(&g->coord->frame, &kmsg_heartbeat_response, 1);
    struct kmodern_member *m;
    a->error_code = find_classic(g, q->member_id, q->group_instance_id, q->generation_id, &m);
    if (!a->error_code) {
        if (kwrites_may_begin(g->coord, g->part)) {
            refresh_targets(g, false);
        }
        a->error_code = must_join(m) ? send_to_join(m) : KERR_NONE;
    }
    kwrites_respond(g, r, a, NULL);
}

// ---- LeaveGroup

static int16_t leave(struct kgroup *g, struct slice id, struct slice instance, bool *left)
{
    struct kmodern_member *m;
    int16_t error = find(g, id, instance, true, &m);
    if (!error) {
        kmodern_remove(m);
        *left = true;
    }
    return error;
}

// Administrators also remove members of the consumer protocol with this request.
static void on_leave_group(struct kgroup *g, const struct kcoord_request *r)
{
    const struct leave_group_request *q = r->msg;
    struct kgroup_coord *c = g->coord;
    if (!kwrites_may_begin(c, g->part)) {
        kgroup_refuse(c, r, KERR_COORDINATOR_NOT_AVAILABLE);
        return;
    }
    struct leave_group_response *a = kframe_make(&c->frame, &kmsg_leave_group_response, 1);
    bool left = false;
    if (r->version < VERSION_LEAVE_MANY) {
        a->error_code = leave(g, q->member_id, SLICE_NULL, &left);
    }
    a->members = kframe_make(&c->frame, &kmsg_leave_group_response_member, q->members_n);
    for (; a->members_n < q->members_n; a->members_n++) {
        const struct leave_group_request_member *from = &q->members[a->members_n];
        a->members[a->members_n] = (struct leave_group_response_member){
            .member_id = from->member_id,
            .group_instance_id = from->group_instance_id,
            .error_code = leave(g, from->member_id, from->group_instance_id, &left)};
    }
    if (left) {
        kmodern_on_members_left(g);
    }
    kwrites_respond(g, r, a, NULL);
}

bool kconsumer_serve_classic(struct kgroup *g, const struct kcoord_request *r)
{
    if (r->key == KAPI_heartbeat) {
        on_heartbeat(g, r);
    } else if (r->key == KAPI_sync_group) {
        on_sync_group(g, r);
    } else if (r->key == KAPI_leave_group) {
        on_leave_group(g, r);
    } else if (kgroup_members(g)) {
        on_join_group(g, r);
    } else {
        return kmodern_serve_first_join(g, r);
    }
    return true;
}
