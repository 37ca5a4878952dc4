// SPDX-License-Identifier: Apache-2.0
//
// The cluster as the caches have it, and what the core is told of it.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/zk/source_internal.h"
#include "broker/zk/znodes.h"

// Reads in flight. The death of a broker changes the state of each partition that it had.
enum { READS_MAX = 1000 };

static const char *const cached[KZK_CACHES] = {
    [KZK_BROKERS] = "/brokers",
    [KZK_CONFIGS] = "/config",
    [KZK_ADMIN] = "/admin",
    [KZK_CONTROLLER] = "/controller",
    [KZK_ACLS] = "/kafka-acl",
    [KZK_PREFIXED_ACLS] = "/kafka-acl-extended",
    [KZK_ISR_NOTES] = "/isr_change_notification",
    [KZK_DIR_NOTES] = "/log_dir_event_notification",
};

bool kzk_node(const struct kzk *k, enum kzk_cache cache, const char *path, struct arena *a,
              struct slice *data, struct reeve_stat *stat)
{
    struct reeve_result r;
    bool there = reeve_cache_get(k->caches[cache], path, &r) == REEVE_OK;
    if (data) {
        *data = there ? arena_copy(a, slice_of(r.data, r.data_len)) : SLICE_NULL;
    }
    if (stat) {
        *stat = r.stat;
    }
    reeve_result_fini(&r);
    return there;
}

// ---- what is dirty

static void look(void *ctx);

void kzk_look_soon(struct kzk *k)
{
    if (!k->look_due && !k->left) {
        k->look_due = !reeve_post(k->zk, look, k);
    }
}

struct kzk_topic *kzk_mark_topic(struct kzk *k, struct slice name)
{
    struct kzk_topic *t = (struct kzk_topic *)knames_get(&k->topics, name);
    if (!t) {
        t = mem_zalloc(sizeof(*t));
        uint8_t *copy = mem_alloc(name.n);
        memcpy(copy, name.p, name.n);
        t->name.name = slice_of(copy, name.n);
        knames_put(&k->topics, &t->name);
    }
    if (!t->dirty) {
        t->dirty = true;
        TAILQ_INSERT_TAIL(&k->dirty, t, link);
    }
    kzk_look_soon(k);
    return t;
}

void kzk_free_topic(struct kzk_topic *t)
{
    kparsed_fini(&t->parsed);
    mem_free((void *)(uintptr_t)t->name.name.p);
    mem_free(t);
}

// The topics that the core has not heard of may have waited for a controller.
static void mark_untold(struct kzk *k)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        if (!((struct kzk_topic *)x)->told) {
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
    kzk_look_soon(k);
}

// The name behind `prefix` in a path below the root, up to the next slash. Empty: another path.
static struct slice name_behind(const char *path, const char *prefix)
{
    size_t n = strlen(prefix);
    return strncmp(path, prefix, n) == 0 ? slice_of(path + n, strcspn(path + n, "/"))
                                         : SLICE_LIT("");
}

// Our own node was deleted although its session lives: somebody did it by hand.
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

// node: NULL: the partition has no state.
static void take_state(const struct kzk *k, struct kzk_topic *t, int32_t i,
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

// below: the rest of the path behind /brokers/topics/T.
static void on_topic_node(const struct kzk *k, struct kzk_topic *t, const char *below,
                          const struct reeve_cache_node *node)
{
    int32_t i = kznode_state_index(below);
    if (!*below) {
        kparsed_fini(&t->parsed);
    } else if (i >= 0 && i < t->parsed.is.partitions_n) {
        take_state(k, t, i, node);
    }
}

static void on_node(struct kzk *k, const struct reeve_cache_event *ev)
{
    const char *path = ev->path + strlen(k->root);
    struct slice topic = name_behind(path, "/brokers/topics/");
    if (topic.n) {
        struct kzk_topic *t = kzk_mark_topic(k, topic);
        t->changed = true;
        on_topic_node(k, t, (const char *)topic.p + topic.n, ev->node);
        return;
    }
    topic = name_behind(path, "/config/topics/");
    topic = topic.n ? topic : name_behind(path, "/admin/delete_topics/");
    if (topic.n) {
        kzk_mark_topic(k, topic)->changed = true;
    }
    if (k->is_verified) {
        kzk_tell_entity(k, path);
    } else {
        buf_put(&k->untold_entities, path, strlen(path) + 1);
    }
    if (k->controller && name_behind(path, "/config/brokers/").n) {
        kzk_read_defaults(k);
    }
    bool controller = strcmp(path, cached[KZK_CONTROLLER]) == 0;
    bool registration = name_behind(path, "/brokers/ids/").n > 0;
    k->controller_dirty |= controller;
    k->brokers_dirty |= registration || strcmp(path, "/brokers/ids") == 0;
    k->wishes_dirty |= strcmp(path, "/admin/reassign_partitions") == 0 ||
                       strcmp(path, "/admin/preferred_replica_election") == 0;
    struct slice report = name_behind(path, KZK_REPORTS "/");
    k->reports_due |= report.n > 0;
    k->offline_dirty |= report.n > 0;
    k->conditions_dirty |= report.n > 0 && strstr(path, "-conditions-");
    k->notes_dirty |=
        ev->type == REEVE_CACHE_CREATED && (name_behind(path, "/isr_change_notification/").n ||
                                            name_behind(path, "/log_dir_event_notification/").n);
    if (ev->type == REEVE_CACHE_DELETED && ev->old->stat.ephemeral_owner == k->session &&
        k->session && ((controller && k->leading) || (registration && k->registered))) {
        on_own_deleted(k, path);
    }
    kzk_look_soon(k);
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
        kzk_look_soon(k);
        break;
    case REEVE_CACHE_FAILED:
        kzk_fail(k, "cannot follow %s in the coordination service: %s", ev->path,
                 reeve_error_text(ev->error));
        break;
    case REEVE_CACHE_RESYNCED:
        kzk_look_soon(k);
        break;
    case REEVE_CACHE_GAP:
        break;
    }
}

enum err kzk_view_start(struct kzk *k)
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

void kzk_view_stop(struct kzk *k)
{
    for (int i = 0; i < KZK_CACHES; i++) {
        if (k->caches[i]) {
            reeve_cache_free(&k->caches[i]);
        }
    }
}

// ---- what the core is told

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

// A broker that starts does not join such a cluster. One that runs has clients, and goes on.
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

static void tell_brokers(struct kzk *k)
{
    arena_reset(&k->brokers_mem);
    k->brokers = read_brokers(k, &k->brokers_mem, &k->brokers_n);
    struct reeve_stat stat;
    (void)kzk_node(k, KZK_BROKERS, kzk_path(k, &k->brokers_mem, "/brokers/ids"), NULL, NULL, &stat);
    k->brokers_version = stat.version;
    k->beside_kafka = false;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        k->beside_kafka |= !k->brokers[i].ours;
        if (k->brokers[i].too_old && k->brokers[i].id != k->self.id) {
            on_too_old(k, k->brokers[i].id);
        }
    }
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    n->brokers = read_brokers(k, &n->mem, &n->brokers_n);
    n->number = k->brokers_version;
    kzk_tell(k, n);
}

// Deletions wait for a controller of ours: see is_deleting().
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

static void tell_controller(struct kzk *k)
{
    struct arena a = {0};
    struct slice data;
    int32_t id = -1;
    if (kzk_node(k, KZK_CONTROLLER, kzk_path(k, &a, "/controller"), &a, &data, NULL)) {
        kznode_get_controller(data, &id);
    } else {
        kzk_elect(k);
    }
    k->leader = id;
    k->leader_keeps = id >= 0 && kznode_keeps_topics(data);
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_CONTROLLER);
    n->number = id;
    kzk_tell(k, n);
    arena_fini(&a);
}

// False: the topic does not exist.
static bool parse_topic(const struct kzk *k, struct kzk_topic *t, struct arena *a)
{
    struct slice data;
    struct reeve_stat stat;
    const char *path = kzk_path(k, a, "/brokers/topics/%.*s", SLICE_ARG(t->name.name));
    if (!kzk_node(k, KZK_BROKERS, path, a, &data, &stat)) {
        return false;
    }
    struct kcluster_topic is = {.created = stat.czxid, .version = stat.version};
    if (!kznode_get_topic(data, a, &is)) {
        log_warn(&k->log, "%s is not what Kafka writes there; the topic is left out", path);
        return false;
    }
    kparsed_init(&t->parsed, &is);
    for (int32_t i = 0; i < is.partitions_n; i++) {
        const char *state = arena_fmt(a, "%s/partitions/%d/state", path, i);
        if (kzk_node(k, KZK_BROKERS, state, a, &data, &stat)) {
            take_state(k, t, i, &(struct reeve_cache_node){(const void *)data.p, data.n, stat});
        }
    }
    return true;
}

// Whether the core is to remove the logs of a topic. Kafka's controller says so by StopReplica
// instead, and may first finish a reassignment.
static bool is_deleting(struct kzk *k, struct kzk_topic *t, int64_t created, struct arena *a)
{
    const char *path = kzk_path(k, a, "/admin/delete_topics/%.*s", SLICE_ARG(t->name.name));
    const struct kcluster_broker *controller = kzk_broker(k, k->leader);
    bool deletes =
        k->leading ? !k->keeps_topics : controller && controller->ours && !k->leader_keeps;
    bool begun = t->deleting == created || deletes;
    int64_t deleting = begun && kzk_node(k, KZK_ADMIN, path, a, NULL, NULL) ? created : 0;
    if (deleting != t->deleting) {
        kzk_forget_removed(k, t);
        t->deleting = deleting;
        t->changed = true;
    }
    return deleting != 0;
}

// The broker's defaults might delete records that the topic's own settings would keep.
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

// What the caches have of a topic; its partitions are those of of->parsed. NULL: it does not exist.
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
    *t = of->parsed.is;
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

// The controller removes the request to delete a topic. False: there is none, or no controller.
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

// The topic does not exist. A request to delete it may be left, or have been a mistake.
static void forget_topic(struct kzk *k, struct kzk_topic *t, struct kcluster_update *n)
{
    drop_deletion(k, t, &n->mem);
    t->deleting = 0;
    kzk_control(k, &(struct kctl_event){.type = KCTL_GONE, .name = t->name.name});
    if (t->told) {
        struct kcluster_topic *gone = arena_zalloc(&n->mem, sizeof(*gone));
        gone->name = arena_copy(&n->mem, t->name.name);
        n->type = KCLUSTER_TOPIC_DELETED;
        n->topic = gone;
        kzk_tell(k, n);
    } else {
        kcluster_update_free(&n);
    }
    kzk_forget_removed(k, t);
    knames_del(&k->topics, &t->name);
    kzk_free_topic(t);
}

static bool has_other_controller(const struct kzk *k)
{
    return !k->leading && k->leader >= 0 && k->leader != k->self.id;
}

// Whether the controller has yet to choose leaders. is: NULL: only if that is this broker.
static bool is_late(const struct kzk *k, const struct kzk_topic *t, const struct kcluster_topic *is)
{
    if (!has_other_controller(k)) {
        return !k->controller || kctl_is_late(k->controller, t->name.name);
    }
    for (int32_t i = 0; is && k->ready && !is->deleting && i < is->partitions_n; i++) {
        if (is->partitions[i].version < 0) {
            return true;
        }
    }
    return false;
}

static void look_at_topic(struct kzk *k, struct kzk_topic *t)
{
    if (!t->told && k->controller && kctl_is_writing(k->controller, t->name.name)) {
        return; // the last result leads here again; until then nobody needs to know
    }
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *is = read_topic(k, t, &n->mem);
    n->topic = is;
    if (!n->topic) {
        forget_topic(k, t, n);
        return;
    }
    if (k->keeps_topics && !is->deleting && drop_deletion(k, t, &n->mem)) {
        log_warn(&k->log, "topic %.*s is not deleted, because of delete.topic.enable=false",
                 SLICE_ARG(is->name));
    }
    kzk_tell_topic(k, is);
    // The core hears of a topic when its leaders have been chosen, and then of each change.
    if (t->told ? !t->changed : is_late(k, t, is)) {
        kcluster_update_free(&n);
        return;
    }
    is->partitions = kparsed_copy(&t->parsed, &n->mem);
    t->told = true;
    t->changed = false;
    kzk_tell(k, n);
}

static void look_at_topics(struct kzk *k)
{
    for (struct kzk_topic *t; (t = TAILQ_FIRST(&k->dirty));) {
        TAILQ_REMOVE(&k->dirty, t, link);
        t->dirty = false;
        look_at_topic(k, t);
    }
}

// The controller has heard of everything, and begins. Topics for which it has nothing to write
// cause no other event.
static void end_loading(struct kzk *k)
{
    k->loaded = true;
    kzk_control(k, &(struct kctl_event){.type = KCTL_LOADED});
    mark_untold(k);
    kzk_look_soon(k);
}

static bool is_settled(const struct kzk *k)
{
    if (has_other_controller(k)) {
        const struct kcluster_broker *self = kzk_broker(k, k->self.id);
        return k->registered && self && self->epoch == k->self.epoch;
    }
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        if (!((struct kzk_topic *)x)->told) {
            return false;
        }
    }
    return k->controller && k->loaded && !kctl_is_busy(k->controller);
}

static void look(void *ctx)
{
    struct kzk *k = ctx;
    k->look_due = false;
    if (k->left || !k->is_verified || k->caches_ready < KZK_CACHES) {
        return;
    }
    if (k->born) {
        kzk_register(k);
    }
    if (!reeve_cache_in_sync(k->caches[KZK_BROKERS])) {
        return; // it has old nodes beside new ones
    }
    kzk_begin_term(k);
    if (k->born && (k->brokers_dirty || k->controller_dirty)) {
        mark_deletions(k);
    }
    if (k->brokers_dirty) {
        k->brokers_dirty = false;
        k->offline_dirty = k->conditions_dirty = true;
        tell_brokers(k);
        kzk_tell_brokers(k);
    }
    if (k->controller_dirty) {
        refuse_kraft(k);
    }
    if (!k->born) { // which states are doubted depends on it
        kzk_register(k);
        return;
    }
    if (k->controller_dirty) {
        k->controller_dirty = false;
        tell_controller(k);
        mark_untold(k);
    }
    look_at_topics(k);
    kzk_report(k);
    if (k->offline_dirty && k->controller) {
        k->offline_dirty = false;
        kzk_tell_offline(k);
    }
    if (k->conditions_dirty && k->controller) {
        k->conditions_dirty = false;
        kzk_tell_conditions(k);
    }
    if (k->notes_dirty && k->controller) {
        k->notes_dirty = false;
        kzk_take_notes(k);
    }
    if (k->wishes_dirty && k->controller) {
        k->wishes_dirty = false;
        kzk_tell_wishes(k);
    }
    if (k->controller && !k->loaded) {
        end_loading(k);
    } else if (!k->ready && is_settled(k)) {
        k->ready = true;
        kzk_tell(k, kcluster_update_new(KCLUSTER_READY));
    }
}
