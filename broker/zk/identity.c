// SPDX-License-Identifier: Apache-2.0
//
// Checks that the coordination service and the log directories still belong together.
//
// Servers that have lost their data show a cluster without topics. So each session first compares
// the cluster id. Until the id matches, the broker gets no metadata and keeps what it has.
//
// The generation of a broker's directories is stored here as well: see broker/log/incomplete.h.
//
// A restore of the controllers writes to the parent of those znodes (offline/restore_kafka.h). The
// metadata are then older than the logs of each broker that has not stored a generation since. Such
// a broker stops if it runs, and has its logs compared with those of the others when it starts.
#include <stdlib.h>

#include "broker/zk/fence.h"
#include "broker/zk/source_internal.h"
#include "broker/zk/znodes.h"

enum { LOG_INTERVAL_MS = 60000 };

// ---- the cluster's id

void kzk_log_foreign(const struct kzk *k, const char *expected, struct slice found)
{
    if (slice_has_prefix(found, SLICE_LIT(KFENCE_BACK))) {
        log_error(&k->log, "this cluster has gone back to Kafka; run `reeve-broker move back` on "
                           "this node, too");
        return;
    }
    if (kfence_is_up(found)) {
        log_error(&k->log,
                  "`reeve-broker move` has taken the metadata away from %s; give this node "
                  "both process.roles and zookeeper.connect, and it finds them",
                  kzk_service(k));
        return;
    }
    if (kzk_is_inside(k)) {
        log_error(&k->log,
                  "the controllers do not have the metadata of cluster %s%s%.*s. This broker "
                  "deletes nothing; see \"When controllers have lost their data\" in the manual",
                  expected, found.n ? ", but those of cluster " : "", SLICE_ARG(found));
        return;
    }
    log_error(&k->log,
              "the znodes of cluster %s are gone: the coordination service has %s%.*s. Check "
              "zookeeper.connect and the servers' dataDir, or restore their data from a backup. "
              "This broker deletes nothing; see \"When the coordination service has lost its "
              "data\" in the manual",
              expected, found.n ? "those of cluster " : "no /cluster/id", SLICE_ARG(found));
}

static void on_verified(struct kzk *k)
{
    if (k->is_foreign) {
        log_info(&k->log, "the %s of cluster %s are back", kzk_is_inside(k) ? "metadata" : "znodes",
                 k->cluster_id);
    }
    k->is_verified = true;
    k->is_foreign = false;
    const char *paths = (const char *)k->deferred_entities.p;
    for (size_t at = 0; at < k->deferred_entities.n; at += strlen(paths + at) + 1) {
        kzk_publish_entity(k, paths + at);
    }
    buf_fini(&k->deferred_entities);
    kzk_reconcile_soon(k);
}

static void on_foreign(struct kzk *k, struct slice found)
{
    int64_t now_ms = reeve_now_ms(k->zk);
    if (!k->is_foreign || now_ms - k->foreign_logged_ms >= LOG_INTERVAL_MS) {
        k->foreign_logged_ms = now_ms;
        kzk_log_foreign(k, k->cluster_id, found);
    }
    k->is_foreign = true;
}

// Returns whether the verification goes on with this result.
static bool goes_on(struct kzk *k, const struct reeve_result *r)
{
    bool is_due = !k->left && !k->is_verified, has_failed = r->error && r->error != REEVE_NO_NODE;
    if (is_due && has_failed) {
        kzk_retry_later(k, kzk_verify);
    }
    return is_due && !has_failed;
}

static void on_own_generation(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!goes_on(k, r)) {
        return;
    }
    if (r->error || r->stat.mzxid < k->restored_zxid) {
        k->is_foreign = true;
        kzk_fail(k, "the metadata were restored from a backup; start this broker again");
    } else {
        on_verified(k);
    }
}

static int64_t restored_zxid(const struct reeve_result *generations)
{
    return generations->data_len ? generations->stat.mzxid : 0;
}

static void on_generations(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!goes_on(k, r)) {
        return;
    }
    struct arena a = {0};
    k->restored_zxid = restored_zxid(r);
    if (k->restored_zxid) {
        reeve_get_async(k->zk, kzk_path(k, &a, KZK_GENERATIONS "/%d", k->self.id), NULL,
                        on_own_generation, k);
    } else {
        on_verified(k);
    }
    arena_fini(&a);
}

static void on_cluster_id(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!goes_on(k, r)) {
        return;
    }
    struct arena a = {0};
    struct slice found = kznode_get_stored_id(slice_of(r->data, r->data_len), &a);
    if (r->error || !slice_eq_str(found, k->cluster_id)) {
        on_foreign(k, found);
        kzk_retry_later(k, kzk_verify);
    } else if (k->born && k->options.uses_controllers) {
        reeve_get_async(k->zk, kzk_path(k, &a, KZK_GENERATIONS), NULL, on_generations, k);
    } else {
        on_verified(k);
    }
    arena_fini(&a);
}

void kzk_verify(void *kzk)
{
    struct kzk *k = kzk;
    struct arena a = {0};
    k->is_verified = false;
    reeve_cancel(k->zk, kzk_verify, k);
    reeve_get_async(k->zk, kzk_path(k, &a, "/cluster/id"), NULL, on_cluster_id, k);
    arena_fini(&a);
}

// ---- generations

static enum err read_optional(struct kzk *k, const char *path, struct reeve_result *r)
{
    enum reeve_error e = reeve_get(k->zk, path, NULL, r);
    return e && e != REEVE_NO_NODE ? kzk_log_failure(k, r) : ERR_OK;
}

enum err kzk_read_generation(struct kzk *k, int32_t broker, int64_t *generation, bool *is_restored)
{
    struct arena a = {0};
    struct reeve_result own, all = {0};
    enum err e = read_optional(k, kzk_path(k, &a, KZK_GENERATIONS "/%d", broker), &own);
    if (!own.error && k->options.uses_controllers) {
        e = read_optional(k, kzk_path(k, &a, KZK_GENERATIONS), &all);
    }
    *generation = !own.error && own.data ? strtoll(own.data, NULL, 10) : 0;
    *generation = *generation > 0 && *generation < INT64_MAX / 2 ? *generation : 0;
    *is_restored = !own.error && own.stat.mzxid < restored_zxid(&all);
    reeve_result_fini(&own);
    reeve_result_fini(&all);
    arena_fini(&a);
    return e;
}

enum err kzk_doubts_kraft_epoch(struct kzk *k, int32_t broker, int64_t epoch, bool *doubts)
{
    struct arena a = {0};
    struct reeve_result r;
    enum err e = read_optional(k, kzk_path(k, &a, KZK_KRAFT "/%d", broker), &r);
    *doubts = !r.error &&
              !slice_eq_str(slice_of(r.data, r.data_len), arena_fmt(&a, "%lld", (long long)epoch));
    reeve_result_fini(&r);
    arena_fini(&a);
    return e;
}

// A lost write leaves a lower number, which is safe: no directory is mistaken for an old one.
void kzk_store_generation(struct kzk *k, int64_t generation)
{
    struct arena a = {0};
    const char *path = kzk_path(k, &a, KZK_GENERATIONS "/%d", k->self.id);
    const char *text = arena_fmt(&a, "%lld", (long long)generation);
    struct reeve_request q = reeve_request_set(path, text, strlen(text), REEVE_ANY_VERSION);
    reeve_submit(k->zk, &q, NULL, NULL);
    q = kzk_create(k, path, text, strlen(text), REEVE_PERSISTENT); // for the first start
    reeve_submit(k->zk, &q, NULL, NULL);
    arena_fini(&a);
}
