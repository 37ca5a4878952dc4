// SPDX-License-Identifier: Apache-2.0
//
// Offsets that a transaction commits. They are in the log, and count when its marker comes, unless
// a later commit has overtaken them. Java: GroupMetadata.completePendingTxnOffsetCommit
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/group/coord.h"

static size_t size_of(const struct kopen *o)
{
    return sizeof(*o) + o->key.n + o->value.n;
}

void kopen_keep(struct kgroup_part *part, int64_t producer, uint64_t write, struct slice key,
                struct slice value)
{
    struct kopen *o = mem_zalloc(sizeof(*o));
    o->producer = producer;
    o->write = write;
    o->key = ktext_keep(key);
    o->value = ktext_keep(value);
    TAILQ_INSERT_TAIL(&part->open, o, link);
    part->open_bytes += size_of(o);
}

void kopen_drop(struct kgroup_part *part, struct kopen *o)
{
    TAILQ_REMOVE(&part->open, o, link);
    part->open_bytes -= size_of(o);
    ktext_drop(&o->key);
    ktext_drop(&o->value);
    mem_free(o);
}

void kopen_count(struct kgroup_coord *c, struct kgroup_part *part)
{
    struct kopen *o, *next;
    for (o = TAILQ_FIRST(&part->open); o; o = next) {
        next = TAILQ_NEXT(o, link);
        struct offset_commit_key k;
        struct offset_commit_value v;
        if (!kload_decode_offset(c, o->key, o->value, &k, &v) ||
            kframe_partition(&c->frame, k.group) != part->index) {
            kopen_drop(part, o);
            continue;
        }
        struct kgroup *g = kcoord_find(c, k.group);
        koffset_make(c, g ? g : kgroup_make(c, k.group), k.topic, k.partition)->pending++;
    }
}

static void end(struct kgroup_coord *c, const struct kopen *open, bool commit)
{
    struct offset_commit_key k;
    struct offset_commit_value v;
    must(kload_decode_offset(c, open->key, open->value, &k, &v)); // it was written here, or read
    struct kgroup *g = kcoord_find(c, k.group);
    struct koffset *o = g ? koffset_find(c, g, k.topic, k.partition) : NULL;
    if (!o || o->born > open->write) {
        return; // deleted meanwhile
    }
    o->pending--;
    if (commit && open->write >= o->write) {
        koffset_set(o, &v, open->write);
    } else if (!o->known && !o->pending) {
        koffset_drop(c, g, o);
    }
}

void kopen_end(struct kgroup_coord *c, int32_t partition, int64_t producer, bool commit)
{
    if (kframe_state(&c->frame, partition) != KFRAME_LOADED) {
        return; // its log has the marker for whoever reads it
    }
    struct kgroup_part *part = &c->parts[partition];
    struct kopen *o, *next;
    for (o = TAILQ_FIRST(&part->open); o; o = next) {
        next = TAILQ_NEXT(o, link);
        if (o->producer == producer) {
            end(c, o, commit);
            kopen_drop(part, o);
        }
    }
}
