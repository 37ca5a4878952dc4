// SPDX-License-Identifier: Apache-2.0
//
// A removal is the evidence that a user has deleted a topic, or has moved replicas away from a
// broker (docs/decisions/0036). The controller creates its znode in the transaction that changes
// the topic. The broker deletes the folders, and then the znode. The controller deletes the znodes
// of brokers that are unregistered.
//
// The caches of the removals and of the topics do not advance together. So the broker gets a
// removal only when its topics show the change, too.
#include <stdlib.h>

#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"
#include "broker/wire/kid.h"

const char *kzk_removal_path(const struct kzk *k, struct arena *a, const struct kcluster_removal *r)
{
    char id[KID_TEXT + 1];
    kid_fmt(r->topic_id, id);
    return kzk_path(k, a, "%s/%d-%s-%s", KZ_REMOVALS, r->broker, id,
                    r->version < 0 ? "deleted" : arena_fmt(a, "%d", r->version));
}

// Leaves out the replicas that have moved back. Returns false if the topic does not show the move.
static bool narrow_move(const struct kcluster_topic *t, struct kcluster_removal *r, struct arena *a)
{
    int32_t *kept = kcluster_ids_copy(a, r->partitions, r->partitions_n), n = 0;
    for (int32_t i = 0; i < r->partitions_n; i++) {
        if (kept[i] < 0 || kept[i] >= t->partitions_n) {
            return false;
        }
        const struct kcluster_partition *p = &t->partitions[kept[i]];
        if (kcluster_ids_have(p->replicas, p->replicas_n, r->broker)) {
            continue;
        }
        if (kcluster_relies_on(p, r->broker)) {
            return false;
        }
        kept[n++] = kept[i];
    }
    r->partitions = kept;
    r->partitions_n = n;
    return t->version >= r->version;
}

// A move waits until the broker is ready, because only then are its topics known to be newer than
// its last run, in which the replica may have moved back.
static bool is_due(const struct kzk *k, struct kcluster_removal *r, struct arena *a)
{
    struct kzk_topic *t = (struct kzk_topic *)knames_get(&k->topics, r->topic);
    if ((t && t->published && t->dirty) || (r->version >= 0 && !k->ready)) {
        return false;
    }
    const char *path = kzk_path(k, a, "%s/%.*s", KZ_TOPICS, SLICE_ARG(r->topic));
    if (!kzk_node(k, KZK_BROKERS, path, NULL, NULL, NULL)) {
        return true;
    }
    if (!t || !(t->parsed.partitions || kzk_parse_topic(k, t, a))) {
        return false;
    }
    return memcmp(t->parsed.topic.id, r->topic_id, sizeof(r->topic_id)) != 0 ||
           (r->version >= 0 && narrow_move(&t->parsed.topic, r, a));
}

// Returns whether the broker is to get this removal now.
static bool take(struct kzk *k, const char *path, struct kcluster_removal *r, struct arena *a)
{
    struct slice data, name = slice_str(path);
    if (knames_get(&k->removals, name) || !kzk_node(k, KZK_ADMIN, path, a, &data, NULL) ||
        !kznode_get_removal(data, a, r) || strcmp(path, kzk_removal_path(k, a, r)) != 0) {
        return false;
    }
    if (!is_due(k, r, a)) {
        k->removals_dirty = true;
        return false;
    }
    struct kname *x = mem_zalloc(sizeof(*x) + name.n); // the path follows the struct
    x->name = slice_of(memcpy(x + 1, name.p, name.n), name.n);
    knames_put(&k->removals, x);
    return true;
}

static void compare_again(void *kzk)
{
    struct kzk *k = kzk;
    k->removals_dirty = true;
    kzk_reconcile_soon(k);
}

void kzk_reconcile_removals(struct kzk *k)
{
    if (!k->removals_dirty || !reeve_cache_in_sync(k->caches[KZK_ADMIN]) ||
        !reeve_cache_in_sync(k->caches[KZK_MEMBERS])) {
        return;
    }
    k->removals_dirty = false;
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_REMOVALS);
    struct arena *a = &update->mem;
    struct reeve_result r;
    reeve_cache_children(k->caches[KZK_ADMIN], kzk_path(k, a, KZ_REMOVALS), &r);
    struct kcluster_removal *due = arena_alloc(a, (r.children_n + 1) * sizeof(*due));
    struct kzk_batch *orphans = kzk_batch_new(k);
    for (size_t i = 0; i < r.children_n; i++) {
        int32_t broker = (int32_t)strtol(r.children[i], NULL, 10);
        const char *path = kzk_path(k, a, "%s/%s", KZ_REMOVALS, r.children[i]);
        if (broker == k->self.id) {
            update->removals_n += take(k, path, &due[update->removals_n], a);
        } else if (k->controller && !kzk_member(k, broker)) {
            if (!k->in_flight) { // or the last attempt may still be under way
                kzk_batch_delete(&orphans, path);
            }
            kzk_retry_later(k, compare_again);
        }
    }
    kzk_batch_submit(orphans);
    reeve_result_fini(&r);
    update->removals = due;
    if (update->removals_n) {
        kzk_publish(k, update);
    } else {
        kcluster_update_free(&update);
    }
}

// If the znode is still there, the broker gets the removal again, which does no harm.
static void on_ended(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    struct kname *x = knames_get(&k->removals, slice_str(r->path));
    if (x) {
        knames_del(&k->removals, x);
        mem_free(x);
    }
    if (r->error && r->error != REEVE_NO_NODE) {
        kzk_retry_later(k, compare_again);
    }
}

void kzk_end_removal(struct kzk *k, struct kcluster_change *change)
{
    struct kcluster_removal r = {.broker = k->self.id, .version = change->topic.version};
    memcpy(r.topic_id, change->topic.id, sizeof(r.topic_id));
    const char *path = kzk_removal_path(k, &change->mem, &r);
    enum reeve_error e = reeve_delete_async(k->zk, path, REEVE_ANY_VERSION, on_ended, k);
    if (e) {
        on_ended(k, &(struct reeve_result){.error = e, .path = path});
    }
    kcluster_change_free(&change);
}

void kzk_removals_fini(struct kzk *k)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&k->removals, &at));) {
        mem_free(x);
    }
    knames_fini(&k->removals);
}
