// SPDX-License-Identifier: Apache-2.0
//
// How members join, change, leave and move toward their targets.
#include "broker/coordination/group/modern/modern.h"

// ---- who sends a heartbeat

__attribute__((format(printf, 4, 5))) static int16_t refuse(const struct kgroup *g,
                                                            struct slice *message, int16_t error,
                                                            const char *fmt, ...)
{
    va_list ap;
    va_start(ap, fmt);
    *message = kgroup_message(g->coord, fmt, ap);
    va_end(ap);
    return error;
}

int16_t kmodern_identify(const struct kgroup *g, struct slice id, struct slice instance,
                         int32_t epoch, struct kmodern_member **m, struct slice *message)
{
    struct kmodern_member *of_instance = kmodern_find_instance(g, instance);
    *m = of_instance ? of_instance : kmodern_find(g, id);
    if (epoch != KMODERN_JOIN && instance.p && !of_instance) {
        return refuse(g, message, KERR_UNKNOWN_MEMBER_ID, "Instance id %.*s is unknown.",
                      SLICE_ARG(instance));
    }
    if (epoch != KMODERN_JOIN && !*m) {
        return refuse(g, message, KERR_UNKNOWN_MEMBER_ID,
                      "Member %.*s is not a member of group %.*s.", SLICE_ARG(id),
                      SLICE_ARG(g->id.name));
    }
    // A member that joins again may have missed the response to its join, or have been fenced.
    if (!of_instance || slice_eq(of_instance->id.name, id)) {
        return KERR_NONE;
    }
    if (epoch != KMODERN_JOIN) {
        return refuse(g, message, KERR_FENCED_INSTANCE_ID,
                      "Static member %.*s with instance id %.*s was fenced by member %.*s.",
                      SLICE_ARG(id), SLICE_ARG(instance), SLICE_ARG(of_instance->id.name));
    }
    // A classic member cannot say that it has left for a while.
    if (kmodern_is_classic(of_instance) || of_instance->current.epoch == KMODERN_STATIC_LEAVE) {
        return KERR_NONE;
    }
    return refuse(g, message, KERR_UNRELEASED_INSTANCE_ID,
                  "Static member %.*s with instance id %.*s cannot join the group because the "
                  "instance id is owned by %.*s member.",
                  SLICE_ARG(id), SLICE_ARG(instance), SLICE_ARG(of_instance->id.name));
}

// A member that has missed a response still has its previous epoch. It may go on if it owns no
// partition that it has lost since.
int16_t kmodern_check_epoch(const struct kmodern_member *m, int32_t epoch,
                            const struct kmodern_partitions *owned, struct slice *message)
{
    if (epoch <= KMODERN_JOIN || epoch == m->current.epoch) {
        return KERR_NONE;
    }
    const struct kmodern_current *now = &m->current;
    bool may = epoch < now->epoch && epoch == now->previous_epoch && owned;
    for (int32_t i = 0; may && i < owned->n; i++) {
        may = kmodern_partitions_find(now->assigned, &owned->of[i]) != NULL;
    }
    if (may) {
        return KERR_NONE;
    }
    return refuse(m->group, message, KERR_FENCED_MEMBER_EPOCH,
                  "The %s group member has a %s member epoch (%d) than the one known by the group "
                  "coordinator (%d). The member must abandon all its partitions and rejoin.",
                  kgroup_ops(m->group)->name, epoch > now->epoch ? "greater" : "smaller", epoch,
                  now->epoch);
}

int16_t kmodern_check_log(const struct kgroup *g, struct kmodern_member *m,
                          const struct kgroup_config *config)
{
    if (kwrites_may_begin(g->coord, g->part)) {
        return KERR_NONE;
    }
    if (m) {
        kmodern_renew_session(m, config);
    }
    return KERR_COORDINATOR_NOT_AVAILABLE;
}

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

static void next_epoch(struct kgroup *g)
{
    if (kmodern_ops(g)->next_epoch) {
        kmodern_ops(g)->next_epoch(g);
    } else {
        kmodern_refresh(g, true);
    }
}

void kmodern_on_members_left(struct kgroup *g)
{
    if (kmodern_ops(g)->downgrade && kmodern_ops(g)->downgrade(g)) {
        return;
    }
    next_epoch(g);
    if (!g->modern->members_n) {
        kmodern_put_assignment_epoch(g, g->modern->epoch, g->coord->frame.wall.ms);
    }
}

void kmodern_leave(struct kmodern_member *m, int32_t epoch)
{
    struct kgroup *g = m->group;
    if (epoch == KMODERN_LEAVE) {
        kgroup_log(g->coord, g, LOG_INFO, "%.*s leaves", SLICE_ARG(m->id.name));
        kmodern_remove(m);
        kmodern_on_members_left(g);
        return;
    }
    struct kmodern_current next = {
        .epoch = KMODERN_STATIC_LEAVE,
        .previous_epoch = m->current.previous_epoch,
        .state = m->current.state,
        .assigned =
            kmodern_partitions_join(g->coord, m->current.assigned, (struct kmodern_partitions){0})};
    for (int32_t i = 0; i < next.assigned.n; i++) {
        next.assigned.of[i].epoch = 0; // the successor may commit them in any epoch
    }
    kmodern_put_current(g, m->id.name, &next);
    ktimers_clear(&g->coord->frame.timers, &m->deadline);
}

static const struct kmodern_metadata *copy_metadata(const struct kmodern_member *m)
{
    struct arena *mem = &m->group->coord->frame.mem;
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
    return memcpy(arena_alloc(mem, sizeof(v)), &v, sizeof(v));
}

// The old member goes first, because Kafka's loader allows no second owner of a partition.
static struct kmodern_member *replace(struct kmodern_member *m, struct slice id, const void *record)
{
    struct kgroup *g = m->group;
    struct kgroup_coord *c = g->coord;
    const struct kmodern_partitions none = {0};
    struct kmodern_partitions target = kmodern_partitions_join(c, m->target, none);
    struct kmodern_current current = {
        .state = m->current.state,
        .assigned = kmodern_partitions_join(c, m->current.assigned, none),
        .revoking = kmodern_partitions_join(c, m->current.revoking, none)};
    keep_group(g);
    put_tombstones(m);
    kmodern_ops(g)->put(g, KMODERN_METADATA, id, record);
    kmodern_put_target(g, id, target);
    kmodern_put_current(g, id, &current);
    return kmodern_find(g, id);
}

struct kmodern_member *kmodern_take_over(struct kgroup *g, struct slice id, struct slice instance,
                                         const void *record)
{
    struct kmodern_member *old = kmodern_find_instance(g, instance), *m = kmodern_find(g, id);
    if (!old || old == m) {
        return m;
    }
    if (m) { // it has had another instance id, or none
        kmodern_remove(m);
        next_epoch(g);
    }
    kgroup_log(g->coord, g, LOG_INFO, "%.*s replaces the static member %.*s", SLICE_ARG(id),
               SLICE_ARG(instance));
    return replace(old, id, record ? record : copy_metadata(old));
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

bool kmodern_owns_any(const struct kmodern_partitions *owned, struct kmodern_partitions s)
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
    if (kmodern_ops(g)->is_exclusive && kmodern_owns_any(owned, next.revoking)) {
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

bool kmodern_advance(struct kmodern_member *m, const struct kmodern_current *next)
{
    const struct kmodern_current *now = &m->current;
    bool changed = !kmodern_partitions_equal(next->assigned, now->assigned);
    if (changed || next->epoch != now->epoch || next->state != now->state ||
        !kmodern_partitions_equal(next->revoking, now->revoking)) {
        kmodern_put_current(m->group, m->id.name, next);
        if (!kmodern_is_classic(m)) {
            watch_revocation(m);
        }
    }
    return changed;
}

bool kmodern_reconcile(struct kmodern_member *m, const struct kmodern_partitions *owned,
                       bool subscription_changed)
{
    const struct kmodern_current *now = &m->current;
    bool is_revoking = now->state == KMODERN_UNREVOKED && kmodern_owns_any(owned, now->revoking);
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
    return kmodern_advance(m, &next);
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
