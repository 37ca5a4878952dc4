// SPDX-License-Identifier: Apache-2.0
//
// The assignor `simple` of share groups. It treats each pool by itself, so a member gets something
// of each pool that it subscribes to. With equal subscriptions, members and partitions get the
// same numbers as in Kafka.
#include "base/must.h"
#include "broker/coordination/assign/plan.h"

// A pool with at least as many partitions as seats. The remainder goes to seats that would
// otherwise lose a partition, and then to those from `first` on.
static void divide(struct kplan *p, struct kplan_pool *pool, int32_t first)
{
    int32_t least = pool->partitions_n / pool->seats_n, rest = pool->partitions_n % pool->seats_n;
    kplan_count(p, pool);
    for (struct kplan_seat *s = pool->seats; s < pool->seats + pool->seats_n; s++) {
        s->quota = least + (rest && s->had > least);
        rest -= s->quota - least;
    }
    for (int32_t i = first; rest; i++) {
        struct kplan_seat *s = &pool->seats[i % pool->seats_n];
        rest -= s->quota == least;
        s->quota = least + 1;
    }
    kplan_deal(p, pool);
}

// A pool with fewer partitions than seats. Partitions and seats are indexes in the pool, and a
// seat's quota counts what it has got so far.
struct sharing {
    struct kplan *plan;
    struct kplan_pool *pool;
    int32_t members_each;     // that every partition gets
    int32_t seconds;          // how many seats still get a second partition
    int32_t *members, *first; // of each partition; of each seat
};

static void give(struct sharing *s, int32_t partition, int32_t seat)
{
    struct kplan_seat *to = &s->pool->seats[seat];
    if (to->quota++) {
        s->seconds--;
    } else {
        s->first[seat] = partition;
    }
    s->members[partition]++;
    kplan_grant(s->plan, s->pool->partitions[partition], to->member);
}

// Lets the seats that have got `got` partitions keep one more of the last assignment.
static void keep(struct sharing *s, int32_t got)
{
    for (int32_t i = 0; i < s->pool->partitions_n; i++) {
        const struct kplan_holder *h = s->plan->last[s->pool->partitions[i]];
        for (; h && s->members[i] < s->members_each; h = h->next) {
            int32_t seat = s->plan->seat_of_member[h->member];
            if (s->pool->seats[seat].quota == got &&
                (!got || (s->seconds && s->first[seat] != i))) {
                give(s, i, seat);
            }
        }
    }
}

static void give_firsts(struct sharing *s)
{
    for (int32_t seat = 0, i = 0; seat < s->pool->seats_n; seat++) {
        if (!s->pool->seats[seat].quota) {
            while (s->members[i] == s->members_each) {
                i++;
            }
            give(s, i, seat);
        }
    }
}

// A seat for a free place always exists: fewer than `members_each` seats have that partition, fewer
// than partitions_n - 1 have two, and the pool has more seats than both together.
static void give_seconds(struct sharing *s)
{
    int32_t *singles = kplan_numbers(s->plan, s->pool->seats_n), n = 0;
    for (int32_t seat = 0; seat < s->pool->seats_n; seat++) {
        if (s->pool->seats[seat].quota == 1) {
            singles[n++] = seat;
        }
    }
    for (int32_t i = 0; i < s->pool->partitions_n; i++) {
        for (int32_t at = 0; s->members[i] < s->members_each;) {
            must(at < n);
            if (s->first[singles[at]] == i) {
                at++;
            } else {
                give(s, i, singles[at]);
                singles[at] = singles[--n];
            }
        }
    }
}

static void share(struct kplan *p, struct kplan_pool *pool)
{
    int32_t members_each = (pool->seats_n - 1) / pool->partitions_n + 1;
    struct sharing s = {.plan = p,
                        .pool = pool,
                        .members_each = members_each,
                        .seconds = members_each * pool->partitions_n - pool->seats_n,
                        .members = kplan_numbers(p, pool->partitions_n),
                        .first = kplan_numbers(p, pool->seats_n)};
    kplan_enter(p, pool);
    keep(&s, 0);
    keep(&s, 1);
    give_firsts(&s);
    give_seconds(&s);
}

bool kassign_simple(struct arena *a, const int32_t *partitions_of_topic, int32_t topics_n,
                    struct kassign_member *members, int32_t members_n)
{
    struct kplan p;
    if (!kplan_init(&p, partitions_of_topic, topics_n, members, members_n)) {
        return false;
    }
    for (int32_t i = 0; i < p.pools_n; i++) {
        if (p.pools[i].seats_n <= p.pools[i].partitions_n) {
            divide(&p, &p.pools[i], i);
        } else {
            share(&p, &p.pools[i]);
        }
    }
    kplan_finish(&p, a);
    return true;
}
