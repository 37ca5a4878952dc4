// SPDX-License-Identifier: Apache-2.0
//
// Changes of a group's type while it runs, and of a static member's identity. A classic group
// becomes a consumer group when the first member of the consumer protocol joins, and changes back
// when the last one has gone. The tombstones of the old type come before the records of the new
// one. Kafka: GroupMetadataManager.convertToConsumerGroup, convertToClassicGroup.
#include "broker/base/text.h"
#include "broker/coordination/group/consumer/consumer.h"
#include "broker/limits.h"

// Kafka's form: 16 random bytes in Base64 for URLs.
struct slice kconsumer_make_id(struct kgroup_coord *c)
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    enum { LENGTH = 22 };
    char *text = arena_alloc(&c->frame.mem, LENGTH);
    for (int i = 0; i < LENGTH; i++) {
        // Tools would take a leading '-' for an option. The last digit has only two bits.
        uint64_t digit = rng_below(&c->rng, i ? 64 : 62);
        text[i] = digits[i < LENGTH - 1 ? digit : digit & 0x30];
    }
    return slice_of(text, LENGTH);
}

// ---- from classic to consumer

// A classic member as it will be stored.
struct convert {
    const struct kmember *from;
    struct kmodern_classic classic;
    struct kmodern_metadata metadata;
    struct kembedded_partitions assigned, claimed;
};

// Returns why the member cannot be converted, or NULL.
static const char *read_member(const struct kmember *m, struct convert *to)
{
    struct kgroup_coord *c = m->group->coord;
    struct slice bytes = kmember_metadata(m), message;
    struct kembedded_subscription s;
    bool has_user_data;
    if (!kembedded_decode_subscription(c, bytes.n ? bytes : m->protocols[0].metadata, &s) ||
        !kembedded_decode_assignment(c, m->assignment, &to->assigned, &has_user_data)) {
        return "the embedded consumer protocol is malformed";
    }
    // librdkafka's leader copies the data of each sticky member's subscription into its assignment,
    // and no member reads it there.
    if (has_user_data && !slice_eq_str(m->group->protocol, "cooperative-sticky")) {
        return "an unsupported custom assignor is in use. Please refer to the documentation or "
               "switch to a default assignor before re-attempting the upgrade";
    }
    to->from = m;
    to->claimed = s.owned;
    to->classic = (struct kmodern_classic){m->session_timeout_ms, m->protocols, m->protocols_n};
    to->metadata = (struct kmodern_metadata){.instance_id = m->instance.name,
                                             .rack_id = s.rack,
                                             .client_id = m->client_id,
                                             .client_host = m->client_host,
                                             .subscribed_topic_names = s.topics,
                                             .subscribed_topic_names_n = s.topics_n,
                                             .subscribed_topic_regex = SLICE_LIT(""),
                                             .rebalance_timeout_ms = m->rebalance_timeout_ms,
                                             .classic_member_metadata = &to->classic};
    enum { PARTITION_BYTES = 36 }; // in a record, if each is of another topic
    size_t partitions = (size_t)to->assigned.known.n + (size_t)to->claimed.known.n;
    bool fits = !kmodern_admit(m->group, NULL, m->id.name, &to->metadata, &message) &&
                m->id.name.n + partitions * PARTITION_BYTES <= kwrites_record_max(m->group);
    return fits ? NULL : "a member is too large for the limits of the coordinator";
}

static const char *read_group(const struct kgroup *g, struct convert *all)
{
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    if (config.migration != KGROUP_MIGRATION_BOTH && config.migration != KGROUP_MIGRATION_UPGRADE) {
        return "online upgrade is disabled";
    }
    if (!slice_eq_str(g->protocol_type, "consumer")) {
        return "the group does not use the consumer embedded protocol";
    }
    if (g->members_n > config.consumer.members_max) {
        return "the group size exceeds the consumer group maximum size";
    }
    size_t topics = 0, unknown = 0, partitions = 0;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        const char *obstacle = read_member(m, all);
        if (obstacle) {
            return obstacle;
        }
        topics += (size_t)all->metadata.subscribed_topic_names_n;
        partitions += (size_t)all->assigned.known.n + (size_t)all->claimed.known.n;
        for (int32_t i = 0; i < all->metadata.subscribed_topic_names_n; i++) {
            unknown += !kcatalog_get(&g->coord->catalog, all->metadata.subscribed_topic_names[i]);
        }
        if (topics > KLIMIT_SUBSCRIBED_TOPICS || kmemory_check_targets(g, partitions / 2) ||
            (unknown && kmemory_check_members(g, unknown * sizeof(struct kcatalog_topic)))) {
            return "the group is too large for the limits of the coordinator";
        }
        all++;
    }
    return NULL;
}

// Only partitions of known topics can have owners in a consumer group. A member's claim of others
// may be as old as its last JoinGroup, so the group rebalances to renew it.
static bool awaits_topics(struct kgroup *g, const struct convert *all)
{
    bool is_assigned = false, is_claimed = false;
    for (int32_t i = 0; i < g->members_n; i++) {
        is_assigned = is_assigned || all[i].assigned.has_unknown;
        is_claimed = is_claimed || all[i].claimed.has_unknown;
    }
    if (is_claimed && !is_assigned && g->state == KGROUP_STABLE) {
        kgroup_rebalance(g->coord, g, "a member may still own partitions of a deleted topic");
    }
    return is_assigned || is_claimed;
}

// Adds those partitions to what the member owns that have no owner yet.
static void give(struct kgroup *g, struct slice id, struct kmodern_partitions s)
{
    const struct kmodern_member *m = kmodern_find(g, id);
    int32_t epoch = g->modern->epoch;
    struct kmodern_partitions unowned = kmodern_partitions_make(g->coord, s.n);
    for (int32_t i = 0; i < s.n; i++) {
        if (!kmodern_owners(g, &s.of[i])) {
            unowned.of[unowned.n++] =
                (struct kmodern_partition){s.of[i].topic, s.of[i].index, epoch};
        }
    }
    if (unowned.n || !m->has_current) {
        struct kmodern_current next = {
            .epoch = epoch,
            .previous_epoch = epoch,
            .assigned = kmodern_partitions_join(g->coord, m->current.assigned, unowned)};
        kmodern_put_current(g, id, &next);
    }
}

// Whether the leader has assigned all partitions. It may not know of new ones yet, and a
// cooperative assignor leaves those that move to its next round.
static bool is_complete(const struct kgroup *g, const struct convert *all)
{
    struct kcatalog_list topics = kmodern_topics(g);
    int64_t unassigned = 0;
    for (int32_t i = 0; i < topics.n; i++) {
        unassigned += topics.of[i]->partitions;
    }
    for (int32_t i = 0; i < g->members_n; i++) {
        unassigned -= all[i].assigned.known.n;
    }
    return g->state == KGROUP_STABLE && !unassigned;
}

// During a rebalance, a cooperative member still owns partitions that are in no assignment. It has
// named them in its subscription. Kafka would give them to another member at once.
const char *kconsumer_upgrade(struct kgroup *g, bool *may_retry)
{
    struct kgroup_coord *c = g->coord;
    int32_t n = g->members_n, epoch = g->generation > 0 ? g->generation : 1;
    struct convert *all = arena_alloc(&c->frame.mem, (size_t)n * sizeof(*all));
    const char *obstacle = read_group(g, all);
    *may_retry = !obstacle && awaits_topics(g, all);
    if (obstacle || *may_retry) {
        return obstacle ? obstacle
                        : "a member owns partitions of a topic that is unknown or has no id";
    }
    kgroup_log(c, g, LOG_INFO, "it becomes a consumer group with its %d classic members", n);
    kclassic_put_record(g, NULL);
    for (int32_t i = 0; i < n; i++) {
        kmodern_put_metadata(g, KGROUP_CONSUMER, all[i].from->id.name, &all[i].metadata);
    }
    // Without a hash the group gets a new epoch, even if the new member replaces a static one.
    kmodern_put_epoch(g, epoch, is_complete(g, all) ? kmodern_topics_hash(g) : 0);
    for (int32_t i = 0; i < n; i++) {
        kmodern_put_target(g, all[i].from->id.name, all[i].assigned.known);
    }
    kmodern_put_assignment_epoch(g, epoch, 0);
    for (int32_t i = 0; i < n; i++) {
        give(g, all[i].from->id.name, all[i].assigned.known);
    }
    for (int32_t i = 0; i < n; i++) {
        give(g, all[i].from->id.name, all[i].claimed.known);
    }
    kclassic_reset(g, KERR_REBALANCE_IN_PROGRESS);
    kmodern_start(g);
    return NULL;
}

// ---- from consumer to classic

bool kconsumer_is_off(const struct kgroup *g)
{
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    return !kconsumer_is_on(g->coord, &config);
}

static bool may_downgrade(const struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    const struct kmodern_member *first = TAILQ_FIRST(&s->members);
    if (!first || s->classic_n != s->members_n || s->members_n > g->coord->set.members_max) {
        return false;
    }
    enum kgroup_migration policy = kgroup_config(g->coord, g->id.name).migration;
    return (policy == KGROUP_MIGRATION_BOTH || policy == KGROUP_MIGRATION_DOWNGRADE ||
            kconsumer_is_off(g)) &&
           ksupports_any(&s->supports, s->members_n, first->protocols, first->protocols_n);
}

static void add_classic(struct kgroup *g, const struct kmodern_member *from)
{
    struct kgroup_coord *c = g->coord;
    struct kmember *m = kmember_new(c, g, from->id.name, from->instance.name);
    m->client_id = ktext_keep(from->metadata.client_id);
    m->client_host = ktext_keep(from->metadata.client_host);
    m->session_timeout_ms = from->session_timeout_ms;
    m->rebalance_timeout_ms = from->metadata.rebalance_timeout_ms;
    struct kmodern_partitions owned =
        kmodern_partitions_join(c, from->current.assigned, from->current.revoking);
    m->assignment = ktext_keep(kembedded_encode_assignment(c, owned, from->protocols[0].metadata));
    kmember_set_protocols(c, m, from->protocols, from->protocols_n);
    kmember_renew_session(c, m);
}

static size_t record_size(const struct kgroup *g)
{
    enum { MEMBER_BYTES = 32 };
    size_t bytes = g->protocol.n + g->leader->id.name.n;
    const struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        bytes += MEMBER_BYTES + m->id.name.n + m->instance.name.n + m->client_id.n +
                 m->client_host.n + kmember_metadata(m).n + m->assignment.n;
    }
    return bytes;
}

// The group always rebalances, because no member knows that it leads, and only a leader notices
// new partitions. Its record names no leader, so that it also rebalances after a load.
bool kconsumer_downgrade(struct kgroup *g)
{
    struct kgroup_coord *c = g->coord;
    if (!kgroup_members(g) && kconsumer_is_off(g)) {
        kmodern_become_classic(g);
        return true;
    }
    if (!may_downgrade(g)) {
        return false;
    }
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        add_classic(g, m);
    }
    ktext_set(&g->protocol, kgroup_select_protocol(g));
    if (record_size(g) > kwrites_record_max(g)) {
        kclassic_reset(g, KERR_NONE);
        return false;
    }
    kgroup_log(c, g, LOG_INFO, "it becomes a classic group with its %d members", g->members_n);
    g->generation = g->modern->epoch > 0 ? g->modern->epoch : 1;
    g->state = KGROUP_STABLE;
    kmodern_become_classic(g);
    kgroup_rebalance(c, g, "the last member of the consumer protocol has gone");
    return true;
}
