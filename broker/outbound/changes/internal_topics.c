// SPDX-License-Identifier: Apache-2.0
#include "broker/config/remote.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/changes/admin.h"

enum { OFFSETS, TRANSACTIONS, SHARES, SEGMENTS };

static const struct {
    const char *name, *key; // the setting of its replication factor
} topics[KINTERNAL_TOPICS] = {
    [OFFSETS] = {KGROUPS_TOPIC, "offsets.topic.replication.factor"},
    [TRANSACTIONS] = {KTXNS_TOPIC, "transaction.state.log.replication.factor"},
    [SHARES] = {KSHARES_TOPIC, "share.coordinator.state.topic.replication.factor"},
    [SEGMENTS] = {KREMOTE_LIST_TOPIC, NULL},
};

bool kinternal_topic_is(const struct kadmin *admin, struct slice name)
{
    return ktopic_name_is_internal(name) ||
           (admin->set->remote && kremote_settings_is_list(admin->set, name));
}

static int index_of(const struct kadmin *admin, struct slice name)
{
    must(kinternal_topic_is(admin, name));
    int which = 0;
    while (!slice_eq_str(name, topics[which].name)) {
        which++;
    }
    return which;
}

static const char *key_of(const struct ksettings *set, int which)
{
    return which == SEGMENTS ? set->remote->topic_replicas_key : topics[which].key;
}

static struct ktopic_shape wanted_shape(const struct ksettings *set, int which)
{
    if (which == SEGMENTS) {
        return (struct ktopic_shape){set->remote->topic_partitions, set->remote->topic_replicas};
    }
    const struct ktopic_shape shapes[KINTERNAL_TOPICS] = {
        [OFFSETS] = {set->offsets_partitions, set->offsets_replicas},
        [TRANSACTIONS] = {set->txn_partitions, set->txn_replicas},
        [SHARES] = {set->share_state_partitions, set->share_state_replicas}};
    return shapes[which];
}

// Whether the number of replicas follows the number of brokers.
static bool adapts(const struct kadmin *admin, int which)
{
    return !ksettings_is_given(admin->set, key_of(admin->set, which)) &&
           krules_of(admin->meta)->adapts_internal_topics;
}

// ---- creation

static int64_t segments_min_isr(const struct ksettings *set)
{
    return set->remote ? set->remote->topic_min_isr : 1;
}

// Members that are down count, unless the topic could then take no records until they return.
static int32_t usable_brokers(const struct kadmin *admin, int which)
{
    const int64_t min_insync[KINTERNAL_TOPICS] = {[OFFSETS] = admin->set->topic.min_insync_replicas,
                                                  [TRANSACTIONS] = admin->set->txn_min_insync,
                                                  [SHARES] = admin->set->share_state_min_insync,
                                                  [SEGMENTS] = segments_min_isr(admin->set)};
    int32_t running = admin->meta->brokers->brokers_n;
    return running < min_insync[which] ? running : kplacement_count(admin).members;
}

struct ktopic_shape kinternal_topic_shape(const struct kadmin *admin, struct slice name)
{
    int which = index_of(admin, name);
    struct ktopic_shape shape = wanted_shape(admin->set, which);
    if (adapts(admin, which)) { // but not fewer than other topics get
        int64_t brokers = usable_brokers(admin, which);
        int64_t most =
            brokers > admin->set->replication_factor ? brokers : admin->set->replication_factor;
        shape.replicas = shape.replicas < most ? shape.replicas : most;
    }
    return shape;
}

static struct slice number(struct kcluster_change *change, int64_t n)
{
    return slice_str(arena_fmt(&change->mem, "%lld", (long long)n));
}

void kinternal_topic_configure(const struct kadmin *admin, struct kcluster_change *change)
{
    const struct ksettings *set = admin->set;
    const struct kcluster_setting of_offsets[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
        {SLICE_LIT("compression.type"), SLICE_LIT("producer")},
        {SLICE_LIT("segment.bytes"), number(change, set->offsets_segment_bytes)}};
    const struct kcluster_setting of_txns[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("compact")},
        {SLICE_LIT("compression.type"), SLICE_LIT("uncompressed")},
        {SLICE_LIT("min.insync.replicas"), number(change, set->txn_min_insync)},
        {SLICE_LIT("segment.bytes"), number(change, set->txn_segment_bytes)},
        {SLICE_LIT("unclean.leader.election.enable"), SLICE_LIT("false")}};
    // Only the coordinator may delete its records. Kafka forgets retention.bytes.
    const struct kcluster_setting of_shares[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("delete")},
        {SLICE_LIT("compression.type"), SLICE_LIT("producer")},
        {SLICE_LIT("min.insync.replicas"), number(change, set->share_state_min_insync)},
        {SLICE_LIT("retention.bytes"), SLICE_LIT("-1")},
        {SLICE_LIT("retention.ms"), SLICE_LIT("-1")},
        {SLICE_LIT("segment.bytes"), number(change, set->share_state_segment_bytes)}};
    // Kafka forgets retention.bytes here, too, and leaves unclean elections to the default.
    const struct kcluster_setting of_segments[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("delete")},
        {SLICE_LIT("min.insync.replicas"), number(change, segments_min_isr(set))},
        {SLICE_LIT("remote.storage.enable"), SLICE_LIT("false")},
        {SLICE_LIT("retention.bytes"), SLICE_LIT("-1")},
        {SLICE_LIT("retention.ms"), SLICE_LIT("-1")},
        {SLICE_LIT("unclean.leader.election.enable"), SLICE_LIT("false")}};
    const struct slice all[KINTERNAL_TOPICS] = {
        [OFFSETS] = slice_of(of_offsets, sizeof(of_offsets)),
        [TRANSACTIONS] = slice_of(of_txns, sizeof(of_txns)),
        [SHARES] = slice_of(of_shares, sizeof(of_shares)),
        [SEGMENTS] = slice_of(of_segments, sizeof(of_segments))};
    size_t i = (size_t)index_of(admin, change->topic.name);
    must(i < KINTERNAL_TOPICS);
    struct slice chosen = all[i];
    change->topic.settings = memcpy(arena_alloc(&change->mem, chosen.n), chosen.p, chosen.n);
    change->topic.settings_n = (int32_t)(chosen.n / sizeof(*of_txns));
}

// ---- more replicas

// Somebody who is reassigning a partition has decided about its replicas.
static bool lacks_replicas(const struct kcluster_partition *p, int32_t wanted)
{
    return p->replicas_n < wanted && !p->adding_n && !p->removing_n;
}

// Returns the replicas of `fresh`, which spreads leaders and racks as for a new topic. A present
// replica that `fresh` lacks takes the place of the last new replica.
static int32_t *with_present(struct arena *mem, const struct kcluster_partition *fresh,
                             const struct kcluster_partition *present)
{
    int32_t *ids = kcluster_ids_copy(mem, fresh->replicas, fresh->replicas_n);
    int32_t last = fresh->replicas_n - 1;
    for (int32_t i = 0; i < present->replicas_n; i++) {
        if (!kcluster_ids_have(ids, fresh->replicas_n, present->replicas[i])) {
            while (kcluster_ids_have(present->replicas, present->replicas_n, ids[last])) {
                last--;
            }
            ids[last] = present->replicas[i];
        }
    }
    return ids;
}

static void on_result(void *owner, const struct kcluster_update *n)
{
    struct kinternal_check *c = owner;
    c->brokers = n->error ? 0 : c->brokers; // the next update leads to a retry
}

static void add_replicas(struct kadmin *admin, struct kinternal_check *c,
                         const struct kcluster_topic *t, int32_t wanted)
{
    struct kcluster_change *change = kchange_message(admin, KCLUSTER_REASSIGN, t->name);
    const struct kcluster_partition *fresh =
        kplacement_assign(admin, change, t->partitions_n, wanted);
    for (int32_t i = 0; i < t->partitions_n; i++) {
        if (lacks_replicas(&t->partitions[i], wanted)) {
            struct kcluster_target *target = kcluster_change_add_target(change, t->name, i);
            target->replicas = with_present(&change->mem, &fresh[i], &t->partitions[i]);
            target->replicas_n = wanted;
        }
    }
    kchange_await(admin, &c->reassignment, change, on_result, c);
    kchange_send(admin, change);
}

// The settings of Kafka's brokers are not known, and they may call for few replicas.
static bool are_all_ours(const struct kadmin *admin)
{
    for (int32_t i = 0; i < admin->meta->brokers->brokers_n; i++) {
        if (!admin->meta->brokers->brokers[i].is_reeve) {
            return false;
        }
    }
    return true;
}

static void check_replicas(struct kadmin *admin, int which, const struct kcluster_topic *t)
{
    int32_t wanted = (int32_t)wanted_shape(admin->set, which).replicas,
            brokers = admin->meta->brokers->brokers_n, fewest = wanted;
    for (int32_t i = 0; i < t->partitions_n; i++) {
        if (lacks_replicas(&t->partitions[i], fewest)) {
            fewest = t->partitions[i].replicas_n;
        }
    }
    if (fewest == wanted || fewest >= brokers) {
        return;
    }
    bool adds = adapts(admin, which) && are_all_ours(admin);
    if (adds && brokers >= wanted) {
        log_info(&admin->env->log, "%s has a replication factor of %d; raising it to %d",
                 topics[which].name, fewest, wanted);
        add_replicas(admin, &admin->internal[which], t, wanted);
    } else {
        log_warn(&admin->env->log, "%s has a replication factor of %d, and %s is %d; %s",
                 topics[which].name, fewest, key_of(admin->set, which), wanted,
                 adds ? "it gets more replicas when so many brokers run"
                      : "add replicas with `reeve kafka topic replicas`");
    }
}

// Only a broker that joins leads to a check. So an operator can move the replicas away from a
// broker that is to leave.
void kinternal_topics_check(struct kadmin *admin)
{
    bool is_serving = admin->meta->ready && !kloop_is_stopping(admin->loop);
    for (int which = 0; is_serving && which < KINTERNAL_TOPICS; which++) {
        struct kinternal_check *c = &admin->internal[which];
        const struct ktopic *t = ktopics_get(&admin->meta->topics, slice_str(topics[which].name));
        if (!t || !t->image->partitions_n || t->image->deleting ||
            !kinternal_topic_is(admin, t->image->name)) {
            c->brokers = 0;
        } else if (t->image->partitions[0].leader == admin->meta->self.id &&
                   !c->reassignment.is_open) {
            if (admin->meta->brokers->brokers_n > c->brokers) {
                check_replicas(admin, which, t->image);
            }
            c->brokers = admin->meta->brokers->brokers_n;
        }
    }
}
