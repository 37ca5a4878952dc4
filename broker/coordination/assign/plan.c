// SPDX-License-Identifier: Apache-2.0
#include "broker/coordination/assign/plan.h"

#include <stdlib.h>

#include "base/must.h"
#include "broker/limits.h"

static void *array(struct kplan *p, int32_t n, size_t size)
{
    return arena_zalloc(&p->scratch, ((size_t)n + 1) * size);
}

int32_t *kplan_numbers(struct kplan *p, int32_t n)
{
    return array(p, n, sizeof(int32_t));
}

static int by_order(const void *left, const void *right)
{
    const struct kassign_member *a = *(struct kassign_member *const *)left;
    const struct kassign_member *b = *(struct kassign_member *const *)right;
    size_t n = a->order.n < b->order.n ? a->order.n : b->order.n;
    int order = a->is_static != b->is_static ? b->is_static - a->is_static
                : n                          ? memcmp(a->order.p, b->order.p, n)
                                             : 0;
    return order ? order : (a->order.n > n) - (b->order.n > n);
}

// The members that have one array of topics. It is read once for all of them.
struct subscription {
    const int32_t *topics;
    int32_t *pools;
    int32_t topics_n, pools_n, members_n;
};

struct subscriptions {
    struct subscription *of, **of_member;
    int32_t n;
};

static int by_topics(const void *left, const void *right)
{
    const struct kassign_member *a = **(struct kassign_member * *const *)left;
    const struct kassign_member *b = **(struct kassign_member * *const *)right;
    uintptr_t x = (uintptr_t)a->topics, y = (uintptr_t)b->topics;
    return x != y ? (x > y) - (x < y) : a->topics_n - b->topics_n;
}

// Their order depends on addresses, but the pools and seats do not depend on that order.
static struct subscriptions find_subscriptions(struct kplan *p)
{
    struct subscriptions all = {array(p, p->members_n, sizeof(*all.of)),
                                array(p, p->members_n, sizeof(struct subscription *)), 0};
    struct kassign_member ***sorted = array(p, p->members_n, sizeof(*sorted));
    for (int32_t i = 0; i < p->members_n; i++) {
        sorted[i] = &p->members[i];
    }
    qsort((void *)sorted, (size_t)p->members_n, sizeof(*sorted), by_topics);
    for (int32_t i = 0; i < p->members_n; i++) {
        const struct kassign_member *m = *sorted[i];
        if (!i || by_topics((void *)&sorted[i - 1], (void *)&sorted[i])) {
            all.of[all.n++] = (struct subscription){.topics = m->topics, .topics_n = m->topics_n};
        }
        all.of[all.n - 1].members_n++;
        all.of_member[sorted[i] - p->members] = &all.of[all.n - 1];
    }
    return all;
}

// Topics of one class have the same subscribers, and those of class 0 have none.
struct class
{
    int32_t size, members_n;
    int32_t covered, heir; // while a subscription splits it
};

// Returns the class of each topic. Each subscription splits the classes that it covers in part.
static int32_t *classify(struct kplan *p, struct subscriptions all, struct class *classes)
{
    int32_t *class_of = kplan_numbers(p, p->topics_n), classes_n = 1;
    classes[0].size = p->topics_n + 1;
    for (const struct subscription *s = all.of; s < all.of + all.n; s++) {
        for (int32_t k = 0; k < s->topics_n; k++) {
            must(s->topics[k] > (k ? s->topics[k - 1] : -1));
            must(s->topics[k] < p->topics_n);
            classes[class_of[s->topics[k]]].covered++;
        }
        for (int32_t k = 0; k < s->topics_n; k++) {
            int32_t number = class_of[s->topics[k]];
            struct class *c = &classes[number];
            if (c->covered) {
                c->heir = c->covered == c->size ? number : classes_n++;
                c->size -= c->covered;
                classes[c->heir].size += c->covered;
                classes[c->heir].members_n = c->members_n + s->members_n;
                c->covered = 0;
            }
            class_of[s->topics[k]] = c->heir;
        }
    }
    return class_of;
}

// Numbers the partitions and the pools, and sets the sizes of the pools.
static void make_pools(struct kplan *p, const int32_t *partitions_of_topic,
                       struct subscriptions all)
{
    struct class *classes = array(p, p->topics_n + 1, sizeof(*classes));
    int32_t *class_of = classify(p, all, classes);
    int32_t *number_of_class = kplan_numbers(p, p->topics_n + 1); // of its pool, from 1
    int32_t *fewer = kplan_numbers(p, p->members_n + 1); // pools with fewer seats than the index
    for (int32_t t = 0; t < p->topics_n; t++) {
        int32_t n = class_of[t] ? partitions_of_topic[t] : 0;
        must(n >= 0);
        must(n < INT32_MAX - p->first_of_topic[t]);
        p->first_of_topic[t + 1] = p->first_of_topic[t] + n;
        if (n && !number_of_class[class_of[t]]) {
            number_of_class[class_of[t]] = -1;
            fewer[classes[class_of[t]].members_n + 1]++;
            p->pools_n++;
        }
    }
    for (int32_t i = 0; i < p->members_n; i++) {
        fewer[i + 1] += fewer[i];
    }
    p->pools = array(p, p->pools_n, sizeof(*p->pools));
    for (int32_t t = 0; t < p->topics_n; t++) {
        int32_t n = p->first_of_topic[t + 1] - p->first_of_topic[t];
        int32_t *number = &number_of_class[class_of[t]], seats_n = classes[class_of[t]].members_n;
        p->pool_of_topic[t] = -1;
        if (n) {
            *number = *number > 0 ? *number : ++fewer[seats_n];
            p->pool_of_topic[t] = *number - 1;
            p->pools[*number - 1].seats_n = seats_n;
            p->pools[*number - 1].partitions_n += n;
        }
    }
}

static void list_partitions(struct kplan *p)
{
    int32_t *room = kplan_numbers(p, p->first_of_topic[p->topics_n]);
    for (struct kplan_pool *pool = p->pools; pool < p->pools + p->pools_n; pool++) {
        pool->partitions = room;
        room += pool->partitions_n;
        pool->partitions_n = 0;
    }
    p->topic_of_partition = kplan_numbers(p, p->first_of_topic[p->topics_n]);
    for (int32_t t = 0; t < p->topics_n; t++) {
        for (int32_t i = p->first_of_topic[t]; i < p->first_of_topic[t + 1]; i++) {
            struct kplan_pool *pool = &p->pools[p->pool_of_topic[t]];
            p->topic_of_partition[i] = t;
            pool->partitions[pool->partitions_n++] = i;
        }
    }
}

static void list_pools(struct kplan *p, struct subscriptions all)
{
    int32_t *listed_by = kplan_numbers(p, p->pools_n); // the last subscription, from 1
    for (int32_t i = 0; i < all.n; i++) {
        struct subscription *s = &all.of[i];
        s->pools = kplan_numbers(p, s->topics_n);
        for (int32_t k = 0; k < s->topics_n; k++) {
            int32_t at = p->pool_of_topic[s->topics[k]];
            if (at >= 0 && listed_by[at] != i + 1) {
                listed_by[at] = i + 1;
                s->pools[s->pools_n++] = at;
            }
        }
    }
}

// The seats of all pools are one array, which the assignors read from its start to its end.
static void seat_members(struct kplan *p, struct subscriptions all)
{
    int32_t *next = kplan_numbers(p, p->pools_n); // the free seat of each pool
    for (int32_t i = 0; i < p->pools_n; i++) {
        next[i + 1] = next[i] + p->pools[i].seats_n;
    }
    struct kplan_seat *seats =
        arena_alloc(&p->scratch, ((size_t)next[p->pools_n] + 1) * sizeof(*seats));
    for (int32_t i = 0; i < p->pools_n; i++) {
        p->pools[i].seats = seats + next[i];
    }
    // Neighbours with one subscription get adjacent seats.
    for (int32_t begin = 0, end = 0; begin < p->members_n; begin = end) {
        const struct subscription *s = all.of_member[begin];
        while (end < p->members_n && all.of_member[end] == s) {
            end++;
        }
        for (int32_t k = 0; k < s->pools_n; k++) {
            for (int32_t i = begin; i < end; i++) {
                seats[next[s->pools[k]]++] = (struct kplan_seat){.member = i};
            }
        }
    }
}

static void hold(struct kplan *p, struct kplan_holder **holders, int32_t member)
{
    struct kplan_holder *h = arena_alloc(&p->scratch, sizeof(*h));
    *h = (struct kplan_holder){member, *holders};
    *holders = h;
}

// Returns the position of the member's first topic that is not below `topic`. It is not before
// `low`, and often close to it.
static int32_t seek(const struct kassign_member *m, int32_t low, int32_t topic)
{
    for (int32_t step = 1; step;) {
        bool is_below = step <= m->topics_n - low && m->topics[low + step - 1] < topic;
        low += is_below ? step : 0;
        step = is_below ? 2 * step : step / 2;
    }
    return low;
}

static void note_current(struct kplan *p, int32_t member)
{
    const struct kassign_member *m = p->members[member];
    for (int32_t k = 0, at = 0; k < m->current_n; k++) {
        struct kassign_partition c = m->current[k];
        at = seek(m, at, c.topic);
        bool is_subscribed = at < m->topics_n && m->topics[at] == c.topic;
        if (is_subscribed && c.partition >= 0 &&
            c.partition < p->first_of_topic[c.topic + 1] - p->first_of_topic[c.topic]) {
            hold(p, &p->last[p->first_of_topic[c.topic] + c.partition], member);
        }
    }
}

bool kplan_init(struct kplan *p, const int32_t *partitions_of_topic, int32_t topics_n,
                struct kassign_member *members, int32_t members_n)
{
    *p = (struct kplan){.members_n = members_n, .topics_n = topics_n};
    p->members = array(p, members_n, sizeof(struct kassign_member *));
    for (int32_t i = 0; i < members_n; i++) {
        p->members[i] = &members[i];
        members[i].target_n = 0;
    }
    qsort(p->members, (size_t)members_n, sizeof(struct kassign_member *), by_order);
    p->pool_of_topic = kplan_numbers(p, topics_n);
    p->first_of_topic = kplan_numbers(p, topics_n + 1);
    p->seat_of_member = kplan_numbers(p, members_n);
    p->credit = array(p, members_n, sizeof(*p->credit));
    p->turns = array(p, members_n, sizeof(*p->turns));
    struct subscriptions all = find_subscriptions(p);
    make_pools(p, partitions_of_topic, all);
    int64_t seats = 0;
    for (int32_t i = 0; i < p->pools_n; i++) {
        seats += p->pools[i].seats_n;
    }
    if (seats > KLIMIT_ASSIGNOR_TOPICS) {
        arena_fini(&p->scratch);
        return false;
    }
    list_partitions(p);
    list_pools(p, all);
    seat_members(p, all);
    p->last = array(p, p->first_of_topic[topics_n], sizeof(struct kplan_holder *));
    p->next = array(p, p->first_of_topic[topics_n], sizeof(struct kplan_holder *));
    for (int32_t i = 0; i < members_n; i++) {
        note_current(p, i);
    }
    return true;
}

void kplan_grant(struct kplan *p, int32_t partition, int32_t member)
{
    hold(p, &p->next[partition], member);
    p->members[member]->target_n++;
}

void kplan_finish(struct kplan *p, struct arena *a)
{
    for (int32_t i = 0; i < p->members_n; i++) {
        struct kassign_member *m = p->members[i];
        m->target = arena_alloc(a, ((size_t)m->target_n + 1) * sizeof(*m->target));
        m->target_n = 0;
    }
    for (int32_t t = 0; t < p->topics_n; t++) {
        for (int32_t i = p->first_of_topic[t]; i < p->first_of_topic[t + 1]; i++) {
            for (const struct kplan_holder *h = p->next[i]; h; h = h->next) {
                struct kassign_member *m = p->members[h->member];
                m->target[m->target_n++] = (struct kassign_partition){t, i - p->first_of_topic[t]};
            }
        }
    }
    arena_fini(&p->scratch);
}

void kplan_enter(struct kplan *p, const struct kplan_pool *pool)
{
    for (int32_t i = 0; i < pool->seats_n; i++) {
        p->seat_of_member[pool->seats[i].member] = i;
    }
}

void kplan_count(struct kplan *p, struct kplan_pool *pool)
{
    kplan_enter(p, pool);
    for (int32_t i = 0; i < pool->partitions_n; i++) {
        const struct kplan_holder *h = p->last[pool->partitions[i]];
        if (h) {
            pool->seats[p->seat_of_member[h->member]].had++;
        }
    }
}

// A seat that shrinks keeps the same share of each topic, and of those its first partitions, as in
// Kafka. Its credit carries the fractions over to the next topic.
static void keep(struct kplan *p, const struct kplan_pool *pool)
{
    int64_t *credit = memset(p->credit, 0, (size_t)pool->seats_n * sizeof(*credit));
    kplan_enter(p, pool);
    for (int32_t done = 0; done < pool->partitions_n;) {
        int32_t begin = pool->partitions[done];
        int32_t end = p->first_of_topic[p->topic_of_partition[begin] + 1];
        for (int32_t i = begin; i < end; i++) {
            if (p->last[i]) {
                int32_t at = p->seat_of_member[p->last[i]->member];
                credit[at] += pool->seats[at].quota;
            }
        }
        for (int32_t i = begin; i < end; i++) {
            int32_t at = p->last[i] ? p->seat_of_member[p->last[i]->member] : 0;
            if (p->last[i] && credit[at] >= pool->seats[at].had) {
                credit[at] -= pool->seats[at].had;
                kplan_grant(p, i, p->last[i]->member);
            }
        }
        done += end - begin;
    }
}

// The free partitions go to the growing seats in turn. That spreads each topic over the members,
// whose topics are rarely equally busy.
void kplan_deal(struct kplan *p, const struct kplan_pool *pool)
{
    struct kplan_turn *turns = p->turns;
    int32_t turns_n = 0;
    keep(p, pool);
    for (const struct kplan_seat *s = pool->seats; s < pool->seats + pool->seats_n; s++) {
        if (s->quota > s->had) {
            turns[turns_n++] = (struct kplan_turn){s->member, s->quota - s->had};
        }
    }
    for (int32_t i = 0, at = 0; i < pool->partitions_n; i++) {
        if (p->next[pool->partitions[i]]) {
            continue;
        }
        must(turns_n > 0);
        at %= turns_n;
        kplan_grant(p, pool->partitions[i], turns[at].member);
        if (--turns[at].wanted) {
            at++;
        } else {
            turns[at] = turns[--turns_n];
        }
    }
}
