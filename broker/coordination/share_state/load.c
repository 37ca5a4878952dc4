// SPDX-License-Identifier: Apache-2.0
//
// Loads and unloads the partitions of __share_group_state. Kafka: ShareCoordinatorShard.replay
#include "base/mem.h"
#include "broker/coordination/share_state/coord.h"
#include "broker/coordination/share_state/wire.h"

// ---- records

static bool decode_value(struct kshare_coord *c, struct slice value, const struct kmsg_struct *type,
                         void *msg)
{
    struct kin in = kin_of(value);
    return kin_i16(&in) == 0 &&
           kframe_decode(&c->frame, &in, (struct kmsg_form){type, 0, true}, msg);
}

static bool take_snapshot(struct kshare_coord *c, struct kshare_entry *e, struct slice value)
{
    struct share_snapshot_value v;
    if (!decode_value(c, value, &kmsg_share_snapshot_value, &v)) {
        return false;
    }
    kshare_entry_reset(c, e,
                       &(struct kshare_state){.state_epoch = v.state_epoch,
                                              .leader_epoch = v.leader_epoch,
                                              .start_offset = v.start_offset,
                                              .complete_count = v.delivery_complete_count,
                                              .batches = v.state_batches,
                                              .batches_n = v.state_batches_n});
    e->snapshot_epoch = v.snapshot_epoch;
    e->created_ms = v.create_timestamp;
    e->updates = 0;
    return true;
}

// The front of the log may have updates whose snapshot is pruned. A later snapshot replaces them.
static bool take_update(struct kshare_coord *c, struct kshare_entry *e, struct slice value)
{
    struct share_update_value v;
    struct arena scratch = {0}; // a state may be far larger than each of its many updates
    if (!decode_value(c, value, &kmsg_share_update_value, &v)) {
        return false;
    }
    if (!e->exists) {
        kshare_entry_reset(c, e, &(struct kshare_state){.start_offset = -1});
    }
    e->start_offset = v.start_offset == -1 ? e->start_offset : v.start_offset;
    e->leader_epoch = v.leader_epoch == -1 ? e->leader_epoch : v.leader_epoch;
    e->fence = e->fence > e->leader_epoch ? e->fence : e->leader_epoch;
    e->complete_count = v.delivery_complete_count;
    e->updates += e->updates < INT32_MAX;
    struct kshare_batches given = kshare_batches_of(&scratch, v.state_batches, v.state_batches_n);
    kshare_entry_keep(c, &e->batches,
                      kshare_batches_merge(&scratch, e->batches, given, e->start_offset));
    arena_fini(&scratch);
    return true;
}

bool kshare_coord_take(void *coord, int32_t partition, const struct kbatch *b,
                       const struct krecord *r)
{
    struct kshare_coord *c = coord;
    struct kshare_part *part = &c->parts[partition];
    struct share_state_key key;
    struct kin in = kin_of(r->key);
    int16_t type = kin_i16(&in);
    if (type > KSHARE_RECORD_UPDATE || (b->attributes & KBATCH_CONTROL)) {
        return true; // Kafka skips the records of later releases, too
    }
    if (type < 0 ||
        !kframe_decode(&c->frame, &in, (struct kmsg_form){&kmsg_share_state_key, 0, false}, &key)) {
        return false;
    }
    struct slice name = kshare_state_key_fmt(&c->frame.mem, &key);
    if (!kframe_belongs(&c->frame, partition, name)) {
        return true; // the key has moved, because the topic got more partitions
    }
    int64_t offset = krecord_offset(b, r);
    part->end = offset > part->end ? offset : part->end;
    struct kshare_entry *e = kshare_entry_find(c, name);
    e = e ? e : kshare_entry_add(c, name, &key);
    bool is_snapshot = type == KSHARE_RECORD_SNAPSHOT, is_tombstone = is_snapshot && !r->value.p;
    bool is_valid = is_tombstone || (is_snapshot ? take_snapshot : take_update)(c, e, r->value);
    if (is_tombstone || !e->exists) {
        kshare_entry_drop(c, e);
    } else if (is_snapshot && is_valid) {
        kshare_entry_on_snapshot(c, e, part->end);
    }
    part->end += part->end < INT64_MAX;
    return is_valid;
}

// ---- partitions

void kshare_coord_begin_load(struct kshare_coord *c, const struct kcoord_event *ev)
{
    if (kframe_resize(&c->frame, ev)) {
        mem_free(c->parts);
        c->parts = mem_zalloc((size_t)ev->partitions * sizeof(*c->parts));
    }
    if (kframe_begin_load(&c->frame, ev->partition)) {
        struct kshare_part *part = &c->parts[ev->partition];
        *part = (struct kshare_part){.index = ev->partition,
                                     .flush = {.kind = KSHARE_TIMER_FLUSH, .owner = part},
                                     .upkeep = {.kind = KSHARE_TIMER_UPKEEP, .owner = part}};
        TAILQ_INIT(&part->entries);
        TAILQ_INIT(&part->changed);
        TAILQ_INIT(&part->sent);
    }
}

static void drop_entries(struct kshare_coord *c, struct kshare_part *part)
{
    while (!TAILQ_EMPTY(&part->entries)) {
        kshare_entry_drop(c, TAILQ_FIRST(&part->entries));
    }
}

void kshare_coord_end_load(struct kshare_coord *c, int32_t partition, int16_t error)
{
    if (kframe_state(&c->frame, partition) != KFRAME_LOADING) {
        return; // unloaded meanwhile
    }
    if (kframe_end_load(&c->frame, partition, error)) {
        kframe_set_timer(&c->frame, &c->parts[partition].upkeep, c->set.prune_ms);
    } else {
        drop_entries(c, &c->parts[partition]);
    }
    c->frame.other_hash = false; // this topic has only ever had Kafka's hash
}

void kshare_coord_unload(struct kshare_coord *c, int32_t partition)
{
    if (kframe_state(&c->frame, partition) == KFRAME_UNLOADED) {
        return;
    }
    struct kshare_part *part = &c->parts[partition];
    drop_entries(c, part);
    if (part->write) {
        part->write->part = NULL;
        part->write = NULL;
    }
    ktimers_clear(&c->frame.timers, &part->flush);
    ktimers_clear(&c->frame.timers, &part->upkeep);
    kframe_unload(&c->frame, partition);
}
