// SPDX-License-Identifier: Apache-2.0
//
// A term as the controller. broker/controller decides; here it gets what the caches show, and its
// actions are carried out.
//
// A broker of Apache Kafka is told by requests, which the core sends (broker/admin/to_brokers.c). A
// broker of ours sees the same in its own caches, so nothing is sent. Only its deletion of logs has
// to be waited for (reports.c).
#include "base/mem.h"
#include "broker/zk/source_internal.h"
#include "broker/zk/znodes.h"

static void free_told(struct kzk_told *t)
{
    LIST_REMOVE(t, link);
    arena_fini(&t->mem);
    mem_free(t);
}

void kzk_end_term(struct kzk *k)
{
    k->leading = false;
    kzk_batches_drop(k);
    kzk_drop_petitions(k);
    for (struct kzk_told *t; (t = LIST_FIRST(&k->told));) {
        free_told(t);
    }
    if (k->controller) {
        kctl_free(&k->controller);
    }
}

void kzk_on_deposed(struct kzk *k)
{
    log_warn(&k->log, "another controller has taken over");
    kzk_end_term(k);
    kzk_elect(k);
}

// ---- what the controller tells brokers

static void send_orders(struct kzk *k, const struct kctl_action *a)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TO_BROKER);
    n->party = (struct kcluster_party){a->tell.broker, a->tell.epoch, k->epoch, a->tell.first};
    n->items = kctl_items_copy(&n->mem, a->tell.items, a->tell.items_n);
    n->items_n = a->tell.items_n;
    kzk_tell(k, n);
}

static void tell_again(void *ctx)
{
    struct kzk *k = ctx;
    k->again_due = false;
    kzk_control(k, &(struct kctl_event){.type = KCTL_AGAIN});
}

void kzk_on_obeyed(struct kzk *k, const struct kcluster_change *a)
{
    enum { AGAIN_MS = 100 }; // as Kafka's controller
    if (a->party.controller_epoch != k->epoch) {
        return;
    }
    const struct kctl_event both[] = {
        {.type = KCTL_OFFLINE, .offline = {a->party.id, a->party.epoch, a->targets, a->targets_n}},
        {.type = KCTL_TOLD, .told = {a->party.id, a->party.epoch, !a->error}},
    };
    kzk_control_all(k, both, 2);
    if (a->error && !k->again_due) {
        k->again_due = !reeve_after(k->zk, AGAIN_MS, tell_again, k);
    }
}

static void on_tell(struct kzk *k, const struct kctl_action *a)
{
    const struct kcluster_broker *to = kzk_broker(k, a->tell.broker);
    if (to && !to->ours) {
        send_orders(k, a);
        return;
    }
    struct kzk_told *t = mem_zalloc(sizeof(*t));
    t->broker = a->tell.broker;
    t->epoch = a->tell.epoch;
    t->topics = arena_alloc(&t->mem, ((size_t)a->tell.items_n + 1) * sizeof(*t->topics));
    for (int32_t i = 0; i < a->tell.items_n; i++) {
        const struct kctl_item *item = &a->tell.items[i];
        bool again = t->topics_n && slice_eq(t->topics[t->topics_n - 1], item->topic);
        if (item->part == KCTL_DELETES && item->state.leader == KCTL_LEADER_DELETED && !again) {
            t->topics[t->topics_n++] = arena_copy(&t->mem, item->topic);
        }
    }
    LIST_INSERT_HEAD(&k->told, t, link);
}

static bool has_obeyed(const struct kzk *k, struct kzk_told *t)
{
    while (t->topics_n && kzk_has_removed(k, t->epoch, t->topics[t->topics_n - 1])) {
        t->topics_n--;
    }
    return t->topics_n == 0;
}

// ---- events

static void step(struct kzk *k, const struct kctl_event *ev, struct kzk_batch **b)
{
    kctl_step(k->controller, ev, &k->out);
    for (size_t i = 0; i < k->out.n; i++) {
        const struct kctl_action *a = &k->out.actions[i];
        switch (a->type) {
        case KCTL_WRITE:
            kzk_batch_add(b, &a->write);
            break;
        case KCTL_TELL:
            on_tell(k, a);
            break;
        case KCTL_ANSWER:
            kzk_on_verdict(k, a);
            break;
        }
    }
}

void kzk_control(struct kzk *k, const struct kctl_event *ev)
{
    kzk_control_all(k, ev, 1);
}

void kzk_control_all(struct kzk *k, const struct kctl_event *all, int32_t n)
{
    if (!k->controller) {
        return;
    }
    struct kzk_batch *b = kzk_batch_new(k);
    for (int32_t i = 0; i < n; i++) {
        step(k, &all[i], &b);
    }
    for (struct kzk_told *t = LIST_FIRST(&k->told), *next; t; t = next) {
        next = LIST_NEXT(t, link);
        if (has_obeyed(k, t)) {
            struct kctl_event told = {
                .type = KCTL_TOLD, .told = {.broker = t->broker, .epoch = t->epoch, .good = true}};
            free_told(t);
            step(k, &told, &b);
            next = LIST_FIRST(&k->told); // there may be new ones
        }
    }
    kzk_batch_submit(b);
}

// ---- what the caches show

static bool has_self(const struct kzk *k)
{
    struct arena a = {0};
    struct reeve_stat stat;
    const char *path = kzk_path(k, &a, "/brokers/ids/%d", k->self.id);
    bool there =
        kzk_node(k, KZK_BROKERS, path, NULL, NULL, &stat) && stat.ephemeral_owner == k->session;
    arena_fini(&a);
    return there;
}

void kzk_tell_brokers(struct kzk *k)
{
    int32_t n = k->brokers_n;
    struct kctl_broker_is *all = mem_alloc(((size_t)n + 1) * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *b = &k->brokers[i];
        // Kafka's brokers do not say how they have stopped.
        int64_t born = b->born ? b->born : b->epoch;
        all[i] =
            (struct kctl_broker_is){b->id, b->epoch, b->crashed || !b->ours ? born : 0, b->reports};
    }
    kzk_control(k, &(struct kctl_event){.type = KCTL_BROKERS, .brokers = all, .brokers_n = n});
    mem_free(all);
}

#define UNCLEAN "unclean.leader.election.enable"

// What the settings say about unclean elections, or else `otherwise`.
static bool is_unclean(const struct kcluster_topic *of, bool otherwise)
{
    for (int32_t i = 0; i < of->settings_n; i++) {
        if (slice_eq_str(of->settings[i].key, UNCLEAN)) {
            struct slice value = slice_trim(of->settings[i].value);
            return value.n == 4 && strncasecmp((const char *)value.p, "true", 4) == 0;
        }
    }
    return otherwise;
}

// As in Kafka, what is set for the controller's own broker comes before what is set for all.
void kzk_read_defaults(struct kzk *k)
{
    struct arena a = {0};
    const char *paths[] = {kzk_path(k, &a, "/config/brokers/<default>"),
                           kzk_path(k, &a, "/config/brokers/%d", k->self.id)};
    bool unclean = k->unclean;
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        struct slice data;
        struct kcluster_topic of = {0};
        if (kzk_node(k, KZK_CONFIGS, paths[i], &a, &data, NULL) && data.n) {
            (void)kznode_get_settings(data, &a, &of);
        }
        unclean = is_unclean(&of, unclean);
    }
    if (unclean != k->unclean_default) {
        k->unclean_default = unclean;
        kzk_mark_all(k);
    }
    arena_fini(&a);
}

// The controller needs one setting, and gets the value that is in force.
void kzk_tell_topic(struct kzk *k, const struct kcluster_topic *is)
{
    struct kcluster_setting unclean = {
        SLICE_LIT(UNCLEAN), slice_str(is_unclean(is, k->unclean_default) ? "true" : "false")};
    struct kcluster_topic topic = *is;
    topic.settings = &unclean;
    topic.settings_n = 1;
    kzk_control(k, &(struct kctl_event){.type = KCTL_TOPIC, .topic = &topic});
}

static void tell_wish(struct kzk *k, enum kctl_event_type type, const char *path, int32_t *version)
{
    struct reeve_stat stat;
    struct arena a = {0};
    struct slice data;
    struct kctl_event ev = {.type = type};
    ev.wished = kzk_node(k, KZK_ADMIN, kzk_path(k, &a, "%s", path), &a, &data, &stat);
    if (ev.wished) {
        *version = stat.version;
        ev.targets = kznode_get_wishes(data, &a, &ev.targets_n);
    }
    kzk_control(k, &ev);
    arena_fini(&a);
}

void kzk_tell_wishes(struct kzk *k)
{
    tell_wish(k, KCTL_REASSIGN, "/admin/reassign_partitions", &k->reassign_version);
    tell_wish(k, KCTL_PREFER, "/admin/preferred_replica_election", &k->prefer_version);
}

static void balance(void *ctx)
{
    struct kzk *k = ctx;
    if (k->controller) {
        kzk_control(k, &(struct kctl_event){.type = KCTL_BALANCE});
        reeve_after(k->zk, k->balance_ms, balance, k);
    }
}

void kzk_begin_term(struct kzk *k)
{
    if (!k->leading || k->controller || !has_self(k)) {
        return;
    }
    k->terms++;
    k->controller = kctl_new(k->unclean, k->env->seed);
    k->loaded = false;
    k->brokers_dirty = k->wishes_dirty = k->notes_dirty = true;
    kzk_read_defaults(k);
    kzk_mark_all(k);
    reeve_cancel(k->zk, balance, k); // of an earlier term
    if (k->balance_ms) {
        reeve_after(k->zk, k->balance_ms, balance, k);
    }
}
