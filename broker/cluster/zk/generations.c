// SPDX-License-Identifier: Apache-2.0
//
// Fences a process that has had a successor (docs/decisions/0055). A registration stores the
// generation of its process in the same transaction, and only if that znode is as the process has
// last read it. A process that reads a higher generation there stops.
//
// While a partition waits for records that this broker has lost, a former directory may have the
// only copy. So long the znode N-waits lets such a directory start.
#include "broker/base/generation.h"
#include "broker/cluster/zk/source_internal.h"

static const char *path_of(const struct kzk *k, int32_t id, struct arena *a)
{
    return kzk_path(k, a, "%s/%d", KZ_GENERATIONS, id);
}

void kzk_get_generation(struct kzk *k, reeve_done_fn *done)
{
    struct arena a = {0};
    reeve_get_async(k->zk, path_of(k, k->self.id, &a), NULL, done, k);
    arena_fini(&a);
}

void kzk_yield(struct kzk *k, const char *why)
{
    k->is_replaced = k->resigned = true;
    k->is_verified = k->registered = false;
    kzk_end_term(k);
    kzk_fail(k,
             "broker %d has been replaced: %s. Nothing was deleted; see \"When the old machine "
             "returns\" in the manual",
             k->self.id, why);
}

bool kzk_is_replaced(const struct kzk *k)
{
    return k->is_replaced;
}

bool kzk_take_generation(struct kzk *k, const struct reeve_result *r)
{
    if (k->is_replaced || (r->error && r->error != REEVE_NO_NODE)) {
        return !k->is_replaced;
    }
    if (kzk_number_of(r) <= k->generation) {
        k->generation_version = r->error ? -1 : r->stat.version;
        return true;
    }
    kzk_yield(k, "another process has registered in its place");
    return false;
}

struct reeve_request kzk_put_generation(const struct kzk *k, int64_t generation, struct arena *a)
{
    const char *path = path_of(k, k->self.id, a);
    const char *text = arena_fmt(a, "%lld", (long long)generation);
    int32_t version = k->generation_version;
    return version < 0 ? kzk_create(k, path, text, strlen(text), REEVE_PERSISTENT)
                       : reeve_request_set(path, text, strlen(text), version);
}

void kzk_delete_former(struct kzk *k, const struct reeve_result *found, reeve_done_fn *done)
{
    struct arena a = {0};
    struct reeve_request parts[] = {
        kzk_versioned(REEVE_OP_DELETE, found->path, found->stat.version),
        kzk_versioned(REEVE_OP_CHECK, path_of(k, k->self.id, &a), k->generation_version)};
    struct reeve_request q = k->generation_version < 0 ? parts[0] : kzk_multi(parts, 2);
    reeve_submit(k->zk, &q, done, k);
    arena_fini(&a);
}

void kzk_store_generation(struct kzk *k, int64_t generation)
{
    struct arena a = {0};
    struct reeve_request q = kzk_put_generation(k, generation, &a);
    reeve_submit(k->zk, &q, NULL, NULL);
    arena_fini(&a);
}

const char *kzk_waits_path(const struct kzk *k, int32_t id, struct arena *a)
{
    return arena_fmt(a, "%s-waits", path_of(k, id, a));
}

// A log has an end in the report only while its partition has no leader.
void kzk_note_losses(struct kzk *k, const struct kcluster_condition *all, int32_t n)
{
    bool has_lost = false, waits = false;
    for (const struct kcluster_condition *c = all; c < all + n; c++) {
        bool lacks = c->flaw == KFLAW_INCOMPLETE || c->is_blank;
        has_lost |= lacks;
        waits |= lacks && c->end >= 0;
    }
    k->waits_for_records = waits || (k->waits_for_records && has_lost);
    kzk_reconcile_soon(k);
}

static void end_writing(void *kzk)
{
    struct kzk *k = kzk;
    k->writes_waits = false;
    kzk_reconcile_soon(k);
}

// The cache shows a success before the pause ends.
static void on_written(void *kzk, const struct reeve_result *r)
{
    (void)r;
    kzk_retry_later(kzk, end_writing);
}

void kzk_reconcile_waits(struct kzk *k)
{
    if (!k->generation || !k->registered || k->writes_waits) {
        return;
    }
    struct arena a = {0};
    const char *path = kzk_waits_path(k, k->self.id, &a);
    bool exists = kzk_node(k, KZK_ADMIN, path, NULL, NULL, NULL);
    if (exists != k->waits_for_records && (k->ready || !exists)) {
        struct reeve_request q = exists ? kzk_versioned(REEVE_OP_DELETE, path, REEVE_ANY_VERSION)
                                        : kzk_create(k, path, NULL, 0, REEVE_PERSISTENT);
        k->writes_waits = reeve_submit(k->zk, &q, on_written, k) == REEVE_OK;
    }
    arena_fini(&a);
}

bool kzk_retire(const struct kzk *k, int32_t id, int64_t stamped_zxid, struct arena *a,
                struct reeve_request *write)
{
    const char *path = path_of(k, id, a);
    struct reeve_result own;
    bool has_run = reeve_cache_get(k->caches[KZK_ADMIN], path, &own) == REEVE_OK;
    bool has_successor = false;
    for (int32_t i = 0; has_run && i < k->members_n; i++) {
        struct reeve_stat other;
        has_successor |=
            kzk_node(k, KZK_ADMIN, path_of(k, k->members[i].id, a), NULL, NULL, &other) &&
            kgeneration_has_joined_since(other.czxid, own.stat.mzxid, stamped_zxid);
    }
    const char *text = arena_fmt(a, "%lld", (long long)kgeneration_retire(kzk_number_of(&own)));
    *write = reeve_request_set(path, text, strlen(text), own.stat.version);
    reeve_result_fini(&own);
    return has_successor;
}
