// SPDX-License-Identifier: Apache-2.0
//
// Follows the metadata log as an observer of Kafka's quorum. Only committed records are kept, so
// nothing is ever taken back: a leader whose log differs from them has lost its history.
// Kafka: KafkaRaftClient.pollFollowerAsObserver.
#include <inttypes.h>
#include <strings.h>

#include "base/hash.h"
#include "base/mem.h"
#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/observer/history.h"
#include "broker/cluster/observer/parts.h"

enum {
    FETCH_VERSION = 17,
    SNAPSHOT_VERSION = 1,
    PIECE_BYTES = 1 << 20, // a heartbeat waits while one piece is applied
    WAIT_MS = 500,
    COMMIT_WAIT_MAX_MS = 64,
    TIMEOUT_MIN_MS = 2000,
    FIRST_WARNING_MS = 3000,
    WARNING_MS = 30000
};

#define LOG_NAME SLICE_LIT("__cluster_metadata")
static const struct kmsg_uuid log_id = {.bytes[15] = 1};

// ---- the leader

static void disconnect(struct kobserver *ob)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    if (f->is_connected) {
        f->is_connected = false;
        f->since = ob->env->now;
        f->say_at = mono_add_ms(f->since, FIRST_WARNING_MS);
        kobserver_post_session(ob, KCLUSTER_DISCONNECTED);
    }
}

static void explain(struct kobserver *ob)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    if (ob->env->now.ns >= f->say_at.ns) {
        f->say_at = mono_add_ms(ob->env->now, WARNING_MS);
        log_warn(&ob->log, "no controller has been ready for %" PRId64 " s; %s",
                 mono_diff_ms(ob->env->now, f->since) / 1000,
                 ob->membership.life.state == KLIFE_SERVING
                     ? "this broker goes on with the metadata that it has"
                 : f->link.peer.loss == KPEER_DROPPED
                     ? "one closes the connection, so compare listener.security.protocol.map on "
                       "both nodes"
                 : ob->set->voters_n ? "check controller.quorum.voters"
                                     : "check controller.quorum.bootstrap.servers");
    }
}

static void explain_epoch(struct kobserver *ob, struct fetch_response_current_leader named)
{
    const struct kmeta_fetcher *f = &ob->fetcher;
    if (named.leader_id >= 0 && named.leader_epoch < f->image.end.epoch && !f->is_connected &&
        mono_diff_ms(ob->env->now, f->since) >= FIRST_WARNING_MS) {
        log_some(&ob->log, LOG_WARN, LOG_ONE, 0,
                 "the controller at %s:%u is in epoch %d, but the metadata have reached epoch %d. "
                 "If the controllers have lost their data, or were restored from a backup, this "
                 "broker cannot follow them before a restart",
                 f->link.to.host, f->link.to.port, named.leader_epoch, f->image.end.epoch);
    }
}

static void drop_snapshot(struct kmeta_fetcher *f)
{
    if (f->next) {
        kraft_loader_fini(&f->loader);
        kraft_image_fini(f->next);
        mem_free(f->next);
        f->next = NULL;
    }
}

// The controller that was asked is of no use at present.
static void move_on(struct kobserver *ob, struct kscout_event ev)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    ev.now = ob->env->now;
    kscout_step(&ob->scout, &ev);
    drop_snapshot(f); // another controller may have other bytes under the same id
    f->checks_history = f->ends_with_batch;
    disconnect(ob);
    if (ev.outcome != KSCOUT_KAFKA || !kscout_is_same(&f->link.to, &ob->scout.at)) {
        kpeer_abort(&f->link.peer);
    }
    kpeer_pause(&f->link.peer, ob->scout.pause_ms);
    explain(ob);
}

static void on_lost(struct kpeer *peer)
{
    struct kuplink *l = (struct kuplink *)peer;
    move_on(l->ob, (struct kscout_event){.outcome = peer->loss == KPEER_SILENT ? KSCOUT_SILENT
                                                                               : KSCOUT_FAILED});
}

static int32_t count_voters(const struct kobserver *ob)
{
    int32_t in_log = ob->fetcher.image.voters.voters_n;
    return in_log ? in_log : (int32_t)ob->set->voters_n;
}

static void post_versions(struct kobserver *ob, int32_t leader)
{
    const struct kuplink *l = &ob->fetcher.link;
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_VERSIONS);
    size_t size = (size_t)l->peer.apis_n * sizeof(*l->peer.apis);
    u->apis = memcpy(arena_alloc(&u->mem, size), l->peer.apis, size);
    u->apis_n = l->peer.apis_n;
    u->party = (struct kcluster_party){.id = leader, .epoch = ob->scout.epoch};
    u->number = ob->fetcher.posted_voters = count_voters(ob);
    kobserver_post(ob, u);
}

static void on_leader(struct kobserver *ob, int32_t leader)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    kscout_step(&ob->scout, &(struct kscout_event){.outcome = KSCOUT_LEADS, .now = ob->env->now});
    if (!f->is_connected && ob->has_joined) {
        f->is_connected = true;
        log_info(&ob->log, "following Apache Kafka's controller at %s:%u, which leads in epoch %d",
                 f->link.to.host, f->link.to.port, ob->scout.epoch);
        post_versions(ob, leader);
        kobserver_post_session(ob, KCLUSTER_CONNECTED);
        kmembership_step(ob, (struct klife_event){.type = KLIFE_NEWS});
    } else if (f->is_connected && f->posted_voters != count_voters(ob)) {
        post_versions(ob, leader);
    }
}

static void on_refusal(struct kobserver *ob, int16_t error)
{
    const struct kuplink *l = &ob->fetcher.link;
    bool is_foreign = error == KERR_INCONSISTENT_CLUSTER_ID;
    if (is_foreign) {
        log_some(&ob->log, LOG_ERROR, LOG_ONE, hash_bytes(l->to.port, slice_str(l->to.host)),
                 "the controller at %s:%u is not of cluster %s, to which the directories belong",
                 l->to.host, l->to.port, ob->format->cluster_id);
    } else {
        kobserver_complain(&ob->fetcher.link, "Fetch", error);
    }
    move_on(ob, (struct kscout_event){.outcome = is_foreign ? KSCOUT_FOREIGN : KSCOUT_KAFKA,
                                      .epoch = -1});
}

// ---- what the image says of the controllers

static void learn(struct kobserver *ob, int32_t id, struct slice listener, struct slice host,
                  int16_t port)
{
    const char *own = ob->meta.set->listeners[0].name;
    if (listener.n == strlen(own) && strncasecmp((const char *)listener.p, own, listener.n) == 0) {
        kscout_add(&ob->scout, kscout_address(id, host, (uint16_t)port), false);
    }
}

// A leader with fixed voters would take a Fetch with a voter's id for that voter's.
static void learn_controllers(struct kobserver *ob)
{
    const struct kraft_image *m = &ob->fetcher.image;
    bool is_taken = m->leader_id == ob->id;
    kscout_forget_learned(&ob->scout);
    for (int32_t i = 0; i < m->voters.voters_n; i++) {
        const struct kraft_voter *v = &m->voters.voters[i];
        is_taken |= v->id == ob->id;
        for (int32_t k = 0; k < v->endpoints_n; k++) {
            learn(ob, v->id, v->endpoints[k].name, v->endpoints[k].host, v->endpoints[k].port);
        }
    }
    bool knows_voters = m->voters.voters_n || ob->set->voters_n;
    size_t at = 0;
    for (const struct kraft_controller *c; (c = kraft_image_next(m, KRAFT_CONTROLLERS, &at));) {
        is_taken |= c->r.controller_id == ob->id;
        for (int32_t k = 0; k < c->r.endpoints_n && !knows_voters; k++) {
            const struct kraft_endpoint *e = &c->r.endpoints[k];
            learn(ob, c->r.controller_id, e->name, e->host, e->port);
        }
    }
    for (size_t i = 0; i < ob->set->voters_n; i++) {
        is_taken |= ob->set->voters[i].id == ob->id;
    }
    ob->fetcher.may_name_self = !is_taken;
}

// ---- the snapshot

static void fail_reading(struct kobserver *ob, struct buf *why)
{
    kobserver_fail(ob, "this broker cannot follow the metadata of Kafka's controllers: %.*s",
                   SLICE_ARG(buf_slice(why)));
    buf_fini(why);
}

static void fail_diverged(struct kobserver *ob)
{
    const struct kmeta_fetcher *f = &ob->fetcher;
    kobserver_fail(ob,
                   "the controller at %s:%u lacks metadata that were committed up to offset "
                   "%" PRId64 ". The controllers have lost their data, or were restored from a "
                   "backup. This broker stops, and has deleted nothing",
                   f->link.to.host, f->link.to.port, f->image.end.offset);
}

static void begin_snapshot(struct kobserver *ob, struct kraft_position id)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    bool is_ahead =
        id.offset >= f->image.end.offset && kraft_position_compare(id, f->image.end) > 0;
    bool was_checking = f->checks_history;
    f->has_gap = true;
    f->checks_history = false;
    if (!is_ahead) {
        if (!was_checking) { // else the leader's log may begin just behind the last batch
            fail_diverged(ob);
        }
        return;
    }
    f->next = mem_alloc(sizeof(*f->next));
    f->position = 0;
    kraft_image_init(f->next, ob->env->seed);
    kraft_loader_init(&f->loader, f->next, id);
}

static bool take_piece(struct kobserver *ob, const struct fetch_snapshot_response_partition *p)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    int64_t n = (int64_t)p->unaligned_records.n;
    if (p->snapshot_id.end_offset != f->next->end.offset || p->position != f->position || !n ||
        p->size < f->position + n) {
        return false;
    }
    f->position += n;
    struct buf why = {0};
    bool is_last = f->position == p->size;
    if (kraft_loader_put(&f->loader, p->unaligned_records, &why) ||
        (is_last && kraft_loader_finish(&f->loader, &why))) {
        fail_reading(ob, &why);
        return true;
    }
    if (is_last && khistory_of_snapshot(&f->image, f->next) == KHISTORY_OTHER) {
        fail_diverged(ob);
        return true;
    }
    if (is_last) {
        f->ends_with_batch = false;
        kraft_loader_fini(&f->loader);
        kraft_image_replace(&f->image, f->next);
        mem_free(f->next);
        f->next = NULL;
    }
    kmembership_on_read(ob, false);
    return true;
}

// After any error the next Fetch finds the leader and its newest snapshot.
static bool on_snapshot(struct kobserver *ob, const struct fetch_snapshot_response *a)
{
    if (!a->error_code && (a->topics_n != 1 || a->topics[0].partitions_n != 1)) {
        return false;
    }
    int16_t error = a->error_code ? a->error_code : a->topics[0].partitions[0].error_code;
    if (!error) {
        return take_piece(ob, a->topics[0].partitions);
    }
    kobserver_complain(&ob->fetcher.link, "FetchSnapshot", error);
    drop_snapshot(&ob->fetcher);
    kpeer_pause(&ob->fetcher.link.peer, KOBSERVER_RETRY_MS);
    return true;
}

static void fetch_piece(struct kobserver *ob)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    struct fetch_snapshot_request_partition p = {
        .current_leader_epoch = ob->scout.epoch,
        .snapshot_id = {f->next->end.offset, f->next->end.epoch},
        .position = f->position};
    struct fetch_snapshot_request q = {.replica_id = -1,
                                       .max_bytes = PIECE_BYTES,
                                       .topics =
                                           &(struct fetch_snapshot_request_topic){LOG_NAME, &p, 1},
                                       .topics_n = 1,
                                       .cluster_id = slice_str(ob->format->cluster_id)};
    kuplink_send(&f->link, KAPI_fetch_snapshot, SNAPSHOT_VERSION, &q, ob->scout.timeout_ms);
}

// ---- the log

// Returns true if the records may be applied.
static bool check_history(struct kobserver *ob, struct slice records)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    enum khistory h = f->checks_history ? khistory_of_log(&f->image, records) : KHISTORY_SAME;
    f->checks_history = h != KHISTORY_SAME;
    if (h == KHISTORY_OTHER) {
        fail_diverged(ob);
    } else if (h == KHISTORY_UNKNOWN) {
        kpeer_pause(&f->link.peer, KOBSERVER_RETRY_MS);
    }
    return h == KHISTORY_SAME;
}

// The leader answers at once while it has records beyond the offset, even if none is committed.
static void take_records(struct kobserver *ob, const struct fetch_response_partition *p)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    struct slice rest = p->records;
    struct buf why = {0};
    int64_t before = f->image.end.offset;
    if (kraft_replay(&f->image, &rest, p->high_watermark, &why)) {
        fail_reading(ob, &why);
        return;
    }
    bool has_moved = f->image.end.offset > before;
    f->ends_with_batch |= has_moved;
    f->commit_wait_ms = has_moved || !rest.n                     ? 0
                        : f->commit_wait_ms < COMMIT_WAIT_MAX_MS ? f->commit_wait_ms * 3 / 2 + 1
                                                                 : f->commit_wait_ms;
    if (f->commit_wait_ms) {
        kpeer_pause(&f->link.peer, f->commit_wait_ms);
    }
    bool is_current = p->high_watermark >= 0 && f->image.end.offset >= p->high_watermark &&
                      f->image.level && !f->image.in_transaction;
    if (is_current) {
        learn_controllers(ob);
    }
    kmembership_on_read(ob, is_current);
}

static void redirect(struct kobserver *ob, const struct fetch_response *a,
                     const struct fetch_response_partition *p)
{
    struct kscout_event ev = {.outcome = KSCOUT_KAFKA,
                              .epoch = p->current_leader.leader_epoch,
                              .leader.id = p->current_leader.leader_id};
    for (int32_t i = 0; i < a->node_endpoints_n; i++) {
        const struct fetch_response_node_endpoint *e = &a->node_endpoints[i];
        if (e->node_id == ev.leader.id) {
            ev.leader = kscout_address(e->node_id, e->host, e->port);
        }
    }
    kobserver_complain(&ob->fetcher.link, "Fetch", p->error_code);
    explain_epoch(ob, p->current_leader);
    move_on(ob, ev);
}

static const struct fetch_response_partition *partition_of(const struct fetch_response *a)
{
    bool has_one = !a->error_code && a->responses_n == 1 && a->responses[0].partitions_n == 1;
    return has_one ? a->responses[0].partitions : NULL;
}

static bool on_fetched(struct kobserver *ob, const struct fetch_response *a)
{
    const struct fetch_response_partition *p = partition_of(a);
    if (a->error_code) {
        on_refusal(ob, a->error_code);
    } else if (!p) {
        return false;
    } else if (p->error_code) {
        redirect(ob, a, p);
    } else {
        on_leader(ob, p->current_leader.leader_id);
        if (!kobserver_is_active(ob)) {
            return true;
        }
        if (p->diverging_epoch.epoch >= 0 || p->diverging_epoch.end_offset >= 0) {
            fail_diverged(ob);
        } else if (p->snapshot_id.end_offset >= 0) {
            begin_snapshot(
                ob, (struct kraft_position){p->snapshot_id.end_offset, p->snapshot_id.epoch});
        } else if (check_history(ob, p->records)) {
            take_records(ob, p);
        }
    }
    return true;
}

static bool on_response(struct kpeer *peer, int16_t key, const void *response)
{
    struct kuplink *l = (struct kuplink *)peer;
    return key == KAPI_fetch ? on_fetched(l->ob, response) : on_snapshot(l->ob, response);
}

static void fetch(struct kobserver *ob, struct kuplink *l, int32_t as, int32_t wait_ms,
                  int32_t bytes)
{
    const struct kmeta_fetcher *f = &ob->fetcher;
    struct fetch_request_partition p = {.current_leader_epoch = ob->scout.epoch,
                                        .fetch_offset = f->image.end.offset - f->checks_history,
                                        .last_fetched_epoch = f->image.end.epoch,
                                        .log_start_offset = -1,
                                        .partition_max_bytes = bytes};
    if (as >= 0) {
        memcpy(&p.replica_directory_id, ob->format->directory_id, sizeof(p.replica_directory_id));
    }
    const char *cluster_id = ob->format->cluster_id;
    struct fetch_request q = {.replica_id = as,
                              .replica_state = {as, -1},
                              .max_wait_ms = wait_ms,
                              .max_bytes = bytes,
                              .session_epoch = -1,
                              .topics = &(struct fetch_request_topic){LOG_NAME, log_id, &p, 1},
                              .topics_n = 1,
                              .cluster_id = cluster_id ? slice_str(cluster_id) : SLICE_NULL};
    kuplink_send(l, KAPI_fetch, FETCH_VERSION, &q, wait_ms + ob->scout.timeout_ms);
}

void kmeta_fetcher_ask_end(struct kobserver *ob, struct kuplink *l)
{
    fetch(ob, l, -1, 0, 1);
}

int64_t kmeta_fetcher_end_of(const struct fetch_response *a)
{
    const struct fetch_response_partition *p = partition_of(a);
    return p && !p->error_code ? p->high_watermark : -1;
}

// ---- life

// Returns true if the controller is one of Kafka's that may be asked.
static bool identify(struct kobserver *ob)
{
    struct kuplink *l = &ob->fetcher.link;
    struct kscout_event ev = {.outcome = KSCOUT_KAFKA, .epoch = -1};
    if (kpeer_api(&l->peer, KAPI_hello)) {
        ev.outcome = KSCOUT_REEVE;
    } else if (!kpeer_api(&l->peer, KAPI_broker_registration)) {
        ev.outcome = KSCOUT_FAILED;
        log_some(&ob->log, LOG_ERROR, LOG_ONE, hash_bytes(l->to.port, slice_str(l->to.host)),
                 "%s:%u is a listener for clients, not that of a controller", l->to.host,
                 l->to.port);
    } else if (ob->scout.expected != KFINDING_REEVE) {
        return true;
    }
    if (ev.outcome == KSCOUT_REEVE && ob->has_joined) {
        log_some(&ob->log, LOG_WARN, LOG_ONE, 0,
                 "the controller at %s:%u is a reeve-broker, but this broker was started under "
                 "Kafka's. Restart it when the controllers have been replaced",
                 l->to.host, l->to.port);
    }
    move_on(ob, ev);
    return false;
}

void kmeta_fetcher_run(struct kobserver *ob)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    bool is_needed = ob->has_joined ? kobserver_is_active(ob) : !ob->scout.finding;
    if (!is_needed || !kuplink_reach(&f->link, &ob->scout.at) || !identify(ob)) {
        return;
    }
    if (f->next) {
        fetch_piece(ob);
    } else {
        // Kafka warns of a named replica whose offset falls.
        bool names_self = f->may_name_self && !f->checks_history;
        fetch(ob, &f->link, names_self ? ob->id : -1, f->is_connected ? WAIT_MS : 0,
              ob->has_joined ? PIECE_BYTES : 1);
    }
}

static void add_configured(struct kobserver *ob, const struct kcontroller *all, size_t n)
{
    for (const struct kcontroller *c = all; c < all + n; c++) {
        kscout_add(&ob->scout, kscout_address(c->id, slice_str(c->host), c->port), true);
    }
}

void kmeta_fetcher_init(struct kobserver *ob)
{
    struct kmeta_fetcher *f = &ob->fetcher;
    const struct ksettings *s = ob->set;
    kuplink_init(&f->link, ob);
    f->link.peer.on_response = on_response;
    f->link.peer.on_lost = on_lost;
    kpeer_pause(&f->link.peer, 0);
    kraft_image_init(&f->image, ob->env->seed);
    f->since = ob->env->now;
    f->say_at = mono_add_ms(f->since, FIRST_WARNING_MS);
    kscout_init(&ob->scout,
                ob->format->is_taken_over ? KFINDING_REEVE
                : ob->format->is_of_kafka ? KFINDING_KAFKA
                                          : KFINDING_NONE,
                s->quorum_timeout_ms > TIMEOUT_MIN_MS ? s->quorum_timeout_ms : TIMEOUT_MIN_MS);
    add_configured(ob, s->voters, s->voters_n);
    add_configured(ob, s->bootstrap, s->bootstrap_n);
}

void kmeta_fetcher_fini(struct kobserver *ob)
{
    drop_snapshot(&ob->fetcher);
    kraft_image_fini(&ob->fetcher.image);
    kpeer_fini(&ob->fetcher.link.peer);
}
