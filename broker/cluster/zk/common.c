// SPDX-License-Identifier: Apache-2.0
//
// Gathers what the files of the nodes say about the common settings, and puts the result in force
// for the broker and its controller (docs/decisions/0037).
#include <stdlib.h>

#include "base/mem.h"
#include "broker/base/keeper.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

struct files {
    struct kcommon_file *v;
    size_t n, cap;
};

// The first line about a node counts.
static void add_lines(struct files *all, struct slice lines)
{
    while (lines.n) {
        struct kcommon_file f = kcommon_decode(&lines);
        bool is_new = f.roles != 0;
        for (size_t i = 0; is_new && i < all->n; i++) {
            is_new = all->v[i].id != f.id;
        }
        if (is_new) {
            mem_grow((void **)&all->v, &all->cap, all->n + 1, sizeof(*all->v));
            all->v[all->n++] = f;
        }
    }
}

static int compare_ids(const void *x, const void *y)
{
    const struct kcommon_file *a = x, *b = y;
    return (a->id > b->id) - (a->id < b->id);
}

// Beside brokers of Apache Kafka, each broker goes by its own file, as they do.
static struct files gather(const struct kzk *k, const struct kcluster_update *brokers)
{
    struct files all = {0};
    add_lines(&all, k->self.common);
    if (k->has_kafka_brokers) {
        return all;
    }
    for (int32_t i = 0; i < brokers->brokers_n; i++) {
        add_lines(&all, brokers->brokers[i].common);
    }
    struct arena a = {0};
    struct slice voters;
    if (kzk_is_inside(k) &&
        kzk_node(k, KZK_CONFIGS, kzk_path(k, &a, KZ_VOTERS_FILES), &a, &voters, NULL)) {
        add_lines(&all, voters);
    }
    arena_fini(&a);
    for (int32_t i = 0; i < brokers->fenced_n; i++) {
        add_lines(&all, brokers->fenced[i].common);
    }
    if (all.n) {
        qsort(all.v, all.n, sizeof(*all.v), compare_ids);
    }
    return all;
}

static int64_t value_of(const struct files *all, enum kcommon_key key)
{
    int64_t value = kcommon_decide(all->v, all->n, key);
    return value == KCOMMON_UNSET ? kcommon_default(key) : value;
}

static void put_in_force(struct kzk *k, const struct files *all)
{
    struct kzk_common *c = &k->common;
    c->unclean = value_of(all, KCOMMON_UNCLEAN);
    c->keeps_topics = !value_of(all, KCOMMON_DELETES);
    c->min_insync = (int32_t)value_of(all, KCOMMON_MIN_INSYNC);
    kzk_read_defaults(k);
    int64_t ms = value_of(all, KCOMMON_BALANCES) ? value_of(all, KCOMMON_BALANCE_S) * 1000 : 0;
    if (ms != c->balance_ms) {
        c->balance_ms = ms;
        reeve_cancel(k->zk, kzk_balance, k);
        if (ms) {
            reeve_after(k->zk, ms, kzk_balance, k);
        }
    }
}

// The broker whose file alone keeps more records than each other one, or -1.
static int32_t find_keeper(const struct files *all, enum kcommon_key key)
{
    for (const struct kcommon_file *f = all->v; f < all->v + all->n; f++) {
        size_t less = 0, i = 0;
        for (; i < all->n; i++) {
            if (kcommon_keeps_less(key, all->v[i].values[key], f->values[key])) {
                less++;
            } else if (&all->v[i] != f && all->v[i].values[key] != KCOMMON_UNSET) {
                break;
            }
        }
        if (less && i == all->n) {
            return f->id;
        }
    }
    return -1;
}

static const struct kcluster_topic *entity_of(const struct kzk *k, const struct files *all,
                                              struct arena *a)
{
    struct kcluster_setting *v = arena_alloc(a, sizeof(*v) * 3 * KCOMMON_KEYS);
    struct kcluster_topic *t = arena_alloc(a, sizeof(*t));
    *t = (struct kcluster_topic){
        .name = SLICE_LIT(KCOMMON_ENTITY), .settings = v, .settings_version = 1};
    for (enum kcommon_key key = 0; key < KCOMMON_KEYS; key++) {
        struct buf text = {0};
        bool is_granted = key == KCOMMON_SESSION_MS && kzk_is_inside(k) &&
                          k->options.session_ms != kcommon_default(key);
        int64_t value = is_granted ? k->options.session_ms : kcommon_decide(all->v, all->n, key);
        if (value != KCOMMON_UNSET) {
            kcommon_fmt_value(&text, key, value);
            v[t->settings_n++] =
                (struct kcluster_setting){slice_str(kcommon_name(key)),
                                          text.n ? arena_copy(a, buf_slice(&text)) : SLICE_LIT("")};
        }
        buf_clear(&text);
        kcommon_fmt_conflict(&text, all->v, all->n, key);
        if (text.n) {
            v[t->settings_n++] = (struct kcluster_setting){SLICE_LIT(KCOMMON_CONFLICT),
                                                           arena_copy(a, buf_slice(&text))};
        }
        int32_t keeper = text.n ? find_keeper(all, key) : -1;
        if (keeper >= 0) {
            v[t->settings_n++] =
                (struct kcluster_setting){slice_str(arena_fmt(a, KKEEPER_KEY, kcommon_name(key))),
                                          slice_str(arena_fmt(a, KKEEPER_TEXT, keeper))};
        }
        buf_fini(&text);
    }
    return t;
}

void kzk_decide_common(struct kzk *k, const struct kcluster_update *brokers)
{
    struct files all = gather(k, brokers);
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_ENTITY);
    struct buf json = {0};
    update->topic = entity_of(k, &all, &update->mem);
    kznode_put_settings(&json, update->topic);
    if (slice_eq(buf_slice(&json), buf_slice(&k->common.published))) {
        kcluster_update_free(&update);
    } else {
        put_in_force(k, &all);
        kzk_publish(k, update);
    }
    buf_fini(&k->common.published);
    k->common.published = json;
    mem_free(all.v);
}

// The controllers may impose their timeout, and their files count once the metadata have moved in.
void kzk_on_common_session(void *kzk, const struct reeve_session *s)
{
    struct kzk *k = kzk;
    if (s->state == REEVE_STATE_CONNECTED && k->options.uses_controllers) {
        k->options.session_ms = s->timeout_ms;
        k->brokers_dirty = true;
    }
}

// ---- /controller

static void end_announcement(void *kzk)
{
    struct kzk *k = kzk;
    k->common.is_writing = false;
    kzk_reconcile_soon(k);
}

// The cache shows a success before the pause ends.
static void on_announced(void *kzk, const struct reeve_result *r)
{
    (void)r;
    kzk_retry_later(kzk, end_announcement);
}

// The other brokers delete logs only if /controller allows it.
void kzk_announce_deletions(struct kzk *k)
{
    if (!k->controller || k->controller_id != k->self.id || k->common.is_writing ||
        k->controller_keeps_topics == k->common.keeps_topics) {
        return;
    }
    struct arena a = {0};
    struct buf json = {0};
    kznode_put_controller(&json, k->self.id, k->common.keeps_topics, kzk_wall_ms());
    struct reeve_request parts[] = {
        kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &a, KZ_CONTROLLER_EPOCH), k->epoch_version),
        reeve_request_set(kzk_path(k, &a, KZ_CONTROLLER), json.p, json.n, REEVE_ANY_VERSION)};
    struct reeve_request q = kzk_multi(parts, 2);
    k->common.is_writing = !reeve_submit(k->zk, &q, on_announced, k);
    buf_fini(&json);
    arena_fini(&a);
}
