// SPDX-License-Identifier: Apache-2.0
//
// Keeps __share_group_state short. The topic is not compacted, because a snapshot makes many
// records with another key redundant. Instead the coordinator deletes the front of the log, and
// renews the old snapshots of idle share partitions that would keep it from doing so.
#include "broker/coordination/share_state/coord.h"

static void delete_entry(struct kshare_coord *c, struct kshare_entry *e)
{
    kshare_entry_reset(c, e, NULL);
    kshare_coord_change(c, e);
}

void kshare_coord_on_topic_gone(struct kshare_coord *c, const struct kmsg_uuid *id)
{
    size_t at = 0;
    for (struct kshare_entry *e; (e = (struct kshare_entry *)knames_next(&c->entries, &at));) {
        if (e->exists && memcmp(&e->key.topic_id, id, sizeof(*id)) == 0 &&
            kframe_state(&c->frame, e->part->index) == KFRAME_LOADED) {
            delete_entry(c, e);
        }
    }
}

void kshare_coord_visit_topic(const struct kshare_coord *c, const struct kmsg_uuid *id,
                              void (*visit)(void *ctx, const struct share_state_key *key,
                                            int64_t start),
                              void *ctx)
{
    size_t at = 0;
    for (struct kshare_entry *e; (e = (struct kshare_entry *)knames_next(&c->entries, &at));) {
        if (e->exists && memcmp(&e->key.topic_id, id, sizeof(*id)) == 0 && e->start_offset >= 0 &&
            kframe_state(&c->frame, e->part->index) == KFRAME_LOADED) {
            visit(ctx, &e->key, e->start_offset);
        }
    }
}

// This broker may learn of a new topic after it has loaded the topic's state. So the topic must be
// missing twice.
static void look_for_topic(struct kshare_coord *c, struct kshare_entry *e)
{
    bool lacks_topic = e->exists && !c->set.has_topic(c->set.topics, &e->key.topic_id);
    if (lacks_topic && e->lacked_topic) {
        delete_entry(c, e);
    }
    e->lacked_topic = lacks_topic;
}

void kshare_coord_upkeep(struct kshare_coord *c, struct kshare_part *part)
{
    // The log is not synced. The snapshots that replace its front get one interval to reach the
    // disks, so that a power cut cannot take both.
    if (part->prunable > part->pruned) {
        struct kaction *a = kframe_act(&c->frame, KACTION_PRUNE);
        a->prune.partition = part->index;
        a->prune.before = part->pruned = part->prunable;
    }
    struct kshare_entry *e = TAILQ_FIRST(&part->entries);
    part->prunable = e ? e->needed_from : part->end;
    // New snapshots are worth writing if most records of the log would become redundant.
    bool renews = part->end - part->prunable > 2 * (int64_t)part->entries_n;
    TAILQ_FOREACH (e, &part->entries, link) {
        look_for_topic(c, e);
        if (renews && mono_add_ms(e->snapshot_at, c->set.cold_ms).ns <= c->frame.now.ns) {
            e->needs_snapshot = true;
            kshare_coord_change(c, e);
        }
    }
    kframe_set_timer(&c->frame, &part->upkeep, c->set.prune_ms);
}
