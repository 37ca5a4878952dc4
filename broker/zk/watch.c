// SPDX-License-Identifier: Apache-2.0
//
// Keeps caches of the znodes, and marks what each change of a znode makes dirty.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/zk/source_internal.h"
#include "broker/zk/znodes.h"

// The limit of reads in flight. The death of a broker changes the state of each of its partitions.
enum { READS_MAX = 1000 };

static const char *const cached[KZK_CACHES] = {
    [KZK_BROKERS] = "/brokers",
    [KZK_CONFIGS] = "/config",
    [KZK_ADMIN] = "/admin",
    [KZK_CONTROLLER] = "/controller",
    [KZK_ACLS] = "/kafka-acl",
    [KZK_PREFIXED_ACLS] = "/kafka-acl-extended",
    [KZK_ISR_CHANGES] = "/isr_change_notification",
    [KZK_DIR_EVENTS] = "/log_dir_event_notification",
};

bool kzk_node(const struct kzk *k, enum kzk_cache cache, const char *path, struct arena *a,
              struct slice *data, struct reeve_stat *stat)
{
    struct reeve_result r;
    bool exists = reeve_cache_get(k->caches[cache], path, &r) == REEVE_OK;
    if (data) {
        *data = exists ? arena_copy(a, slice_of(r.data, r.data_len)) : SLICE_NULL;
    }
    if (stat) {
        *stat = r.stat;
    }
    reeve_result_fini(&r);
    return exists;
}

// ---- what is dirty

static void reconcile(void *ctx);

void kzk_reconcile_soon(struct kzk *k)
{
    if (!k->reconcile_due && !k->left) {
        k->reconcile_due = !reeve_post(k->zk, reconcile, k);
    }
}

struct kzk_topic *kzk_mark_topic(struct kzk *k, struct slice name)
{
    struct kzk_topic *t = (struct kzk_topic *)knames_get(&k->topics, name);
    if (!t) {
        t = mem_zalloc(sizeof(*t) + name.n); // the name follows the struct
        t->name.name = slice_of(memcpy(t + 1, name.p, name.n), name.n);
        knames_put(&k->topics, &t->name);
    }
    if (!t->dirty) {
        t->dirty = true;
        TAILQ_INSERT_TAIL(&k->dirty, t, link);
    }
    kzk_reconcile_soon(k);
    return t;
}

void kzk_free_topic(struct kzk_topic *t)
{
    kparsed_fini(&t->parsed);
    mem_free(t);
}

// An unpublished topic may have been waiting for a controller.
static void mark_unpublished(struct kzk *k)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        if (!((struct kzk_topic *)x)->published) {
            kzk_mark_topic(k, x->name);
        }
    }
}

void kzk_mark_all(struct kzk *k)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        kzk_mark_topic(k, x->name);
    }
    kzk_reconcile_soon(k);
}

// Returns the component of the path that follows `prefix`, or an empty slice if the prefix differs.
static struct slice name_after(const char *path, const char *prefix)
{
    size_t n = strlen(prefix);
    return strncmp(path, prefix, n) == 0 ? slice_of(path + n, strcspn(path + n, "/"))
                                         : SLICE_LIT("");
}

// An ephemeral znode of the live session was deleted, which only an operator does.
static void on_own_deleted(struct kzk *k, const char *path)
{
    if (strcmp(path, cached[KZK_CONTROLLER]) == 0) {
        log_warn(&k->log, "somebody has deleted %s; electing again", path);
        kzk_end_term(k);
        kzk_elect(k);
    } else {
        log_warn(&k->log, "somebody has deleted %s; registering again", path);
        k->registered = false;
        kzk_end_term(k);
    }
}

// `node` is NULL if the partition has no state.
static void parse_state(const struct kzk *k, struct kzk_topic *t, int32_t i,
                        const struct reeve_cache_node *node)
{
    struct arena a = {0};
    struct kcluster_partition p = t->parsed.partitions[i];
    p.leader = p.leader_epoch = -1;
    p.isr_n = 0;
    p.forced = false;
    p.before_start = node && node->stat.czxid < k->born;
    p.version = node ? node->stat.version : -1;
    p.written = node ? node->stat.mzxid : 0;
    if (node) {
        (void)kznode_get_state(slice_of(node->data, node->data_len), &a, &p);
    }
    p.before_crash = k->self.crashed && p.written < k->born;
    p.doubted = p.before_crash && p.leader == k->self.id;
    kparsed_put(&t->parsed, i, &p);
    arena_fini(&a);
}

// `below` is the rest of the path after /brokers/topics/T.
static void on_topic_node(const struct kzk *k, struct kzk_topic *t, const char *below,
                          const struct reeve_cache_node *node)
{
    int32_t i = kznode_state_index(below);
    if (!*below) {
        kparsed_fini(&t->parsed);
    } else if (i >= 0 && i < t->parsed.topic.partitions_n) {
        parse_state(k, t, i, node);
    }
}

static void on_node(struct kzk *k, const struct reeve_cache_event *ev)
{
    const char *path = ev->path + strlen(k->root);
    struct slice topic = name_after(path, "/brokers/topics/");
    if (topic.n) {
        struct kzk_topic *t = kzk_mark_topic(k, topic);
        t->changed = true;
        on_topic_node(k, t, (const char *)topic.p + topic.n, ev->node);
        return;
    }
    topic = name_after(path, "/config/topics/");
    topic = topic.n ? topic : name_after(path, "/admin/delete_topics/");
    if (topic.n) {
        kzk_mark_topic(k, topic)->changed = true;
    }
    if (k->is_verified) {
        kzk_publish_entity(k, path);
    } else {
        buf_put(&k->deferred_entities, path, strlen(path) + 1);
    }
    if (k->controller && name_after(path, "/config/brokers/").n) {
        kzk_read_defaults(k);
    }
    bool controller = strcmp(path, cached[KZK_CONTROLLER]) == 0;
    bool registration = name_after(path, "/brokers/ids/").n > 0;
    k->controller_dirty |= controller;
    k->brokers_dirty |= registration || strcmp(path, "/brokers/ids") == 0;
    k->admin_dirty |= strcmp(path, "/admin/reassign_partitions") == 0 ||
                      strcmp(path, "/admin/preferred_replica_election") == 0;
    struct slice report = name_after(path, KZK_REPORTS "/");
    k->reports_due |= report.n > 0;
    k->offline_dirty |= report.n > 0;
    k->conditions_dirty |= report.n > 0 && strstr(path, "-conditions-");
    k->notifications_dirty |=
        ev->type == REEVE_CACHE_CREATED && (name_after(path, "/isr_change_notification/").n ||
                                            name_after(path, "/log_dir_event_notification/").n);
    if (ev->type == REEVE_CACHE_DELETED && ev->old->stat.ephemeral_owner == k->session &&
        k->session && ((controller && k->elected) || (registration && k->registered))) {
        on_own_deleted(k, path);
    }
    kzk_reconcile_soon(k);
}

static void on_cache(void *ctx, const struct reeve_cache_event *ev)
{
    struct kzk *k = ctx;
    switch (ev->type) {
    case REEVE_CACHE_CREATED:
    case REEVE_CACHE_CHANGED:
    case REEVE_CACHE_DELETED:
        on_node(k, ev);
        break;
    case REEVE_CACHE_READY:
        k->caches_ready++;
        k->brokers_dirty = k->controller_dirty = true;
        kzk_reconcile_soon(k);
        break;
    case REEVE_CACHE_FAILED:
        kzk_fail(k, "cannot follow %s in the coordination service: %s", ev->path,
                 reeve_error_text(ev->error));
        break;
    case REEVE_CACHE_RESYNCED:
        kzk_reconcile_soon(k);
        break;
    case REEVE_CACHE_GAP:
        break;
    }
}

enum err kzk_watch_start(struct kzk *k)
{
    struct arena a = {0};
    enum reeve_error e = REEVE_OK;
    for (int i = 0; i < KZK_CACHES && !e; i++) {
        struct reeve_cache_options o = {.event = on_cache,
                                        .ctx = k,
                                        .one_node = i == KZK_CONTROLLER,
                                        .reads_max = i == KZK_BROKERS ? READS_MAX : 0,
                                        .nodes_max = 16 * 1024 * 1024,
                                        .bytes_max = (uint64_t)4 << 30};
        e = reeve_cache_new(&k->caches[i], k->zk, kzk_path(k, &a, "%s", cached[i]), &o);
    }
    arena_fini(&a);
    return e ? ERR_IO : ERR_OK;
}

void kzk_watch_stop(struct kzk *k)
{
    for (int i = 0; i < KZK_CACHES; i++) {
        if (k->caches[i]) {
            reeve_cache_free(&k->caches[i]);
        }
    }
}

// ---- updates for the broker

static const struct kcluster_broker *read_brokers(const struct kzk *k, struct arena *a, int32_t *n)
{
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_BROKERS], kzk_path(k, a, "/brokers/ids"), &r);
    struct kcluster_broker *all = arena_zalloc(a, (r.children_n + 1) * sizeof(*all));
    *n = 0;
    for (size_t i = 0; i < r.children_n; i++) {
        struct slice data;
        struct reeve_stat stat;
        struct kcluster_broker *to = &all[*n];
        const char *path = kzk_path(k, a, "/brokers/ids/%s", r.children[i]);
        to->id = (int32_t)strtol(r.children[i], NULL, 10);
        if (kzk_node(k, KZK_BROKERS, path, a, &data, &stat) && kznode_get_broker(data, a, to)) {
            to->epoch = stat.czxid;
            ++*n;
        }
    }
    reeve_result_fini(&r);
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
    arena_reset(&k->brokers_mem);
    k->brokers = read_brokers(k, &k->brokers_mem, &k->brokers_n);
    struct reeve_stat stat;
    (void)kzk_node(k, KZK_BROKERS, kzk_path(k, &k->brokers_mem, "/brokers/ids"), NULL, NULL, &stat);
    k->brokers_version = stat.version;
    k->has_kafka_brokers = false;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        k->has_kafka_brokers |= !k->brokers[i].ours;
        if (k->brokers[i].too_old && k->brokers[i].id != k->self.id) {
            on_too_old(k, k->brokers[i].id);
        }
    }
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_BROKERS);
    update->brokers = read_brokers(k, &update->mem, &update->brokers_n);
    update->number = k->brokers_version;
    kzk_publish(k, update);
}

// Whether a deletion begins depends on the controller: see is_deleting().
static void mark_deletions(struct kzk *k)
{
    struct arena a = {0};
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_ADMIN], kzk_path(k, &a, "/admin/delete_topics"), &r);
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
    if (kzk_node(k, KZK_CONTROLLER, kzk_path(k, &a, "/controller"), &a, &data, NULL) &&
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
    if (kzk_node(k, KZK_CONTROLLER, kzk_path(k, &a, "/controller"), &a, &data, NULL)) {
        kznode_get_controller(data, &id);
    } else {
        kzk_elect(k);
    }
    k->controller_id = id;
    k->controller_keeps_topics = id >= 0 && kznode_keeps_topics(data);
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_CONTROLLER);
    update->number = id;
    kzk_publish(k, update);
    arena_fini(&a);
}

// Returns false if the topic does not exist or its znode is malformed.
static bool parse_topic(const struct kzk *k, struct kzk_topic *t, struct arena *a)
{
    struct slice data;
    struct reeve_stat stat;
    const char *path = kzk_path(k, a, "/brokers/topics/%.*s", SLICE_ARG(t->name.name));
    if (!kzk_node(k, KZK_BROKERS, path, a, &data, &stat)) {
        return false;
    }
    struct kcluster_topic topic = {.created = stat.czxid, .version = stat.version};
    if (!kznode_get_topic(data, a, &topic)) {
        log_warn(&k->log, "%s is not what Kafka writes there; the topic is left out", path);
        return false;
    }
    kparsed_init(&t->parsed, &topic);
    for (int32_t i = 0; i < topic.partitions_n; i++) {
        const char *state = arena_fmt(a, "%s/partitions/%d/state", path, i);
        if (kzk_node(k, KZK_BROKERS, state, a, &data, &stat)) {
            parse_state(k, t, i, &(struct reeve_cache_node){(const void *)data.p, data.n, stat});
        }
    }
    return true;
}

// Whether the broker must delete the logs of a topic. Kafka's controller sends StopReplica instead,
// and may first finish a reassignment.
static bool is_deleting(struct kzk *k, struct kzk_topic *t, int64_t created, struct arena *a)
{
    const char *path = kzk_path(k, a, "/admin/delete_topics/%.*s", SLICE_ARG(t->name.name));
    const struct kcluster_broker *controller = kzk_broker(k, k->controller_id);
    bool deletes = k->elected ? !k->options.keeps_topics
                              : controller && controller->ours && !k->controller_keeps_topics;
    bool begun = t->deleting == created || deletes;
    int64_t deleting = begun && kzk_node(k, KZK_ADMIN, path, a, NULL, NULL) ? created : 0;
    if (deleting != t->deleting) {
        kzk_forget_removed(k, t);
        t->deleting = deleting;
        t->changed = true;
    }
    return deleting != 0;
}

// Replaces malformed settings. The broker's defaults might delete records that the topic should
// keep.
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
    bool exists = of->parsed.partitions || parse_topic(k, of, &scratch);
    arena_fini(&scratch);
    if (!exists) {
        return NULL;
    }
    struct slice data;
    struct reeve_stat stat;
    struct kcluster_topic *t = arena_alloc(a, sizeof(*t));
    *t = of->parsed.topic;
    t->name = arena_copy(a, of->name.name);
    const char *path = kzk_path(k, a, "/config/topics/%.*s", SLICE_ARG(t->name));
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
    const char *path = kzk_path(k, a, "/admin/delete_topics/%.*s", SLICE_ARG(t->name.name));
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

// Whether the controller has yet to choose the topic's leaders.
static bool is_late(const struct kzk *k, const struct kzk_topic *t,
                    const struct kcluster_topic *topic)
{
    if (!has_other_controller(k)) {
        return !k->controller || kctl_is_late(k->controller, t->name.name);
    }
    for (int32_t i = 0; topic && k->ready && !topic->deleting && i < topic->partitions_n; i++) {
        if (topic->partitions[i].version < 0) {
            return true;
        }
    }
    return false;
}

static void reconcile_topic(struct kzk *k, struct kzk_topic *t)
{
    if (!t->published && k->controller && kctl_is_writing(k->controller, t->name.name)) {
        return; // the result of the last write marks the topic again
    }
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *topic = read_topic(k, t, &update->mem);
    update->topic = topic;
    if (!update->topic) {
        forget_topic(k, t, update);
        return;
    }
    if (k->options.keeps_topics && !topic->deleting && drop_deletion(k, t, &update->mem)) {
        log_warn(&k->log, "topic %.*s is not deleted, because of delete.topic.enable=false",
                 SLICE_ARG(topic->name));
    }
    kzk_feed_topic(k, topic);
    // The first update of a topic waits until its leaders are chosen. Then each change is
    // published.
    if (t->published ? !t->changed : is_late(k, t, topic)) {
        kcluster_update_free(&update);
        return;
    }
    topic->partitions = kparsed_copy(&t->parsed, &update->mem);
    t->published = true;
    t->changed = false;
    kzk_publish(k, update);
}

static void reconcile_topics(struct kzk *k)
{
    for (struct kzk_topic *t; (t = TAILQ_FIRST(&k->dirty));) {
        TAILQ_REMOVE(&k->dirty, t, link);
        t->dirty = false;
        reconcile_topic(k, t);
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

static void reconcile(void *ctx)
{
    struct kzk *k = ctx;
    k->reconcile_due = false;
    if (k->left || !k->is_verified || k->caches_ready < KZK_CACHES) {
        return;
    }
    if (k->born) {
        kzk_register(k);
    }
    if (!reeve_cache_in_sync(k->caches[KZK_BROKERS])) {
        return; // the cache mixes old and new znodes
    }
    kzk_begin_term(k);
    if (k->born && (k->brokers_dirty || k->controller_dirty)) {
        mark_deletions(k);
    }
    if (k->brokers_dirty) {
        k->brokers_dirty = false;
        k->offline_dirty = k->conditions_dirty = true;
        publish_brokers(k);
        kzk_feed_brokers(k);
    }
    if (k->controller_dirty) {
        refuse_kraft(k);
    }
    if (!k->born) { // `born` decides which states are doubted, so the topics must wait
        kzk_register(k);
        return;
    }
    if (k->controller_dirty) {
        k->controller_dirty = false;
        publish_controller(k);
        mark_unpublished(k);
    }
    reconcile_topics(k);
    kzk_report(k);
    if (k->offline_dirty && k->controller) {
        k->offline_dirty = false;
        kzk_feed_offline(k);
    }
    if (k->conditions_dirty && k->controller) {
        k->conditions_dirty = false;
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
    if (k->controller && !k->loaded) {
        end_loading(k);
    } else if (!k->ready && is_settled(k)) {
        k->ready = true;
        kzk_publish(k, kcluster_update_new(KCLUSTER_READY));
    }
}
