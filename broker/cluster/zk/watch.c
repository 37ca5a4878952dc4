// SPDX-License-Identifier: Apache-2.0
//
// Keeps caches of the znodes, and marks what each change of a znode makes dirty.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

// The limit of reads in flight. The death of a broker changes the state of each of its partitions.
enum { READS_MAX = 1000 };

static const char *const cached[KZK_CACHES] = {
    [KZK_BROKERS] = KZ_BROKERS,
    [KZK_CONFIGS] = KZ_CONFIG,
    [KZK_ADMIN] = KZ_ADMIN,
    [KZK_CONTROLLER] = KZ_CONTROLLER,
    [KZK_ACLS] = KZ_ACLS,
    [KZK_PREFIXED_ACLS] = KZ_EXTENDED_ACLS,
    [KZK_ISR_CHANGES] = KZ_ISR_CHANGES,
    [KZK_DIR_EVENTS] = KZ_DIR_EVENTS,
    [KZK_PRODUCER_IDS] = KZ_PRODUCER_IDS,
    [KZK_MEMBERS] = KZ_MEMBERS,
    [KZK_TOKENS] = KZ_TOKENS,
};

bool kzk_node(const struct kzk *k, enum kzk_cache cache, const char *path, struct arena *a,
              struct slice *data, struct reeve_stat *stat)
{
    struct reeve_result r;
    kzk_keep_session(k);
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

static struct kzk_topic *enqueue(struct kzk *k, struct slice name)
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

struct kzk_topic *kzk_mark_topic(struct kzk *k, struct slice name)
{
    struct kzk_topic *t = enqueue(k, name);
    t->is_whole = true;
    return t;
}

void kzk_mark_partition(struct kzk *k, struct slice topic, int32_t index)
{
    struct kzk_topic *t = enqueue(k, topic);
    if (index < t->parsed.topic.partitions_n) {
        kindexes_put(&t->marked, index);
    } else {
        t->is_whole = true;
    }
}

void kzk_free_topic(struct kzk_topic *t)
{
    kindexes_fini(&t->marked);
    ktopic_copy_fini(&t->parsed);
    mem_free(t);
}

void kzk_mark_all(struct kzk *k)
{
    size_t i = 0;
    for (struct kname *x; (x = knames_next(&k->topics, &i));) {
        kzk_mark_topic(k, x->name);
    }
    kzk_reconcile_soon(k);
}

// Returns the component of the path that follows `parent`, or an empty slice if there is none.
static struct slice name_after(const char *path, const char *parent)
{
    const char *rest = kznode_below(path, parent);
    return rest ? slice_of(rest, strcspn(rest, "/")) : SLICE_LIT("");
}

// `node` is NULL if the partition has no state.
static void parse_state(const struct kzk *k, struct kzk_topic *t, int32_t i,
                        const struct reeve_cache_node *node)
{
    struct arena a = {0};
    struct kcluster_partition p = t->parsed.partitions[i];
    p.leader = p.leader_epoch = -1;
    p.isr_n = p.elr_n = p.lossy_epoch = 0;
    p.forced = false;
    p.before_start = node && node->stat.czxid < k->born;
    p.version = node ? node->stat.version : -1;
    p.written = node ? node->stat.mzxid : 0;
    if (node) {
        (void)kznode_get_state(slice_of(node->data, node->data_len), &a, &p);
    }
    bool is_eligible = kcluster_ids_have(p.elr, p.elr_n, k->self.id);
    p.before_crash = k->self.crashed && (is_eligible ? p.elr_since : p.written) < k->born;
    p.doubted = p.before_crash && p.leader == k->self.id;
    ktopic_copy_put(&t->parsed, i, &p);
    arena_fini(&a);
}

bool kzk_parse_topic(const struct kzk *k, struct kzk_topic *t, struct arena *a)
{
    struct slice data;
    struct reeve_stat stat;
    const char *path = kzk_path(k, a, "%s/%.*s", KZ_TOPICS, SLICE_ARG(t->name.name));
    if (!kzk_node(k, KZK_BROKERS, path, a, &data, &stat)) {
        return false;
    }
    struct kcluster_topic topic = {.created = stat.czxid, .version = stat.version};
    if (!kznode_get_topic(data, a, &topic)) {
        log_warn(&k->log, "%s is not what Kafka writes there; the topic is left out", path);
        return false;
    }
    ktopic_copy_init(&t->parsed, &topic);
    for (int32_t i = 0; i < topic.partitions_n; i++) {
        const char *state = arena_fmt(a, "%s" KZ_STATE_OF, path, i);
        if (kzk_node(k, KZK_BROKERS, state, a, &data, &stat)) {
            parse_state(k, t, i, &(struct reeve_cache_node){(const void *)data.p, data.n, stat});
        }
    }
    return true;
}

// One znode has the assignments of all partitions. Returns false if more than those has changed.
static bool parse_assignments(struct kzk_topic *t, const struct reeve_cache_node *node)
{
    struct arena a = {0};
    struct kcluster_topic now = {0}, *old = &t->parsed.topic;
    bool is_same = node && t->parsed.partitions && node->stat.czxid == old->created &&
                   kznode_get_topic(slice_of(node->data, node->data_len), &a, &now) &&
                   now.partitions_n == old->partitions_n &&
                   memcmp(now.id, old->id, sizeof(now.id)) == 0;
    for (int32_t i = 0; is_same && i < now.partitions_n; i++) {
        const struct kcluster_partition *from = &now.partitions[i];
        struct kcluster_partition p = old->partitions[i];
        if (!kcluster_same_assignment(&p, from)) {
            p.replicas = from->replicas;
            p.replicas_n = from->replicas_n;
            p.adding = from->adding;
            p.adding_n = from->adding_n;
            p.removing = from->removing;
            p.removing_n = from->removing_n;
            ktopic_copy_put(&t->parsed, i, &p);
            kindexes_put(&t->marked, i);
        }
    }
    arena_fini(&a);
    return is_same;
}

static void on_topic_node(struct kzk *k, struct slice name, const struct reeve_cache_node *node)
{
    struct kzk_topic *t = kzk_mark_topic(k, name);
    if (parse_assignments(t, node)) {
        t->parsed.topic.version = node->stat.version;
    } else {
        t->changed = true;
        kindexes_fini(&t->marked);
        ktopic_copy_fini(&t->parsed);
    }
}

static void on_state_node(struct kzk *k, struct slice name, int32_t i,
                          const struct reeve_cache_node *node)
{
    struct kzk_topic *t = enqueue(k, name);
    if (i < t->parsed.topic.partitions_n) {
        parse_state(k, t, i, node);
    }
    kzk_mark_partition(k, name, i);
}

// After a crash of all nodes each broker changes its reports many times, and all others see that.
static void on_report(struct kzk *k, const char *name, const struct reeve_stat *stat)
{
    struct slice kind = slice_str(name + strcspn(name, "-"));
    k->reports_due |= stat->ephemeral_owner == k->session;
    if (slice_eq_str(kind, "-present")) {
        k->answers_dirty = true;
    } else if (slice_eq_str(kind, "-suspects")) {
        k->brokers_dirty = true;
    } else if (slice_has_prefix(kind, SLICE_LIT("-conditions-"))) {
        kzk_mark_conditions(k, strtoll(name, NULL, 10));
    } else {
        k->offline_dirty = true; // that step of the controller also looks for deleted logs
    }
}

static void on_node(struct kzk *k, const struct reeve_cache_event *ev)
{
    const char *path = ev->path + strlen(k->root);
    struct slice topic = name_after(path, KZ_TOPICS);
    if (topic.n) {
        const char *below = (const char *)topic.p + topic.n;
        int32_t i = kznode_state_index(below);
        if (!*below) {
            on_topic_node(k, topic, ev->node);
        } else if (i >= 0) {
            on_state_node(k, topic, i, ev->node);
        }
        kzk_reconcile_soon(k);
        return;
    }
    topic = name_after(path, KZ_TOPIC_CONFIGS);
    topic = topic.n ? topic : name_after(path, KZ_DELETIONS);
    if (topic.n) {
        kzk_mark_topic(k, topic)->changed = true;
    }
    if (k->is_verified) {
        kzk_publish_entity(k, path);
    } else {
        buf_put(&k->deferred_entities, path, strlen(path) + 1);
    }
    if (k->controller && name_after(path, KZ_BROKER_CONFIGS).n) {
        kzk_read_defaults(k);
    }
    bool controller = strcmp(path, cached[KZK_CONTROLLER]) == 0;
    struct slice id = name_after(path, KZ_BROKER_IDS);
    bool registration = id.n > 0;
    if (registration) {
        kindexes_put(&k->changed_brokers, (int32_t)strtol((const char *)id.p, NULL, 10));
    }
    k->controller_dirty |= controller;
    k->features.is_dirty |= strcmp(path, KZ_FEATURES) == 0;
    k->brokers_dirty |= strcmp(path, KZ_VOTERS_FILES) == 0;
    k->brokers_dirty |= registration || strcmp(path, KZ_BROKER_IDS) == 0;
    k->brokers_dirty |= name_after(path, KZ_MEMBERS).n > 0;
    struct slice removal = name_after(path, KZ_REMOVALS);
    if (removal.n && ev->node) {
        int32_t broker = (int32_t)strtol((const char *)removal.p, NULL, 10);
        k->removals_dirty |= broker == k->self.id || !kzk_member(k, broker);
    }
    k->admin_dirty |= strcmp(path, KZ_REASSIGN) == 0 || strcmp(path, KZ_PREFER) == 0;
    struct slice report = name_after(path, KZ_REPORTS);
    if (report.n) {
        on_report(k, (const char *)report.p, ev->node ? &ev->node->stat : &ev->old->stat);
    }
    k->reports_due |= k->brokers_dirty;
    k->notifications_dirty |=
        ev->type == REEVE_CACHE_CREATED &&
        (name_after(path, KZ_ISR_CHANGES).n || name_after(path, KZ_DIR_EVENTS).n);
    bool is_lost = ev->old && ev->old->stat.ephemeral_owner == k->session &&
                   (!ev->node || ev->node->stat.ephemeral_owner != k->session);
    if (is_lost && k->session && (controller || registration)) {
        kzk_on_own_deleted(k, path);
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
        k->progress.has_read = true;
        kzk_keep_session(k);
        kzk_note_history(k, ev);
        on_node(k, ev);
        break;
    case REEVE_CACHE_READY:
        k->caches_ready++;
        k->brokers_dirty = k->controller_dirty = true;
        kzk_reconcile_soon(k);
        break;
    case REEVE_CACHE_FAILED:
        kzk_fail(k, "cannot follow %s in %s: %s", ev->path, kzk_service(k),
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
                                        .one_node = i == KZK_CONTROLLER || i == KZK_PRODUCER_IDS,
                                        .reads_max =
                                            i == KZK_BROKERS || i == KZK_CONFIGS ? READS_MAX : 0,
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
