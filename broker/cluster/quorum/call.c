// SPDX-License-Identifier: Apache-2.0
//
// A call dials a controller listener, logs in and sends Hello. The side that dials speaks first on
// every channel, so no bytes follow the response.
#include <stdio.h>

#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"

static void end(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                const struct hello_status *status)
{
    __typeof__(c->done) done = c->done;
    c->done = NULL;
    kpeer_close(&c->peer);
    if (done) {
        done(c, result, conn, status);
    }
}

void kqcall_cancel(struct kqcall *c)
{
    c->done = NULL;
    end(c, KQCALL_FAILED, 0, NULL);
}

void kqcall_repeat(struct kqcall *c)
{
    c->has_asked = c->has_asked && !kpeer_is_free(&c->peer);
}

static void on_lost(struct kpeer *p)
{
    struct kqcall *c = (struct kqcall *)p;
    if (p->is_refused) {
        c->q->port.is_refused = true;
    }
    end(c, p->dial_error == ERR_REFUSED ? KQCALL_REFUSED : KQCALL_FAILED, 0, NULL);
}

// Returns NULL, or why the controller cannot be used.
static const char *take_response(struct kquorum *q, const struct hello_response *a,
                                 struct arena *mem)
{
    if (a->error_code && a->error_code != KERR_BROKER_NOT_AVAILABLE) {
        kgenerations_on_stored(q, a->successor);
        return arena_fmt(mem, "%.*s", SLICE_ARG(a->error_message));
    }
    return kgenerations_find_successor(q, &a->status) ? kgenerations_explain(&a->status, mem)
                                                      : khello_take(q, &a->status, mem);
}

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    (void)key;
    struct kqcall *c = (struct kqcall *)p;
    const struct hello_response *a = msg;
    struct arena mem = {0};
    const char *why = take_response(c->q, a, &mem);
    why = why || !c->channel ? why : kchannels_check_target(c->q, a->status.node_id, &mem);
    uint32_t conn = 0;
    c->q->port.is_refused = a->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED;
    c->answer = &a->answer;
    if (why) {
        log_some(&c->q->log, LOG_ERROR, LOG_ONE, p->to.port + (uint64_t)c->to_id,
                 "the controller at %s:%u cannot be used: %s", c->host, p->to.port, why);
    } else if (!a->error_code && c->channel && c->done) {
        kchannels_on_dialed(c->q, p, a->status.node_id);
        conn = kpeer_release(p);
    }
    if (!why) {
        kquorum_events_take(c->q, a);
    }
    if (!why && c->answered && c->done) {
        c->answered(c, &a->status);
    } else {
        end(c,
            why             ? KQCALL_FAILED
            : a->error_code ? KQCALL_REFUSED
                            : KQCALL_OPEN,
            conn, why ? NULL : &a->status);
    }
    arena_fini(&mem);
    return true;
}

struct kqcall *kqcall_begin(struct kquorum *q, struct env_target to, int32_t to_id,
                            enum kchannel channel, int64_t timeout_ms)
{
    struct kqcall *c = mem_alloc(sizeof(*c));
    *c = (struct kqcall){.peer = {.id = to_id, .on_response = on_response, .on_lost = on_lost},
                         .q = q,
                         .channel = channel,
                         .to_id = to_id};
    snprintf(c->host, sizeof(c->host), "%.*s", SLICE_ARG(to.host));
    c->peer.to = (struct env_target){.host = slice_str(c->host), .port = to.port};
    kpeer_init(&c->peer, &q->peers);
    LIST_INSERT_HEAD(&q->calls, c, link);
    if (to.port && !kloop_is_stopping(&q->loop)) {
        kpeer_dial(&c->peer, timeout_ms);
    } else {
        kpeer_expect(&c->peer, 1); // it fails after the caller has set `done`
    }
    return c;
}

static void ask(struct kqcall *c)
{
    struct arena mem = {0};
    struct hello_request hello = {.channel = (int8_t)c->channel,
                                  .to_id = c->to_id,
                                  .status = khello_status(c->q, &mem),
                                  .question = c->question};
    kquorum_events_ask(c->q, &hello);
    c->has_asked = true;
    kpeer_request(&c->peer, KAPI_hello, 0, &hello);
    arena_fini(&mem);
}

void kqcalls_run(struct kquorum *q)
{
    for (struct kqcall *c = LIST_FIRST(&q->calls), *next; c; c = next) {
        next = LIST_NEXT(c, link);
        if (c->done && !c->has_asked && kpeer_is_free(&c->peer)) {
            ask(c);
        } else if (!c->done && !c->peer.conn) {
            LIST_REMOVE(c, link);
            kpeer_fini(&c->peer);
            mem_free(c);
        }
    }
}
