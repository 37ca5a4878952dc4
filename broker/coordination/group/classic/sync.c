// SPDX-License-Identifier: Apache-2.0
//
// The members between two rebalances: SyncGroup, Heartbeat, LeaveGroup and session timeouts.
#include "broker/coordination/group/classic/classic.h"

enum { VERSION_PROTOCOL_NAMED = 5, VERSION_LEAVE_MANY = 3 };

void ksync_respond(struct kgroup_coord *c, const struct kcoord_request *r, const struct kmember *m,
                   int16_t error)
{
    struct sync_group_response *a = kframe_make(&c->frame, &kmsg_sync_group_response, 1);
    a->error_code = error;
    if (m) {
        a->protocol_type = arena_copy(&c->frame.mem, m->group->protocol_type);
        a->protocol_name = arena_copy(&c->frame.mem, m->group->protocol);
        a->assignment = arena_copy(&c->frame.mem, m->assignment);
    }
    kframe_respond(&c->frame, r, a);
}

// A member that the leader does not name gets an empty assignment.
static void take_assignment(struct kgroup *g, const struct sync_group_request *q)
{
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        m->next_assignment = SLICE_LIT("");
    }
    for (int32_t i = 0; i < q->assignments_n; i++) {
        m = kmember_find(g, q->assignments[i].member_id);
        if (m) {
            m->next_assignment = q->assignments[i].assignment;
        }
    }
    g->assigning = krecords_of_group(g, KWRITE_ASSIGNMENT);
}

static int16_t check_sync(const struct kgroup *g, const struct kcoord_request *r,
                          struct kmember **m)
{
    const struct sync_group_request *q = r->msg;
    int16_t error;
    *m = kmember_named(g, q->member_id, q->group_instance_id, &error);
    if (error) {
        return error;
    }
    if (q->generation_id != g->generation) {
        return KERR_ILLEGAL_GENERATION;
    }
    if ((q->protocol_type.p && !slice_eq(q->protocol_type, g->protocol_type)) ||
        (q->protocol_name.p && !slice_eq(q->protocol_name, g->protocol))) {
        return KERR_INCONSISTENT_GROUP_PROTOCOL;
    }
    return g->state == KGROUP_PREPARING_REBALANCE ? KERR_REBALANCE_IN_PROGRESS : KERR_NONE;
}

// Kafka: GroupCoordinator.handleSyncGroup
void kgroup_on_sync_group(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct sync_group_request *q = r->msg;
    struct kgroup *g = NULL;
    struct kmember *m = NULL;
    int16_t error = kgroup_status(c, q->group_id, false);
    if (r->version >= VERSION_PROTOCOL_NAMED && (!q->protocol_type.p || !q->protocol_name.p)) {
        error = KERR_INCONSISTENT_GROUP_PROTOCOL;
    } else if (error == KERR_COORDINATOR_LOAD_IN_PROGRESS) {
        error = KERR_REBALANCE_IN_PROGRESS; // old clients do not know LOAD_IN_PROGRESS here
    } else if (!error) {
        g = kgroup_find(c, q->group_id);
        error = g ? check_sync(g, r, &m) : KERR_UNKNOWN_MEMBER_ID;
    }
    if (g && g->modern && kgroup_ops(g)->serve_classic(g, r)) {
        return;
    }
    if (error) {
        ksync_respond(c, r, NULL, error);
        return;
    }
    kmember_set_owes_sync(m, false);
    if (!g->owing_n) {
        ktimers_clear(&c->frame.timers, &g->timer);
    }
    if (g->state == KGROUP_STABLE) {
        ksync_respond(c, r, m, KERR_NONE);
        kmember_renew_session(c, m);
        return;
    }
    // A SyncGroup that still waits is from a connection that its client has given up.
    kmember_respond_sync(c, m, KERR_REBALANCE_IN_PROGRESS);
    m->sync = r;
    if (g->leader == m) {
        take_assignment(g, q);
    }
}

// Kafka: GroupCoordinator.handleHeartbeat
void kgroup_on_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct heartbeat_request *q = r->msg;
    int16_t error = kgroup_status(c, q->group_id, false);
    struct kgroup *g = error ? NULL : kgroup_find(c, q->group_id);
    if (g && g->modern && kgroup_ops(g)->serve_classic(g, r)) {
        return;
    }
    struct heartbeat_response *a = kframe_make(&c->frame, &kmsg_heartbeat_response, 1);
    kframe_respond(&c->frame, r, a);
    if (error) { // a group that is being loaded will be served soon
        a->error_code = error == KERR_COORDINATOR_LOAD_IN_PROGRESS ? KERR_NONE : error;
        return;
    }
    a->error_code = KERR_UNKNOWN_MEMBER_ID;
    struct kmember *m =
        g ? kmember_named(g, q->member_id, q->group_instance_id, &a->error_code) : NULL;
    if (!m) {
        return;
    }
    if (q->generation_id != g->generation) {
        a->error_code = KERR_ILLEGAL_GENERATION;
        return;
    }
    kmember_renew_session(c, m);
    if (g->state == KGROUP_PREPARING_REBALANCE) {
        a->error_code = KERR_REBALANCE_IN_PROGRESS;
    }
}

// ---- leaving members

static int16_t leave(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                     struct slice instance)
{
    if (id.n && kjoin_drop_pending(c, g, id)) {
        kgroup_complete_join_if_all(c, g);
        return KERR_NONE;
    }
    int16_t error = KERR_NONE;
    // An administrator names static members by their instance id alone.
    struct kmember *m =
        id.n ? kmember_named(g, id, instance, &error) : kmember_find_instance(g, instance);
    if (!m) {
        return error ? error : KERR_UNKNOWN_MEMBER_ID;
    }
    kmember_remove(c, m, KERR_UNKNOWN_MEMBER_ID);
    kgroup_on_member_left(c, g, "a member has left");
    return KERR_NONE;
}

// Kafka: GroupCoordinator.handleLeaveGroup
void kgroup_on_leave_group(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct leave_group_request *q = r->msg;
    struct leave_group_response *a = kframe_make(&c->frame, &kmsg_leave_group_response, 1);
    a->error_code = kgroup_status(c, q->group_id, false);
    struct kgroup *g = a->error_code ? NULL : kgroup_find(c, q->group_id);
    if (g && g->modern && kgroup_ops(g)->serve_classic(g, r)) {
        return;
    }
    if (!a->error_code && r->version < VERSION_LEAVE_MANY) {
        a->error_code = g ? leave(c, g, q->member_id, SLICE_NULL) : KERR_UNKNOWN_MEMBER_ID;
    } else if (!a->error_code) {
        a->members = kframe_make(&c->frame, &kmsg_leave_group_response_member, q->members_n);
        a->members_n = q->members_n;
        for (int32_t i = 0; i < q->members_n; i++) {
            const struct leave_group_request_member *from = &q->members[i];
            a->members[i] = (struct leave_group_response_member){
                .member_id = from->member_id,
                .group_instance_id = from->group_instance_id,
                .error_code = g ? leave(c, g, from->member_id, from->group_instance_id)
                                : KERR_UNKNOWN_MEMBER_ID};
        }
    }
    kframe_respond(&c->frame, r, a);
}

// Kafka: GroupCoordinator.onExpireHeartbeat
void ksync_on_session_timeout(struct kgroup_coord *c, struct kmember *m)
{
    if (!m->is_new && (m->join || m->sync)) {
        return; // its request waits, and the response renews its session
    }
    struct kgroup *g = m->group;
    kgroup_log(c, g, LOG_INFO, "%.*s is removed, because it was not heard for %d ms",
               SLICE_ARG(m->id.name), m->session_timeout_ms);
    kmember_remove(c, m, KERR_UNKNOWN_MEMBER_ID);
    kgroup_on_member_left(c, g, "a member has failed");
}

static struct kmember *find_waiting(const struct kgroup *g, const struct kcoord_request *r)
{
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        if (m->join == r || m->sync == r) {
            break;
        }
    }
    return m;
}

// A client that knows its member id may return within its session timeout. It counts as joined
// until then, so that no member has to wait for it. A client that never got its id cannot return.
void ksync_on_disconnect(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct join_group_request *join = r->key == KAPI_join_group ? r->msg : NULL;
    const struct sync_group_request *sync = r->key == KAPI_sync_group ? r->msg : NULL;
    struct slice id = join ? join->group_id : sync ? sync->group_id : SLICE_NULL;
    struct kgroup *g = id.p ? kgroup_find(c, id) : NULL;
    struct kmember *m = g ? find_waiting(g, r) : NULL;
    if (!m || m->storing || (sync && g->assigning && g->leader == m)) {
        return; // the end of the write responds
    }
    if (join && m->is_new && !join->member_id.n && !m->instance.name.p) {
        kmember_remove(c, m, KERR_UNKNOWN_MEMBER_ID);
        kgroup_on_member_left(c, g, "a member has gone");
        return;
    }
    kmember_fail_join(c, m, m->id.name, KERR_REBALANCE_IN_PROGRESS);
    kmember_set_joined(m, join != NULL);
    kmember_respond_sync(c, m, KERR_REBALANCE_IN_PROGRESS);
    m->is_new = false;
    kmember_renew_session(c, m);
}
