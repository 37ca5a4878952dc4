// SPDX-License-Identifier: Apache-2.0
//
// A visitor follows and changes the znodes for a controller listener (quorum/admin.h). It neither
// registers nor takes part in elections. Its own node has verified the cluster's id.
#include "broker/cluster/zk/source_internal.h"

enum { CLOSE_MS = 100 }; // its session owns no znodes, so a stop of the node need not wait for it

// No broker may have run yet. /brokers stays absent, because it tells that one has.
static void on_session(void *kzk, const struct reeve_session *s)
{
    static const char *const parents[] = {KZ_ADMIN, KZ_ACLS, KZ_EXTENDED_ACLS, KZ_PREFIXED_ACLS};
    struct kzk *k = kzk;
    struct arena a = {0};
    for (size_t i = 0; s->state == REEVE_STATE_CONNECTED && i < sizeof(parents) / sizeof(*parents);
         i++) {
        struct reeve_request q =
            kzk_create(k, kzk_path(k, &a, "%s", parents[i]), NULL, 0, REEVE_PERSISTENT);
        reeve_submit(k->zk, &q, NULL, NULL);
    }
    arena_fini(&a);
}

static void start_watch(void *kzk)
{
    if (kzk_watch_start(kzk)) {
        kzk_fail(kzk, "cannot follow the cluster: out of memory");
    }
}

enum err kzk_visit(struct env *env, const char *root, kzk_secure_fn *secure, void *secure_ctx,
                   struct kzk **to)
{
    static const _Atomic bool yes = true;
    int32_t session_ms = (int32_t)kcommon_default(KCOMMON_SESSION_MS);
    struct kzk *k = *to = kzk_alloc(
        &(struct kzk_options){.env = env, .session_ms = session_ms, .uses_controllers = &yes});
    k->log.write = NULL; // the brokers log what happens in the cluster
    k->root = arena_fmt(&k->mem, "%s", root);
    k->self = (struct kcluster_broker){.id = -1, .supported = kfeatures_supported};
    k->is_visitor = k->is_verified = true;
    k->features.epoch_min = 1; // any stored epoch will do
    struct reeve_options o = {
        .servers = "127.0.0.1", .session_timeout_ms = session_ms, .close_timeout_ms = CLOSE_MS};
    if (reeve_new(&k->zk, &o) || secure(secure_ctx, k->zk) || reeve_listen(k->zk, on_session, k) ||
        reeve_start(k->zk) || reeve_post(k->zk, start_watch, k)) {
        kzk_free(to);
        return ERR_IO;
    }
    return ERR_OK;
}

// ---- reassignments while no broker runs

static void show_target(struct kcluster_partition *p, const struct kcluster_target *to,
                        struct arena *a)
{
    int32_t *all = arena_alloc(a, (size_t)(p->replicas_n + to->replicas_n) * sizeof(*all));
    int32_t *adding = arena_alloc(a, (size_t)to->replicas_n * sizeof(*adding));
    int32_t n = 0, adding_n = 0;
    for (; n < to->replicas_n; n++) {
        int32_t id = all[n] = to->replicas[n];
        if (!kcluster_ids_have(p->replicas, p->replicas_n, id) ||
            kcluster_ids_have(p->adding, p->adding_n, id)) {
            adding[adding_n++] = id;
        }
    }
    for (int32_t i = 0; i < p->replicas_n; i++) {
        int32_t id = p->replicas[i];
        if (!kcluster_ids_have(all, n, id) && !kcluster_ids_have(p->adding, p->adding_n, id)) {
            all[n++] = id;
        }
    }
    p->replicas = all;
    p->replicas_n = n;
    p->adding = adding;
    p->adding_n = adding_n;
    p->removing = all + to->replicas_n;
    p->removing_n = n - to->replicas_n;
}

void kzk_show_requested(struct kcluster_topic *t, const struct kcluster_target *all, int32_t n,
                        struct arena *a)
{
    struct kcluster_partition *partitions = (struct kcluster_partition *)(uintptr_t)t->partitions;
    for (const struct kcluster_target *to = all; n && to < all + n; to++) {
        if (slice_eq(to->topic, t->name) && to->replicas_n && to->partition >= 0 &&
            to->partition < t->partitions_n) {
            show_target(&partitions[to->partition], to, a);
        }
    }
}
