// SPDX-License-Identifier: Apache-2.0
//
// Checks that the coordination service and the log directories still belong together.
//
// Servers that have lost their data show a cluster without topics. So each session first compares
// the cluster id. Until the id matches, the broker gets no metadata and keeps what it has.
//
// The broker also gets no metadata before it knows that it has no successor (generations.c).
//
// A restore writes a new era to the parent of those znodes (offline/restore_kafka.h, accept.c). The
// metadata are then older than the logs. A broker stops if it runs, and has its logs compared with
// those of the others when it starts. It also stops if the metadata lack its last stamp (stamps.c).
// An old copy of the servers can have the broker's session, so each connection checks both.
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/fence.h"
#include "broker/cluster/znodes/znodes.h"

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
    bool is_due = !k->left && !k->is_verified && !k->is_replaced;
    bool has_failed = r->error && r->error != REEVE_NO_NODE;
    if (is_due && has_failed) {
        kzk_retry_later(k, kzk_verify);
    }
    return is_due && !has_failed;
}

static void refuse_history(struct kzk *k, bool is_restored)
{
    k->is_foreign = true;
    if (is_restored) {
        kzk_fail(k, "the metadata were restored from a backup; start this broker again");
    } else {
        kzk_fail(k,
                 "the metadata of %s are older than those that this broker has seen. Nothing was "
                 "deleted; start this broker again, and it names the ways out",
                 kzk_service(k));
    }
}

static void on_stamp(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!goes_on(k, r)) {
        return;
    }
    if (kzk_number_of(r) < k->stamp.count) {
        refuse_history(k, false);
    } else {
        on_verified(k);
    }
}

static void on_own_generation(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (kzk_take_generation(k, r) && goes_on(k, r)) {
        kzk_get_stamp(k, on_stamp);
    }
}

static void on_generations(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!r->error && kzk_era_of(r) != k->stamp.era) { // even if an earlier check has just ended
        k->is_verified = false;
        refuse_history(k, kzk_era_of(r) > k->stamp.era);
    } else if (goes_on(k, r)) {
        if (k->generation) {
            kzk_get_generation(k, on_own_generation);
        } else {
            kzk_get_stamp(k, on_stamp);
        }
    }
}

static void read_history(struct kzk *k)
{
    struct arena a = {0};
    reeve_get_async(k->zk, kzk_path(k, &a, KZ_GENERATIONS), NULL, on_generations, k);
    arena_fini(&a);
}

void kzk_verify_history(struct kzk *k)
{
    if (k->is_verified) {
        k->is_verified = false;
        read_history(k);
    }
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
    } else {
        read_history(k);
    }
    arena_fini(&a);
}

void kzk_verify(void *kzk)
{
    struct kzk *k = kzk;
    struct arena a = {0};
    k->is_verified = false;
    reeve_cancel(k->zk, kzk_verify, k);
    reeve_sync_async(k->zk, "/", NULL, NULL); // a server that lags is no old copy
    reeve_get_async(k->zk, kzk_path(k, &a, KZ_CLUSTER_ID), NULL, on_cluster_id, k);
    arena_fini(&a);
}

// ---- generations

static enum err read_optional(struct kzk *k, const char *path, struct reeve_result *r)
{
    enum reeve_error e = kzk_get(k, path, r);
    return e && e != REEVE_NO_NODE ? kzk_log_failure(k, r) : ERR_OK;
}

enum err kzk_read_past(struct kzk *k, int32_t broker, struct kzk_past *past)
{
    struct arena a = {0};
    struct reeve_result own, all = {0}, stamp = {0}, waits = {0};
    reeve_sync_async(k->zk, "/", NULL, NULL);
    enum err e = read_optional(k, kzk_path(k, &a, "%s/%d", KZ_GENERATIONS, broker), &own);
    e = e ? e : read_optional(k, kzk_path(k, &a, KZ_GENERATIONS), &all);
    e = e ? e : read_optional(k, kzk_path(k, &a, "%s/%d", KZ_STAMPS, broker), &stamp);
    e = e ? e : read_optional(k, kzk_waits_path(k, broker, &a), &waits);
    past->is_awaited = !e && !waits.error;
    past->generation = kzk_number_of(&own);
    past->era = k->stamp.era = kzk_era_of(&all);
    past->count = k->stamp.count = kzk_number_of(&stamp);
    past->is_restored = !own.error && past->era && own.stat.mzxid < all.stat.mzxid;
    reeve_result_fini(&own);
    reeve_result_fini(&all);
    reeve_result_fini(&stamp);
    reeve_result_fini(&waits);
    arena_fini(&a);
    return e;
}

enum err kzk_doubts_kraft_epoch(struct kzk *k, int32_t broker, int64_t epoch, bool *doubts)
{
    struct arena a = {0};
    struct reeve_result r;
    enum err e = read_optional(k, kzk_path(k, &a, "%s/%d", KZ_KRAFT, broker), &r);
    *doubts = !r.error &&
              !slice_eq_str(slice_of(r.data, r.data_len), arena_fmt(&a, "%lld", (long long)epoch));
    reeve_result_fini(&r);
    arena_fini(&a);
    return e;
}
