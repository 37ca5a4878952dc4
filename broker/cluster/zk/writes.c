// SPDX-License-Identifier: Apache-2.0
//
// The controller's writes. Many writes share one transaction, which first checks the controller
// epoch, as in Kafka. So a controller that has lost its session without noticing changes nothing.
// If one write has a conflict, the others are submitted again.
//
// A transaction with states also checks the version of /brokers/ids, which a broker raises when it
// starts. Otherwise a delayed write could elect that broker as if it still had all its records.
//
// The service processes a session's requests in order, so only a few transactions are in flight. A
// long queue would delay the reads of the caches, and the session would seem lost. A new controller
// also checks the version of each state that it does not change. Writes go before these checks.
#include "base/mem.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

// The operations of one transaction take about 250 KB, well below jute.maxbuffer.
enum { PARTS_MAX = 900, IN_FLIGHT_MAX = 4 * PARTS_MAX };
enum { PART_EPOCH, PART_BROKERS, PARTS_FIXED };

// One write of the controller, or an auxiliary step whose result the controller does not get.
struct entry {
    bool is_step;
    struct kctl_write write;
    size_t parts_n;
};

struct kzk_batch {
    struct kzk *k;
    int64_t term;
    TAILQ_ENTRY(kzk_batch) link;
    struct arena mem;
    struct reeve_request *parts; // the two checks come first
    size_t parts_n, parts_cap;
    struct entry *entries;
    size_t entries_n, entries_cap;
    struct slice topic; // the topic whose `partitions` znode this transaction creates
};

struct kzk_batch *kzk_batch_new(struct kzk *k)
{
    struct kzk_batch *b = mem_zalloc(sizeof(*b));
    b->k = k;
    b->term = k->terms;
    mem_grow((void **)&b->parts, &b->parts_cap, PARTS_FIXED, sizeof(*b->parts));
    b->parts[PART_EPOCH] =
        kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &b->mem, KZ_CONTROLLER_EPOCH), k->epoch_version);
    b->parts[PART_BROKERS] =
        kzk_versioned(REEVE_OP_CHECK, kzk_path(k, &b->mem, KZ_BROKER_IDS), REEVE_ANY_VERSION);
    b->parts_n = PARTS_FIXED;
    return b;
}

static void free_batch(struct kzk_batch *b)
{
    arena_fini(&b->mem);
    mem_free(b->parts);
    mem_free(b->entries);
    mem_free(b);
}

// ---- building a batch

static void add_part(struct kzk_batch *b, struct reeve_request q)
{
    mem_grow((void **)&b->parts, &b->parts_cap, b->parts_n + 1, sizeof(*b->parts));
    b->parts[b->parts_n++] = q;
    b->entries[b->entries_n - 1].parts_n++;
}

static void begin_entry(struct kzk_batch **bp, struct entry e)
{
    struct kzk_batch *b = *bp;
    if (b->parts_n >= PARTS_MAX) {
        *bp = kzk_batch_new(b->k);
        (*bp)->term = b->term;
        kzk_batch_submit(b);
        b = *bp;
    }
    mem_grow((void **)&b->entries, &b->entries_cap, b->entries_n + 1, sizeof(*b->entries));
    b->entries[b->entries_n++] = e;
}

static void set_or_create(struct kzk_batch *b, const char *path, const struct buf *text,
                          int32_t version)
{
    struct slice s = arena_copy(&b->mem, buf_slice(text));
    add_part(b, version < 0 ? kzk_create(b->k, path, s.p, s.n, REEVE_PERSISTENT)
                            : reeve_request_set(path, s.p, s.n, version));
}

static void add_state(struct kzk_batch **bp, const struct kctl_write *w)
{
    struct kzk *k = (*bp)->k;
    struct arena a = {0};
    const char *all = kzk_path(k, &a, "%s/%.*s" KZ_PARTITIONS, KZ_TOPICS, SLICE_ARG(w->topic));
    if (w->version < 0 && !slice_eq((*bp)->topic, w->topic) &&
        !kzk_node(k, KZK_BROKERS, all, NULL, NULL, NULL)) {
        begin_entry(bp, (struct entry){.is_step = true});
        (*bp)->topic = arena_copy(&(*bp)->mem, w->topic);
        add_part(*bp, kzk_create(k, arena_fmt(&(*bp)->mem, "%s", all), NULL, 0, REEVE_PERSISTENT));
    }
    begin_entry(bp, (struct entry){.write = *w});
    struct kzk_batch *b = *bp;
    const char *one = arena_fmt(&b->mem, "%s/%d", all, w->partition);
    const char *path = arena_fmt(&b->mem, "%s" KZ_STATE, one);
    if (w->version < 0 && !kzk_node(k, KZK_BROKERS, one, NULL, NULL, NULL)) {
        add_part(b, kzk_create(b->k, one, NULL, 0, REEVE_PERSISTENT));
    }
    if (w->type == KCTL_CHECK) {
        add_part(b, kzk_versioned(REEVE_OP_CHECK, path, w->version));
    } else {
        struct buf json = {0};
        b->parts[PART_BROKERS].version = k->brokers_version;
        kznode_put_state(&json, &w->state, k->epoch);
        set_or_create(b, path, &json, w->version);
        buf_fini(&json);
    }
    arena_fini(&a);
}

static void add_delete(struct kzk_batch *b, const char *path, int32_t version)
{
    add_part(b, kzk_versioned(REEVE_OP_DELETE, arena_fmt(&b->mem, "%s", path), version));
}

void kzk_batch_delete(struct kzk_batch **bp, const char *path)
{
    begin_entry(bp, (struct entry){.is_step = true});
    add_delete(*bp, path, REEVE_ANY_VERSION);
}

// Deletes the descendants of a znode, the leaves first.
static void delete_below(struct kzk_batch **bp, enum kzk_cache cache, const char *path)
{
    struct reeve_result r;
    struct arena a = {0};
    reeve_cache_children((*bp)->k->caches[cache], path, &r);
    for (size_t i = 0; i < r.children_n; i++) {
        const char *child = arena_fmt(&a, "%s/%s", path, r.children[i]);
        delete_below(bp, cache, child);
        kzk_batch_delete(bp, child);
    }
    reeve_result_fini(&r);
    arena_fini(&a);
}

// The topic's own file.delete.delay.ms, or null.
static struct slice find_delay(const struct kzk *k, const char *conf, struct arena *a)
{
    struct kcluster_topic t = {0};
    struct slice text;
    bool has = kzk_node(k, KZK_CONFIGS, conf, a, &text, NULL) && kznode_get_settings(text, a, &t);
    for (int32_t i = 0; has && i < t.settings_n; i++) {
        if (slice_eq_str(t.settings[i].key, "file.delete.delay.ms")) {
            return t.settings[i].value;
        }
    }
    return SLICE_NULL;
}

// The removals belong to the entry of the write, so they take effect with it or not at all. A topic
// that was deleted before can have left one.
static void add_removals(struct kzk_batch *b, const struct kctl_write *w, struct slice delay_ms)
{
    for (int32_t i = 0; i < w->removals_n; i++) {
        struct kcluster_removal r = w->removals[i];
        const char *path = kzk_removal_path(b->k, &b->mem, &r);
        struct reeve_stat stat;
        struct buf json = {0};
        r.delay_ms = delay_ms;
        kznode_put_removal(&json, &r);
        bool exists = kzk_node(b->k, KZK_ADMIN, path, NULL, NULL, &stat);
        set_or_create(b, path, &json, exists ? stat.version : -1);
        buf_fini(&json);
    }
}

static void add_deletion(struct kzk_batch **bp, const struct kctl_write *w)
{
    struct kzk *k = (*bp)->k;
    struct arena a = {0};
    const char *path = kzk_path(k, &a, "%s/%.*s", KZ_TOPICS, SLICE_ARG(w->topic));
    const char *conf = kzk_path(k, &a, "%s/%.*s", KZ_TOPIC_CONFIGS, SLICE_ARG(w->topic));
    const char *request = kzk_path(k, &a, "%s/%.*s", KZ_DELETIONS, SLICE_ARG(w->topic));
    delete_below(bp, KZK_BROKERS, path);
    delete_below(bp, KZK_ADMIN, request);
    begin_entry(bp, (struct entry){.write = *w});
    add_delete(*bp, path, w->version);
    if (kzk_node(k, KZK_CONFIGS, conf, NULL, NULL, NULL)) {
        add_delete(*bp, conf, REEVE_ANY_VERSION);
    }
    if (kzk_node(k, KZK_ADMIN, request, NULL, NULL, NULL)) {
        const char *all = kzk_path(k, &(*bp)->mem, KZ_DELETIONS);
        add_delete(*bp, request, REEVE_ANY_VERSION);
        add_part(*bp, reeve_request_set(all, NULL, 0, REEVE_ANY_VERSION)); // see rewrite.c
    }
    add_removals(*bp, w, find_delay(k, conf, &a));
    if (w->skips_brokers) { // see isr.c
        const char *topics = kzk_path(k, &(*bp)->mem, KZ_TOPICS);
        add_part(*bp, reeve_request_set(topics, NULL, 0, REEVE_ANY_VERSION));
    }
    arena_fini(&a);
}

static void add_assignment(struct kzk_batch **bp, const struct kctl_write *w)
{
    begin_entry(bp, (struct entry){.write = *w});
    struct buf json = {0};
    kznode_put_topic(&json, w->assignment);
    set_or_create(*bp, kzk_path((*bp)->k, &(*bp)->mem, "%s/%.*s", KZ_TOPICS, SLICE_ARG(w->topic)),
                  &json, w->version);
    add_removals(*bp, w, SLICE_NULL);
    buf_fini(&json);
}

// The version is checked, because a newer znode has targets that the controller has not seen.
static void add_admin_delete(struct kzk_batch **bp, const struct kctl_write *w, const char *path,
                             int32_t version)
{
    begin_entry(bp, (struct entry){.write = *w});
    add_delete(*bp, kzk_path((*bp)->k, &(*bp)->mem, "%s", path), version);
}

static void check_later(struct kzk *k, const struct kctl_write *w)
{
    mem_grow((void **)&k->checks, &k->checks_cap, k->checks_n + 1, sizeof(*k->checks));
    k->checks[k->checks_n++] = *w;
}

void kzk_batch_add(struct kzk_batch **bp, const struct kctl_write *w)
{
    switch (w->type) {
    case KCTL_STATE:
        add_state(bp, w);
        break;
    case KCTL_CHECK:
        check_later((*bp)->k, w);
        break;
    case KCTL_ASSIGNMENT:
        add_assignment(bp, w);
        break;
    case KCTL_REMOVE:
        add_deletion(bp, w);
        break;
    case KCTL_REASSIGNED:
        add_admin_delete(bp, w, KZ_REASSIGN, (*bp)->k->reassign_version);
        break;
    case KCTL_PREFERRED:
        add_admin_delete(bp, w, KZ_PREFER, (*bp)->k->prefer_version);
        break;
    }
}

// ---- results

// After a failure the controller needs the stored state. After a success a new topic may be ready
// to be published.
static bool needs_topic(const struct kzk *k, const struct kctl_write *w, enum kctl_outcome outcome)
{
    const struct kzk_topic *t = (struct kzk_topic *)knames_get(&k->topics, w->topic);
    return outcome != KCTL_DONE || w->partition < 0 || !t || !t->published;
}

// Gives the controller the outcome of all writes in the batch, and frees the batch.
static void report(struct kzk_batch *b, enum kctl_outcome outcome)
{
    struct kctl_write *all = mem_alloc((b->entries_n + 1) * sizeof(*all));
    size_t n = 0;
    for (size_t i = 0; i < b->entries_n; i++) {
        if (!b->entries[i].is_step) {
            all[n++] = b->entries[i].write;
        }
    }
    struct kzk *k = b->k;
    if (k->controller && b->term == k->terms) {
        for (size_t i = 0; i < n; i++) {
            if (all[i].owner && needs_topic(k, &all[i], outcome)) {
                kzk_mark_topic(k, all[i].topic);
            }
            if (all[i].is_unclean && outcome == KCTL_DONE) {
                k->unclean_elections++;
                log_warn(&k->log, "%.*s-%d: broker %d leads after an unclean election",
                         SLICE_ARG(all[i].topic), all[i].partition, all[i].state.leader);
            }
        }
        kzk_control(
            k, &(struct kctl_event){.type = KCTL_WRITTEN,
                                    .written = {.writes = all, .writes_n = n, .outcome = outcome}});
        kzk_reconcile_soon(k);
    }
    mem_free(all);
    free_batch(b);
}

static void report_unknown(void *ctx)
{
    report(ctx, KCTL_UNKNOWN);
}

// Whether the cache has a later state than the write expects.
static bool is_outdated(const struct kzk *k, const struct entry *x)
{
    const struct kctl_write *w = &x->write;
    bool is_of_state = !x->is_step && (w->type == KCTL_STATE || w->type == KCTL_CHECK);
    const struct kzk_topic *t =
        is_of_state ? (struct kzk_topic *)knames_get(&k->topics, w->topic) : NULL;
    return t && w->partition < t->parsed.topic.partitions_n &&
           t->parsed.partitions[w->partition].version > w->version;
}

// Removes the entry of a failed operation, and submits the others again. A response names only the
// first conflict, so the entries that the cache shows to be outdated are removed, too. Otherwise
// each of them would cost another transaction.
static void resubmit_without(struct kzk_batch *b, size_t part, enum reeve_error e)
{
    struct kzk_batch *failed = kzk_batch_new(b->k), *outdated = kzk_batch_new(b->k);
    size_t entries_n = b->entries_n, from = PARTS_FIXED;
    b->entries_n = 0;
    b->parts_n = PARTS_FIXED;
    for (size_t i = 0; i < entries_n; i++) {
        struct entry x = b->entries[i];
        if (part >= from && part < from + x.parts_n) {
            begin_entry(&failed, x);
        } else if (is_outdated(b->k, &x)) {
            begin_entry(&outdated, x);
        } else {
            memmove(&b->parts[b->parts_n], &b->parts[from], x.parts_n * sizeof(*b->parts));
            b->parts_n += x.parts_n;
            b->entries[b->entries_n++] = x;
        }
        from += x.parts_n;
    }
    must(failed->entries_n == 1);
    // A write without a topic is a deletion, so a missing znode counts as success.
    bool done = e == REEVE_NO_NODE && !failed->entries[0].write.owner;
    kzk_batch_submit(b);
    report(failed, done ? KCTL_DONE : KCTL_CONFLICT);
    report(outdated, KCTL_CONFLICT);
}

static void run_batches(struct kzk *k);

static void on_result(void *ctx, const struct reeve_result *r)
{
    struct kzk_batch *b = ctx;
    struct kzk *k = b->k;
    size_t failed = 0;
    k->in_flight -= b->parts_n;
    while (failed < r->parts_n && !r->parts[failed].error) {
        failed++;
    }
    if (!r->error || r->parts_n || !k->controller) {
        k->lost_writes_ms = 0;
    } else if (!k->lost_writes_ms) {
        k->lost_writes_ms = reeve_now_ms(k->zk);
    }
    if (!k->controller || b->term != k->terms) {
        free_batch(b);
    } else if (!r->error) {
        report(b, KCTL_DONE);
    } else if (r->parts_n && failed == PART_EPOCH) {
        free_batch(b);
        kzk_on_deposed(k);
    } else if (r->parts_n && failed == PART_BROKERS) {
        report(b, KCTL_CONFLICT);
    } else if (failed < r->parts_n) {
        resubmit_without(b, failed, r->parts[failed].error);
    } else if (reeve_after(k->zk, KZK_RETRY_MS, report_unknown, b)) {
        free_batch(b); // the client is closed
    }
    run_batches(k);
}

// ---- the queue

static void drop_checks(struct kzk *k)
{
    mem_free(k->checks);
    k->checks = NULL;
    k->checks_n = k->checks_cap = 0;
}

// Returns NULL if nothing may be submitted yet.
static struct kzk_batch *next_batch(struct kzk *k)
{
    struct kzk_batch *b = k->in_flight < IN_FLIGHT_MAX ? TAILQ_FIRST(&k->batches) : NULL;
    if (b) {
        TAILQ_REMOVE(&k->batches, b, link);
    } else if (k->checks_n && k->in_flight < PARTS_MAX) {
        b = kzk_batch_new(k);
        while (k->checks_n && b->parts_n < PARTS_MAX) {
            add_state(&b, &k->checks[--k->checks_n]);
        }
        if (!k->checks_n) {
            drop_checks(k);
        }
    }
    return b;
}

static void run_batches(struct kzk *k)
{
    for (struct kzk_batch *b; (b = next_batch(k));) {
        struct reeve_request q = kzk_multi(b->parts, b->parts_n);
        if (!reeve_submit(k->zk, &q, on_result, b)) {
            k->in_flight += b->parts_n;
        } else if (reeve_after(k->zk, KZK_RETRY_MS, report_unknown, b)) {
            free_batch(b);
        }
    }
}

void kzk_batch_submit(struct kzk_batch *b)
{
    struct kzk *k = b->k;
    if (b->entries_n) {
        TAILQ_INSERT_TAIL(&k->batches, b, link);
    } else {
        free_batch(b);
    }
    run_batches(k);
}

void kzk_batches_drop(struct kzk *k)
{
    for (struct kzk_batch *b = TAILQ_FIRST(&k->batches), *next; b; b = next) {
        next = TAILQ_NEXT(b, link);
        free_batch(b);
    }
    TAILQ_INIT(&k->batches);
    drop_checks(k);
}
