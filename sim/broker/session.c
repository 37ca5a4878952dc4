// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/session.h"

#include <stdio.h>

#include "sim/world.h"

enum { DIAL_MS = 60000 };              // the engine gives up earlier
#define FIRST_DIAL ((uint64_t)1 << 62) // above those of the core

// The functions of libreeve have no argument that could lead to a host.
static struct session *starting, *with_client[HOSTS_MAX];

void session_init(struct session *s, struct host *h)
{
    *s = (struct session){.host = h};
    starting = s;
}

static bool has_transaction(struct slice frames)
{
    enum { OP_AT = 8, OP_MULTI = 14 };
    for (; frames.n >= OP_AT + 4; frames = slice_skip(frames, 4 + (size_t)be32_get(frames.p))) {
        if (be32_get(frames.p + OP_AT) == OP_MULTI) {
            return true;
        }
    }
    return false;
}

void session_run(struct session *s)
{
    if (!s->zk) {
        return;
    }
    struct env *env = &s->host->env;
    struct engine *e = client_engine(s->zk);
    struct buf out = {0};
    client_run(s->zk, env->now);
    for (uint32_t i = 0; i < ENGINE_LINKS_MAX; i++) {
        while (s->links[i].state == SESSION_OPEN && engine_output(e, i).n) {
            buf_put_slice(&out, engine_output(e, i));
            engine_sent(e, i, out.n);
            if (s->host->w->now_ns < s->loses_writes_until_ns && has_transaction(buf_slice(&out))) {
                net_cut(s->host->w, s->host->conns[s->links[i].conn].link);
            }
            env->ops->send(env, s->links[i].conn, &out);
        }
    }
    buf_fini(&out);
    int64_t now_ns = s->host->w->now_ns, in_ns = client_deadline(s->zk).ns - env->now.ns;
    in_ns = in_ns < 1000 ? 1000 : in_ns > SIM_S ? SIM_S : in_ns;
    if (s->wake_ns <= now_ns || now_ns + in_ns + SIM_MS < s->wake_ns) {
        s->wake_ns = now_ns + in_ns;
        host_wake(s->host, in_ns);
    }
    if (!s->finished_ns && (s->gate ? gate_is_open(s->gate) : client_is_over(s->zk))) {
        s->finished_ns = now_ns;
    }
}

// ---- events ----------------------------------------------------------------------------------

static void on_dialed(struct session *s, const struct env_event *ev)
{
    uint32_t link = (uint32_t)(ev->dialed.dial - FIRST_DIAL);
    engine_set_now(client_engine(s->zk), ev->now);
    if (ev->type == ENV_DIALED) {
        s->links[link] = (struct session_link){SESSION_OPEN, ev->conn};
        s->owns[ev->conn] = true;
        engine_on_dialed(client_engine(s->zk), link);
    } else {
        s->links[link].state = SESSION_UNUSED;
        engine_on_gone(client_engine(s->zk), link, "connection refused");
    }
    session_run(s);
}

static void on_link(struct session *s, uint32_t link, const struct env_event *ev)
{
    struct engine *e = client_engine(s->zk);
    struct slice bytes = ev->type == ENV_DATA ? ev->data : SLICE_NULL;
    engine_set_now(e, ev->now);
    if (ev->type == ENV_CLOSED) {
        s->links[link].state = SESSION_UNUSED;
        engine_on_gone(e, link, "");
    }
    while (bytes.n && s->links[link].state == SESSION_OPEN) {
        size_t room;
        uint8_t *p = engine_recv_space(e, link, &room);
        size_t n = room < bytes.n ? room : bytes.n;
        memcpy(p, bytes.p, n);
        bytes = slice_skip(bytes, n);
        engine_received(e, link, n);
        session_run(s);
    }
}

bool session_on_event(struct session *s, const struct env_event *ev)
{
    if ((ev->type == ENV_DIALED || ev->type == ENV_DIAL_FAILED) && ev->dialed.dial >= FIRST_DIAL) {
        on_dialed(s, ev);
        return true;
    }
    bool of_conn = ev->type == ENV_DATA || ev->type == ENV_DRAINED || ev->type == ENV_CLOSED;
    if (!of_conn || !s->owns[ev->conn]) {
        return false;
    }
    s->owns[ev->conn] = ev->type != ENV_CLOSED;
    for (uint32_t i = 0; i < ENGINE_LINKS_MAX && s->zk; i++) {
        if (s->links[i].state == SESSION_OPEN && s->links[i].conn == ev->conn) {
            on_link(s, i, ev);
        }
    }
    return true;
}

// ---- the driver ------------------------------------------------------------------------------

static void wake(struct reeve *zk, void *ctx)
{
    (void)zk;
    host_wake(((struct session *)ctx)->host, 0);
}

static void dial(struct reeve *zk, void *ctx, uint32_t link, const char *host, uint16_t port)
{
    struct session *s = ctx;
    char self[16];
    snprintf(self, sizeof(self), "h%u", s->host->index);
    bool is_inside = strcmp(host, "127.0.0.1") == 0;
    struct env_target to = {.host = slice_str(is_inside ? self : host), .port = port};
    (void)zk;
    s->links[link].state = SESSION_DIALING;
    host_dial(s->host, FIRST_DIAL + link, &to, 1, DIAL_MS);
}

static void cut(struct reeve *zk, void *ctx, uint32_t link)
{
    struct session *s = ctx;
    (void)zk;
    if (s->links[link].state == SESSION_OPEN) {
        s->host->env.ops->close(&s->host->env, s->links[link].conn);
    }
    host_undial(s->host, FIRST_DIAL + link);
    s->links[link].state = SESSION_UNUSED;
}

static struct mono read_clock(void *ctx)
{
    return ((struct session *)ctx)->host->env.now;
}

static void begin_close(struct session *s, bool end_session)
{
    if (!s->closed) {
        s->closed = true;
        client_begin_close(s->zk, end_session);
    }
}

// All hosts share one stack, so a finished call cannot return while a later call of another host
// blocks. That delay does not count for the time that a stop may take.
static bool wait_one_event(struct session *s, struct reeve_gate *g)
{
    s->gate = g;
    s->finished_ns = 0;
    bool goes_on = host_wait(s->host);
    s->gate = NULL;
    if (s->finished_ns) {
        s->host->stop_since_ns += s->host->w->now_ns - s->finished_ns;
    }
    return goes_on;
}

static void wait_at(struct reeve *zk, void *ctx, struct reeve_gate *g)
{
    struct session *s = ctx;
    while (!gate_is_open(g)) {
        if (!wait_one_event(s, g)) { // the run is over, so the call fails
            begin_close(s, false);
            s->host->env.now.ns += SIM_S;
            client_run(zk, s->host->env.now);
        }
    }
}

enum reeve_error reeve_new(struct reeve **zk, const struct reeve_options *options)
{
    struct session *s = starting;
    struct reeve_options o = *options;
    struct client_driver d = {
        .wake = wake, .dial = dial, .cut = cut, .wait = wait_at, .clock = read_clock, .ctx = s};
    must(!s->zk);
    o.seed = s->host->env.seed | 1;
    enum reeve_error e = client_new(&s->zk, &o, &d);
    *zk = s->zk;
    with_client[s->host->index] = e ? NULL : s;
    return e;
}

static struct session *session_of(const struct reeve *zk)
{
    size_t i = 0;
    while (!with_client[i] || with_client[i]->zk != zk) {
        i++;
        must(i < HOSTS_MAX);
    }
    return with_client[i];
}

enum reeve_error reeve_start(struct reeve *zk)
{
    wake(zk, session_of(zk));
    return REEVE_OK;
}

void reeve_close(struct reeve **zk)
{
    struct session *s = session_of(*zk);
    begin_close(s, !s->host->dropping);
    while (!client_is_over(s->zk) && wait_one_event(s, NULL)) {
    }
    client_free(&s->zk);
    *zk = NULL;
    with_client[s->host->index] = NULL;
}
