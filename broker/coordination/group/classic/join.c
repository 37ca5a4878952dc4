// SPDX-License-Identifier: Apache-2.0
//
// JoinGroup. Kafka: GroupCoordinator.handleJoinGroup and what it calls.
//
// From version 4 on, a client without a member id first gets one and is a pending member until it
// joins with that id. So a client that gives up and retries leaves no member behind. A static
// member is known by its group.instance.id: a client that joins with this id and no member id
// replaces it.
#include <stdio.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/classic/classic.h"
#include "broker/limits.h"

enum {
    VERSION_REBALANCE_TIMEOUT = 1,
    VERSION_MEMBER_ID_FIRST = 4,
    VERSION_SKIP_ASSIGNMENT = 9,
    // A new member cannot send heartbeats while its JoinGroup waits. It is removed after this time;
    // its client retries long before.
    NEW_MEMBER_TIMEOUT_MS = 5 * 60 * 1000,
    UUID_TEXT = 36,
    NAME_MAX_BYTES = KLIMIT_STRING_BYTES - UUID_TEXT - 1 // before the UUID of a member id
};

void kjoin_respond_error(struct kgroup_coord *c, const struct kcoord_request *r, struct slice id,
                         int16_t error)
{
    struct join_group_response *a = kframe_make(&c->frame, &kmsg_join_group_response, 1);
    a->error_code = error;
    a->member_id = arena_copy(&c->frame.mem, id);
    kframe_respond(&c->frame, r, a);
}

void kjoin_respond_generation(struct kgroup_coord *c, const struct kcoord_request *r,
                              const struct kmember *m, struct slice leader, bool skip_assignment)
{
    struct kgroup *g = m->group;
    struct join_group_response *a = kframe_make(&c->frame, &kmsg_join_group_response, 1);
    a->generation_id = g->generation;
    a->protocol_type = arena_copy(&c->frame.mem, g->protocol_type);
    a->protocol_name = arena_copy(&c->frame.mem, g->protocol);
    a->leader = arena_copy(&c->frame.mem, leader);
    a->member_id = arena_copy(&c->frame.mem, m->id.name);
    a->skip_assignment = skip_assignment;
    if (slice_eq(leader, m->id.name)) {
        a->members = kframe_make(&c->frame, &kmsg_join_group_response_member, g->members_n);
        const struct kmember *of;
        TAILQ_FOREACH (of, &g->members, link) {
            a->members[a->members_n++] = (struct join_group_response_member){
                .member_id = arena_copy(&c->frame.mem, of->id.name),
                .group_instance_id = arena_copy(&c->frame.mem, of->instance.name),
                .metadata = arena_copy(&c->frame.mem, kmember_metadata(of))};
        }
    }
    kframe_respond(&c->frame, r, a);
}

// ---- member ids

static struct slice make_id(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    struct slice name = q->group_instance_id.p ? q->group_instance_id : r->client_id;
    name.n = name.n < NAME_MAX_BYTES ? name.n : NAME_MAX_BYTES;
    uint64_t a = rng_next(&c->rng), b = rng_next(&c->rng);
    a = (a & ~(uint64_t)0xf000) | 0x4000;               // version 4: random
    b = (b & ~((uint64_t)3 << 62)) | (uint64_t)1 << 63; // its variant
    uint8_t *p = arena_alloc(&c->frame.mem, name.n + UUID_TEXT + 2);
    if (name.n) {
        memcpy(p, name.p, name.n);
    }
    snprintf((char *)p + name.n, UUID_TEXT + 2, "-%08x-%04x-%04x-%04x-%012llx", (unsigned)(a >> 32),
             (unsigned)(a >> 16) & 0xffff, (unsigned)a & 0xffff, (unsigned)(b >> 48),
             (unsigned long long)(b & 0xffffffffffff));
    return slice_of(p, name.n + UUID_TEXT + 1);
}

static void count_pending(const struct kpending_member *p, bool exists)
{
    size_t bytes = sizeof(*p) + KMEMORY_OVERHEAD + p->id.name.n;
    kmemory_add_to_members(p->group, exists ? bytes : 0, exists ? 0 : bytes);
}

static void add_pending(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                        int32_t timeout_ms)
{
    struct kpending_member *p = mem_zalloc(sizeof(*p));
    p->group = g;
    p->id.name = ktext_keep(id);
    p->timer.kind = KGROUP_TIMER_PENDING;
    kgroup_table_put(c, &g->pending_members, &p->id);
    count_pending(p, true);
    kframe_set_timer(&c->frame, &p->timer, timeout_ms);
}

bool kjoin_drop_pending(struct kgroup_coord *c, struct kgroup *g, struct slice id)
{
    struct kpending_member *p = kgroup_table_get(&g->pending_members, id);
    if (p) {
        ktimers_clear(&c->frame.timers, &p->timer);
        count_pending(p, false);
        knames_del(&g->pending_members, &p->id);
        ktext_drop(&p->id.name);
        mem_free(p);
        kgroup_touch(c, g);
    }
    return p != NULL;
}

void kjoin_drop_all_pending(struct kgroup_coord *c, struct kgroup *g)
{
    size_t at = 0;
    for (struct kpending_member *p;
         g->pending_members.n &&
         (p = (struct kpending_member *)knames_next(&g->pending_members, &at));) {
        ktimers_clear(&c->frame.timers, &p->timer);
        count_pending(p, false);
        ktext_drop(&p->id.name);
        mem_free(p);
    }
    g->pending_members.n = 0;
}

void kjoin_on_pending_timeout(struct kgroup_coord *c, struct kpending_member *p)
{
    struct kgroup *g = p->group;
    kjoin_drop_pending(c, g, p->id.name);
    kgroup_complete_join_if_all(c, g);
}

// ---- joining

int32_t kjoin_rebalance_timeout_ms(const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    return r->version < VERSION_REBALANCE_TIMEOUT ? q->session_timeout_ms : q->rebalance_timeout_ms;
}

static void update(struct kgroup_coord *c, struct kmember *m, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    m->session_timeout_ms = q->session_timeout_ms;
    m->rebalance_timeout_ms = kjoin_rebalance_timeout_ms(r);
    kmember_set_protocols(c, m, q->protocols, q->protocols_n);
    kmember_wait_join(c, m, r);
}

// Kafka: addMemberAndRebalance
static void add(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (!g->members_n) {
        ktext_set(&g->protocol_type, q->protocol_type);
    }
    struct kmember *m = kmember_new(c, g, id, q->group_instance_id);
    m->client_id = ktext_keep(r->client_id.p ? r->client_id : SLICE_LIT(""));
    m->client_host = ktext_keep(kgroup_client_host(c, r));
    m->is_new = true;
    g->initial.more_came |= g->state == KGROUP_PREPARING_REBALANCE && !g->generation;
    update(c, m, r);
    kframe_set_timer(&c->frame, &m->timer, NEW_MEMBER_TIMEOUT_MS);
    kgroup_rebalance(c, g, "a member has come");
}

// Kafka: updateStaticMemberAndRebalance. If the record cannot be written, the client gets an error
// and rejoins. The old member stays fenced, because a newer one exists.
static void replace(struct kgroup_coord *c, struct kmember *m, struct slice id,
                    const struct kcoord_request *r)
{
    struct kgroup *g = m->group;
    kmember_fail_join(c, m, m->id.name, KERR_FENCED_INSTANCE_ID);
    kmember_respond_sync(c, m, KERR_FENCED_INSTANCE_ID);
    struct slice old = arena_copy(&c->frame.mem, m->id.name);
    kmember_rename(c, m, id);
    kmember_renew_session(c, m);
    update(c, m, r);
    if (g->state == KGROUP_COMPLETING_REBALANCE) {
        // The leader may assign to the old id.
        kgroup_rebalance(c, g, "a static member was replaced");
    } else if (g->state == KGROUP_STABLE) {
        if (!slice_eq(kgroup_select_protocol(g), g->protocol)) {
            kgroup_rebalance(c, g, "a replaced static member changes the protocol");
            return;
        }
        m->storing = krecords_of_group(g, KWRITE_MEMBER);
        m->storing->member = m;
        m->storing->old_leader = g->leader == m ? ktext_keep(old) : SLICE_NULL;
    }
}

// The replacement is durable, and the member continues without a rebalance. A leader must not
// compute an assignment now. From version 9 on the response has skip_assignment; older responses
// name the old id as the leader.
void kjoin_on_written(struct kgroup_coord *c, const struct kwrite *w, int16_t error)
{
    struct kmember *m = w->member;
    struct kgroup *g = m->group;
    m->storing = NULL;
    if (g->state != KGROUP_STABLE) {
        return; // the rebalance that has begun responds
    }
    const struct kcoord_request *r = kmember_take_join(m);
    if (error) {
        kjoin_respond_error(c, r, SLICE_LIT(""), error);
    } else if (r->version >= VERSION_SKIP_ASSIGNMENT) {
        kjoin_respond_generation(c, r, m, g->leader->id.name, g->leader == m);
    } else {
        kjoin_respond_generation(c, r, m, w->old_leader.p ? w->old_leader : g->leader->id.name,
                                 false);
    }
    kmember_renew_session(c, m);
}

static void join_without_id(struct kgroup_coord *c, struct kgroup *g,
                            const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (!kgroup_supports(g, q->protocol_type, q->protocols, q->protocols_n)) {
        kjoin_respond_error(c, r, SLICE_LIT(""), KERR_INCONSISTENT_GROUP_PROTOCOL);
        return;
    }
    struct slice id = make_id(c, r);
    struct kmember *old = kmember_find_instance(g, q->group_instance_id);
    if (old) {
        replace(c, old, id, r);
    } else if (r->version >= VERSION_MEMBER_ID_FIRST && !q->group_instance_id.p) {
        add_pending(c, g, id, q->session_timeout_ms);
        kjoin_respond_error(c, r, id, KERR_MEMBER_ID_REQUIRED);
    } else {
        add(c, g, id, r);
    }
}

static bool needs_rebalance(const struct kgroup *g, const struct kmember *m,
                            const struct join_group_request *q)
{
    // A leader rejoins because the assignment must change, for example for new partitions.
    return g->state == KGROUP_PREPARING_REBALANCE ||
           (g->state == KGROUP_STABLE && g->leader == m) ||
           !kprotocols_equal(m->protocols, m->protocols_n, q->protocols, q->protocols_n);
}

static void join_with_id(struct kgroup_coord *c, struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    int16_t error = KERR_NONE;
    struct kmember *m = NULL;
    if (!kgroup_supports(g, q->protocol_type, q->protocols, q->protocols_n)) {
        error = KERR_INCONSISTENT_GROUP_PROTOCOL;
    } else if (!q->group_instance_id.p && kjoin_drop_pending(c, g, q->member_id)) {
        add(c, g, q->member_id, r);
        return;
    } else {
        m = kmember_named(g, q->member_id, q->group_instance_id, &error);
    }
    if (error) {
        kjoin_respond_error(c, r, q->member_id, error);
    } else if (needs_rebalance(g, m, q)) {
        update(c, m, r);
        kgroup_rebalance(c, g,
                         g->leader == m ? "its leader asks for it"
                                        : "a member has changed what it subscribes to");
    } else {
        // The member may have missed the response to its first request.
        kjoin_respond_generation(c, r, m, g->leader->id.name, false);
    }
}

// A group that exceeds a lowered group.max.size keeps the members that rejoin first. Kafka:
// acceptJoiningMember
static bool accepts(const struct kgroup_coord *c, const struct kgroup *g, struct slice id)
{
    const struct kmember *m = kmember_find(g, id);
    switch (g->state) {
    case KGROUP_PREPARING_REBALANCE:
        return (m && m->joined) || g->joining_n < c->set.members_max;
    case KGROUP_COMPLETING_REBALANCE:
    case KGROUP_STABLE:
        return m || g->members_n < c->set.members_max;
    case KGROUP_EMPTY:
        break;
    }
    return true;
}

// Returns how many bytes a JoinGroup request would add to the members.
static size_t growth_by(const struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    const struct kmember *m = kmember_find(g, q->member_id);
    m = m ? m : kmember_find_instance(g, q->group_instance_id);
    size_t bytes = kprotocols_size(q->protocols, q->protocols_n);
    if (!m) {
        return bytes + sizeof(*m) + KMEMORY_OVERHEAD +
               2 * (r->client_id.n + q->group_instance_id.n);
    }
    size_t before = kprotocols_size(m->protocols, m->protocols_n);
    return bytes > before ? bytes - before : 0;
}

int16_t kmemory_admit_join(const struct kgroup *g, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    if (q->protocols_n > KLIMIT_MEMBER_PROTOCOLS) {
        return kmemory_refuse(g, "a member", KLIMIT_NAME(MEMBER_PROTOCOLS),
                              KERR_INCONSISTENT_GROUP_PROTOCOL);
    }
    size_t bytes = growth_by(g, r);
    const char *limit;
    return kmemory_admit_members(g, bytes, &limit);
}

void kgroup_on_join_group(struct kgroup_coord *c, const struct kcoord_request *r)
{
    const struct join_group_request *q = r->msg;
    int16_t error = kgroup_status(c, q->group_id, false);
    if (!error && (q->session_timeout_ms < c->set.session_min_ms ||
                   q->session_timeout_ms > c->set.session_max_ms)) {
        error = KERR_INVALID_SESSION_TIMEOUT;
    }
    struct kgroup *g = error ? NULL : kgroup_find(c, q->group_id);
    if (g && g->modern && kgroup_ops(g)->serve_classic(g, r)) {
        return;
    }
    if (error || (!g && q->member_id.n)) {
        kjoin_respond_error(c, r, q->member_id, error ? error : KERR_UNKNOWN_MEMBER_ID);
        return;
    }
    g = g ? g : kgroup_make(c, q->group_id);
    error = kmemory_admit_join(g, r);
    if (error) {
        kjoin_respond_error(c, r, q->member_id, error);
    } else if (!accepts(c, g, q->member_id)) {
        struct kmember *m = kmember_find(g, q->member_id);
        if (m) {
            kmember_remove(c, m, KERR_GROUP_MAX_SIZE_REACHED);
        }
        kjoin_drop_pending(c, g, q->member_id);
        kjoin_respond_error(c, r, SLICE_LIT(""), KERR_GROUP_MAX_SIZE_REACHED);
    } else if (q->member_id.n) {
        join_with_id(c, g, r);
    } else {
        join_without_id(c, g, r);
    }
    kgroup_complete_join_if_all(c, g);
}
