// SPDX-License-Identifier: Apache-2.0
//
// The invariants between two steps:
//
//   leader       a group with members has a leader among them; the members of a generation share
//                one protocol, which all support
//   waiting      a JoinGroup waits only while the group prepares a rebalance or the member's record
//                is being written; a SyncGroup waits only until the group is Stable
//   deadlines    every wait for a client has a timer
//   owners       a partition has at most one owner in a consumer group, and an active task in
//                a streams group
//   shares       a share group has no members during an operator's errand
//   types        a group of another type has no classic state
//   offsets      every offset has a durable commit or one in flight
//   memory       the byte counts match the objects
//   partitions   a group is in the partition of its hash, and an unloaded partition has no groups
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"

static void check_member(const struct kgroup *g, const struct kmember *m)
{
    must(m->group == g);
    must(kmember_find(g, m->id.name) == m);
    must(!m->instance.name.p || kmember_find_instance(g, m->instance.name) == m);
    must(!m->join || !m->sync);
    must(!m->join || m->joined);
    must(!m->joined || m->join || g->state == KGROUP_PREPARING_REBALANCE);
    must(!m->join || g->state == KGROUP_PREPARING_REBALANCE || m->storing);
    must(!m->storing || m->storing->member == m);
    must(!m->sync || g->state == KGROUP_COMPLETING_REBALANCE);
    must(!m->sync || !m->owes_sync);
    must(m->timer.place || m->join || m->sync);
    must(!m->is_new || m->timer.place);
    must(!m->next_assignment.p || g->assigning);
}

static void check_counts(const struct kgroup *g)
{
    int32_t members = 0, joining = 0, owing = 0;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        check_member(g, m);
        members++;
        joining += m->joined;
        owing += m->owes_sync;
    }
    must(g->members_n == members);
    must(g->members_n == (int32_t)g->ids.n);
    must(g->joining_n == joining);
    must(g->owing_n == owing);
    int32_t shared = 0;
    size_t at = 0;
    while (g->supports.names.n) {
        const struct ksupport *s = (struct ksupport *)knames_next(&g->supports.names, &at);
        if (!s) {
            break;
        }
        must(s->members > 0);
        must(s->members <= members);
        shared += s->members == members;
    }
    must(!members || shared);
}

static void check_state(const struct kgroup *g)
{
    must((g->state == KGROUP_EMPTY) <= (g->members_n == 0));
    must((g->leader != NULL) == (g->members_n > 0));
    must(!g->leader || g->leader->group == g);
    must(!g->assigning || g->state == KGROUP_COMPLETING_REBALANCE);
    must((g->timer.place != 0) == (g->state == KGROUP_PREPARING_REBALANCE || g->owing_n));
    if (g->state == KGROUP_COMPLETING_REBALANCE || g->state == KGROUP_STABLE) {
        must(g->members_n);
        must(g->generation > 0);
        must(g->protocol.p);
    }
    // Either the leader has still to send its assignment, or it is being written.
    must(g->state != KGROUP_COMPLETING_REBALANCE || g->leader->owes_sync || g->assigning);
}

static void check_offsets(const struct kgroup *g)
{
    size_t at = 0;
    while (g->offsets.n) {
        const struct koffset *o = (struct koffset *)knames_next(&g->offsets, &at);
        if (!o) {
            break;
        }
        must(o->pending >= 0);
        must(o->known || o->pending);
    }
}

static void check_modern_member(const struct kgroup *g, const struct kmodern_member *m)
{
    must(m->group == g);
    must(kmodern_find(g, m->id.name) == m);
    must(!m->instance.name.p || kmodern_find_instance(g, m->instance.name) == m);
    must(m->has_metadata || m->has_target || m->has_current);
    must(m->session.place);
    must(m->subscription->members > 0);
    must(m->deadline.place || m->current.state != KMODERN_UNREVOKED || m->current.epoch < 0 ||
         kmodern_is_classic(m));
}

static void check_share(const struct kgroup *g, const struct kshare_group *s)
{
    must(g->type == KGROUP_SHARE);
    size_t topics = 0;
    const struct kshare_topic *t;
    TAILQ_FOREACH (t, &s->topics, link) {
        must(kshare_topics_find(g, &t->id) == t);
        topics++;
    }
    must(topics == s->ids.n);
    const struct kerrand *e = s->errand;
    if (e) {
        must(e->group == g);
        must(e->n > 0);
        must((e->client.waiter != NULL) == (e->type >= KERRAND_ALTER));
        must(!e->client.waiter || !g->modern->members_n);
    }
}

static void check_modern(const struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    must(!s == (g->type == KGROUP_CLASSIC));
    if (!s) {
        return;
    }
    must(g->state == KGROUP_EMPTY);
    must(!g->generation);
    must(!g->has_record);
    must(!s->is_replaced);
    must(!g->pending_members.n);
    must(!s->streams == (g->type != KGROUP_STREAMS));
    if (s->share) {
        check_share(g, s->share);
    }
    int32_t members = 0, classic = 0, targets = 0;
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        check_modern_member(g, m);
        members++;
        classic += kmodern_is_classic(m);
        targets += m->has_target;
    }
    must(members == s->members_n);
    must(classic == s->classic_n);
    must(targets == s->targets_n);
    const struct kmodern_subscription *of;
    TAILQ_FOREACH (of, &s->subscriptions, link) {
        members -= of->members;
    }
    must(members == 0);
}

static size_t count_exclusive(const struct kgroup *g, struct kmodern_partitions s)
{
    size_t n = 0;
    for (int32_t i = 0; i < s.n; i++) {
        n += kmodern_is_exclusive(g, &s.of[i]);
    }
    return n;
}

// A log that no coordinator has written may break this rule, so it is not part of kgroup_check().
void kgroup_check_owners(const struct kgroup_coord *c)
{
    size_t at = 0;
    for (const struct kgroup *g; (g = (struct kgroup *)knames_next(&c->groups, &at));) {
        if (!g->modern || !kmodern_ops(g)->is_exclusive ||
            kframe_state(&c->frame, g->part->index) != KFRAME_LOADED) {
            continue;
        }
        size_t owned = 0;
        const struct kmodern_member *m;
        TAILQ_FOREACH (m, &g->modern->members, link) {
            owned +=
                count_exclusive(g, m->current.assigned) + count_exclusive(g, m->current.revoking);
        }
        must(owned == g->modern->owned.n);
    }
}

void kgroup_check(const struct kgroup_coord *c)
{
    size_t groups = 0;
    int32_t used = 0;
    size_t members_bytes = 0, offsets_bytes = 0;
    for (int32_t i = 0; i < c->frame.parts_n; i++) {
        const struct kgroup_part *part = &c->parts[i];
        used += kframe_state(&c->frame, part->index) != KFRAME_UNLOADED;
        const struct kgroup *g;
        TAILQ_FOREACH (g, &part->groups, link) {
            must(kframe_state(&c->frame, part->index) == KFRAME_LOADING ||
                 kframe_state(&c->frame, part->index) == KFRAME_LOADED);
            must(g->part == part);
            must(kframe_partition(&c->frame, g->id.name) == i);
            must(kgroup_find(c, g->id.name) == g);
            groups++;
            members_bytes += g->members_bytes;
            offsets_bytes += g->bytes + g->offsets_bytes;
            must(g->members_n || g->pending_members.n || g->modern || g->members_bytes == 0);
            must(g->offsets.n || g->offsets_bytes == 0);
            if (kframe_state(&c->frame, part->index) == KFRAME_LOADED) {
                check_counts(g);
                check_state(g);
                check_offsets(g);
                check_modern(g);
            }
        }
    }
    must(groups == c->groups.n);
    must(members_bytes == c->members_bytes);
    must(offsets_bytes == c->offsets_bytes);
    must(used == c->frame.parts_used);
    must((c->expiry.place != 0) == (used > 0));
}
