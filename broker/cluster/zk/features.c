// SPDX-License-Identifier: Apache-2.0
//
// Keeps the levels of the features, in one znode (docs/decisions/0025).
//
// Any broker writes the znode, with the version that it has read. A broker does so when it starts,
// when a registered broker lacks a level, and when the epoch has fallen because of a restore. Each
// write takes the wall clock as the epoch, unless the previous epoch is higher. So the epoch also
// exceeds those that clients have seen before a restore, or from a cluster of Kafka.
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

enum { ABSENT = -2 };    // as the version of the znode
enum { LEVEL_3_9 = 21 }; // of metadata.version

static int64_t higher(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

// Gives *f its next epoch.
static enum reeve_error store(struct kzk *k, struct kfeatures *f, int32_t version,
                              reeve_done_fn *done, void *ctx)
{
    struct arena a = {0};
    struct buf json = {0};
    const char *path = kzk_path(k, &a, KZ_FEATURES);
    f->epoch = higher(higher(f->epoch, k->features.epoch_min) + 1, kzk_wall_ms());
    kznode_put_features(&json, f);
    struct reeve_request q = version == ABSENT
                                 ? kzk_create(k, path, json.p, json.n, REEVE_PERSISTENT)
                                 : reeve_request_set(path, json.p, json.n, version);
    enum reeve_error e = reeve_submit(k->zk, &q, done, ctx);
    buf_fini(&json);
    arena_fini(&a);
    return e;
}

// ---- the broker's own writes

static void retry(void *ctx)
{
    struct kzk *k = ctx;
    k->features.is_dirty = true;
    kzk_reconcile_soon(k);
}

// A write of another broker renews the epoch just as well. The cache reports either write.
static void on_renewed(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    struct kzk_features *s = &k->features;
    s->is_writing = false;
    if (!r->error || r->error == REEVE_BAD_VERSION || r->error == REEVE_NODE_EXISTS) {
        s->epoch_min = higher(s->epoch_min, s->epoch_read + 1);
        kzk_reconcile_soon(k);
    } else if (!k->born && (r->error == REEVE_NO_AUTH || r->error == REEVE_INVALID_ACL)) {
        kzk_fail_unauthorized(k, r->error);
        return;
    }
    if (r->error) {
        kzk_retry_later(k, retry);
    }
}

static bool has_had_brokers(const struct kzk *k, struct arena *a)
{
    struct reeve_stat stat;
    (void)kzk_node(k, KZK_BROKERS, kzk_path(k, a, KZ_BROKER_IDS), NULL, NULL, &stat);
    return stat.cversion || stat.version || k->brokers_n || k->topics.n;
}

// Returns the znode's version. Without a valid znode, *f gets epoch 0 and the levels to begin with.
static int32_t read_cached(const struct kzk *k, struct kfeatures *f)
{
    struct arena a = {0};
    struct slice data;
    struct reeve_stat stat;
    bool exists = kzk_node(k, KZK_ADMIN, kzk_path(k, &a, KZ_FEATURES), &a, &data, &stat);
    if (!kznode_get_features(data, f)) {
        *f = has_had_brokers(k, &a) ? k->features.in_force : k->self.supported;
        f->epoch = 0;
    }
    arena_fini(&a);
    return exists ? stat.version : ABSENT;
}

// Lowers *f to the levels that all registered brokers have. Returns one that lacks some, or -1.
static int32_t limit_to_brokers(const struct kzk *k, struct kfeatures *f)
{
    int32_t lacking = kfeatures_limit(f, &k->self.supported) ? k->self.id : -1;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        lacking = kfeatures_limit(f, &k->brokers[i].supported) ? k->brokers[i].id : lacking;
    }
    return lacking;
}

static void log_lowering(struct kzk *k, int32_t lacking, const struct kfeatures *stored,
                         const struct kfeatures *lowered)
{
    struct buf text = {0};
    kfeatures_fmt(&text, " ", stored, lowered);
    log_warn(
        &k->log,
        "broker %d lacks%.*s, so the cluster lowers these features. Clients that use them "
        "can fail. Upgrade or remove that broker, and raise them with `reeve kafka feature set`",
        lacking, SLICE_ARG(buf_slice(&text)));
    buf_fini(&text);
}

static void publish(struct kzk *k, const struct kfeatures *f)
{
    struct kzk_features *s = &k->features;
    struct buf text = {0};
    kfeatures_fmt(&text, " ", f, &s->in_force);
    if (text.n) {
        log_info(&k->log, "features in force:%.*s", SLICE_ARG(buf_slice(&text)));
    }
    if (text.n && k->controller) {
        kzk_mark_all(k); // for kzk_give_topic_id()
    }
    buf_fini(&text);
    s->in_force = *f;
    s->epoch_min = f->epoch;
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_FEATURES);
    update->features = *f;
    kzk_publish(k, update);
    kzk_feed_brokers(k); // the controller learns whether it keeps eligible leader replicas
}

static void advise(struct kzk *k)
{
    struct kzk_features *s = &k->features;
    struct kfeatures possible = k->self.supported;
    limit_to_brokers(k, &possible);
    struct buf options = {0};
    kfeatures_fmt(&options, " ", &possible, &s->in_force);
    if (options.n && !kfeatures_same_levels(&possible, &s->advised)) {
        log_info(&k->log,
                 "all running brokers have features that are not in force. When no broker is to "
                 "go back to an earlier release, run: reeve kafka -b %.*s:%d feature set%.*s",
                 SLICE_ARG(k->self.endpoints[0].host), k->self.endpoints[0].port,
                 SLICE_ARG(buf_slice(&options)));
    }
    s->advised = possible;
    buf_fini(&options);
}

void kzk_reconcile_features(struct kzk *k)
{
    struct kzk_features *s = &k->features;
    if (!s->is_dirty || s->is_writing || !reeve_cache_in_sync(k->caches[KZK_ADMIN])) {
        return;
    }
    s->is_dirty = false;
    struct kfeatures stored;
    int32_t version = read_cached(k, &stored);
    struct kfeatures next = stored;
    int32_t lacking = limit_to_brokers(k, &next);
    if (!next.metadata_version && !kzk_is_inside(k)) {
        // So the cluster keeps the defaults of Kafka 3.9 when it moves to controllers of its own.
        next.metadata_version = LEVEL_3_9;
    }
    if (lacking >= 0) {
        log_lowering(k, lacking, &stored, &next);
    }
    if (lacking >= 0 || !s->epoch_min || stored.epoch < s->epoch_min) {
        s->epoch_read = stored.epoch;
        s->is_writing = !store(k, &next, version, on_renewed, k);
        if (!s->is_writing) {
            kzk_retry_later(k, retry);
        }
        return;
    }
    if (stored.epoch > s->in_force.epoch) {
        publish(k, &stored);
    }
    if (k->born) {
        advise(k);
    }
}

// ---- the ids of topics

static void mark_all(void *ctx)
{
    kzk_mark_all(ctx);
}

// After a conflict, the other write marks the topic.
static void on_id_given(void *ctx, const struct reeve_result *r)
{
    if (r->error && r->error != REEVE_BAD_VERSION && r->error != REEVE_NO_NODE) {
        kzk_retry_later(ctx, mark_all);
    }
}

// Kafka: KafkaController.processTopicIds. A level in force shows that all brokers know of ids.
void kzk_give_topic_id(struct kzk *k, const struct kcluster_topic *topic)
{
    static const uint8_t none[sizeof(topic->id)];
    if (!k->controller || topic->deleting || memcmp(topic->id, none, sizeof(none)) != 0 ||
        kfeatures_same_levels(&k->features.in_force, &(struct kfeatures){0})) {
        return;
    }
    struct arena a = {0};
    struct buf json = {0};
    struct kcluster_topic with_id = *topic;
    kzk_random_id(k, with_id.id);
    kznode_put_topic(&json, &with_id);
    const char *path = kzk_path(k, &a, "%s/%.*s", KZ_TOPICS, SLICE_ARG(topic->name));
    struct reeve_request parts[] = {
        kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &a, KZ_CONTROLLER_EPOCH), k->epoch_version),
        reeve_request_set(path, json.p, json.n, topic->version)};
    struct reeve_request q = kzk_multi(parts, 2);
    if (reeve_submit(k->zk, &q, on_id_given, k)) {
        kzk_retry_later(k, mark_all);
    }
    buf_fini(&json);
    arena_fini(&a);
}

// ---- UpdateFeatures

static void fail(struct kcluster_change *c, enum reeve_error e)
{
    kzk_complete(c->owner, c, KERR_REQUEST_TIMED_OUT, reeve_error_text(e), 0);
}

static void on_set(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    if (r->error == REEVE_BAD_VERSION) {
        kzk_set_features(c->owner, c); // another broker was faster
    } else if (r->error) {
        fail(c, r->error);
    } else {
        kzk_complete(c->owner, c, KERR_NONE, NULL, c->features.epoch);
    }
}

static void on_read(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    struct kzk *k = c->owner;
    struct kfeatures next = k->features.in_force;
    (void)kznode_get_features(slice_of(r->data, r->data_len), &next);
    kfeatures_overlay(&next, &c->features);
    enum reeve_error e = r->error ? r->error : store(k, &next, r->stat.version, on_set, c);
    c->features.epoch = next.epoch;
    if (e) {
        fail(c, e);
    }
}

void kzk_set_features(struct kzk *k, struct kcluster_change *c)
{
    enum reeve_error e =
        reeve_get_async(k->zk, kzk_path(k, &c->mem, KZ_FEATURES), NULL, on_read, c);
    if (e) {
        fail(c, e);
    }
}
