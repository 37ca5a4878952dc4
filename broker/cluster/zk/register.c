// SPDX-License-Identifier: Apache-2.0
//
// Each new session registers this broker and takes part in the election of the controller.
//
//   CONNECTED -> the cluster id matches and the caches are filled -> features -> register -> elect
//
// After kill -9, the znodes of the former run exist until its session expires. If they name the
// endpoints and the place of this process, which has the directories of that run, the broker
// replaces them without waiting. Otherwise a roll call shows whether their owner runs. A process
// that has been registered never takes the id back from another one: see generations.c.
#include <stdlib.h>

#include "base/slice_text.h"
#include "broker/cluster/zk/source_internal.h"
#include "broker/cluster/znodes/znodes.h"

static void read_controller(struct kzk *k);

// A failed step ends its attempt. This function begins the next attempt.
static void retry(void *ctx)
{
    struct kzk *k = ctx;
    kzk_reconcile_soon(k);
    kzk_elect(k);
}

static void give_up(struct kzk *k, bool *attempt)
{
    *attempt = false;
    kzk_retry_later(k, retry);
}

// ---- the session's own znodes

void kzk_on_own_deleted(struct kzk *k, const char *path)
{
    const char *rest = path + strlen(k->root);
    bool is_controller = strcmp(rest, KZ_CONTROLLER) == 0;
    if (is_controller && k->elected) {
        kzk_on_deposed(k);
    } else if (!is_controller && k->registered) {
        log_warn(&k->log, "somebody has deleted %s; registering again", rest);
        k->registered = false;
        kzk_end_term(k);
        kzk_verify(k); // it may have been a successor
    }
    kzk_reconcile_soon(k);
}

static void on_confirmed(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    bool is_lost = r->error ? r->error == REEVE_NO_NODE : r->stat.ephemeral_owner != k->session;
    if (is_lost && !k->left) {
        kzk_on_own_deleted(k, r->path);
    }
}

static void confirm_own(void *ctx);

static void confirm(struct kzk *k, enum kzk_cache cache, const char *path)
{
    struct reeve_stat stat;
    if (!kzk_node(k, cache, path, NULL, NULL, &stat) || stat.ephemeral_owner != k->session) {
        reeve_exists_async(k->zk, path, NULL, on_confirmed, k);
        kzk_retry_later(k, confirm_own);
    }
}

// A cache skips a znode that is deleted before the cache has read it, and then reports no deletion.
// So until the caches have the znodes that this session has created, the service is asked.
static void confirm_own(void *ctx)
{
    struct kzk *k = ctx;
    struct arena a = {0};
    if (k->registered && !k->left) {
        confirm(k, KZK_BROKERS, kzk_path(k, &a, "%s/%d", KZ_BROKER_IDS, k->self.id));
    }
    if (k->elected && !k->left) {
        confirm(k, KZK_CONTROLLER, kzk_path(k, &a, KZ_CONTROLLER));
    }
    arena_fini(&a);
}

// ---- registration

static void on_registered(void *ctx, const struct reeve_result *r);

static void enter(struct kzk *k, int64_t epoch)
{
    k->registering = false;
    if (k->resigned) {
        kzk_resign(k);
        return;
    }
    log_info(&k->log, "registered as broker %d of cluster %s", k->self.id, k->cluster_id);
    k->registered = k->reports_due = true;
    k->self.epoch = epoch;
    k->born = k->born ? k->born : epoch;
    kzk_retry_later(k, confirm_own);
    retry(k);
}

static void do_register(struct kzk *k)
{
    struct arena a = {0};
    struct buf json = {0};
    k->self.born = k->born;
    kznode_put_broker(&json, &k->self, kzk_wall_ms());
    const char *path = kzk_path(k, &a, "%s/%d", KZ_BROKER_IDS, k->self.id);
    // Kafka creates the znode without data and then sets it. Its czxid is the broker's epoch.
    struct reeve_request parts[4] = {kzk_create(k, path, NULL, 0, REEVE_EPHEMERAL),
                                     reeve_request_set(path, json.p, json.n, 0)};
    size_t n = 2;
    if (k->generation) {
        parts[n++] = kzk_put_generation(k, k->generation, &a);
    }
    // A new process may have lost records, so no write that was decided before its start may take
    // effect. See writes.c, and alter_isr() in changes.c.
    if (!k->born) {
        parts[n++] = reeve_request_set(kzk_path(k, &a, KZ_BROKER_IDS), NULL, 0, REEVE_ANY_VERSION);
    }
    struct reeve_request q = kzk_multi(parts, n);
    reeve_submit(k->zk, &q, on_registered, k);
    buf_fini(&json);
    arena_fini(&a);
}

// Another process may have stored its generation, so the next attempt reads that again.
static void give_up_registration(struct kzk *k)
{
    kzk_verify(k);
    give_up(k, &k->registering);
}

static void on_removed(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (r->error == REEVE_BAD_VERSION) {
        give_up_registration(k);
    } else if (r->error && r->error != REEVE_NO_NODE) {
        give_up(k, &k->registering);
    } else {
        do_register(k);
    }
}

static bool same_endpoints(const struct kcluster_broker *a, const struct kcluster_broker *b)
{
    bool same = a->endpoints_n == b->endpoints_n;
    for (int32_t i = 0; same && i < a->endpoints_n; i++) {
        same = slice_eq(a->endpoints[i].host, b->endpoints[i].host) &&
               a->endpoints[i].port == b->endpoints[i].port;
    }
    return same;
}

static struct slice place_of(const struct kcluster_broker *b)
{
    struct slice key = SLICE_NULL;
    for (struct slice rest = b->common; rest.n;) {
        key = slice_cut(&rest, ',');
    }
    return slice_has_prefix(key, SLICE_LIT(KZK_PLACE)) ? key : SLICE_NULL;
}

// The directories are locked, so the run before this one has ended if it had the same place. One
// elsewhere may be the original of a copy. Earlier releases tell no place.
static bool is_previous_run(const struct kzk *k, const struct kcluster_broker *other)
{
    return k->continues && (!place_of(other).p || slice_eq(place_of(other), place_of(&k->self)));
}

// Whether a registration is from an earlier session of this process, or from the run before it.
static bool is_former(const struct kzk *k, const struct kcluster_broker *other)
{
    bool is_own = other->is_reeve && other->process == k->self.process;
    return same_endpoints(other, &k->self) &&
           (k->born ? is_own : is_previous_run(k, other) || (is_own && other->process));
}

// The holder may be about to stop, so even a live one gets a session timeout. The session of one
// that cannot answer lasts longer than that if the service has just elected a leader.
//
// A copy of the holder's directories must not wait for that stop, because its logs are older.
static void on_held_elsewhere(struct kzk *k, const struct reeve_result *r,
                              const struct kcluster_endpoint *at, struct arena *a)
{
    enum { ELECTION_GRACE_MS = 8000 };
    enum kzk_life life = kzk_call(k, r->stat.czxid, a);
    bool is_over =
        reeve_now_ms(k->zk) > k->wait_until_ms + (life == KZK_ALIVE ? 0 : ELECTION_GRACE_MS);
    const char *why =
        arena_fmt(a, "broker.id=%d belongs to another broker that runs: %.*s:%d", k->self.id,
                  SLICE_ARG(at ? at->host : SLICE_LIT("?")), at ? at->port : 0);
    if (life == KZK_DEAD && !k->born) {
        kzk_delete_former(k, r, on_removed);
    } else if (k->has_served && !k->born && (life == KZK_ALIVE || (is_over && !k->continues))) {
        kzk_yield(k, why);
    } else if (is_over) {
        kzk_fail(k, "%s", why);
    } else {
        if (!k->waiting) {
            log_info(&k->log,
                     "broker %d is still registered, at another address or with other directories; "
                     "waiting to see whether it runs",
                     k->self.id);
            k->waiting = true;
        }
        give_up(k, &k->registering);
    }
}

static void on_generation(void *ctx, const struct reeve_result *r)
{
    (void)kzk_take_generation(ctx, r);
}

// Handles an existing registration with this broker's id.
static void on_existing(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (k->is_replaced || k->left) { // a roll call needs the caches
        return;
    }
    if (r->error == REEVE_NO_NODE) {
        do_register(k);
        return;
    }
    if (r->error) {
        give_up(k, &k->registering);
        return;
    }
    struct arena a = {0};
    struct kcluster_broker other = {0};
    bool read = kznode_get_broker(slice_of(r->data, r->data_len), &a, &other);
    if (r->stat.ephemeral_owner == k->session) {
        enter(k, r->stat.czxid); // this session has registered, but the response was lost
    } else if (k->options.own || (read && is_former(k, &other))) {
        kzk_delete_former(k, r, on_removed);
    } else {
        on_held_elsewhere(k, r, read ? other.endpoints : NULL, &a);
    }
    arena_fini(&a);
}

void kzk_fail_unauthorized(struct kzk *k, enum reeve_error e)
{
    kzk_fail(k,
             "cannot register in the coordination service: %s; it needs the same login or "
             "certificate there as the other brokers",
             reeve_error_text(e));
}

static void on_registered(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    struct arena a = {0};
    if (r->error == REEVE_NODE_EXISTS) {
        if (k->generation) {
            kzk_get_generation(k, on_generation);
        }
        reeve_get_async(k->zk, kzk_path(k, &a, "%s/%d", KZ_BROKER_IDS, k->self.id), NULL,
                        on_existing, k);
    } else if (r->error == REEVE_NO_AUTH || r->error == REEVE_INVALID_ACL) {
        kzk_fail_unauthorized(k, r->error);
    } else if (r->error == REEVE_BAD_VERSION || r->error == REEVE_NO_NODE) {
        give_up_registration(k); // or somebody has deleted the cluster's znodes
    } else if (r->error) {
        give_up(k, &k->registering);
    } else {
        if (k->generation) {
            k->generation_version = r->parts[2].stat.version;
        }
        enter(k, r->parts[1].stat.czxid);
    }
    arena_fini(&a);
}

// Whether the ISR has this broker and others, and none of the others is registered.
static bool lacks_others(const struct kzk *k, const struct kcluster_partition *p)
{
    bool lacks = p->isr_n > 1 && kcluster_ids_have(p->isr, p->isr_n, k->self.id);
    for (int32_t i = 0; lacks && i < p->isr_n; i++) {
        lacks = p->isr[i] == k->self.id || !kzk_broker(k, p->isr[i]);
    }
    return lacks;
}

static bool would_lead_alone(const struct kzk *k)
{
    struct arena a = {0};
    bool would = false;
    size_t at = 0;
    for (struct kname *x; !would && (x = knames_next(&k->topics, &at));) {
        for (int32_t i = 0; !would; i++) {
            struct slice data;
            struct kcluster_partition p;
            arena_reset(&a);
            const char *path =
                kzk_path(k, &a, "%s/%.*s" KZ_STATE_OF, KZ_TOPICS, SLICE_ARG(x->name), i);
            if (!kzk_node(k, KZK_BROKERS, path, &a, &data, NULL)) {
                break;
            }
            would = kznode_get_state(data, &a, &p) && lacks_others(k, &p);
        }
    }
    arena_fini(&a);
    return would;
}

int64_t kzk_recovery_wait_ms(const struct kzk *k)
{
    return k->self.crashed ? k->wait_until_ms - reeve_now_ms(k->zk) : 0;
}

static bool all_compare_logs(const struct kzk *k)
{
    bool all = true;
    for (int32_t i = 0; i < k->brokers_n; i++) {
        all &= k->brokers[i].reports || k->brokers[i].id == k->self.id;
    }
    return all;
}

// A broker that may have lost records waits one session timeout for the other members of the ISR. A
// controller that compares logs does the waiting itself. Any other controller would elect the first
// replica that registers, so the broker delays its registration.
static bool delays_registration(struct kzk *k)
{
    int64_t left_ms = kzk_recovery_wait_ms(k);
    if (k->born || left_ms <= 0 || !would_lead_alone(k)) {
        return false;
    }
    if (!k->waiting) {
        log_info(&k->log,
                 "the last stop was not clean; waiting up to %lld ms for other in-sync replicas, "
                 "which may have more records",
                 (long long)left_ms);
        k->waiting = true;
    }
    if (all_compare_logs(k)) {
        return false;
    }
    kzk_retry_later(k, retry);
    return true;
}

void kzk_register(struct kzk *k)
{
    if (k->connected && !k->registered && !k->registering && !k->resigned &&
        !delays_registration(k)) {
        k->registering = true;
        do_register(k);
    }
}

// If the cache has skipped this broker's registration, it may already have one that replaced it.
void kzk_check_registration(struct kzk *k)
{
    const struct kcluster_broker *stored = kzk_broker(k, k->self.id);
    if (k->registered && stored && stored->epoch > k->self.epoch) {
        k->registered = false;
        kzk_end_term(k);
        kzk_verify(k);
    }
}

static void delete_if_own(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (!r->error && r->stat.ephemeral_owner == k->session) {
        reeve_delete_async(k->zk, r->path, r->stat.version, NULL, NULL);
    }
}

// The controller elects other leaders once this broker has deleted its registration.
void kzk_resign(struct kzk *k)
{
    struct arena a = {0};
    k->resigned = true;
    k->registered = false;
    kzk_end_term(k);
    reeve_get_async(k->zk, kzk_path(k, &a, "%s/%d", KZ_BROKER_IDS, k->self.id), NULL, delete_if_own,
                    k);
    reeve_get_async(k->zk, kzk_path(k, &a, KZ_CONTROLLER), NULL, delete_if_own, k);
    arena_fini(&a);
}

// ---- election

static void on_elected(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (r->error == REEVE_NODE_EXISTS || r->error == REEVE_BAD_VERSION ||
        (r->error == REEVE_NO_NODE && k->deposes)) {
        read_controller(k);
        return;
    }
    k->electing = false;
    if (r->error) {
        give_up(k, &k->electing);
        return;
    }
    if (k->resigned) {
        kzk_resign(k);
        return;
    }
    k->elected = true;
    k->epoch++;
    k->epoch_version = r->parts[r->parts_n - 1].stat.version;
    log_info(&k->log, "controller of the cluster, epoch %d%s", k->epoch,
             k->deposes ? ", in place of a broker that has failed" : "");
    kzk_retry_later(k, confirm_own);
    kzk_reconcile_soon(k);
}

// Continues the election after a preparatory write, which another broker may have made first.
static void on_prepared(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    if (r->error && r->error != REEVE_NO_NODE && r->error != REEVE_NODE_EXISTS) {
        give_up(k, &k->electing);
    } else {
        read_controller(k);
    }
}

// /controller_epoch holds the epoch as text, and 0 before the first election.
static void on_epoch(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    struct arena a = {0};
    const char *path = kzk_path(k, &a, KZ_CONTROLLER_EPOCH);
    if (r->error == REEVE_NO_NODE) {
        struct reeve_request q = kzk_create(k, path, "0", 1, REEVE_PERSISTENT);
        reeve_submit(k->zk, &q, on_prepared, k);
    } else if (r->error ||
               (k->deposes && r->stat.mzxid > k->deposes)) { // or another has been elected
        give_up(k, &k->electing);
    } else {
        struct buf json = {0};
        k->epoch = r->data ? (int32_t)strtol(r->data, NULL, 10) : 0;
        const char *next = arena_fmt(&a, "%d", k->epoch + 1);
        kznode_put_controller(&json, k->self.id, k->common.keeps_topics, kzk_wall_ms());
        const char *controller = kzk_path(k, &a, KZ_CONTROLLER);
        struct reeve_request parts[] = {
            kzk_versioned(REEVE_OP_DELETE, controller, REEVE_ANY_VERSION),
            kzk_create(k, controller, json.p, json.n, REEVE_EPHEMERAL),
            reeve_request_set(path, next, strlen(next), r->stat.version),
        };
        struct reeve_request q = k->deposes ? kzk_multi(parts, 3) : kzk_multi(parts + 1, 2);
        reeve_submit(k->zk, &q, on_elected, k);
        buf_fini(&json);
    }
    arena_fini(&a);
}

static void on_controller(void *ctx, const struct reeve_result *r)
{
    struct kzk *k = ctx;
    int32_t id = -1;
    kznode_get_controller(slice_of(r->data, r->data_len), &id);
    k->deposes = !r->error && kzk_may_depose(k, id) ? r->stat.czxid : 0;
    if (k->deposes || (r->error == REEVE_NO_NODE && !k->options.abstains && k->registered)) {
        struct arena a = {0};
        reeve_get_async(k->zk, kzk_path(k, &a, KZ_CONTROLLER_EPOCH), NULL, on_epoch, k);
        arena_fini(&a);
        return;
    }
    if (r->error && r->error != REEVE_NO_NODE) {
        give_up(k, &k->electing);
        return;
    }
    // The znode is from this session or a former run of this broker, so it is created again.
    if (id == k->self.id) {
        kzk_delete_former(k, r, on_prepared);
        return;
    }
    k->electing = false; // the cache reports when /controller is deleted
}

static void read_controller(struct kzk *k)
{
    struct arena a = {0};
    k->electing = true;
    reeve_get_async(k->zk, kzk_path(k, &a, KZ_CONTROLLER), NULL, on_controller, k);
    arena_fini(&a);
}

void kzk_elect(struct kzk *k)
{
    if (k->connected && k->registered && !k->left && !k->elected && !k->electing) {
        read_controller(k);
    }
}

// ---- sessions

static void log_outage(void *kzk)
{
    struct kzk *k = kzk;
    if (!k->connected && !k->left) {
        k->is_outage_logged = true;
        log_warn(&k->log, "no connection to the controllers; clients are served, topics cannot be "
                          "made or changed");
    }
}

// An election of the controllers may end the connection, which is no reason for a warning.
static void log_session(struct kzk *k, const struct reeve_session *s)
{
    enum { ELECTION_MS = 3000 };
    if (k->connected) {
        reeve_cancel(k->zk, log_outage, k);
        if (kzk_is_inside(k) ? k->is_outage_logged : s->id == k->session) {
            log_info(&k->log, "connected to %s again", kzk_service(k));
        }
        k->is_outage_logged = false;
    } else if (s->state == REEVE_STATE_LOST && kzk_is_inside(k)) {
        log_warn(&k->log,
                 "the session with the controllers has expired; this broker will register again");
    } else if (s->state == REEVE_STATE_SUSPENDED && kzk_is_inside(k)) {
        reeve_after(k->zk, ELECTION_MS, log_outage, k);
    } else if (s->state == REEVE_STATE_SUSPENDED) {
        log_warn(&k->log,
                 "no connection to the coordination service (%s); clients are served, "
                 "topics cannot be made or changed",
                 s->why);
    }
}

void kzk_on_session(void *ctx, const struct reeve_session *s)
{
    struct kzk *k = ctx;
    k->connected = s->state == REEVE_STATE_CONNECTED;
    k->call.is_open = false; // the holder may have lost its connection, too
    struct kcluster_update *update = kcluster_update_new(KCLUSTER_SESSION);
    update->number = k->connected                   ? KCLUSTER_CONNECTED
                     : s->state == REEVE_STATE_LOST ? KCLUSTER_EXPIRED
                                                    : KCLUSTER_DISCONNECTED;
    kzk_publish(k, update);
    log_session(k, s);
    // The listener is also called at the start, so only the id shows whether the session is new.
    if (k->connected && s->id != k->session) {
        k->session = s->id;
        k->registered = k->waiting = false;
        kzk_end_term(k);
        kzk_verify(k);
        k->wait_until_ms = reeve_now_ms(k->zk) + k->options.session_ms + 2000;
    } else if (k->connected) {
        kzk_verify_history(k);
    }
    if (k->connected && k->resigned) {
        kzk_resign(k);
    } else if (k->connected) {
        k->reports_due = true; // a report may have failed with the connection
        retry(k);
    }
}
