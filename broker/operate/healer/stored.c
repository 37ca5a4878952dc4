// SPDX-License-Identifier: Apache-2.0
//
// The healer's state in the metadata, as the settings of one entity:
//
//   broker/4       = slow 1 8412 0       the role, strikes, process and position of kheal_record
//   move/orders/7  = 1,2,6               the replicas to which the planner is moving orders-7
//
// What cannot be read counts as missing, and is removed.
#include <stdio.h>

#include "base/slice_text.h"
#include "broker/operate/healer/round.h"
#include "broker/outbound/changes/admin.h"

static const char *const roles[KHEAL_ROLES] = {
    [KHEAL_UNKNOWN] = "",        [KHEAL_SERVING] = "serving", [KHEAL_FILLING] = "filling",
    [KHEAL_VACATED] = "vacated", [KHEAL_DRAINED] = "drained", [KHEAL_SLOW] = "slow"};

static const struct kentity *entity_of(const struct kmetadata *meta)
{
    return kentities_get(&meta->entities, SLICE_LIT(KHEALING_ENTITY));
}

// ---- reading

struct kheal_record khealer_stored_record(const struct kmetadata *meta, int32_t id)
{
    char key[32];
    snprintf(key, sizeof(key), "broker/%d", id);
    struct slice rest = kentity_value(entity_of(meta), key), name = slice_cut(&rest, ' ');
    struct kheal_record to = {.role = KHEAL_ROLES - 1};
    while (to.role != KHEAL_UNKNOWN && !slice_eq_str(name, roles[to.role])) {
        to.role--;
    }
    to.strikes = (int32_t)slice_number_or(slice_cut(&rest, ' '), INT16_MAX, 0);
    to.process = slice_number_or(slice_cut(&rest, ' '), INT64_MAX, 0);
    to.position = slice_number_or(slice_cut(&rest, ' '), INT64_MAX, 0);
    return to;
}

bool khealer_stored_moves(const struct kmetadata *meta, khealer_move_taker *take, void *owner)
{
    const struct kentity *e = entity_of(meta);
    struct arena mem = {0};
    bool goes_on = true;
    for (int32_t i = 0; e && i < e->image->settings_n && goes_on; i++) {
        struct slice key = e->image->settings[i].key, list = e->image->settings[i].value;
        if (!slice_eq_str(slice_cut(&key, '/'), "move")) {
            continue;
        }
        struct slice topic = slice_cut(&key, '/');
        int32_t *ids = arena_alloc(&mem, list.n * sizeof(*ids)), n = 0;
        while (list.n) {
            ids[n++] = (int32_t)slice_number_or(slice_cut(&list, ','), INT32_MAX, -1);
        }
        goes_on = !n || take(owner, topic, (int32_t)slice_number_or(key, INT32_MAX, -1), ids, n);
    }
    arena_fini(&mem);
    return goes_on;
}

bool khealer_is_stored_move(const struct kmetadata *meta, const struct kcluster_topic *t,
                            int32_t index)
{
    char key[KTOPIC_NAME_MAX + 32];
    snprintf(key, sizeof(key), "move/%.*s/%d", SLICE_ARG(t->name), index);
    struct slice rest = kentity_value(entity_of(meta), key);
    const struct kcluster_partition *p = &t->partitions[index];
    bool is = rest.p != NULL;
    for (int32_t k = 0; k < p->replicas_n && is; k++) {
        is = kcluster_ids_have(p->removing, p->removing_n, p->replicas[k]) ||
             slice_number_or(slice_cut(&rest, ','), INT32_MAX, -1) == p->replicas[k];
    }
    return is && !rest.n;
}

// ---- writing

static struct kcluster_setting encode_record(struct arena *mem, const struct kheal_broker *b)
{
    const struct kheal_record *x = &b->record;
    return (struct kcluster_setting){
        slice_str(arena_fmt(mem, "broker/%d", b->id)),
        slice_str(arena_fmt(mem, "%s %d %lld %lld", roles[x->role], x->strikes,
                            (long long)x->process, (long long)x->position))};
}

static struct kcluster_setting encode_move(struct arena *mem, const struct khealer_round *r,
                                           int32_t partition)
{
    const struct kheal_partition *x = &r->cluster.partitions[partition];
    const struct khealer_place *at = &r->places[partition];
    return (struct kcluster_setting){
        slice_str(arena_fmt(mem, "move/%.*s/%d", SLICE_ARG(at->topic), at->partition)),
        slice_str(khealer_fmt_brokers(mem, &r->cluster, x->target, x->target_n))};
}

struct kcluster_change *khealer_store(struct khealer_round *r)
{
    const struct kheal_cluster *c = &r->cluster;
    struct kreplicas *rm = r->healer->rm;
    const struct kentity *e = entity_of(rm->meta);
    struct kcluster_change *change =
        kchange_message(rm->admin, KCLUSTER_CONFIGURE_ENTITY, SLICE_LIT(KHEALING_ENTITY));
    int32_t old_n = e ? e->image->settings_n : 0, n = old_n, most = old_n + c->brokers_n;
    for (int32_t i = 0; i < c->partitions_n; i++) {
        most += c->partitions[i].target != NULL;
    }
    // A later setting overrides an earlier one, so the change first removes all.
    struct kcluster_setting *all = arena_alloc(&change->mem, (size_t)most * sizeof(*all));
    for (int32_t i = 0; i < old_n; i++) {
        all[i] = (struct kcluster_setting){arena_copy(&change->mem, e->image->settings[i].key),
                                           SLICE_NULL};
    }
    for (int32_t b = 0; b < c->brokers_n; b++) {
        if (c->brokers[b].record.role != KHEAL_UNKNOWN) {
            all[n++] = encode_record(&change->mem, &c->brokers[b]);
        }
    }
    for (int32_t i = 0; i < c->partitions_n; i++) {
        if (c->partitions[i].target) {
            all[n++] = encode_move(&change->mem, r, i);
        }
    }
    bool is_same = n == 2 * old_n;
    for (int32_t i = old_n; i < n && is_same; i++) {
        is_same = slice_eq(kentity_value(e, (const char *)all[i].key.p), all[i].value);
    }
    change->topic.settings = all;
    change->topic.settings_n = n;
    if (is_same) {
        kcluster_change_free(&change);
    }
    return change;
}
