// SPDX-License-Identifier: Apache-2.0
//
// The offsets of open transactions. They are in the log, and take effect with the commit marker
// unless a later commit has replaced them. Kafka: GroupMetadata.completePendingTxnOffsetCommit
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/offsets/offsets.h"

static size_t size_of(const struct ktxn_offset *o)
{
    return sizeof(*o) + o->key.n + o->value.n;
}

void ktxn_offset_add(struct kgroup_part *part, int64_t producer, uint64_t write, struct slice key,
                     struct slice value)
{
    struct ktxn_offset *o = mem_zalloc(sizeof(*o));
    o->producer = producer;
    o->write = write;
    o->key = ktext_keep(key);
    o->value = ktext_keep(value);
    TAILQ_INSERT_TAIL(&part->txn_offsets, o, link);
    part->txn_offsets_bytes += size_of(o);
}

void ktxn_offset_drop(struct kgroup_part *part, struct ktxn_offset *o)
{
    TAILQ_REMOVE(&part->txn_offsets, o, link);
    part->txn_offsets_bytes -= size_of(o);
    ktext_drop(&o->key);
    ktext_drop(&o->value);
    mem_free(o);
}

void ktxn_offsets_restore(struct kgroup_coord *c, struct kgroup_part *part)
{
    struct ktxn_offset *o, *next;
    for (o = TAILQ_FIRST(&part->txn_offsets); o; o = next) {
        next = TAILQ_NEXT(o, link);
        struct offset_commit_key k;
        struct offset_commit_value v;
        enum korigin origin;
        if (!krecords_decode_offset(c, o->key, o->value, &k, &v, &origin) ||
            kframe_partition(&c->frame, k.group) != part->index) {
            ktxn_offset_drop(part, o);
            continue;
        }
        struct kgroup *g = kgroup_find(c, k.group);
        koffset_make(c, g ? g : kgroup_make(c, k.group), k.topic, k.partition)->pending++;
    }
}

static void end(struct kgroup_coord *c, const struct ktxn_offset *open, bool commit)
{
    struct offset_commit_key k;
    struct offset_commit_value v;
    enum korigin origin;
    // it was encoded or decoded before
    must(krecords_decode_offset(c, open->key, open->value, &k, &v, &origin));
    struct kgroup *g = kgroup_find(c, k.group);
    struct koffset *o = g ? koffset_find(c, g, k.topic, k.partition) : NULL;
    if (o && o->born <= open->write) { // else it was deleted meanwhile
        koffset_settle(o, commit ? &v : NULL, origin, open->write);
    }
}

void ktxn_offsets_complete(struct kgroup_coord *c, int32_t partition, int64_t producer, bool commit)
{
    if (kframe_state(&c->frame, partition) != KFRAME_LOADED) {
        return; // a load finds the marker in the log
    }
    struct kgroup_part *part = &c->parts[partition];
    struct ktxn_offset *o, *next;
    for (o = TAILQ_FIRST(&part->txn_offsets); o; o = next) {
        next = TAILQ_NEXT(o, link);
        if (o->producer == producer) {
            end(c, o, commit);
            ktxn_offset_drop(part, o);
        }
    }
}
