// SPDX-License-Identifier: Apache-2.0
//
// A call dials a controller listener, logs in and sends Hello. The side that dials speaks first on
// every channel, so no bytes follow the response.
#include <stdio.h>

#include "base/mem.h"
#include "broker/cluster/quorum/parts.h"

static void end(struct kcall *c, enum kcall_result result, uint32_t conn,
                const struct hello_status *status)
{
    __typeof__(c->done) done = c->done;
    c->done = NULL;
    kpeer_close(&c->peer);
    if (done) {
        done(c, result, conn, status);
    }
}

void kcall_cancel(struct kcall *c)
{
    c->done = NULL;
    end(c, KCALL_FAILED, 0, NULL);
}

void kcall_repeat(struct kcall *c)
{
    c->has_asked = c->has_asked && !kpeer_is_free(&c->peer);
}

static void on_lost(struct kpeer *p)
{
    struct kcall *c = (struct kcall *)p;
    if (p->is_refused) {
        c->q->port.is_refused = true;
    }
    end(c, p->dial_error == ERR_REFUSED ? KCALL_REFUSED : KCALL_FAILED, 0, NULL);
}

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    (void)key;
    struct kcall *c = (struct kcall *)p;
    const struct hello_response *a = msg;
    struct arena mem = {0};
    bool is_answer = !a->error_code || a->error_code == KERR_BROKER_NOT_AVAILABLE;
    const char *why = is_answer ? khello_take(c->q, &a->status, &mem)
                                : arena_fmt(&mem, "%.*s", SLICE_ARG(a->error_message));
    why = why || !c->channel ? why : kchannels_check_target(c->q, a->status.node_id, &mem);
    uint32_t conn = 0;
    c->q->port.is_refused = a->error_code == KERR_CLUSTER_AUTHORIZATION_FAILED;
    c->answer = &a->answer;
    if (why) {
        log_some(&c->q->log, LOG_ERROR, LOG_ONE, p->to.port + (uint64_t)c->to_id,
                 "the controller at %s:%u cannot be used: %s", c->host, p->to.port, why);
    } else if (!a->error_code && c->channel && c->done) {
        kchannels_on_dialed(c->q, p, a->status.node_id);
        conn = p->conn;
        p->conn = 0;
        kgssapi_on_closed(&c->q->auth, conn);
    }
    if (!why && c->answered && c->done) {
        c->answered(c, &a->status);
    } else {
        end(c,
            why             ? KCALL_FAILED
            : a->error_code ? KCALL_REFUSED
                            : KCALL_OPEN,
            conn, why ? NULL : &a->status);
    }
    arena_fini(&mem);
    return true;
}

struct kcall *kcall_begin(struct kquorum *q, struct env_target to, int32_t to_id,
                          enum kchannel channel, int64_t timeout_ms)
{
    struct kcall *c = mem_alloc(sizeof(*c));
    *c = (struct kcall){.peer = {.id = to_id, .on_response = on_response, .on_lost = on_lost},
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

static void ask(struct kcall *c)
{
    struct arena mem = {0};
    struct hello_request hello = {.channel = (int8_t)c->channel,
                                  .to_id = c->to_id,
                                  .status = khello_status(c->q, &mem),
                                  .question = c->question};
    c->has_asked = true;
    kpeer_request(&c->peer, KAPI_hello, 0, &hello);
    arena_fini(&mem);
}

void kcalls_run(struct kquorum *q)
{
    for (struct kcall *c = LIST_FIRST(&q->calls), *next; c; c = next) {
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
