// SPDX-License-Identifier: Apache-2.0
//
// The controller deletes the znodes of entities that have no settings or ACLs left. The broker that
// removes the last setting only empties the znode, as Kafka and earlier releases do.
//
// A znode that is created again counts its versions anew, so a slow writer could take it for the
// one that it has read. Therefore each sweep raises the version of /config/users, and each write
// of an entity depends on that version.
#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"

enum {
    SWEEP_MS = 200, // a broker of an earlier release must first see its own write
    SWEEP_NODES_MAX = 1000,
    SWEEP_BYTES_MAX = 256 * 1024
};

struct empty {
    struct kname name; // first
    enum kzk_cache cache;
    int32_t version;
    int64_t since_ms;
    char path[];
};

int32_t kzk_sweep_version(const struct kzk *k, struct arena *a)
{
    struct reeve_stat stat;
    bool exists = !k->left && kzk_node(k, KZK_CONFIGS, kzk_path(k, a, KZ_USERS), NULL, NULL, &stat);
    return exists ? stat.version : REEVE_ANY_VERSION;
}

void kzk_sweep_del(struct kzk *k, const char *path)
{
    struct kname *x = knames_get(&k->empties, slice_str(path));
    if (x) {
        knames_del(&k->empties, x);
        mem_free(x);
    }
}

void kzk_sweep_put(struct kzk *k, enum kzk_cache cache, const char *path, int32_t version)
{
    size_t size = strlen(path) + 1;
    struct empty *e = mem_alloc(sizeof(*e) + size);
    *e = (struct empty){.cache = cache, .version = version, .since_ms = reeve_now_ms(k->zk)};
    e->name.name = slice_str(memcpy(e->path, path, size));
    knames_put(&k->empties, &e->name);
}

void kzk_sweep_fini(struct kzk *k)
{
    size_t at = 0;
    for (struct kname *x; (x = knames_next(&k->empties, &at));) {
        mem_free(x);
    }
    knames_fini(&k->empties);
}

// Kafka's brokers do not check the version of /config/users.
static bool is_due(const struct kzk *k)
{
    return k->controller && !k->has_kafka_brokers && k->empties.n;
}

// The caches report what was deleted, and what has caused a conflict.
static void on_swept(void *kzk, const struct reeve_result *r)
{
    struct kzk *k = kzk;
    k->is_sweeping = r->error == REEVE_NO_AUTH; // a retry would fail, too
    if (k->is_sweeping) {
        log_warn(
            &k->log,
            "the znodes of deleted ACLs and quotas stay, because this broker may not delete them");
    }
    kzk_reconcile_soon(k);
}

// Leaves out the deletions of znodes with children. The deletion of a child puts them back.
static size_t without_parents(struct kzk *k, struct reeve_request *parts, size_t n)
{
    size_t kept = 0;
    for (size_t i = 0; i < n; i++) {
        const struct empty *e = (struct empty *)knames_get(&k->empties, slice_str(parts[i].path));
        struct reeve_result r;
        if (reeve_cache_children(k->caches[e->cache], e->path, &r) || r.children_n) {
            kzk_sweep_del(k, e->path);
        } else {
            parts[kept++] = parts[i];
        }
        reeve_result_fini(&r);
    }
    return kept;
}

static void sweep(void *kzk)
{
    struct kzk *k = kzk;
    k->is_sweeping = false;
    if (!is_due(k)) {
        return;
    }
    struct arena a = {0};
    struct reeve_request *parts = arena_alloc(&a, (SWEEP_NODES_MAX + 1) * sizeof(*parts));
    parts[0] = reeve_request_set(kzk_path(k, &a, KZ_USERS), NULL, 0, kzk_sweep_version(k, &a));
    size_t n = 1, bytes = 0, at = 0;
    const struct empty *e;
    while (n <= SWEEP_NODES_MAX && bytes < SWEEP_BYTES_MAX &&
           (e = (struct empty *)knames_next(&k->empties, &at))) {
        if (reeve_now_ms(k->zk) - e->since_ms >= SWEEP_MS &&
            reeve_cache_in_sync(k->caches[e->cache])) {
            parts[n++] = kzk_versioned(REEVE_OP_DELETE, e->path, e->version);
            bytes += e->name.name.n;
        }
    }
    n = 1 + without_parents(k, parts + 1, n - 1);
    struct reeve_request q = kzk_multi(parts, n);
    k->is_sweeping = n > 1 && !reeve_submit(k->zk, &q, on_swept, k);
    arena_fini(&a);
    kzk_sweep_soon(k);
}

void kzk_sweep_soon(struct kzk *k)
{
    if (is_due(k) && !k->is_sweeping) {
        k->is_sweeping = !reeve_after(k->zk, SWEEP_MS, sweep, k);
    }
}
