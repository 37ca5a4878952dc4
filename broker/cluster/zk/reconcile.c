// SPDX-License-Identifier: Apache-2.0
//
// Handles what is dirty: reads it from the caches, publishes it to the broker, and feeds it to the
// controller. All changes of znodes that have arrived meanwhile share one run of reconcile().
#include <stdlib.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

// When a broker fails, the report of each other one leads here. So only changes are parsed.
static bool read_broker(const struct kzk *k, const char *name, struct arena *a,
                        struct kcluster_broker *to)
{
    int32_t id = (int32_t)strtol(name, NULL, 10);
    const struct kcluster_broker *known = kzk_broker(k, id);
    struct slice data;
    struct reeve_stat stat;
    if (!kzk_node(k, KZK_BROKERS, kzk_path(k, a, "%s/%s", KZ_BROKER_IDS, name), a, &data, &stat)) {
        return false;
    }
    if (known && known->epoch == stat.czxid &&
        !kcluster_ids_have(k->changed_brokers.v, (int32_t)k->changed_brokers.n, id)) {
        *to = kcluster_broker_copy(a, known);
        to->health = (struct kcluster_health){0};
        return true;
    }
    *to = (struct kcluster_broker){.id = id, .epoch = stat.czxid};
    return kznode_get_broker(data, a, to);
}

static const struct kcluster_broker *read_brokers(struct kzk *k, struct arena *a, int32_t *n)
{
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_BROKERS], kzk_path(k, a, KZ_BROKER_IDS), &r);
    struct kcluster_broker *all =
        arena_zalloc(a, (r.children_n + (size_t)k->brokers_n + 1) * sizeof(*all));
    *n = 0;
    for (size_t i = 0; i < r.children_n; i++) {
        *n += read_broker(k, r.children[i], a, &all[*n]);
    }
    kindexes_fini(&k->changed_brokers);
    reeve_result_fini(&r);
    kzk_judge(k, all, n, a);
    return all;
}

const struct kcluster_broker *kzk_broker(const struct kzk *k, int32_t id)
{
    for (int32_t i = 0; i < k->brokers_n; i++) {
        if (k->brokers[i].id == id) {
            return &k->brokers[i];
        }
    }
    return NULL;
}

// A starting broker refuses to join an unsupported cluster. A running broker has clients, and only
// logs the error.
static void refuse_cluster(struct kzk *k, const char *why)
{
    if (k->born) {
        log_error(&k->log, "%s", why);
    } else if (!k->resigned) {
        k->resigned = true;
        kzk_fail(k, "%s", why);
    }
}

static void on_too_old(struct kzk *k, int32_t id)
{
    refuse_cluster(
        k, arena_fmt(&k->brokers_mem,
                     "broker %d has an inter.broker.protocol.version below 2.7, the oldest that "
                     "reeve-broker works with; raise it at all brokers of Apache Kafka",
                     id));
}

static void publish_brokers(struct kzk *k)
{
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_BROKERS);
    update->brokers = read_brokers(k, &update->mem, &update->brokers_n);
    arena_reset(&k->brokers_mem);
    struct kcluster_broker *own =
        arena_alloc(&k->brokers_mem, ((size_t)update->brokers_n + 1) * sizeof(*own));
    for (int32_t i = 0; i < update->brokers_n; i++) {
        own[i] = kcluster_broker_copy(&k->brokers_mem, &update->brokers[i]);
    }
    k->brokers = own;
    k->brokers_n = update->brokers_n;
    struct reeve_stat stat;
    (void)kzk_node(k, KZK_BROKERS, kzk_path(k, &k->brokers_mem, KZ_BROKER_IDS), NULL, NULL, &stat);
    k->brokers_version = stat.version;
    k->has_kafka_brokers = false;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        k->has_kafka_brokers |= !k->brokers[i].is_reeve;
        if (k->brokers[i].too_old && k->brokers[i].id != k->self.id) {
            on_too_old(k, k->brokers[i].id);
        }
    }
    kzk_read_members(k, update);
    update->number = k->brokers_version;
    kzk_decide_common(k, update);
    kzk_publish(k, update);
}

// Whether a deletion begins depends on the controller: see is_deleting().
static void mark_deletions(struct kzk *k)
{
    struct arena a = {0};
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_ADMIN], kzk_path(k, &a, KZ_DELETIONS), &r);
    for (size_t i = 0; i < r.children_n; i++) {
        kzk_mark_topic(k, slice_str(r.children[i]));
    }
    reeve_result_fini(&r);
    arena_fini(&a);
}

static void refuse_kraft(struct kzk *k)
{
    struct arena a = {0};
    struct slice data;
    if (kzk_node(k, KZK_CONTROLLER, kzk_path(k, &a, KZ_CONTROLLER), &a, &data, NULL) &&
        kznode_is_kraft(data)) {
        refuse_cluster(k, "/controller names a controller of KRaft: this cluster is being migrated "
                          "away from ZooKeeper, and reeve-broker cannot be a part of it");
    }
    arena_fini(&a);
}

static void publish_controller(struct kzk *k)
{
    struct arena a = {0};
    struct slice data;
    int32_t id = -1;
    if (kzk_node(k, KZK_CONTROLLER, kzk_path(k, &a, KZ_CONTROLLER), &a, &data, NULL)) {
        kznode_get_controller(data, &id);
    }
    // An election whose response was lost can take effect after the next attempt has ended.
    if (id < 0 || id == k->self.id) {
        kzk_elect(k);
    }
    k->controller_id = id;
    k->controller_keeps_topics = id >= 0 && kznode_keeps_topics(data);
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_CONTROLLER);
    update->number = id;
    kzk_publish(k, update);
    arena_fini(&a);
}

// Whether the broker must delete the logs of a topic. Kafka's controller sends StopReplica instead,
// and may first finish a reassignment.
static bool is_deleting(struct kzk *k, struct kzk_topic *t, int64_t created, struct arena *a)
{
    const char *path = kzk_path(k, a, "%s/%.*s", KZ_DELETIONS, SLICE_ARG(t->name.name));
    const struct kcluster_broker *controller = kzk_broker(k, k->controller_id);
    bool deletes = k->elected ? !k->common.keeps_topics
                              : controller && controller->is_reeve && !k->controller_keeps_topics;
    bool begun = t->deleting == created || deletes;
    int64_t deleting = begun && kzk_node(k, KZK_ADMIN, path, a, NULL, NULL) ? created : 0;
    if (deleting != t->deleting) {
        kzk_forget_removed(k, t);
        t->deleting = deleting;
        t->changed = true;
    }
    return deleting != 0;
}

// Replaces malformed settings, because the broker's defaults might delete records too early.
static void keep_records(struct kzk *k, struct kcluster_topic *t, const char *path)
{
    static const struct kcluster_setting keep[] = {
        {SLICE_LIT("cleanup.policy"), SLICE_LIT("delete")},
        {SLICE_LIT("retention.bytes"), SLICE_LIT("-1")},
        {SLICE_LIT("retention.ms"), SLICE_LIT("-1")}};
    t->settings = keep;
    t->settings_n = sizeof(keep) / sizeof(*keep);
    log_error(&k->log,
              "%s is not what Kafka writes there; the topic keeps all records until its settings "
              "are set again",
              path);
}

// Returns the cached topic, or NULL if it does not exist. Its partitions point into of->parsed.
static struct kcluster_topic *read_topic(struct kzk *k, struct kzk_topic *of, struct arena *a)
{
    struct arena scratch = {0};
    bool exists = of->parsed.partitions || kzk_parse_topic(k, of, &scratch);
    arena_fini(&scratch);
    if (!exists) {
        return NULL;
    }
    struct slice data;
    struct reeve_stat stat;
    struct kcluster_topic *t = arena_alloc(a, sizeof(*t));
    *t = of->parsed.topic;
    t->name = arena_copy(a, of->name.name);
    const char *path = kzk_path(k, a, "%s/%.*s", KZ_TOPIC_CONFIGS, SLICE_ARG(t->name));
    if (kzk_node(k, KZK_CONFIGS, path, a, &data, &stat)) {
        t->settings_version = stat.version + 1; // 0: there are none
        t->created_at_once = stat.czxid == t->created;
        if (data.n && !kznode_get_settings(data, a, t)) {
            keep_records(k, t, path);
        }
    }
    t->deleting = is_deleting(k, of, t->created, a);
    return t;
}

// Removes the request to delete a topic. Returns false if there is none, or outside a term.
static bool drop_deletion(struct kzk *k, const struct kzk_topic *t, struct arena *a)
{
    const char *path = kzk_path(k, a, "%s/%.*s", KZ_DELETIONS, SLICE_ARG(t->name.name));
    if (!k->controller || !kzk_node(k, KZK_ADMIN, path, NULL, NULL, NULL)) {
        return false;
    }
    struct kzk_batch *b = kzk_batch_new(k);
    kzk_batch_delete(&b, path);
    kzk_batch_submit(b);
    return true;
}

// Forgets a topic that does not exist, and removes a leftover request to delete it.
static void forget_topic(struct kzk *k, struct kzk_topic *t, struct kcluster_update *update)
{
    drop_deletion(k, t, &update->mem);
    t->deleting = 0;
    kzk_control(k, &(struct kctl_event){.type = KCTL_TOPIC_DELETED, .name = t->name.name});
    if (t->published) {
        struct kcluster_topic *deleted = arena_zalloc(&update->mem, sizeof(*deleted));
        deleted->name = arena_copy(&update->mem, t->name.name);
        update->type = KCLUSTER_TOPIC_DELETED;
        update->topic = deleted;
        kzk_publish(k, update);
    } else {
        kcluster_update_free(&update);
    }
    kzk_forget_removed(k, t);
    knames_del(&k->topics, &t->name);
    kzk_free_topic(t);
}

static bool has_other_controller(const struct kzk *k)
{
    return !k->elected && k->controller_id >= 0 && k->controller_id != k->self.id;
}

// Returns the first partition from `i` on that is about to get its first leader, or the number of
// partitions. Clients would take such a partition for an offline one.
static int32_t count_decided(const struct kzk *k, const struct kcluster_topic *topic, int32_t i)
{
    for (; i < topic->partitions_n && !topic->deleting; i++) {
        const struct kcluster_partition *p = &topic->partitions[i];
        for (int32_t r = 0; p->version < 0 && r < p->replicas_n; r++) {
            if (kzk_broker(k, p->replicas[r])) {
                return i;
            }
        }
    }
    return topic->partitions_n;
}

// Whether the controller has yet to choose the topic's leaders.
static bool is_late(const struct kzk *k, const struct kzk_topic *t,
                    const struct kcluster_topic *topic)
{
    if (!has_other_controller(k)) {
        return !k->controller || kctl_is_late(k->controller, t->name.name);
    }
    return k->ready && count_decided(k, topic, 0) < topic->partitions_n;
}

static void publish_partitions(struct kzk *k, struct kzk_topic *t, struct kindexes marked)
{
    int32_t n = (int32_t)marked.n;
    while (n && marked.v[n - 1] >= t->published_n) {
        n--;
    }
    if (!n && t->published_version == t->parsed.topic.version) {
        return;
    }
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_PARTITIONS);
    struct kcluster_topic *topic = arena_alloc(&update->mem, sizeof(*topic));
    struct kcluster_partition *all = arena_alloc(&update->mem, (size_t)n * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = ktopic_copy_get(&t->parsed, marked.v[i], &update->mem);
    }
    *topic = (struct kcluster_topic){.name = arena_copy(&update->mem, t->name.name),
                                     .created = t->parsed.topic.created,
                                     .version = t->parsed.topic.version,
                                     .partitions = all,
                                     .partitions_n = n};
    memcpy(topic->id, t->parsed.topic.id, sizeof(topic->id));
    update->topic = topic;
    update->indexes = kcluster_ids_copy(&update->mem, marked.v, n);
    t->published_version = topic->version;
    kzk_publish(k, update);
}

static void publish_topic(struct kzk *k, struct kzk_topic *t, struct kcluster_update *update)
{
    t->published = true;
    t->published_n = update->topic->partitions_n;
    t->published_version = update->topic->version;
    t->changed = false;
    kzk_publish(k, update);
}

// Whether the broker has all of the topic, apart from the changes of the marked partitions.
static bool is_published(const struct kzk_topic *t)
{
    return t->published && !t->changed && t->published_n == t->parsed.topic.partitions_n;
}

static void update_topic(struct kzk *k, struct kzk_topic *t, struct kindexes marked, bool is_whole)
{
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *topic = read_topic(k, t, &update->mem);
    update->topic = topic;
    if (!update->topic) {
        forget_topic(k, t, update);
        return;
    }
    if (k->common.keeps_topics && !topic->deleting && drop_deletion(k, t, &update->mem)) {
        log_warn(&k->log, "topic %.*s is not deleted, because of delete.topic.enable=false",
                 SLICE_ARG(topic->name));
    }
    kzk_feed_topic(k, topic, is_whole ? NULL : &marked);
    kzk_give_topic_id(k, topic);
    if (t->published && !k->has_kafka_brokers) { // their controller names new partitions at once
        topic->partitions_n = count_decided(k, topic, t->published_n);
    }
    // Only the first update of a topic waits until its leaders are chosen.
    if (t->published ? t->changed || topic->partitions_n != t->published_n
                     : !is_late(k, t, topic)) {
        topic->partitions = ktopic_copy_all(&t->parsed, &update->mem);
        publish_topic(k, t, update);
        return;
    }
    kcluster_update_free(&update);
    if (t->published) {
        publish_partitions(k, t, marked);
    }
}

static void reconcile_topic(struct kzk *k, struct kzk_topic *t)
{
    if (!t->published && k->controller && kctl_is_writing(k->controller, t->name.name)) {
        return; // the result of the last write marks the topic again
    }
    struct kindexes marked = kindexes_take(&t->marked);
    bool is_whole = t->is_whole || !is_published(t);
    t->is_whole = false;
    if (is_whole || k->controller) {
        update_topic(k, t, marked, is_whole);
    } else {
        publish_partitions(k, t, marked);
    }
    kindexes_fini(&marked);
}

// At a start the removals come first, so that a new topic finds no folder of a deleted one.
static void reconcile_topics(struct kzk *k)
{
    struct arena a = {0};
    struct reeve_stat stat;
    (void)kzk_node(k, KZK_BROKERS, kzk_path(k, &a, KZ_TOPICS), NULL, NULL, &stat);
    arena_fini(&a);
    k->topics_version = stat.version;
    kzk_reconcile_removals(k);
    for (struct kzk_topic *t; (t = TAILQ_FIRST(&k->dirty));) {
        TAILQ_REMOVE(&k->dirty, t, link);
        t->dirty = false;
        reconcile_topic(k, t);
    }
    kzk_reconcile_removals(k);
}

// An unpublished topic or partition may have been waiting for a controller or a broker.
static void mark_unpublished(struct kzk *k)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        if (!is_published((struct kzk_topic *)x)) {
            kzk_mark_topic(k, x->name);
        }
    }
}

// The controller has the initial state, and begins to decide. A topic that needs no write causes no
// further event, so the unpublished topics are marked here.
static void end_loading(struct kzk *k)
{
    k->loaded = true;
    kzk_control(k, &(struct kctl_event){.type = KCTL_LOADED});
    mark_unpublished(k);
    kzk_reconcile_soon(k);
}

static bool is_settled(const struct kzk *k)
{
    if (has_other_controller(k)) {
        const struct kcluster_broker *self = kzk_broker(k, k->self.id);
        return k->registered && self && self->epoch == k->self.epoch;
    }
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        if (!((struct kzk_topic *)x)->published) {
            return false;
        }
    }
    return k->controller && k->loaded && !kctl_is_busy(k->controller);
}

// A visitor waits for no controller, and publishes each topic as it is.
static void visit_topic(struct kzk *k, struct kzk_topic *t, const struct kcluster_target *requested,
                        int32_t n)
{
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *topic = read_topic(k, t, &update->mem);
    if (!topic) {
        forget_topic(k, t, update);
        return;
    }
    topic->partitions = ktopic_copy_all(&t->parsed, &update->mem);
    kzk_show_requested(topic, requested, n, &update->mem);
    update->topic = topic;
    t->is_whole = false;
    publish_topic(k, t, update);
}

static void visit_topics(struct kzk *k)
{
    struct arena a = {0};
    struct slice data;
    int32_t n = 0;
    const char *path = kzk_path(k, &a, KZ_REASSIGN);
    bool waits = k->controller_id < 0 && kzk_node(k, KZK_ADMIN, path, &a, &data, NULL);
    const struct kcluster_target *requested = waits ? kznode_get_targets(data, &a, &n) : NULL;
    for (struct kzk_topic *t; (t = TAILQ_FIRST(&k->dirty));) {
        TAILQ_REMOVE(&k->dirty, t, link);
        t->dirty = false;
        struct kindexes marked = kindexes_take(&t->marked);
        if (t->is_whole || !is_published(t) || n) {
            visit_topic(k, t, requested, n);
        } else {
            publish_partitions(k, t, marked);
        }
        kindexes_fini(&marked);
    }
    arena_fini(&a);
}

static void visit(struct kzk *k)
{
    if (k->brokers_dirty) {
        k->brokers_dirty = false;
        k->features.is_dirty = true;
        publish_brokers(k);
    }
    kzk_reconcile_features(k);
    if (k->controller_dirty || (k->admin_dirty && k->controller_id < 0)) {
        k->controller_dirty = k->admin_dirty = false;
        publish_controller(k);
        kzk_mark_all(k);
    }
    visit_topics(k);
    if (!k->ready && k->features.in_force.epoch) {
        k->ready = true;
        kzk_publish(k, kcluster_update_new(KCLUSTER_READY));
    }
}

static void feed_controller(struct kzk *k)
{
    if (k->offline_dirty && k->controller) {
        k->offline_dirty = false;
        kzk_feed_offline(k);
    }
    if ((k->conditions_dirty || k->reporters.n) && k->controller) {
        kzk_feed_conditions(k);
    }
    if (k->notifications_dirty && k->controller) {
        k->notifications_dirty = false;
        kzk_consume_notifications(k);
    }
    if (k->admin_dirty && k->controller) {
        k->admin_dirty = false;
        kzk_feed_admin_znodes(k);
    }
}

static void reconcile(void *ctx)
{
    struct kzk *k = ctx;
    k->reconcile_due = false;
    if (k->left || !k->is_verified || k->caches_ready < KZK_CACHES) {
        return;
    }
    if (k->born) {
        kzk_register(k);
        kzk_stamp(k);
    }
    // A cache mixes old and new znodes until then. A new leader must also know the topic's present
    // settings, and whether it has become a mirror.
    if (!reeve_cache_in_sync(k->caches[KZK_BROKERS]) ||
        !reeve_cache_in_sync(k->caches[KZK_CONFIGS])) {
        return;
    }
    if (k->is_visitor) {
        visit(k);
        return;
    }
    kzk_begin_term(k);
    if (k->born && (k->brokers_dirty || k->controller_dirty)) {
        mark_deletions(k);
        mark_unpublished(k);
    }
    if (k->brokers_dirty) {
        k->brokers_dirty = false;
        k->offline_dirty = k->conditions_dirty = k->features.is_dirty = k->removals_dirty = true;
        publish_brokers(k);
        kzk_feed_members(k);
        kzk_feed_brokers(k);
    } else if (k->answers_dirty && k->controller && !k->has_kafka_brokers) {
        kzk_feed_brokers(k);
    }
    kzk_check_registration(k);
    if (!k->is_verified) {
        return; // the states of the partitions may be meant for a successor
    }
    if (k->controller_dirty) {
        refuse_kraft(k);
    }
    kzk_reconcile_features(k);
    if (!k->features.in_force.epoch) {
        return; // a registration would hide that the cluster is new
    }
    if (!k->born) { // `born` decides which states are doubted, so the topics must wait
        kzk_register(k);
        return;
    }
    if (k->controller_dirty) {
        k->controller_dirty = false;
        publish_controller(k);
    }
    if (kzk_may_depose(k, k->controller_id)) {
        kzk_elect(k);
    }
    reconcile_topics(k);
    kzk_report(k);
    kzk_reconcile_waits(k);
    kzk_sweep_soon(k);
    kzk_announce_deletions(k);
    feed_controller(k);
    if (k->controller && !k->loaded) {
        end_loading(k);
    } else if (!k->ready && is_settled(k)) {
        k->ready = true;
        kzk_publish(k, kcluster_update_new(KCLUSTER_READY));
        kzk_reconcile_removals(k);
    }
}

void kzk_reconcile_soon(struct kzk *k)
{
    if (!k->reconcile_due && !k->left) {
        k->reconcile_due = !reeve_post(k->zk, reconcile, k);
    }
}
