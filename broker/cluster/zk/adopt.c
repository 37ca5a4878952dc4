// SPDX-License-Identifier: Apache-2.0
//
// The folders that restored metadata lack (docs/decisions/0038). Each broker reports their topics,
// one name between two line ends, so that none of them is created or extended over the folders.
//
// An adoption writes the states in one transaction with the assignment. Otherwise the controller
// would take the partitions for new ones, and give them any leader and epoch 0.
#include <stdlib.h>

#include "broker/base/text.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"
#include "broker/wire/kid.h"

enum { EPOCHS_SKIPPED = 10000 }; // clients may have seen epochs in which no record was written

// ---- reports

static int compare_topics(const void *x, const void *y)
{
    const struct kcluster_target *a = x, *b = y;
    return kname_compare(a->topic, b->topic);
}

// The folders of a topic that does not fit are still safe: a new topic sets them aside.
void kzk_on_unclaimed(struct kzk *k, struct kcluster_change *c)
{
    buf_clear(&k->unclaimed);
    if (c->targets_n) {
        qsort(c->targets, (size_t)c->targets_n, sizeof(*c->targets), compare_topics);
    }
    for (int32_t i = 0; i < c->targets_n && k->unclaimed.n < KZK_NODE_MAX; i++) {
        if (i == 0 || compare_topics(&c->targets[i - 1], &c->targets[i])) {
            buf_fmt(&k->unclaimed, "%s%.*s\n", i ? "" : "\n", SLICE_ARG(c->targets[i].topic));
        }
    }
    kcluster_change_free(&c);
    kzk_report_soon(k);
}

const char *kzk_unclaimed_path(const struct kzk *k, struct arena *a, int64_t epoch)
{
    return kzk_path(k, a, "%s/%lld-unclaimed", KZ_REPORTS, (long long)epoch);
}

bool kzk_is_unclaimed(const struct kzk *k, struct slice topic)
{
    struct arena a = {0};
    const char *line = arena_fmt(&a, "\n%.*s\n", SLICE_ARG(topic));
    bool is = false;
    for (int32_t i = 0; i < k->brokers_n && !is; i++) {
        struct slice all = buf_slice(&k->unclaimed);
        if (k->brokers[i].id != k->self.id) {
            (void)kzk_node(k, KZK_ADMIN, kzk_unclaimed_path(k, &a, k->brokers[i].epoch), &a, &all,
                           NULL);
        }
        is = all.n && strstr(arena_fmt(&a, "%.*s", SLICE_ARG(all)), line);
    }
    arena_fini(&a);
    return is;
}

// ---- the adoption

struct adoption {
    struct kzk *k;
    struct arena *mem;
    const char *path; // of the topic
    struct reeve_request *parts;
    size_t parts_n;
};

// Creates the znode, or replaces the version that the cache has. Frees `text`.
static void put(struct adoption *a, enum kzk_cache cache, const char *path, struct buf *text)
{
    struct reeve_stat stat;
    struct slice s = arena_copy(a->mem, buf_slice(text));
    a->parts[a->parts_n++] = kzk_node(a->k, cache, path, NULL, NULL, &stat)
                                 ? reeve_request_set(path, s.p, s.n, stat.version)
                                 : kzk_create(a->k, path, s.p, s.n, REEVE_PERSISTENT);
    buf_fini(text);
}

static void put_parent(struct adoption *a, const char *path)
{
    if (!kzk_node(a->k, KZK_BROKERS, path, NULL, NULL, NULL)) {
        a->parts[a->parts_n++] = kzk_create(a->k, path, NULL, 0, REEVE_PERSISTENT);
    }
}

static void put_state(struct adoption *a, const struct kctl_item *item)
{
    const char *parent = arena_fmt(a->mem, "%s" KZ_PARTITIONS "/%d", a->path, item->partition);
    const char *path = arena_fmt(a->mem, "%s" KZ_STATE, parent);
    struct kcluster_partition old = {0};
    struct slice text;
    (void)kzk_node(a->k, KZK_BROKERS, path, a->mem, &text, NULL);
    (void)kznode_get_state(text, a->mem, &old);
    int32_t epoch = item->state.leader_epoch + EPOCHS_SKIPPED;
    epoch = epoch > old.leader_epoch ? epoch : old.leader_epoch + 1;
    epoch = epoch > a->k->stamp.era ? epoch : (int32_t)a->k->stamp.era;
    struct kcluster_partition state = {.leader = item->state.replicas[0],
                                       .leader_epoch = epoch,
                                       .lossy_epoch = epoch,
                                       .isr = item->state.replicas,
                                       .isr_n = 1};
    struct buf json = {0};
    kznode_put_state(&json, &state, kznode_get_controller_epoch(text));
    put_parent(a, parent);
    put(a, KZK_BROKERS, path, &json);
}

// The settings come first, by themselves, so that the topic does not count as created_at_once. The
// check makes the transaction fail without them.
static void put_settings(struct adoption *a, const struct kcluster_topic *t)
{
    const char *path = kzk_path(a->k, a->mem, "%s/%.*s", KZ_TOPIC_CONFIGS, SLICE_ARG(t->name));
    struct buf json = {0};
    kznode_put_settings(&json, t);
    put(a, KZK_CONFIGS, path, &json);
    struct reeve_request *q = &a->parts[a->parts_n - 1];
    if (q->op != REEVE_OP_SET) {
        reeve_submit(a->k->zk, q, NULL, NULL);
        *q = kzk_versioned(REEVE_OP_CHECK, path, 0);
    }
}

// The removals that brokers have not carried out yet are of the topic's former life. Returns their
// paths. One with another name stays, because nothing else would remove the folders of that name.
static const char **find_removals(struct adoption *a, const struct kcluster_topic *t, size_t *n)
{
    char id[KID_TEXT + 1];
    struct reeve_result r;
    kid_fmt(t->id, id);
    reeve_cache_children(a->k->caches[KZK_ADMIN], kzk_path(a->k, a->mem, KZ_REMOVALS), &r);
    const char **paths = (const char **)arena_alloc(a->mem, (r.children_n + 1) * sizeof(*paths));
    for (size_t i = 0; i < r.children_n; i++) {
        if (!strstr(r.children[i], id)) {
            continue;
        }
        const char *path = kzk_path(a->k, a->mem, "%s/%s", KZ_REMOVALS, r.children[i]);
        struct kcluster_removal removal;
        struct slice text;
        if (!kzk_node(a->k, KZK_ADMIN, path, a->mem, &text, NULL) ||
            !kznode_get_removal(text, a->mem, &removal) || slice_eq(removal.topic, t->name)) {
            paths[(*n)++] = path;
        }
    }
    reeve_result_fini(&r);
    return paths;
}

// Sets the partitions of the change's topic. False: the items do not fit the present topic.
static bool merge(struct kcluster_change *c, const struct kcluster_topic *old)
{
    int32_t n = old->partitions_n;
    struct kcluster_partition *all = arena_alloc(&c->mem, (size_t)(n + c->items_n) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = old->partitions[i];
    }
    for (const struct kctl_item *x = c->items; x < c->items + c->items_n; x++) {
        if (x->partition > n) {
            return false;
        }
        all[x->partition] = x->state;
        n += x->partition == n;
    }
    c->topic.partitions = all;
    c->topic.partitions_n = n;
    return memcmp(old->id, c->topic.id, sizeof(old->id)) == 0;
}

// The cache may lag behind an earlier adoption or deletion, so the client retries a conflict.
static void on_written(void *change, const struct reeve_result *r)
{
    struct kcluster_change *c = change;
    kzk_complete(c->owner, c,
                 !r->error    ? KERR_NONE
                 : r->parts_n ? KERR_INVALID_UPDATE_VERSION
                              : KERR_REQUEST_TIMED_OUT,
                 r->error ? reeve_error_text(r->error) : NULL, 0);
}

void kzk_adopt(struct kzk *k, struct kcluster_change *c)
{
    struct adoption a = {.k = k, .mem = &c->mem};
    struct kcluster_topic old = c->topic;
    struct slice text;
    a.path = kzk_path(k, a.mem, "%s/%.*s", KZ_TOPICS, SLICE_ARG(c->topic.name));
    bool exists = kzk_node(k, KZK_BROKERS, a.path, a.mem, &text, NULL);
    if (k->has_kafka_brokers) { // their controller would not read the states
        kzk_complete(k, c, KERR_INVALID_REQUEST, "stop the brokers of Apache Kafka first", 0);
        return;
    }
    if ((exists && !kznode_get_topic(text, a.mem, &old)) || !merge(c, &old)) {
        kzk_complete(k, c, KERR_INVALID_UPDATE_VERSION, "the topic has changed meanwhile", 0);
        return;
    }
    struct buf assignment = {0};
    kznode_put_topic(&assignment, &c->topic);
    size_t removals_n = 0;
    const char **removals = exists ? NULL : find_removals(&a, &c->topic, &removals_n);
    a.parts = arena_alloc(a.mem, (2 * (size_t)c->items_n + 3 + removals_n) * sizeof(*a.parts));
    for (size_t i = 0; i < removals_n; i++) {
        a.parts[a.parts_n++] = kzk_versioned(REEVE_OP_DELETE, removals[i], REEVE_ANY_VERSION);
    }
    if (!exists) {
        put_settings(&a, &c->topic);
        put(&a, KZK_BROKERS, a.path, &assignment);
    }
    put_parent(&a, arena_fmt(a.mem, "%s" KZ_PARTITIONS, a.path));
    for (int32_t i = 0; i < c->items_n; i++) {
        put_state(&a, &c->items[i]);
    }
    if (exists) { // last, or a new replica could follow the former leader for a moment
        put(&a, KZK_BROKERS, a.path, &assignment);
    }
    struct reeve_request q = kzk_multi(a.parts, a.parts_n);
    if (reeve_submit(k->zk, &q, on_written, c)) {
        kzk_complete(k, c, KERR_INVALID_REQUEST, "too many partitions at a time", 0);
    }
}
