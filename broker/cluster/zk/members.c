// SPDX-License-Identifier: Apache-2.0
//
// A broker is a member of the cluster until it is unregistered (docs/decisions/0036). Its znode in
// /brokers/ids ends with its session, so a copy is kept below KZ_MEMBERS. A broker copies
// its own registration, and those of the brokers that do not: Kafka's, and earlier releases.
#include <stdlib.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/api.h"

// ---- the copies

static void compare_again(void *kzk)
{
    struct kzk *k = kzk;
    k->brokers_dirty = true;
    kzk_reconcile_soon(k);
}

// A comparison may have been skipped while the write was in flight.
static void on_copied(void *ctx, const struct reeve_result *r)
{
    (void)r;
    struct kzk *k = ctx;
    k->copying--;
    kzk_retry_later(k, compare_again);
}

// The check keeps a broker with a late cache from undoing an unregistration.
static void copy_registration(struct kzk *k, int32_t id, struct arena *a)
{
    const char *from = kzk_path(k, a, "%s/%d", KZ_BROKER_IDS, id);
    const char *to = kzk_path(k, a, "%s/%d", KZ_MEMBERS, id);
    struct slice data;
    struct reeve_stat original, copy;
    bool has_copy = kzk_node(k, KZK_MEMBERS, to, NULL, NULL, &copy);
    if (!kzk_node(k, KZK_BROKERS, from, a, &data, &original) ||
        (has_copy && copy.mzxid >= original.mzxid)) {
        return;
    }
    struct reeve_request parts[] = {kzk_versioned(REEVE_OP_CHECK, from, original.version),
                                    has_copy ? reeve_request_set(to, data.p, data.n, copy.version)
                                             : kzk_create(k, to, data.p, data.n, REEVE_PERSISTENT)};
    struct reeve_request q = kzk_multi(parts, 2);
    k->copying += reeve_submit(k->zk, &q, on_copied, k) == REEVE_OK;
}

// The controller also copies those of the others, which may die right after they have registered.
static void copy_registrations(struct kzk *k)
{
    if (k->copying || !k->registered || k->options.own) {
        return;
    }
    struct arena a = {0};
    for (const struct kcluster_broker *b = k->brokers; b < k->brokers + k->brokers_n; b++) {
        if (b->id == k->self.id || !b->cleans_up || k->controller) {
            copy_registration(k, b->id, &a);
        }
    }
    arena_fini(&a);
}

// ---- the list

void kzk_read_members(struct kzk *k, struct kcluster_update *update)
{
    struct arena *a = &k->brokers_mem;
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_MEMBERS], kzk_path(k, a, KZ_MEMBERS), &r);
    struct kcluster_broker *all =
        arena_alloc(a, (r.children_n + (size_t)k->brokers_n + 1) * sizeof(*all));
    struct kcluster_broker *fenced = arena_alloc(&update->mem, (r.children_n + 1) * sizeof(*all));
    k->members = memcpy(all, k->brokers, (size_t)k->brokers_n * sizeof(*all));
    k->members_n = k->brokers_n;
    update->fenced = fenced;
    for (size_t i = 0; i < r.children_n; i++) {
        struct kcluster_broker b = {.id = (int32_t)strtol(r.children[i], NULL, 10), .epoch = -1};
        const char *path = kzk_path(k, a, "%s/%d", KZ_MEMBERS, b.id);
        struct slice data;
        if (kzk_member(k, b.id) || !kzk_node(k, KZK_MEMBERS, path, a, &data, NULL) ||
            !kznode_get_broker(data, a, &b)) {
            continue;
        }
        all[k->members_n++] = b;
        if (b.is_reeve && !k->has_kafka_brokers) {
            fenced[update->fenced_n++] = kcluster_broker_copy(&update->mem, &b);
        }
    }
    reeve_result_fini(&r);
    copy_registrations(k);
}

const struct kcluster_broker *kzk_member(const struct kzk *k, int32_t id)
{
    for (int32_t i = 0; i < k->members_n; i++) {
        if (k->members[i].id == id) {
            return &k->members[i];
        }
    }
    return NULL;
}

void kzk_feed_members(struct kzk *k)
{
    bool are_ours = !k->has_kafka_brokers && !k->options.no_topic_ids;
    kzk_control(k, &(struct kctl_event){.type = KCTL_MEMBERS,
                                        .members = {k->members, are_ours ? k->members_n : 0}});
}

// ---- UnregisterBroker without controllers. broker/cluster/quorum/brokers.c has the same rules for
// them.

static void on_unregistered(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    if (r->error == REEVE_NO_NODE) {
        kzk_complete(c->owner, c, KERR_BROKER_ID_NOT_REGISTERED,
                     arena_fmt(&c->mem, "broker %d is not registered", c->party.id), 0);
    } else if (r->error) {
        kzk_complete(c->owner, c, KERR_REQUEST_TIMED_OUT, reeve_error_text(r->error), 0);
    } else {
        kzk_complete(c->owner, c, KERR_NONE, NULL, 0);
    }
}

static void on_last_stamp(void *ctx, const struct reeve_result *r)
{
    struct kcluster_change *c = ctx;
    struct kzk *k = c->owner;
    if (k->left || (r->error && r->error != REEVE_NO_NODE)) { // the caches end with the source
        kzk_complete(k, c, KERR_REQUEST_TIMED_OUT, reeve_error_text(r->error), 0);
        return;
    }
    const char *path = kzk_path(k, &c->mem, "%s/%d", KZ_MEMBERS, c->party.id);
    struct reeve_request parts[2] = {kzk_versioned(REEVE_OP_DELETE, path, REEVE_ANY_VERSION)};
    bool fences = kzk_retire(k, c->party.id, r->error ? 0 : r->stat.mzxid, &c->mem, &parts[1]);
    struct reeve_request q = fences ? kzk_multi(parts, 2) : parts[0];
    if (reeve_submit(k->zk, &q, on_unregistered, c)) {
        kzk_complete(k, c, KERR_UNKNOWN_SERVER_ERROR, NULL, 0);
    }
}

void kzk_unregister(struct kzk *k, struct kcluster_change *c)
{
    const char *stamp = kzk_path(k, &c->mem, "%s/%d", KZ_STAMPS, c->party.id);
    if (kzk_broker(k, c->party.id)) {
        kzk_complete(k, c, KERR_INVALID_REQUEST,
                     arena_fmt(&c->mem,
                               "broker %d is not fenced; stop it, and wait for "
                               "zookeeper.session.timeout.ms",
                               c->party.id),
                     0);
    } else if (reeve_get_async(k->zk, stamp, NULL, on_last_stamp, c)) {
        kzk_complete(k, c, KERR_UNKNOWN_SERVER_ERROR, NULL, 0);
    }
}
