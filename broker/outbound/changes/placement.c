// SPDX-License-Identifier: Apache-2.0
//
// The brokers that are up form a ring in which the racks alternate. Leaders are assigned round
// robin. Followers come from a distance that grows with each round of a topic, so that the load of
// a failed broker spreads over all others. Kafka: AdminUtils.assignReplicasToBrokers
//
// A member that is down gets a follower if the others are too few, or if the partition would
// otherwise lack its rack. Kafka: StripedReplicaPlacer
#include <stdio.h>
#include <stdlib.h>

#include "broker/config/log_dirs.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/changes/admin.h"

struct seat {
    int32_t id;
    int32_t rack; // brokers without one share a number
    int32_t rank; // how many brokers of its rack come before it
    bool is_down;
};

struct ring {
    struct seat *seats; // those of the ring, and then those that are down
    int32_t n, down_n, racks;
    int32_t *used; // for each rack: replicas of the present partition
};

// ---- the members

// Returns NULL after the last one.
static const struct kcluster_broker *member_at(const struct kadmin *admin, int32_t i)
{
    const struct kcluster_update *all = admin->meta->brokers;
    return i < all->brokers_n                   ? &all->brokers[i]
           : i < all->brokers_n + all->fenced_n ? &all->fenced[i - all->brokers_n]
                                                : NULL;
}

// A broker accepts only its own directories in the stored setting, which overrides its file.
static bool is_cordoned(const struct kadmin *admin, const struct kcluster_broker *b)
{
    char path[32];
    snprintf(path, sizeof(path), "brokers/%d", b->id);
    const struct kentity *e = kentities_get(&admin->meta->entities, slice_str(path));
    struct slice stored = kentity_value(e, "cordoned.log.dirs");
    return stored.p ? klog_dirs_covers(stored, b->log_dirs_n) : b->is_cordoned;
}

struct kplacement_counts kplacement_count(const struct kadmin *admin)
{
    struct kplacement_counts n = {0};
    for (const struct kcluster_broker *b; (b = member_at(admin, n.members)); n.members++) {
        bool is_open = !is_cordoned(admin, b);
        n.open += is_open;
        n.up += is_open && kbrokers_is_up(admin->meta, b->id);
    }
    // The list may be empty while this broker is not registered.
    return n.members ? n : (struct kplacement_counts){1, 1, 1};
}

bool kplacement_is_valid(const struct kadmin *admin, const int32_t *ids, int32_t n)
{
    bool good = n > 0;
    for (int32_t i = 0; good && i < n; i++) {
        const struct kcluster_broker *b = kbrokers_member(admin->meta, ids[i]);
        good = b && !kcluster_ids_have(ids, i, ids[i]) && !is_cordoned(admin, b);
    }
    return good;
}

bool kplacement_can_begin(const struct kadmin *admin, const int32_t *ids, int32_t n)
{
    int32_t i = kplacement_is_valid(admin, ids, n) ? 0 : n;
    while (i < n && !kbrokers_is_up(admin->meta, ids[i])) {
        i++;
    }
    return i < n;
}

// ---- the ring

static int compare(const void *x, const void *y)
{
    const struct seat *a = x, *b = y;
    return a->is_down != b->is_down ? a->is_down - b->is_down
           : a->rank != b->rank     ? a->rank - b->rank
                                    : a->rack - b->rack;
}

// Cordoned brokers get seats only if the others are too few, as they may be for an internal topic.
static struct ring make_ring(const struct kadmin *admin, int32_t replicas, struct arena *mem)
{
    struct kplacement_counts counts = kplacement_count(admin);
    bool takes_all = counts.open < replicas || !counts.up;
    struct slice *racks = arena_alloc(mem, (size_t)counts.members * sizeof(*racks));
    struct ring r = {.seats = arena_alloc(mem, (size_t)counts.members * sizeof(*r.seats)),
                     .used = arena_alloc(mem, (size_t)counts.members * sizeof(*r.used))};
    const struct kcluster_broker *b;
    for (int32_t i = 0; (b = member_at(admin, i)); i++) {
        if (!takes_all && is_cordoned(admin, b)) {
            continue;
        }
        struct seat s = {.id = b->id, .is_down = !kbrokers_is_up(admin->meta, b->id)};
        while (s.rack < r.racks && kname_compare(racks[s.rack], b->rack) != 0) {
            s.rack++;
        }
        racks[s.rack] = b->rack;
        r.racks += s.rack == r.racks;
        for (int32_t k = 0; k < r.n; k++) {
            s.rank += r.seats[k].rack == s.rack && r.seats[k].is_down == s.is_down;
        }
        r.seats[r.n++] = s;
        r.down_n += s.is_down;
    }
    if (!r.n) {
        r.seats[r.n++] = (struct seat){.id = admin->meta->self.id, .rack = r.racks++};
    }
    qsort(r.seats, (size_t)r.n, sizeof(*r.seats), compare);
    r.down_n = r.down_n < r.n ? r.down_n : 0; // if all are down, any of them may lead
    r.n -= r.down_n;
    return r;
}

// Each follower is the next free broker in one of the racks that have the fewest replicas so far.
static void place(const struct ring *r, uint64_t turn, uint64_t distance, int32_t *ids, int32_t n)
{
    uint64_t up = (uint64_t)r->n, down = (uint64_t)r->down_n;
    memset(r->used, 0, (size_t)r->racks * sizeof(*r->used));
    ids[0] = r->seats[turn % up].id;
    r->used[r->seats[turn % up].rack]++;
    for (int32_t k = 1; k < n; k++) {
        const struct seat *best = NULL;
        for (uint64_t i = 0; i < up - 1 + down; i++) {
            const struct seat *s = i < up - 1
                                       ? &r->seats[(turn + 1 + (distance + i) % (up - 1)) % up]
                                       : &r->seats[up + (turn + i) % down];
            if ((!best || r->used[s->rack] < r->used[best->rack]) &&
                !kcluster_ids_have(ids, k, s->id)) {
                best = s;
            }
        }
        must(best);
        ids[k] = best->id;
        r->used[best->rack]++;
    }
}

// The seat of replica `k` in the ring, or -1.
static int32_t seat_of(const struct ring *r, const struct kcluster_partition *p, int32_t k)
{
    int32_t i = k < p->replicas_n ? r->n - 1 : -1;
    while (i >= 0 && r->seats[i].id != p->replicas[k]) {
        i--;
    }
    return i;
}

// The turn of partition 0, which is its distance times the size of the ring, plus the seat of its
// leader. A topic that gets more partitions continues its own round, and a new topic continues
// where the previous new topic has ended.
static uint64_t first_turn(struct kadmin *admin, const struct ring *r, struct slice topic,
                           int32_t n)
{
    const struct ktopic *t = ktopics_get(&admin->meta->topics, topic);
    int32_t leader = t && t->image->partitions_n ? seat_of(r, t->image->partitions, 0) : -1;
    if (leader >= 0) {
        int32_t follower = seat_of(r, t->image->partitions, 1);
        int32_t distance = follower < 0 ? 0 : (follower + r->n - leader - 1) % r->n;
        return (uint64_t)distance * (uint64_t)r->n + (uint64_t)leader;
    }
    admin->placed += (uint64_t)n;
    return admin->placed - (uint64_t)n;
}

// The distance stays the same within a round, which therefore gives each broker the same number of
// replicas if the racks have one size.
struct kcluster_partition *kplacement_assign(struct kadmin *admin, struct kcluster_change *change,
                                             int32_t n, int32_t replicas)
{
    struct kcluster_partition *p = arena_alloc(&change->mem, (size_t)n * sizeof(*p));
    struct ring r = make_ring(admin, replicas, &change->mem);
    uint64_t first = first_turn(admin, &r, change->topic.name, n), seats = (uint64_t)r.n;
    must(replicas > 0);
    must(replicas <= r.n + r.down_n);
    for (uint64_t i = 0; i < (uint64_t)n; i++) {
        int32_t *ids = arena_alloc(&change->mem, (size_t)replicas * sizeof(*ids));
        place(&r, first + i, first / seats + i / seats, ids, replicas);
        p[i] = (struct kcluster_partition){.leader = -1, .replicas = ids, .replicas_n = replicas};
    }
    change->topic.partitions = p;
    change->topic.partitions_n = n;
    return p;
}
