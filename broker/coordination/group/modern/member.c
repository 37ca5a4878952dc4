// SPDX-License-Identifier: Apache-2.0
//
// The members of consumer groups and share groups: how they join, change, leave and move toward
// their targets.
#include "broker/coordination/group/modern/modern.h"

// ---- joining and changing

struct kmodern_metadata kmodern_metadata_of(const struct kmodern_member *m)
{
    struct kmodern_metadata v = m ? m->metadata : (struct kmodern_metadata){0};
    const struct kpattern *p = m ? m->subscription->pattern : NULL;
    v.subscribed_topic_regex = p ? p->text.name : SLICE_LIT("");
    v.rebalance_timeout_ms = m ? v.rebalance_timeout_ms : -1;
    return v;
}

void kmodern_set_client(struct kgroup_coord *c, struct kmodern_metadata *v,
                        const struct kcoord_request *r)
{
    v->client_id = r->client_id.p ? r->client_id : SLICE_LIT("");
    v->client_host = kgroup_client_host(c, r);
}

static bool is_same_text(struct slice a, struct slice b)
{
    return !a.p == !b.p && slice_eq(a, b);
}

static bool changes_topics(struct kgroup_coord *c, const struct kmodern_member *m,
                           const struct kmodern_metadata *v)
{
    struct kcatalog_list names = m ? m->subscription->names : (struct kcatalog_list){0};
    return v->subscribed_topic_names &&
           !kcatalog_list_equals(&c->catalog, names, v->subscribed_topic_names,
                                 v->subscribed_topic_names_n);
}

static bool changes_classic(const struct kmodern_member *m, const struct kmodern_classic *v)
{
    if (!v) {
        return kmodern_is_classic(m);
    }
    return v->session_timeout_ms != m->session_timeout_ms ||
           !kprotocols_equal(m->protocols, m->protocols_n, v->supported_protocols,
                             v->supported_protocols_n);
}

bool kmodern_differs(const struct kmodern_member *m, const struct kmodern_metadata *v)
{
    struct kmodern_metadata now = kmodern_metadata_of(m);
    return !m || !m->has_metadata || !is_same_text(now.instance_id, v->instance_id) ||
           !is_same_text(now.rack_id, v->rack_id) || !slice_eq(now.client_id, v->client_id) ||
           !slice_eq(now.client_host, v->client_host) ||
           !slice_eq(now.subscribed_topic_regex, v->subscribed_topic_regex) ||
           now.rebalance_timeout_ms != v->rebalance_timeout_ms ||
           !is_same_text(now.server_assignor, v->server_assignor) ||
           changes_classic(m, v->classic_member_metadata) || changes_topics(m->group->coord, m, v);
}

// Returns a copy of the member's pattern, or an empty text.
static struct slice pattern_of(struct kgroup *g, const struct kmodern_member *m)
{
    return arena_copy(&g->coord->frame.mem, kmodern_metadata_of(m).subscribed_topic_regex);
}

static void forget_pattern_if_unused(struct kgroup *g, struct slice text)
{
    const struct kpattern *p = text.n ? kmodern_find_pattern(g, text) : NULL;
    if (p && !p->subscriptions) {
        kmodern_put(g, g->type, KMODERN_PATTERN, text, NULL);
    }
}

bool kmodern_update(struct kgroup *g, enum kgroup_type type, struct slice id,
                    const struct kmodern_metadata *v)
{
    struct kgroup_coord *c = g->coord;
    if (!g->modern) {
        kclassic_put_record(g, NULL); // Kafka may have left a record, even of an unused group
        kclassic_reset(g, KERR_NONE);
    }
    const struct kmodern_member *m = kmodern_find(g, id);
    struct slice old = pattern_of(g, m);
    enum kgroup_assignor assignor = kmodern_assignor(g);
    bool changed = changes_topics(c, m, v);
    if (!slice_eq(old, v->subscribed_topic_regex)) {
        // A pattern that is new in the group raises the epoch when its topics have been found.
        const struct kpattern *p = kmodern_find_pattern(g, v->subscribed_topic_regex);
        changed = changed || old.n || (p && p->has_record);
    }
    struct kmodern_metadata whole = *v;
    if (m && !v->subscribed_topic_names) {
        whole.subscribed_topic_names = kcatalog_list_names(m->subscription->names, &c->frame.mem);
        whole.subscribed_topic_names_n = m->subscription->names.n;
    }
    kmodern_put_metadata(g, type, id, &whole);
    forget_pattern_if_unused(g, old);
    return changed || assignor != kmodern_assignor(g);
}

// ---- leaving

static void put_tombstones(struct kmodern_member *m)
{
    struct kgroup *g = m->group;
    enum kgroup_type type = g->type;
    struct slice id = arena_copy(&g->coord->frame.mem, m->id.name);
    kmodern_put(g, type, KMODERN_CURRENT, id, NULL);
    kmodern_put(g, type, KMODERN_TARGET, id, NULL);
    kmodern_put(g, type, KMODERN_METADATA, id, NULL);
}

// Makes the group independent of its members' records.
static void keep_group(struct kgroup *g)
{
    if (!g->modern->has_epoch) {
        kmodern_repeat_epoch(g);
    }
}

void kmodern_remove(struct kmodern_member *m)
{
    struct kgroup *g = m->group;
    struct slice pattern = pattern_of(g, m);
    keep_group(g);
    put_tombstones(m);
    forget_pattern_if_unused(g, pattern);
}

void kmodern_on_members_left(struct kgroup *g)
{
    if (kmodern_ops(g)->downgrade && kmodern_ops(g)->downgrade(g)) {
        return;
    }
    kmodern_refresh(g, true);
    if (!g->modern->members_n) {
        kmodern_put_assignment_epoch(g, g->modern->epoch, g->coord->frame.wall.ms);
    }
}

// The old member goes first, because Kafka's loader allows no second owner of a partition.
struct kmodern_member *kmodern_replace(struct kmodern_member *m, struct slice id)
{
    struct kgroup *g = m->group;
    struct kgroup_coord *c = g->coord;
    struct arena *mem = &c->frame.mem;
    struct kmodern_metadata v = kmodern_metadata_of(m);
    v.subscribed_topic_names = kcatalog_list_names(m->subscription->names, mem);
    v.subscribed_topic_names_n = m->subscription->names.n;
    struct slice *texts[] = {&v.instance_id, &v.rack_id,         &v.client_id,
                             &v.client_host, &v.server_assignor, &v.subscribed_topic_regex};
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        *texts[i] = arena_copy(mem, *texts[i]);
    }
    for (int32_t i = 0; i < v.subscribed_topic_names_n; i++) {
        v.subscribed_topic_names[i] = arena_copy(mem, v.subscribed_topic_names[i]);
    }
    const struct kmodern_partitions none = {0};
    struct kmodern_partitions target = kmodern_partitions_join(c, m->target, none);
    struct kmodern_current current = {
        .state = m->current.state,
        .assigned = kmodern_partitions_join(c, m->current.assigned, none),
        .revoking = kmodern_partitions_join(c, m->current.revoking, none)};
    keep_group(g);
    put_tombstones(m);
    kmodern_put_metadata(g, g->type, id, &v);
    kmodern_put_target(g, id, target);
    kmodern_put_current(g, id, &current);
    return kmodern_find(g, id);
}

// ---- reconciliation. Kafka: CurrentAssignmentBuilder

// Returns those of the partitions whose topics exist and are subscribed.
static struct kmodern_partitions subscribed(const struct kmodern_member *m,
                                            struct kmodern_partitions s)
{
    struct kgroup_coord *c = m->group->coord;
    struct kmodern_partitions kept = kmodern_partitions_make(c, s.n);
    bool is_subscribed = false;
    for (int32_t i = 0; i < s.n; i++) {
        if (!i || memcmp(&s.of[i].topic, &s.of[i - 1].topic, sizeof(struct kmsg_uuid)) != 0) {
            const struct kcatalog_topic *t = kcatalog_get_id(&c->catalog, &s.of[i].topic);
            is_subscribed = t && kmodern_subscribes(m->subscription, t);
        }
        if (is_subscribed) {
            kept.of[kept.n++] = s.of[i];
        }
    }
    return kept;
}

static bool owns_any(const struct kmodern_partitions *owned, struct kmodern_partitions s)
{
    bool found = !owned && s.n;
    for (int32_t i = 0; owned && !found && i < s.n; i++) {
        found = kmodern_partitions_find(*owned, &s.of[i]) != NULL;
    }
    return found;
}

// Divides the member's partitions into those that it keeps, and those that it must give up.
static struct kmodern_current divide(const struct kmodern_member *m,
                                     struct kmodern_partitions wanted)
{
    struct kmodern_partitions has = m->current.assigned;
    struct kmodern_current next = {m->current.epoch, m->current.epoch, KMODERN_UNREVOKED,
                                   kmodern_partitions_make(m->group->coord, has.n),
                                   kmodern_partitions_make(m->group->coord, has.n)};
    for (int32_t i = 0; i < has.n; i++) {
        struct kmodern_partitions *to =
            kmodern_partitions_find(wanted, &has.of[i]) ? &next.assigned : &next.revoking;
        to->of[to->n++] = has.of[i];
    }
    return next;
}

// A member first gives up partitions, in its old epoch. With the new epoch it then gets those of
// its target that no other member owns.
static struct kmodern_current next_of(const struct kmodern_member *m,
                                      const struct kmodern_partitions *owned)
{
    const struct kgroup *g = m->group;
    struct kmodern_partitions target = subscribed(m, m->target);
    struct kmodern_current next = divide(m, target);
    if (kmodern_ops(g)->is_exclusive && owns_any(owned, next.revoking)) {
        return next;
    }
    next.epoch = g->modern->assignment_epoch;
    next.state = KMODERN_STABLE;
    next.revoking.n = 0;
    struct kmodern_partitions granted = kmodern_partitions_make(g->coord, target.n);
    for (struct kmodern_partition *p = target.of; p < target.of + target.n; p++) {
        if (kmodern_partitions_find(next.assigned, p)) {
            continue;
        }
        if (kmodern_is_free(m, p)) {
            p->epoch = next.epoch;
            granted.of[granted.n++] = *p;
        } else {
            next.state = KMODERN_UNRELEASED;
        }
    }
    next.assigned = kmodern_partitions_join(g->coord, next.assigned, granted);
    return next;
}

bool kmodern_is_free(const struct kmodern_member *m, const struct kmodern_partition *p)
{
    int32_t own = (kmodern_partitions_find(m->current.assigned, p) != NULL) +
                  (kmodern_partitions_find(m->current.revoking, p) != NULL);
    return kmodern_owners(m->group, p) <= own;
}

static void watch_revocation(struct kmodern_member *m)
{
    struct kframe *f = &m->group->coord->frame;
    if (m->current.state != KMODERN_UNREVOKED || m->current.epoch < 0) {
        ktimers_clear(&f->timers, &m->deadline);
    } else {
        kframe_set_timer(f, &m->deadline, m->metadata.rebalance_timeout_ms);
    }
}

bool kmodern_reconcile(struct kmodern_member *m, const struct kmodern_partitions *owned,
                       bool subscription_changed)
{
    const struct kmodern_current *now = &m->current;
    bool is_revoking = now->state == KMODERN_UNREVOKED && owns_any(owned, now->revoking);
    if (!subscription_changed && (is_revoking || kmodern_is_reconciled(m))) {
        return false;
    }
    struct kmodern_current next;
    if (is_revoking) {
        next = divide(m, subscribed(m, now->assigned));
        next.revoking = kmodern_partitions_join(m->group->coord, now->revoking, next.revoking);
    } else {
        next = next_of(m, owned);
    }
    bool changed = !kmodern_partitions_equal(next.assigned, now->assigned);
    if (changed || next.epoch != now->epoch || next.state != now->state ||
        !kmodern_partitions_equal(next.revoking, now->revoking)) {
        kmodern_put_current(m->group, m->id.name, &next);
        if (!kmodern_is_classic(m)) {
            watch_revocation(m);
        }
    }
    return changed;
}

// ---- time

void kmodern_renew_session(struct kmodern_member *m, const struct kgroup_config *config)
{
    int64_t ms = kmodern_is_classic(m) ? m->session_timeout_ms
                                       : kmodern_ops(m->group)->config(config)->session_ms;
    kframe_set_timer(&m->group->coord->frame, &m->session, ms);
}

void kmodern_on_timeout(struct kmodern_member *m, struct ktimer *t)
{
    enum { RETRY_MS = 1000 };
    struct kgroup *g = m->group;
    if (!kwrites_may_begin(g->coord, g->part)) {
        kframe_set_timer(&g->coord->frame, t, RETRY_MS);
        return;
    }
    kgroup_log(g->coord, g, LOG_INFO, "%.*s is removed, because %s", SLICE_ARG(m->id.name),
               t == &m->session        ? "its session has expired"
               : kmodern_is_classic(m) ? "it has not joined again within its rebalance timeout"
                                       : "it has kept partitions beyond its rebalance timeout");
    kmodern_remove(m);
    g->modern->has_expired_members = true;
    kgroup_touch(g->coord, g);
}

void kmodern_start(struct kgroup *g)
{
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    struct kmodern_member *m;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        kmodern_renew_session(m, &config);
        watch_revocation(m);
    }
}
