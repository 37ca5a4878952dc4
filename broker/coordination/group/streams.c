// SPDX-License-Identifier: Apache-2.0
//
// The records of Kafka's streams groups in a partition that Kafka has written. There are no such
// groups here, so only their offsets are served, as those of a classic group.
//
// The other records need tombstones when the group ends or changes its type. Otherwise Kafka's
// loader finds a consumer group or share group behind a streams group of the same id, and fails for
// the whole partition. So a load collects their keys, which become the group's leftovers. Kafka:
// StreamsGroup.createGroupTombstoneRecords
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"

// In the order of their tombstones. Kafka's loader makes a streams group for any of these if the id
// has offsets, and only the last one removes it.
static const struct {
    int16_t number;
    bool has_member;
} records[] = {
    {22, true},  // the current assignment
    {21, true},  // the target assignment
    {20, false}, // the assignment epoch
    {19, true},  // the member's metadata
    {23, false}, // the topology
    {17, false}, // the group epoch
};

enum { RECORDS = sizeof(records) / sizeof(*records) };

// A member that has records, or the group itself.
struct owner {
    struct kname key; // first: what follows the group id in the keys, so nothing for the group
    unsigned live;    // a bit for each of records[] whose last value is no tombstone
};

static void drop_owner(struct owner *o)
{
    ktext_drop(&o->key.name);
    mem_free(o);
}

static void note(struct kgroup *g, struct slice rest, unsigned bit, bool is_live)
{
    struct owner *o = kgroup_table_get(&g->streams, rest);
    if (!o) {
        o = mem_zalloc(sizeof(*o));
        o->key.name = ktext_keep(rest);
        kgroup_table_put(g->coord, &g->streams, &o->key);
    }
    o->live = is_live ? o->live | bit : o->live & ~bit;
    if (!o->live) {
        knames_del(&g->streams, &o->key);
        drop_owner(o);
    }
}

void kstreams_take(struct kgroup_coord *c, int32_t partition, int16_t number, struct kin key,
                   bool has_value)
{
    for (unsigned i = 0; i < RECORDS; i++) {
        if (records[i].number != number) {
            continue;
        }
        struct slice id = kin_str(&key);
        struct kgroup *g = key.err || !id.p ? NULL : kgroup_of_record(c, partition, id);
        if (g) {
            size_t n = kin_left(&key);
            note(g, slice_of(kin_take(&key, n), n), 1U << i, has_value);
        }
    }
}

static void leave(struct kgroup *g, int16_t number, struct slice rest)
{
    struct buf *key = &g->coord->key;
    kframe_encode(key, &kmsg_group_metadata_key, number, &(struct group_metadata_key){g->id.name});
    buf_put_slice(key, rest);
    kgroup_list_key(&g->leftovers, buf_slice(key));
}

// Kafka's loader needs all tombstones of a member or a group, even of records that do not exist.
void kstreams_retire(struct kgroup *g)
{
    if (g->streams.n) {
        struct kname **all = knames_sorted(&g->streams, &g->coord->frame.mem);
        for (size_t i = 0; i < RECORDS; i++) {
            for (size_t k = 0; records[i].has_member && k < g->streams.n; k++) {
                if (all[k]->name.n) {
                    leave(g, records[i].number, all[k]->name);
                }
            }
            if (!records[i].has_member) {
                leave(g, records[i].number, SLICE_LIT(""));
            }
        }
        kmemory_count_group(g, true);
    }
    kstreams_drop(g);
}

void kstreams_drop(struct kgroup *g)
{
    size_t at = 0;
    for (struct kname *o; g->streams.n && (o = knames_next(&g->streams, &at));) {
        drop_owner((struct owner *)o);
    }
    knames_fini(&g->streams);
}
