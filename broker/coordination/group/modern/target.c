// SPDX-License-Identifier: Apache-2.0
//
// The topics of a consumer group or share group, its epoch, and the targets of its members. Kafka:
// GroupMetadataManager.updateSubscriptionMetadata, TargetAssignmentBuilder.
#include <stdlib.h>

#include "broker/coordination/group/modern/modern.h"
#include "broker/limits.h"

// ---- topics

static struct kcatalog_list matches_of(const struct kmodern_subscription *s)
{
    return s->pattern ? s->pattern->topics : (struct kcatalog_list){0};
}

bool kmodern_subscribes(const struct kmodern_subscription *s, const struct kcatalog_topic *t)
{
    return kcatalog_list_has(s->names, t) || kcatalog_list_has(matches_of(s), t);
}

// Returns a topic of a list that is read in order. A large group has more topics than the
// processor's cache holds, and waiting for each one would be most of the cost of an assignment.
static struct kcatalog_topic *visit(struct kcatalog_list list, int32_t i)
{
    enum { AHEAD = 16 };
    if (i + AHEAD < list.n) {
        __builtin_prefetch(&list.of[i + AHEAD]->id);
        __builtin_prefetch(&list.of[i + AHEAD]->mark);
    }
    return list.of[i];
}

// Adds the topics that exist and do not have the mark yet.
static void gather(struct kcatalog_list from, uint64_t mark, struct kcatalog_list *to)
{
    for (int32_t i = 0; i < from.n; i++) {
        struct kcatalog_topic *t = visit(from, i);
        if (t->partitions && t->mark != mark) {
            t->mark = mark;
            to->of[to->n++] = t;
        }
    }
}

static struct kcatalog_list make_list(struct kgroup_coord *c, size_t room)
{
    size_t bytes = (room + 1) * sizeof(struct kcatalog_topic *);
    return (struct kcatalog_list){arena_alloc(&c->frame.mem, bytes), 0};
}

static struct kcatalog_list unsorted_topics(const struct kgroup *g)
{
    size_t room = 0;
    const struct kmodern_subscription *s;
    const struct kpattern *p;
    TAILQ_FOREACH (s, &g->modern->subscriptions, link) {
        room += (size_t)s->names.n;
    }
    TAILQ_FOREACH (p, &g->modern->patterns, link) {
        room += (size_t)p->topics.n;
    }
    struct kcatalog_list all = make_list(g->coord, room);
    uint64_t mark = ++g->coord->catalog.mark;
    TAILQ_FOREACH (s, &g->modern->subscriptions, link) {
        gather(s->names, mark, &all);
    }
    TAILQ_FOREACH (p, &g->modern->patterns, link) {
        if (p->subscriptions) {
            gather(p->topics, mark, &all);
        }
    }
    return all;
}

// Topics in the order of their ids. Ids are random, so their first bits divide them into small
// buckets. Sorting and searching then read this table, and not the scattered topics.
struct directory {
    struct listing {
        struct kmsg_uuid id; // first
        struct kcatalog_topic *topic;
    } *of;
    int32_t n, bits;
    int32_t *starts; // of each bucket; one more element ends the last
};

static int compare_ids(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct kmsg_uuid));
}

static int32_t *bucket_of(const struct directory *d, const struct kmsg_uuid *id)
{
    return &d->starts[be32_get(id->bytes) >> (32 - d->bits)];
}

static struct directory make_directory(const struct kgroup *g)
{
    struct arena *mem = &g->coord->frame.mem;
    struct kcatalog_list all = unsorted_topics(g);
    struct directory d = {.n = all.n, .bits = 1};
    while (d.n >> d.bits) {
        d.bits++;
    }
    size_t buckets = (size_t)1 << d.bits;
    d.of = arena_alloc(mem, ((size_t)d.n + 1) * sizeof(*d.of));
    struct listing *unsorted = arena_alloc(mem, ((size_t)d.n + 1) * sizeof(*unsorted));
    d.starts = arena_zalloc(mem, (buckets + 1) * sizeof(*d.starts));
    for (int32_t i = 0; i < d.n; i++) {
        unsorted[i] = (struct listing){visit(all, i)->id, all.of[i]};
    }
    for (int32_t i = 0; i < d.n; i++) {
        ++*bucket_of(&d, &unsorted[i].id);
    }
    for (size_t i = 0; i < buckets; i++) {
        d.starts[i + 1] += d.starts[i];
    }
    for (int32_t i = 0; i < d.n; i++) { // each bucket fills from its end
        d.of[--*bucket_of(&d, &unsorted[i].id)] = unsorted[i];
    }
    for (const int32_t *b = d.starts; b < d.starts + buckets; b++) {
        if (b[1] - b[0] > 1) {
            qsort(d.of + b[0], (size_t)(b[1] - b[0]), sizeof(*d.of), compare_ids);
        }
    }
    return d;
}

// Returns -1 if the topic is not listed.
static int32_t index_of(const struct directory *d, const struct kmsg_uuid *id)
{
    const int32_t *b = bucket_of(d, id);
    const struct listing *x =
        bsearch(id, d->of + b[0], (size_t)(b[1] - b[0]), sizeof(*d->of), compare_ids);
    return x ? (int32_t)(x - d->of) : -1;
}

struct kcatalog_list kmodern_topics(const struct kgroup *g)
{
    struct directory d = make_directory(g);
    struct kcatalog_list all = make_list(g->coord, (size_t)d.n);
    for (; all.n < d.n; all.n++) {
        all.of[all.n] = d.of[all.n].topic;
    }
    return all;
}

// Kafka computes another hash. So a group gets one more epoch when it moves between the two.
int64_t kmodern_topics_hash(const struct kgroup *g)
{
    struct kcatalog_list all = unsorted_topics(g);
    uint64_t hash = 0;
    for (int32_t i = 0; i < all.n; i++) {
        hash += visit(all, i)->hash;
    }
    return (int64_t)hash;
}

int32_t kmodern_next_epoch(const struct kgroup *g)
{
    const struct kmodern *s = g->modern;
    int32_t last = s->epoch > s->assignment_epoch ? s->epoch : s->assignment_epoch;
    if (kmodern_ops(g)->former_epoch && last <= 1) {
        last = kmodern_ops(g)->former_epoch(g);
    }
    return last > 0 && last < INT32_MAX ? last + 1 : 2;
}

bool kmodern_refresh(struct kgroup *g, bool changed)
{
    struct kmodern *s = g->modern;
    bool is_current =
        s->topics_seen == g->coord->catalog.changes && s->topics_hash != KMODERN_COPIED;
    int64_t hash = is_current ? s->topics_hash : kmodern_topics_hash(g);
    s->topics_seen = g->coord->catalog.changes;
    if (!changed && hash == s->topics_hash) {
        return false;
    }
    kmodern_put_epoch(g, kmodern_next_epoch(g), hash);
    if (kmodern_ops(g)->drops_topics && s->has_old_record) {
        kmodern_put(g, g->type, KMODERN_TOPICS, SLICE_NULL, NULL);
    }
    return true;
}

// ---- targets

// The input of an assignor. Topics are in the order of their ids, as in a set of partitions.
struct problem {
    struct kgroup *g;
    struct directory topics;
    int32_t *partitions; // of each topic
    struct kassign_member *members;
};

// Sorts numbers below `limit` by their bytes, the lowest first. Returns `of` or `spare`.
static int32_t *sort_indexes(int32_t *of, int32_t *spare, int32_t n, int32_t limit)
{
    for (int shift = 0; shift < 32 && limit >> shift; shift += 8) {
        int32_t starts[UINT8_MAX + 2] = {0}, *from = of;
        for (int32_t i = 0; i < n; i++) {
            starts[(from[i] >> shift & UINT8_MAX) + 1]++;
        }
        for (int i = 0; i < UINT8_MAX; i++) {
            starts[i + 1] += starts[i];
        }
        for (int32_t i = 0; i < n; i++) {
            spare[starts[from[i] >> shift & UINT8_MAX]++] = from[i];
        }
        of = spare;
        spare = from;
    }
    return of;
}

static void index_subscription(const struct problem *p, struct kmodern_subscription *s)
{
    const struct kcatalog_list lists[] = {s->names, matches_of(s)};
    size_t room = (size_t)lists[0].n + (size_t)lists[1].n + 1;
    int32_t *indexes = arena_alloc(&p->g->coord->frame.mem, 2 * room * sizeof(*indexes)), n = 0;
    for (const struct kcatalog_list *l = lists; l < lists + 2; l++) {
        for (int32_t i = 0; i < l->n; i++) {
            const struct kcatalog_topic *t = visit(*l, i);
            indexes[n] = t->index;
            n += t->partitions > 0;
        }
    }
    indexes = sort_indexes(indexes, indexes + room, n, p->topics.n);
    s->indexes = indexes;
    s->indexes_n = 0;
    for (int32_t i = 0; i < n; i++) { // a topic may be in both lists
        if (!i || indexes[i] != indexes[i - 1]) {
            indexes[s->indexes_n++] = indexes[i];
        }
    }
}

static struct kassign_member describe_member(const struct problem *p,
                                             const struct kmodern_member *m)
{
    struct kgroup_coord *c = p->g->coord;
    struct kassign_partition *last =
        arena_alloc(&c->frame.mem, ((size_t)m->target.n + 1) * sizeof(*last));
    int32_t n = 0;
    for (int32_t i = 0; i < m->target.n; i++) {
        last[n] = (struct kassign_partition){index_of(&p->topics, &m->target.of[i].topic),
                                             m->target.of[i].index};
        n += last[n].topic >= 0;
    }
    return (struct kassign_member){.order = m->instance.name.p ? m->instance.name : m->id.name,
                                   .is_static = m->instance.name.p != NULL,
                                   .topics = m->subscription->indexes,
                                   .topics_n = m->subscription->indexes_n,
                                   .current = last,
                                   .current_n = n};
}

static bool solve(struct problem *p)
{
    struct kgroup_coord *c = p->g->coord;
    struct kmodern *s = p->g->modern;
    struct kmodern_subscription *of;
    TAILQ_FOREACH (of, &s->subscriptions, link) {
        index_subscription(p, of);
    }
    p->members = arena_alloc(&c->frame.mem, ((size_t)s->members_n + 1) * sizeof(*p->members));
    int32_t n = 0;
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &s->members, link) {
        p->members[n++] = describe_member(p, m);
    }
    bool (*assign)(struct arena *, const int32_t *, int32_t, struct kassign_member *, int32_t) =
        kmodern_ops(p->g)->assign                ? kmodern_ops(p->g)->assign
        : kmodern_assignor(p->g) == KGROUP_RANGE ? kassign_range
                                                 : kassign_uniform;
    return assign(&c->frame.mem, p->partitions, p->topics.n, p->members, n);
}

// Returns the limit that the assignor's work or the memory of its result would exceed, or NULL.
static const char *check_size(const struct problem *p)
{
    const struct kmodern *s = p->g->modern;
    size_t distinct = 0, partitions = 0;
    const struct kmodern_subscription *of;
    TAILQ_FOREACH (of, &s->subscriptions, link) {
        distinct += (size_t)of->names.n + (size_t)matches_of(of).n;
    }
    for (int32_t i = 0; i < p->topics.n; i++) {
        partitions += (size_t)p->partitions[i];
    }
    return distinct > KLIMIT_SUBSCRIBED_TOPICS ? KLIMIT_NAME(SUBSCRIBED_TOPICS)
                                               : kmemory_check_targets(p->g, partitions);
}

// Whether each member's current assignment will fit into a record. While it gives up partitions,
// that record can name each topic twice.
static bool fits_records(const struct problem *p)
{
    enum { TOPIC_BYTES = 2 * 28, PARTITION_BYTES = 8 };
    const struct kassign_member *to = p->members;
    size_t room = kwrites_record_max(p->g);
    const struct kmodern_member *m;
    TAILQ_FOREACH (m, &p->g->modern->members, link) {
        size_t bytes = m->id.name.n + (size_t)to->target_n * PARTITION_BYTES;
        for (int32_t i = 0; i < to->target_n; i++) {
            bytes += !i || to->target[i].topic != to->target[i - 1].topic ? TOPIC_BYTES : 0;
        }
        if (bytes > room) {
            return false;
        }
        to++;
    }
    return true;
}

// Returns the limit that the result exceeds, or NULL. A share group can give a partition to many
// members.
static const char *check_result(const struct problem *p)
{
    size_t partitions = 0;
    for (int32_t i = 0; i < p->g->modern->members_n; i++) {
        partitions += (size_t)p->members[i].target_n;
    }
    const char *limit = kmemory_check_targets(p->g, partitions);
    return limit || fits_records(p) ? limit : "max.message.bytes of __consumer_offsets";
}

bool kmodern_update_target(struct kmodern_member *m, struct kmodern_partitions target)
{
    bool differs = !m->has_target || !kmodern_partitions_equal(m->target, target);
    if (differs) {
        kmodern_put_target(m->group, m->id.name, target);
    }
    return differs;
}

void kmodern_end_assignment(struct kgroup *g, int32_t members_changed)
{
    kmodern_put_assignment_epoch(g, g->modern->epoch, g->coord->frame.wall.ms);
    g->coord->assignments++;
    kgroup_log(g->coord, g, LOG_INFO, "epoch %d has %d members, of which %d get a new assignment",
               g->modern->epoch, g->modern->members_n, members_changed);
}

void kmodern_refuse_assignment(struct kgroup *g, const char *limit)
{
    g->modern->refused_epoch = g->modern->epoch;
    g->modern->refused_at = g->coord->frame.now;
    g->modern->refused_by = limit;
    kgroup_log(g->coord, g, LOG_WARN,
               "its members keep their partitions, because a new assignment is too large (%s)",
               limit);
}

static void put_targets(const struct problem *p)
{
    struct kgroup *g = p->g;
    const struct kassign_member *from = p->members;
    struct kmodern_member *m;
    int32_t changed = 0;
    TAILQ_FOREACH (m, &g->modern->members, link) {
        struct kmodern_partitions target = kmodern_partitions_make(g->coord, from->target_n);
        for (; target.n < from->target_n; target.n++) {
            struct kassign_partition x = from->target[target.n];
            target.of[target.n] =
                (struct kmodern_partition){p->topics.of[x.topic].id, x.partition, 0};
        }
        changed += kmodern_update_target(m, target);
        from++;
    }
    kmodern_end_assignment(g, changed);
}

// A refused assignment has cost its time, too. So the next epoch waits for the usual interval.
bool kmodern_assignment_is_due(const struct kgroup *g)
{
    enum { RETRY_MS = 60 * 1000 }; // a limit may have been raised, or memory been freed
    const struct kmodern *s = g->modern;
    if (s->epoch == s->assignment_epoch) {
        return false;
    }
    struct kgroup_config config = kgroup_config(g->coord, g->id.name);
    int64_t interval_ms = kmodern_ops(g)->config(&config)->assignment_ms;
    int64_t now_ms = g->coord->frame.wall.ms;
    // The clock of an earlier coordinator may have been ahead.
    bool is_recent =
        s->targets_n && s->assigned_ms > now_ms - interval_ms && s->assigned_ms <= now_ms;
    int64_t pause_ms = s->refused_epoch == s->epoch ? RETRY_MS : interval_ms;
    bool is_refused =
        s->refused_epoch && mono_diff_ms(g->coord->frame.now, s->refused_at) < pause_ms;
    return !is_recent && !is_refused;
}

void kmodern_assign(struct kgroup *g)
{
    const struct kmodern_ops *ops = kmodern_ops(g);
    if (!kmodern_assignment_is_due(g)) {
        return;
    }
    struct problem p = {.g = g, .topics = make_directory(g)};
    p.partitions = arena_alloc(&g->coord->frame.mem, ((size_t)p.topics.n + 1) * sizeof(int32_t));
    for (int32_t i = 0; i < p.topics.n; i++) {
        struct kcatalog_topic *t = p.topics.of[i].topic;
        t->index = i;
        p.partitions[i] = ops->assignable ? ops->assignable(g, t) : t->partitions;
    }
    const char *limit = check_size(&p);
    if (!limit) {
        limit = solve(&p) ? check_result(&p) : KLIMIT_NAME(ASSIGNOR_TOPICS);
    }
    if (limit) {
        kmodern_refuse_assignment(g, limit);
    } else {
        put_targets(&p);
    }
}
