// SPDX-License-Identifier: Apache-2.0
//
// The brokers form a ring in which the racks alternate. Leaders are assigned round robin. Followers
// come from a distance that grows with each round, so that the load of a failed broker spreads over
// all others. Kafka: AdminUtils.assignReplicasToBrokers
#include <stdio.h>
#include <stdlib.h>

#include "broker/admin/admin.h"
#include "broker/metadata/brokers.h"

struct seat {
    int32_t id;
    int32_t rack; // brokers without one share a number
    int32_t rank; // how many brokers of its rack come before it
};

struct ring {
    struct seat *seats;
    int32_t n, racks;
    int32_t *used; // for each rack: replicas of the present partition
};

int32_t kplacement_replicas(const struct kadmin *admin, int64_t wanted)
{
    int32_t all = admin->meta->brokers->brokers_n ? admin->meta->brokers->brokers_n : 1;
    return wanted < all ? (int32_t)wanted : all;
}

// Only the stored setting is known of other brokers, and not which folders they have.
static bool is_cordoned(const struct kadmin *admin, int32_t id)
{
    char path[32];
    snprintf(path, sizeof(path), "brokers/%d", id);
    const struct kentity *e = kentities_get(&admin->meta->entities, slice_str(path));
    return slice_eq_str(slice_trim(kentity_value(e, "cordoned.log.dirs")), "*");
}

int32_t kplacement_uncordoned(const struct kadmin *admin)
{
    int32_t n = kplacement_replicas(admin, INT32_MAX);
    for (int32_t i = 0; i < admin->meta->brokers->brokers_n; i++) {
        n -= is_cordoned(admin, admin->meta->brokers->brokers[i].id);
    }
    return n;
}

bool kplacement_is_valid(const struct kadmin *admin, const int32_t *ids, int32_t n)
{
    bool good = n > 0;
    for (int32_t i = 0; good && i < n; i++) {
        good = kbrokers_find(admin->meta, ids[i]) && !kcluster_ids_have(ids, i, ids[i]) &&
               !is_cordoned(admin, ids[i]);
    }
    return good;
}

static int compare(const void *x, const void *y)
{
    const struct seat *a = x, *b = y;
    return a->rank != b->rank ? a->rank - b->rank : a->rack - b->rack;
}

// Cordoned brokers get seats only if the others are too few, as they may be for an internal topic.
static struct ring make_ring(const struct kadmin *admin, int32_t replicas, struct arena *mem)
{
    const struct kcluster_update *brokers = admin->meta->brokers;
    bool takes_all = kplacement_uncordoned(admin) < replicas;
    struct kcluster_broker *all = arena_alloc(mem, (size_t)(brokers->brokers_n + 1) * sizeof(*all));
    struct ring r = {.racks = 1};
    for (int32_t i = 0; i < brokers->brokers_n; i++) {
        all[r.n] = brokers->brokers[i];
        r.n += takes_all || !is_cordoned(admin, all[r.n].id);
    }
    r.n += r.n == 0;
    r.seats = arena_zalloc(mem, (size_t)r.n * sizeof(*r.seats));
    r.used = arena_alloc(mem, (size_t)r.n * sizeof(*r.used));
    // The list of brokers may be empty while this broker is not registered.
    r.seats[0].id = brokers->brokers_n ? all[0].id : admin->meta->self.id;
    for (int32_t i = 1; i < r.n; i++) {
        r.seats[i] = (struct seat){.id = all[i].id, .rack = r.racks};
        for (int32_t k = 0; k < i; k++) {
            if (kname_compare(all[k].rack, all[i].rack) == 0) {
                r.seats[i].rack = r.seats[k].rack;
                r.seats[i].rank++;
            }
        }
        r.racks += r.seats[i].rank == 0;
    }
    qsort(r.seats, (size_t)r.n, sizeof(*r.seats), compare);
    return r;
}

// Each follower is the next free broker in one of the racks that have the fewest replicas so far.
static void place(const struct ring *r, int32_t leader, int32_t distance, int32_t *ids, int32_t n)
{
    memset(r->used, 0, (size_t)r->racks * sizeof(*r->used));
    ids[0] = r->seats[leader].id;
    r->used[r->seats[leader].rack]++;
    for (int32_t k = 1; k < n; k++) {
        const struct seat *best = NULL;
        for (int32_t i = 0; i < r->n - 1; i++) {
            const struct seat *s = &r->seats[(leader + 1 + (distance + i) % (r->n - 1)) % r->n];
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

// The seat of the leader of partition 0. A topic that gets more partitions continues its own round,
// and a new topic continues where the previous new topic has ended.
static uint64_t first_turn(struct kadmin *admin, const struct ring *r, struct slice topic,
                           int32_t n)
{
    const struct ktopic *t = ktopics_get(&admin->meta->topics, topic);
    const struct kcluster_partition *first =
        t && t->image->partitions_n ? t->image->partitions : NULL;
    for (int32_t i = 0; first && first->replicas_n && i < r->n; i++) {
        if (r->seats[i].id == first->replicas[0]) {
            return (uint64_t)i;
        }
    }
    admin->placed += (uint64_t)n;
    return admin->placed - (uint64_t)n;
}

struct kcluster_partition *kplacement_assign(struct kadmin *admin, struct kcluster_change *change,
                                             int32_t n, int32_t replicas)
{
    struct kcluster_partition *p = arena_alloc(&change->mem, (size_t)n * sizeof(*p));
    struct ring r = make_ring(admin, replicas, &change->mem);
    uint64_t turn = first_turn(admin, &r, change->topic.name, n), seats = (uint64_t)r.n;
    must(replicas > 0);
    must(replicas <= r.n);
    for (int32_t i = 0; i < n; i++, turn++) {
        int32_t *ids = arena_alloc(&change->mem, (size_t)replicas * sizeof(*ids));
        uint64_t distance = seats > 1 ? turn / seats % (seats - 1) : 0;
        place(&r, (int32_t)(turn % seats), (int32_t)distance, ids, replicas);
        p[i] = (struct kcluster_partition){.leader = -1, .replicas = ids, .replicas_n = replicas};
    }
    change->topic.partitions = p;
    change->topic.partitions_n = n;
    return p;
}
