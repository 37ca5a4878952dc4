// SPDX-License-Identifier: Apache-2.0
//
// Loads and unloads the partitions of __consumer_offsets. Kafka:
// GroupMetadataManager.doLoadGroupsAndOffsets
//
// The last record of a key wins. A classic group's record is decoded only at the end, because a log
// that has not been compacted has many of them. The records of a transaction take effect with its
// marker, unless a later record has replaced them.
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"

enum { MARKER_COMMIT = 1 };

// ---- one record

// `at` is the record's offset in the log.
static bool take_offset(struct kgroup_coord *c, int32_t partition, struct kin *key, int16_t version,
                        struct slice value, int64_t at)
{
    struct offset_commit_key k;
    struct offset_commit_value v;
    if (!krecords_decode(c, key, version, &kmsg_offset_commit_key, &k)) {
        return false;
    }
    struct kgroup *g = kgroup_of_record(c, partition, k.group);
    struct koffset *o = g ? koffset_find(c, g, k.topic, k.partition) : NULL;
    if (!g || (o && o->write > (uint64_t)at)) {
        return true; // a later commit has replaced the transaction's offset
    }
    if (!value.p) {
        if (o) {
            koffset_drop(c, g, o);
        }
        return true;
    }
    struct kin in = kin_of(value);
    int16_t value_version = kin_i16(&in);
    if (!krecords_decode(c, &in, value_version, &kmsg_offset_commit_value, &v)) {
        return false;
    }
    koffset_set(o ? o : koffset_make(c, g, k.topic, k.partition), &v, krecords_get_origin(&in),
                (uint64_t)at);
    return true;
}

static bool take_record(struct kgroup_coord *c, int32_t partition, struct slice key,
                        struct slice value, int64_t at)
{
    struct kin in = kin_of(key);
    int16_t version = kin_i16(&in);
    if (in.err || version < 0) {
        return false;
    }
    if (version <= KRECORDS_KEY_OFFSET) {
        return take_offset(c, partition, &in, version, value, at);
    }
    if (version > KRECORDS_KEY_GROUP) {
        return kmodern_replay(c, partition, version, &in, value);
    }
    struct group_metadata_key k;
    if (!krecords_decode(c, &in, version, &kmsg_group_metadata_key, &k)) {
        return false;
    }
    struct kgroup *g = kgroup_of_record(c, partition, k.group);
    if (g && g->modern) {
        g->modern->is_replaced = true; // by an earlier release, which writes no tombstones for it
    }
    if (g) {
        ktext_set(&g->record, value);
    }
    return true;
}

// ---- transactions

static void end_txn(struct kgroup_coord *c, int32_t partition, const struct kbatch *b,
                    const struct krecord *marker)
{
    struct kin key = kin_of(marker->key);
    kin_i16(&key); // version
    bool commit = kin_i16(&key) == MARKER_COMMIT && !key.err;
    struct kgroup_part *part = &c->parts[partition];
    struct ktxn_offset *o, *next;
    for (o = TAILQ_FIRST(&part->txn_offsets); o; o = next) {
        next = TAILQ_NEXT(o, link);
        if (o->producer == b->producer_id) {
            if (commit && !take_record(c, partition, o->key, o->value, (int64_t)o->write)) {
                kframe_skip(&c->frame, partition, (int64_t)o->write);
            }
            ktxn_offset_drop(part, o);
        }
    }
}

bool kload_take(void *coord, int32_t partition, const struct kbatch *b, const struct krecord *r)
{
    struct kgroup_coord *c = coord;
    int64_t at = krecord_offset(b, r);
    c->parts[partition].load_end = at < INT64_MAX ? at + 1 : at;
    if (b->attributes & KBATCH_CONTROL) {
        end_txn(c, partition, b, r);
    } else if (b->attributes & KBATCH_TRANSACTIONAL) {
        ktxn_offset_add(&c->parts[partition], b->producer_id, (uint64_t)at, r->key, r->value);
    } else {
        return take_record(c, partition, r->key, r->value, at);
    }
    return true;
}

// ---- groups

static void start(struct kgroup_coord *c, struct kgroup *g)
{
    struct kmember *m;
    TAILQ_FOREACH (m, &g->members, link) {
        kmember_renew_session(c, m);
    }
    if (g->members_n > c->set.members_max) {
        kgroup_rebalance(c, g, "it has more members than group.max.size");
    } else if (g->lacks_leader) {
        kgroup_rebalance(c, g, "it was a consumer group until its last record");
    } else if (g->modern) {
        kmodern_start(g);
    } else if (g->leftovers.n && !g->has_record && !g->offsets.n && kwrites_may_begin(c, g->part)) {
        // With offsets it has to wait, because Kafka serves none of a group that it has removed.
        kclassic_put_record(g, NULL);
    }
    kgroup_touch(c, g); // there may be only tombstones of it
}

// ---- partitions

static void drop_groups(struct kgroup_coord *c, struct kgroup_part *part)
{
    while (!TAILQ_EMPTY(&part->groups)) {
        kgroup_drop(c, TAILQ_FIRST(&part->groups));
    }
    while (!TAILQ_EMPTY(&part->txn_offsets)) {
        ktxn_offset_drop(part, TAILQ_FIRST(&part->txn_offsets));
    }
    kwrites_cancel(c, part);
}

void kload_begin(struct kgroup_coord *c, const struct kcoord_event *ev)
{
    int32_t partitions = ev->partitions;
    if (kframe_resize(&c->frame, ev)) {
        c->parts = mem_realloc(c->parts, (size_t)partitions * sizeof(*c->parts));
        for (int32_t i = 0; i < partitions; i++) {
            c->parts[i] = (struct kgroup_part){.index = i};
            TAILQ_INIT(&c->parts[i].groups);
            TAILQ_INIT(&c->parts[i].txn_offsets);
            TAILQ_INIT(&c->parts[i].queue);
        }
        c->expiry_next = 0;
        kframe_set_timer(&c->frame, &c->expiry, c->set.retention_check_ms / partitions + 1);
    }
    if (kframe_begin_load(&c->frame, ev->partition)) {
        c->parts[ev->partition].load_end = 0;
    }
}

void kload_end(struct kgroup_coord *c, int32_t partition, int16_t error)
{
    if (kframe_state(&c->frame, partition) != KFRAME_LOADING) {
        return; // unloaded meanwhile
    }
    struct kgroup_part *part = &c->parts[partition];
    struct kgroup *g;
    TAILQ_FOREACH (g, &part->groups, link) {
        if (g->modern && g->modern->is_replaced) {
            kmodern_retire(g);
        }
        if (!error && !c->frame.parts[partition].failure && g->record.p &&
            !kclassic_restore(c, g)) {
            kframe_skip(&c->frame, partition, -1); // it keeps its offsets, and its members rejoin
        }
        ktext_drop(&g->record);
    }
    if (!kframe_end_load(&c->frame, partition, error)) {
        drop_groups(c, part);
        return;
    }
    if (c->frame.last_id < (uint64_t)part->load_end) {
        c->frame.last_id = (uint64_t)part->load_end; // later writes must have higher numbers
    }
    ktxn_offsets_restore(c, part);
    TAILQ_FOREACH (g, &part->groups, link) {
        start(c, g);
    }
    kmodern_downgrade_if_off(c, partition);
}

void kload_unload(struct kgroup_coord *c, int32_t partition)
{
    if (kframe_state(&c->frame, partition) == KFRAME_UNLOADED) {
        return;
    }
    drop_groups(c, &c->parts[partition]);
    kframe_unload(&c->frame, partition);
    if (!c->frame.parts_used) {
        ktimers_clear(&c->frame.timers, &c->expiry);
    }
}
