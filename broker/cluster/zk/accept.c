// SPDX-License-Identifier: Apache-2.0
//
// Makes old metadata fit for newer logs, on the operator's order. The changes are those of
// offline/restore_kafka.h. They are made as a client, so they work with any coordination service.
//
//   store the era in KZ_NEXT_ERA -> raise all leader epochs to it -> begin it, delete that znode
//
// Each step can be repeated, and each transaction checks that the era has not begun. So several
// brokers can do this at once, and a crash leaves metadata that still count as old.
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

enum {
    PARTS_MAX = 500, // of a transaction
    ATTEMPTS = 100
};

struct attempt {
    struct kzk *k;
    struct arena mem;
    enum reeve_error error; // the first one, after which nothing is written
    int64_t era;
    struct reeve_request *parts; // the first one checks the present era
    size_t parts_n;
};

typedef void visit_fn(struct attempt *a, const char *path);

// ---- requests

// A missing znode is no failure.
static bool ask(struct attempt *a, enum reeve_op op, const char *path, struct reeve_result *r)
{
    struct reeve_request q = reeve_request_of(op, path);
    enum reeve_error e = reeve_call(a->k->zk, &q, r);
    a->error = a->error || e == REEVE_NO_NODE ? a->error : e;
    return !e;
}

static void visit_children(struct attempt *a, const char *path, visit_fn *visit)
{
    struct reeve_result r;
    ask(a, REEVE_OP_CHILDREN, path, &r);
    for (size_t i = 0; i < r.children_n && !a->error; i++) {
        visit(a, arena_fmt(&a->mem, "%s/%s", path, r.children[i]));
    }
    reeve_result_fini(&r);
}

static void commit(struct attempt *a)
{
    struct reeve_request q = kzk_multi(a->parts, a->parts_n);
    a->error = a->error ? a->error : reeve_call(a->k->zk, &q, NULL);
    a->parts_n = 1;
}

static void add(struct attempt *a, struct reeve_request q)
{
    if (a->parts_n == PARTS_MAX) {
        commit(a);
    }
    a->parts[a->parts_n++] = q;
}

// Writes to the znode that `old` is the result for, and frees `text`.
static void replace(struct attempt *a, const char *path, const struct reeve_result *old,
                    struct buf *text)
{
    struct slice s = arena_copy(&a->mem, buf_slice(text));
    add(a, old->error ? kzk_create(a->k, path, s.p, s.n, REEVE_PERSISTENT)
                      : reeve_request_set(path, s.p, s.n, old->stat.version));
    buf_fini(text);
}

static void drop(struct attempt *a, const char *path)
{
    struct reeve_result r;
    if (ask(a, REEVE_OP_EXISTS, path, &r) && !r.stat.num_children) {
        add(a, kzk_versioned(REEVE_OP_DELETE, path, REEVE_ANY_VERSION));
    }
    reeve_result_fini(&r);
}

// ---- leader epochs

static bool read_state(struct attempt *a, const char *path, struct reeve_result *r,
                       struct kcluster_partition *p)
{
    *p = (struct kcluster_partition){0};
    return ask(a, REEVE_OP_GET, path, r) &&
           kznode_get_state(slice_of(r->data, r->data_len), &a->mem, p);
}

static void note_epoch(struct attempt *a, const char *partition)
{
    struct reeve_result r;
    struct kcluster_partition p;
    if (read_state(a, arena_fmt(&a->mem, "%s" KZ_STATE, partition), &r, &p)) {
        a->era = p.leader_epoch > a->era ? p.leader_epoch : a->era;
    }
    reeve_result_fini(&r);
}

static void note_epochs(struct attempt *a, const char *topic)
{
    visit_children(a, arena_fmt(&a->mem, "%s" KZ_PARTITIONS, topic), note_epoch);
}

static void raise_epoch(struct attempt *a, const char *partition)
{
    const char *path = arena_fmt(&a->mem, "%s" KZ_STATE, partition);
    struct reeve_result r;
    struct kcluster_partition p;
    if (read_state(a, path, &r, &p) && p.leader_epoch < a->era) {
        struct buf json = {0};
        p.leader_epoch = (int32_t)a->era;
        kznode_put_state(&json, &p, kznode_get_controller_epoch(slice_of(r.data, r.data_len)));
        replace(a, path, &r, &json);
    }
    reeve_result_fini(&r);
}

static void raise_epochs(struct attempt *a, const char *topic)
{
    visit_children(a, arena_fmt(&a->mem, "%s" KZ_PARTITIONS, topic), raise_epoch);
}

// ---- the steps

// Counts from the last start of a broker that the metadata know.
static int64_t age_s(struct attempt *a)
{
    struct reeve_result r;
    ask(a, REEVE_OP_EXISTS, kzk_path(a->k, &a->mem, KZ_BROKER_IDS), &r);
    int64_t s = (a->k->env->wall.ms - r.stat.mtime_ms) / 1000;
    reeve_result_fini(&r);
    return s;
}

static void choose_era(struct attempt *a, int64_t above)
{
    const char *path = kzk_path(a->k, &a->mem, KZ_NEXT_ERA);
    struct reeve_result plan;
    ask(a, REEVE_OP_GET, path, &plan);
    a->era = kzk_number_of(&plan);
    if (a->era <= above || a->era > KZNODE_EPOCH_MAX) {
        struct buf text = {0};
        a->era = above;
        visit_children(a, kzk_path(a->k, &a->mem, KZ_TOPICS), note_epochs);
        a->era += kznode_epochs_skipped(age_s(a));
        a->error = a->era > KZNODE_EPOCH_MAX ? REEVE_BAD_ARGUMENTS : a->error;
        buf_fmt(&text, "%lld", (long long)a->era);
        replace(a, path, &plan, &text);
        commit(a);
    }
    reeve_result_fini(&plan);
}

static void skip_producer_ids(struct attempt *a, int64_t epochs)
{
    const char *path = kzk_path(a->k, &a->mem, KZ_PRODUCER_IDS);
    struct reeve_result r;
    struct buf json = {0};
    ask(a, REEVE_OP_GET, path, &r);
    int64_t next = kznode_get_producer_ids(slice_of(r.data, r.data_len));
    if (next >= 0) { // a malformed block stays, as in a restore
        kznode_put_producer_ids(&json, 0, next + epochs * KZNODE_IDS_PER_EPOCH);
        replace(a, path, &r, &json);
    }
    reeve_result_fini(&r);
}

static void run(struct attempt *a, int64_t era_of_logs)
{
    struct kzk *k = a->k;
    const char *path = kzk_path(k, &a->mem, KZ_GENERATIONS);
    struct reeve_result present;
    if (ask(a, REEVE_OP_GET, path, &present) && kzk_era_of(&present) <= era_of_logs) {
        struct buf text = {0};
        add(a, kzk_versioned(REEVE_OP_CHECK, path, present.stat.version));
        choose_era(a, era_of_logs);
        for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
            if (z->restore == KZNODE_EMPTIED) {
                visit_children(a, kzk_path(k, &a->mem, "%s", z->path), drop);
            }
        }
        visit_children(a, kzk_path(k, &a->mem, KZ_TOPICS), raise_epochs);
        commit(a);
        skip_producer_ids(a, a->era - kzk_era_of(&present));
        visit_children(a, kzk_path(k, &a->mem, KZ_BROKER_IDS), drop);
        for (const struct kznode_kind *z = kznode_kinds; z->path; z++) {
            if (z->restore == KZNODE_DELETED) {
                drop(a, kzk_path(k, &a->mem, "%s", z->path));
            }
        }
        buf_fmt(&text, "%lld", (long long)a->era);
        replace(a, path, &present, &text);
        commit(a);
    }
    reeve_result_fini(&present);
}

enum err kzk_accept_old(struct kzk *k, int64_t era_of_logs)
{
    enum reeve_error e = REEVE_BAD_VERSION;
    for (int i = 0; e && e != REEVE_SESSION_EXPIRED && i < ATTEMPTS; i++) {
        struct attempt a = {.k = k};
        a.parts = arena_alloc(&a.mem, PARTS_MAX * sizeof(*a.parts));
        run(&a, era_of_logs);
        e = a.error;
        arena_fini(&a.mem);
    }
    if (e) {
        log_error(&k->log, "the old metadata of %s could not be accepted: %s", kzk_service(k),
                  reeve_error_text(e));
    }
    return e ? ERR_IO : ERR_OK;
}
