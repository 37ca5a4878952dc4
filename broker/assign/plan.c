// SPDX-License-Identifier: Apache-2.0
#include "broker/assign/plan.h"

#include <stdlib.h>

#include "base/must.h"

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

// Returns the first member behind `i` that has another subscription.
static int32_t end_of_run(const struct kplan *p, int32_t i)
{
    const struct kassign_member *a = p->members[i];
    while (++i < p->members_n) {
        const struct kassign_member *b = p->members[i];
        if (a->topics_n != b->topics_n ||
            (a->topics_n && a->topics != b->topics &&
             memcmp(a->topics, b->topics, (size_t)a->topics_n * sizeof(*a->topics)) != 0)) {
            break;
        }
    }
    return i;
}

// Returns a class for each topic, below topics_n + 2. Topics of one class have the same
// subscribers, and those of class 0 have none. Each subscription splits the classes that it covers
// in part.
static int32_t *classify(struct kplan *p)
{
    int32_t *class_of = kplan_numbers(p, p->topics_n), classes_n = 1;
    struct {
        int32_t size, covered, heir;
    } *classes = array(p, p->topics_n + 1, sizeof(*classes));
    classes[0].size = p->topics_n + 1;
    for (int32_t i = 0; i < p->members_n; i = end_of_run(p, i)) {
        const struct kassign_member *m = p->members[i];
        for (int32_t k = 0; k < m->topics_n; k++) {
            must(m->topics[k] > (k ? m->topics[k - 1] : -1));
            must(m->topics[k] < p->topics_n);
            classes[class_of[m->topics[k]]].covered++;
        }
        for (int32_t k = 0; k < m->topics_n; k++) {
            int32_t c = class_of[m->topics[k]];
            if (classes[c].covered) {
                classes[c].heir = classes[c].covered == classes[c].size ? c : classes_n++;
                classes[c].size -= classes[c].covered;
                classes[classes[c].heir].size += classes[c].covered;
                classes[c].covered = 0;
            }
            class_of[m->topics[k]] = classes[c].heir;
        }
    }
    return class_of;
}

static void make_pools(struct kplan *p, const int32_t *partitions_of_topic)
{
    int32_t *class_of = classify(p), *number_of_class = kplan_numbers(p, p->topics_n + 1);
    p->pools = array(p, p->topics_n, sizeof(*p->pools));
    for (int32_t t = 0; t < p->topics_n; t++) {
        int32_t n = class_of[t] ? partitions_of_topic[t] : 0;
        int32_t *number = &number_of_class[class_of[t]]; // of its pool, from 1
        must(n >= 0);
        must(n < INT32_MAX - p->first_of_topic[t]);
        p->first_of_topic[t + 1] = p->first_of_topic[t] + n;
        p->pool_of_topic[t] = -1;
        if (n) {
            *number = *number ? *number : ++p->pools_n;
            p->pool_of_topic[t] = *number - 1;
            p->pools[*number - 1].partitions_n += n;
        }
    }
    for (struct kplan_pool *pool = p->pools; pool < p->pools + p->pools_n; pool++) {
        pool->partitions = kplan_numbers(p, pool->partitions_n);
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

// Counts the seats of each pool, and fills them if they are allocated.
static void seat_members(struct kplan *p)
{
    int32_t *seated_below = kplan_numbers(p, p->pools_n);
    for (int32_t begin = 0, end; begin < p->members_n; begin = end) {
        const struct kassign_member *m = p->members[begin];
        end = end_of_run(p, begin);
        for (int32_t k = 0; k < m->topics_n; k++) {
            int32_t at = p->pool_of_topic[m->topics[k]];
            if (at < 0 || seated_below[at] == end) {
                continue;
            }
            struct kplan_pool *pool = &p->pools[at];
            for (int32_t i = begin; pool->seats && i < end; i++) {
                pool->seats[pool->seats_n + i - begin].member = i;
            }
            pool->seats_n += end - begin;
            seated_below[at] = end;
        }
    }
}

static void hold(struct kplan *p, struct kplan_holder **holders, int32_t member)
{
    struct kplan_holder *h = arena_alloc(&p->scratch, sizeof(*h));
    *h = (struct kplan_holder){member, *holders};
    *holders = h;
}

static bool subscribes(const struct kassign_member *m, int32_t topic)
{
    int32_t low = 0, high = m->topics_n;
    while (low < high) {
        int32_t middle = low + (high - low) / 2;
        if (m->topics[middle] < topic) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < m->topics_n && m->topics[low] == topic;
}

static void note_current(struct kplan *p, int32_t member)
{
    const struct kassign_member *m = p->members[member];
    bool is_subscribed = false;
    for (int32_t k = 0; k < m->current_n; k++) {
        struct kassign_partition c = m->current[k];
        if (!k || c.topic != m->current[k - 1].topic) {
            is_subscribed = subscribes(m, c.topic);
        }
        if (is_subscribed && c.partition >= 0 &&
            c.partition < p->first_of_topic[c.topic + 1] - p->first_of_topic[c.topic]) {
            hold(p, &p->last[p->first_of_topic[c.topic] + c.partition], member);
        }
    }
}

void kplan_init(struct kplan *p, const int32_t *partitions_of_topic, int32_t topics_n,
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
    make_pools(p, partitions_of_topic);
    seat_members(p);
    for (struct kplan_pool *pool = p->pools; pool < p->pools + p->pools_n; pool++) {
        pool->seats = array(p, pool->seats_n, sizeof(*pool->seats));
        pool->seats_n = 0;
    }
    seat_members(p);
    p->last = array(p, p->first_of_topic[topics_n], sizeof(struct kplan_holder *));
    p->next = array(p, p->first_of_topic[topics_n], sizeof(struct kplan_holder *));
    for (int32_t i = 0; i < members_n; i++) {
        note_current(p, i);
    }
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
    int64_t *credit = array(p, pool->seats_n, sizeof(*credit));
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
    struct turn {
        int32_t member, wanted;
    } *turns = array(p, pool->partitions_n, sizeof(*turns));
    int32_t turns_n = 0;
    keep(p, pool);
    for (const struct kplan_seat *s = pool->seats; s < pool->seats + pool->seats_n; s++) {
        if (s->quota > s->had) {
            turns[turns_n++] = (struct turn){s->member, s->quota - s->had};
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
