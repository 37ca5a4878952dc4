// SPDX-License-Identifier: Apache-2.0
//
// A call is due until its coordinator is found. Then it is at this broker's coordinator, or waits
// for one of the connections to a peer and is sent. After a retriable error it is delayed, and
// becomes due again.
#include "broker/coordination/runtime/share_state.h"

#include "base/mem.h"
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/share_state/wire.h"
#include "broker/metadata/metadata.h"
#include "broker/metadata/rules.h"
#include "broker/outbound/peer/pool.h"

enum {
    RETRY_MS = 100,
    // A request has one verb and one group, and a peer serves the requests of a connection one
    // after the other. So several groups need several connections.
    LANES = KPEERS_SHARE_STATE_LAST - KPEERS_SHARE_STATE + 1,
    // Of the calls that one round takes, and of those in one request.
    ROUND_BYTES = 1 << 20,
    REQUEST_BYTES = 1 << 20,
    REQUEST_CALLS = 1024,
    METADATA_VERSION_4_2 = 29
};

struct kshare_state_call {
    struct kcoordinator_call local; // first
    TAILQ_ENTRY(kshare_state_call) link;
    struct kcoordinators *rt;
    struct kshare_state_op *op; // NULL: it was cancelled
    struct kshare_state_request request;
    struct mono deadline;
    size_t bytes;
    struct share_state_batch batches[]; // followed by the log's epochs and the group id
};

struct lane {
    struct kpeers_call request; // first
    struct kshare_state_peer *peer;
    struct kshare_state_calls sent; // empty: the lane is free
};

struct kshare_state_peer {
    LIST_ENTRY(kshare_state_peer) link;
    struct kcoordinators *rt;
    int32_t id;
    struct kshare_state_calls queued;
    struct lane lanes[LANES];
};

static struct kshare_state_call *take_first(struct kshare_state_calls *calls)
{
    struct kshare_state_call *call = TAILQ_FIRST(calls);
    if (call) {
        TAILQ_REMOVE(calls, call, link);
    }
    return call;
}

static void wake(struct kcoordinators *rt)
{
    rt->share_state.has_news = true;
    kloop_after(rt->loop, &rt->next_round, 0);
}

// Advances *to, and returns the copy.
static void *copy(uint8_t **to, const void *from, size_t n)
{
    *to += n;
    return n ? memcpy(*to - n, from, n) : *to;
}

void kshare_state_begin(struct kcoordinators *rt, struct kshare_state_op *op,
                        const struct kshare_state_request *request)
{
    struct slice group = request->key.group_id;
    size_t batches = (size_t)request->state.batches_n * sizeof(struct share_state_batch);
    size_t epochs = (size_t)request->state.log_epochs_n * sizeof(struct share_log_epoch);
    size_t bytes = sizeof(struct kshare_state_call) + batches + epochs + group.n;
    struct kshare_state_call *call = op->call = mem_alloc(bytes);
    *call = (struct kshare_state_call){.rt = rt, .op = op, .request = *request, .bytes = bytes};
    call->deadline = mono_add_ms(rt->env->now, KSHARE_STATE_RETRIES_MS);
    uint8_t *to = (uint8_t *)call->batches;
    call->request.state.batches = copy(&to, request->state.batches, batches);
    call->request.state.log_epochs = copy(&to, request->state.log_epochs, epochs);
    call->request.key.group_id.p = copy(&to, group.p, group.n);
    TAILQ_INSERT_TAIL(&rt->share_state.due, call, link);
    wake(rt);
}

void kshare_state_cancel(struct kshare_state_op *op)
{
    if (op->call) {
        op->call->op = NULL;
        op->call = NULL;
    }
}

// ---- results

static bool knows_partition(const struct kshare_state_call *call)
{
    const struct ktopic *t = ktopics_get_id(&call->rt->meta->topics, &call->request.key.topic_id);
    return t && call->request.key.partition < t->image->partitions_n;
}

static bool is_retriable(const struct kshare_state_call *call, int16_t error)
{
    return error == KERR_NOT_COORDINATOR || error == KERR_COORDINATOR_NOT_AVAILABLE ||
           error == KERR_COORDINATOR_LOAD_IN_PROGRESS ||
           (error == KERR_UNKNOWN_TOPIC_OR_PARTITION && knows_partition(call)); // its peer lags
}

static void end_attempt(struct kshare_state_call *call, struct kshare_state_result result)
{
    struct kcoordinators *rt = call->rt;
    struct kshare_state_op *op = call->op;
    if (op && !op->is_from_peer && is_retriable(call, result.error)) {
        if (rt->env->now.ns < call->deadline.ns && !kloop_is_stopping(rt->loop)) {
            if (TAILQ_EMPTY(&rt->share_state.delayed)) {
                kloop_after(rt->loop, &rt->share_state.retry, RETRY_MS);
            }
            TAILQ_INSERT_TAIL(&rt->share_state.delayed, call, link);
            return;
        }
        result.error = KERR_COORDINATOR_NOT_AVAILABLE;
    }
    if (op) {
        op->call = NULL;
        op->done(op, &result);
    }
    mem_free(call);
}

static void fail_attempt(struct kshare_state_call *call)
{
    end_attempt(call, (struct kshare_state_result){.error = KERR_COORDINATOR_NOT_AVAILABLE});
}

static void on_retry(void *owner)
{
    struct kcoordinators *rt = owner;
    TAILQ_CONCAT(&rt->share_state.due, &rt->share_state.delayed, link);
}

// ---- this broker's coordinator

static void on_local_result(struct kcoordinator_call *local, const void *result)
{
    end_attempt((struct kshare_state_call *)local, *(const struct kshare_state_result *)result);
}

static void ask_locally(struct kshare_state_call *call)
{
    static const int16_t unknown = KERR_UNKNOWN_TOPIC_OR_PARTITION;
    call->local = (struct kcoordinator_call){
        .request = {.msg = &call->request, .refused = knows_partition(call) ? NULL : &unknown},
        .done = on_local_result};
    const void *result = kcoordinator_begin(&call->rt->shares, &call->local);
    if (result) {
        on_local_result(&call->local, result);
    }
}

// ---- other brokers

static const struct kapi *api_of(const struct kshare_state_call *call)
{
    return kapi_find(kshare_state_api_key(call->request.verb));
}

// Kafka 4.1 has only the first version of each request.
static int16_t version_of(const struct kcoordinators *rt, const struct kapi *api)
{
    bool is_old = krules_of(rt->meta)->has_metadata_version &&
                  rt->meta->features.metadata_version < METADATA_VERSION_4_2;
    return is_old ? api->first : api->last;
}

// Moves the result for this key to the front. Kafka does not keep the order of the request.
static bool find_result(struct kshare_state_item *items, int32_t n,
                        const struct share_state_key *key)
{
    for (int32_t i = 0; i < n; i++) {
        struct kshare_state_item x = items[i];
        if (x.key.partition == key->partition &&
            memcmp(&x.key.topic_id, &key->topic_id, sizeof(key->topic_id)) == 0) {
            memmove(items + 1, items, (size_t)i * sizeof(*items));
            items[0] = x;
            return true;
        }
    }
    return false;
}

static void on_response(struct kpeers_call *request, const void *response)
{
    struct lane *lane = (struct lane *)request;
    struct kcoordinators *rt = lane->peer->rt;
    const struct kapi *api = api_of(TAILQ_FIRST(&lane->sent));
    struct arena mem = {0};
    struct kshare_state_item *items = NULL;
    int32_t n = 0, i = 0;
    if (response) {
        n = kshare_state_unpack(&mem, kapi_response_form(api, api->last).type, response, &items);
    } else {
        TAILQ_CONCAT(&lane->sent, &lane->peer->queued, link);
    }
    for (struct kshare_state_call *call; (call = take_first(&lane->sent));) {
        if (i < n && find_result(items + i, n - i, &call->request.key)) {
            end_attempt(call, items[i++].is);
        } else {
            fail_attempt(call);
        }
    }
    arena_fini(&mem);
    wake(rt);
}

// Sends the first queued call, and those that can share its request.
static void send_request(struct kshare_state_peer *peer, struct lane *lane)
{
    struct kshare_state_call *first = TAILQ_FIRST(&peer->queued), *call = first, *next;
    struct arena mem = {0};
    struct kshare_state_item *items = NULL;
    size_t bytes = 0, n = 0, cap = 0;
    for (int seen = 0; call && seen < REQUEST_CALLS && bytes < REQUEST_BYTES; seen++, call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->request.verb == first->request.verb &&
            slice_eq(call->request.key.group_id, first->request.key.group_id)) {
            mem_grow((void **)&items, &cap, n + 1, sizeof(*items));
            items[n++] =
                (struct kshare_state_item){call->request.key, {.state = call->request.state}};
            bytes += call->bytes;
            TAILQ_REMOVE(&peer->queued, call, link);
            TAILQ_INSERT_TAIL(&lane->sent, call, link);
        }
    }
    const struct kapi *api = api_of(first);
    const struct kmsg_struct *type = kapi_request_form(api, api->last).type;
    lane->request = (struct kpeers_call){
        .use = (enum kpeers_use)(KPEERS_SHARE_STATE + (lane - peer->lanes)), .done = on_response};
    kpeers_request(peer->rt->peers, peer->id, api->key, version_of(peer->rt, api),
                   kshare_state_pack(&mem, type, items, (int32_t)n), &lane->request);
    mem_free(items);
    arena_fini(&mem);
}

static void send_requests(struct kshare_state_peer *peer)
{
    for (struct lane *lane = peer->lanes; lane < peer->lanes + LANES; lane++) {
        for (struct kshare_state_call *c; (c = TAILQ_FIRST(&peer->queued)) && !c->op;) {
            mem_free(take_first(&peer->queued));
        }
        if (!TAILQ_EMPTY(&peer->queued) && TAILQ_EMPTY(&lane->sent)) {
            send_request(peer, lane);
        }
    }
}

static struct kshare_state_peer *peer_of(struct kcoordinators *rt, int32_t id)
{
    struct kshare_state_peer *peer;
    LIST_FOREACH (peer, &rt->share_state.peers, link) {
        if (peer->id == id) {
            return peer;
        }
    }
    peer = mem_alloc(sizeof(*peer));
    *peer = (struct kshare_state_peer){.rt = rt, .id = id};
    TAILQ_INIT(&peer->queued);
    for (struct lane *lane = peer->lanes; lane < peer->lanes + LANES; lane++) {
        lane->peer = peer;
        TAILQ_INIT(&lane->sent);
    }
    LIST_INSERT_HEAD(&rt->share_state.peers, peer, link);
    return peer;
}

// ---- rounds

static void dispatch(struct kshare_state_call *call, struct arena *mem)
{
    struct kcoordinators *rt = call->rt;
    if (!call->op || kloop_is_stopping(rt->loop)) {
        fail_attempt(call);
        return;
    }
    int32_t partition, to = rt->meta->self.id;
    if (!call->op->is_from_peer) {
        const struct kcluster_broker *coordinator = kcoordinator_find(
            &rt->shares, kshare_state_key_fmt(mem, &call->request.key), &partition);
        to = coordinator ? coordinator->id : -1;
    }
    if (to == rt->meta->self.id) {
        ask_locally(call);
    } else if (to >= 0) {
        struct kshare_state_peer *peer = peer_of(rt, to);
        TAILQ_INSERT_TAIL(&peer->queued, call, link);
    } else {
        fail_attempt(call);
    }
}

void kshare_state_run(struct kcoordinators *rt)
{
    struct kshare_state_client *c = &rt->share_state;
    struct arena mem = {0};
    if (kloop_is_stopping(rt->loop)) {
        kloop_cancel(rt->loop, &c->retry);
        on_retry(rt);
    }
    for (size_t bytes = 0; bytes < ROUND_BYTES && !TAILQ_EMPTY(&c->due);) {
        bytes += TAILQ_FIRST(&c->due)->bytes;
        dispatch(take_first(&c->due), &mem);
    }
    arena_fini(&mem);
    struct kshare_state_peer *peer;
    LIST_FOREACH (peer, &c->peers, link) {
        send_requests(peer);
    }
    if (rt->shares.needs_tick && rt->shares.deadline.ns <= rt->env->now.ns) {
        kcoordinator_step(&rt->shares, (struct kcoord_event){.type = KCOORD_TICK}); // it writes
    }
    c->has_news = false;
    if (!TAILQ_EMPTY(&c->due)) {
        kloop_after(rt->loop, &rt->next_round, 0);
    }
}

void kshare_state_on_leaders(struct kcoordinators *rt)
{
    struct kshare_state_peer *peer;
    LIST_FOREACH (peer, &rt->share_state.peers, link) {
        TAILQ_CONCAT(&rt->share_state.due, &peer->queued, link);
    }
}

void kshare_state_init(struct kcoordinators *rt)
{
    TAILQ_INIT(&rt->share_state.due);
    TAILQ_INIT(&rt->share_state.delayed);
    ktimer_init(&rt->share_state.retry, on_retry, rt);
}

void kshare_state_fini(struct kcoordinators *rt)
{
    kshare_state_on_leaders(rt);
    on_retry(rt);
    for (struct kshare_state_call *call; (call = take_first(&rt->share_state.due));) {
        if (call->op) {
            call->op->call = NULL;
        }
        mem_free(call);
    }
    for (struct kshare_state_peer *peer; (peer = LIST_FIRST(&rt->share_state.peers));) {
        LIST_REMOVE(peer, link);
        mem_free(peer);
    }
}
