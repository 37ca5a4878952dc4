// SPDX-License-Identifier: Apache-2.0
//
// The members of a classic group. Only this file changes the member counts in struct kgroup.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/classic/classic.h"

struct kmember *kmember_find(const struct kgroup *g, struct slice id)
{
    return kgroup_table_get(&g->ids, id);
}

struct kmember *kmember_find_instance(const struct kgroup *g, struct slice instance)
{
    uint8_t *x = kgroup_table_get(&g->instances, instance);
    return x ? (struct kmember *)(void *)(x - offsetof(struct kmember, instance)) : NULL;
}

// Kafka: GroupCoordinator.validateCurrentMember
struct kmember *kmember_named(const struct kgroup *g, struct slice id, struct slice instance,
                              int16_t *error)
{
    struct kmember *m = kmember_find(g, id);
    if (instance.p) {
        struct kmember *now = kmember_find_instance(g, instance);
        if (now && now != m) {
            *error = KERR_FENCED_INSTANCE_ID;
            return NULL;
        }
        m = now;
    }
    *error = m ? KERR_NONE : KERR_UNKNOWN_MEMBER_ID;
    return m;
}

struct kmember *kmember_new(struct kgroup_coord *c, struct kgroup *g, struct slice id,
                            struct slice instance)
{
    struct kmember *m = mem_zalloc(sizeof(*m));
    m->group = g;
    m->timer.kind = KGROUP_TIMER_MEMBER;
    m->id.name = ktext_keep(id);
    kgroup_table_put(c, &g->ids, &m->id);
    m->instance.name = ktext_keep(instance);
    if (instance.p) {
        kgroup_table_put(c, &g->instances, &m->instance);
    }
    TAILQ_INSERT_TAIL(&g->members, m, link);
    g->members_n++;
    g->leader = g->leader ? g->leader : m;
    return m;
}

void kmember_rename(struct kgroup_coord *c, struct kmember *m, struct slice id)
{
    knames_del(&m->group->ids, &m->id);
    ktext_set(&m->id.name, id);
    kgroup_table_put(c, &m->group->ids, &m->id);
}

void kmemory_count_member(struct kmember *m, bool exists)
{
    size_t bytes = sizeof(*m) + KMEMORY_OVERHEAD + m->id.name.n + m->instance.name.n +
                   m->client_id.n + m->assignment.n + kprotocols_size(m->protocols, m->protocols_n);
    kmemory_add_to_members(m->group, exists ? bytes : 0, m->bytes);
    m->bytes = bytes;
}

// ---- protocols

void kmember_set_protocols(struct kgroup_coord *c, struct kmember *m,
                           const struct join_group_request_protocol *of, int32_t n)
{
    struct join_group_request_protocol *old = m->protocols;
    ksupports_count(c, &m->group->supports, old, m->protocols_n, -1);
    m->protocols = kprotocols_copy(of, n);
    m->protocols_n = n;
    ksupports_count(c, &m->group->supports, m->protocols, n, 1);
    kmemory_count_member(m, true);
    mem_free(old);
}

struct slice kmember_metadata(const struct kmember *m)
{
    for (int32_t i = 0; i < m->protocols_n; i++) {
        if (slice_eq(m->protocols[i].name, m->group->protocol)) {
            return m->protocols[i].metadata;
        }
    }
    return SLICE_LIT("");
}

// Kafka: GroupMetadata.supportsProtocols
bool kgroup_supports(const struct kgroup *g, struct slice type,
                     const struct join_group_request_protocol *of, int32_t n)
{
    if (g->state == KGROUP_EMPTY) {
        return type.n && n;
    }
    return slice_eq(g->protocol_type, type) && ksupports_any(&g->supports, g->members_n, of, n);
}

// Each member votes for the first protocol in its list that all members support. The first member
// breaks a tie. Kafka: GroupMetadata.selectProtocol
struct slice kgroup_select_protocol(struct kgroup *g)
{
    size_t at = 0;
    for (struct ksupport *s; (s = (struct ksupport *)knames_next(&g->supports.names, &at));) {
        s->votes = 0;
    }
    const struct ksupport *best = NULL;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        for (int32_t i = 0; i < m->protocols_n; i++) {
            struct ksupport *s = kgroup_table_get(&g->supports.names, m->protocols[i].name);
            if (s->members == g->members_n) {
                s->votes++;
                break;
            }
        }
    }
    m = TAILQ_FIRST(&g->members);
    for (int32_t i = 0; i < m->protocols_n; i++) {
        const struct ksupport *s = kgroup_table_get(&g->supports.names, m->protocols[i].name);
        best = !best || s->votes > best->votes ? s : best;
    }
    must(best);
    must(best->votes > 0);
    return best->name.name;
}

// ---- waiting requests

void kmember_renew_session(struct kgroup_coord *c, struct kmember *m)
{
    kframe_set_timer(&c->frame, &m->timer, m->session_timeout_ms);
}

void kmember_set_joined(struct kmember *m, bool joined)
{
    m->group->joining_n += joined - m->joined;
    m->joined = joined;
}

const struct kcoord_request *kmember_take_join(struct kmember *m)
{
    const struct kcoord_request *r = m->join;
    m->join = NULL;
    kmember_set_joined(m, false);
    if (m->storing) {
        m->storing->member = NULL;
        m->storing = NULL;
    }
    return r;
}

void kmember_fail_join(struct kgroup_coord *c, struct kmember *m, struct slice id, int16_t error)
{
    const struct kcoord_request *r = kmember_take_join(m);
    if (r) {
        kjoin_respond_error(c, r, id, error);
    }
}

void kmember_wait_join(struct kgroup_coord *c, struct kmember *m, const struct kcoord_request *r)
{
    // The client has retried, so it no longer waits for the first response.
    kmember_fail_join(c, m, m->id.name, KERR_REBALANCE_IN_PROGRESS);
    m->join = r;
    kmember_set_joined(m, true);
}

void kmember_respond_sync(struct kgroup_coord *c, struct kmember *m, int16_t error)
{
    if (m->sync) {
        ksync_respond(c, m->sync, error ? NULL : m, error);
        m->sync = NULL;
    }
}

void kmember_set_owes_sync(struct kmember *m, bool owes)
{
    m->group->owing_n += owes - m->owes_sync;
    m->owes_sync = owes;
}

void kmember_remove(struct kgroup_coord *c, struct kmember *m, int16_t error)
{
    struct kgroup *g = m->group;
    kmember_fail_join(c, m, SLICE_LIT(""), error);
    kmember_respond_sync(c, m, error);
    kmember_set_owes_sync(m, false);
    ktimers_clear(&c->frame.timers, &m->timer);
    ksupports_count(c, &g->supports, m->protocols, m->protocols_n, -1);
    kmemory_count_member(m, false);
    knames_del(&g->ids, &m->id);
    if (m->instance.name.p) {
        knames_del(&g->instances, &m->instance);
    }
    TAILQ_REMOVE(&g->members, m, link);
    g->members_n--;
    g->leader = g->leader == m ? TAILQ_FIRST(&g->members) : g->leader;
    ktext_drop(&m->id.name);
    ktext_drop(&m->instance.name);
    ktext_drop(&m->client_id);
    ktext_drop(&m->client_host);
    ktext_drop(&m->assignment);
    mem_free(m->protocols);
    mem_free(m);
    kgroup_touch(c, g);
}
