// SPDX-License-Identifier: Apache-2.0
//
// The members of a group. Only this file changes the member counts in struct kgroup.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/group/coord.h"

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

// ---- protocols

// A client may name a protocol twice, which counts once.
static void count_protocols(struct kgroup_coord *c, struct kmember *m, int32_t by)
{
    struct kgroup *g = m->group;
    g->mark++;
    for (int32_t i = 0; i < m->protocols_n; i++) {
        struct ksupport *s = kgroup_table_get(&g->supports, m->protocols[i].name);
        if (!s && by > 0) {
            s = mem_zalloc(sizeof(*s));
            s->name.name = ktext_keep(m->protocols[i].name);
            kgroup_table_put(c, &g->supports, &s->name);
        }
        if (!s || s->mark == g->mark) {
            continue;
        }
        s->mark = g->mark;
        s->members += by;
        if (!s->members) {
            knames_del(&g->supports, &s->name);
            ktext_drop(&s->name.name);
            mem_free(s);
        }
    }
}

void kmember_set_protocols(struct kgroup_coord *c, struct kmember *m,
                           const struct join_group_request_protocol *of, int32_t n)
{
    struct join_group_request_protocol *old = m->protocols;
    count_protocols(c, m, -1);
    size_t bytes = (size_t)n * sizeof(*of);
    for (int32_t i = 0; i < n; i++) {
        bytes += of[i].name.n + of[i].metadata.n;
    }
    m->protocols = mem_alloc(bytes + 1);
    m->protocols_n = n;
    uint8_t *p = (uint8_t *)(m->protocols + n);
    for (int32_t i = 0; i < n; i++) {
        struct slice from[] = {of[i].name, of[i].metadata};
        struct slice *to[] = {&m->protocols[i].name, &m->protocols[i].metadata};
        for (size_t k = 0; k < 2; k++) {
            *to[k] = slice_of(p, from[k].n);
            memcpy(p, from[k].n ? from[k].p : p, from[k].n);
            p += from[k].n;
        }
    }
    count_protocols(c, m, 1);
    kmemory_count_member(m, true);
    mem_free(old);
}

bool kmember_has_protocols(const struct kmember *m, const struct join_group_request_protocol *of,
                           int32_t n)
{
    bool same = m->protocols_n == n;
    for (int32_t i = 0; same && i < n; i++) {
        same = slice_eq(m->protocols[i].name, of[i].name) &&
               slice_eq(m->protocols[i].metadata, of[i].metadata);
    }
    return same;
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
    if (!slice_eq(g->protocol_type, type)) {
        return false;
    }
    for (int32_t i = 0; i < n; i++) {
        const struct ksupport *s = kgroup_table_get(&g->supports, of[i].name);
        if ((s ? s->members : 0) == g->members_n) {
            return true;
        }
    }
    return false;
}

// Each member votes for the first protocol in its list that all members support. The first member
// breaks a tie. Kafka: GroupMetadata.selectProtocol
struct slice kgroup_select_protocol(struct kgroup *g)
{
    size_t at = 0;
    for (struct ksupport *s; (s = (struct ksupport *)knames_next(&g->supports, &at));) {
        s->votes = 0;
    }
    const struct ksupport *best = NULL;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        for (int32_t i = 0; i < m->protocols_n; i++) {
            struct ksupport *s = kgroup_table_get(&g->supports, m->protocols[i].name);
            if (s->members == g->members_n) {
                s->votes++;
                break;
            }
        }
    }
    m = TAILQ_FIRST(&g->members);
    for (int32_t i = 0; i < m->protocols_n; i++) {
        const struct ksupport *s = kgroup_table_get(&g->supports, m->protocols[i].name);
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
    count_protocols(c, m, -1);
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
