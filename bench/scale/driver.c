// SPDX-License-Identifier: Apache-2.0
//
// Runs a libreeve client on the current machine. The linker takes reeve_new(), reeve_start() and
// reeve_close() from here. A call that blocks runs the world until its result is there.
#include "bench/scale/machine.h"

#define NO_CONN UINT32_MAX

void driver_turn(struct machine *m)
{
    struct engine *e = client_engine(m->client);
    struct buf out = {0};
    m->is_woken = false;
    client_run(m->client, m->env.now);
    for (uint32_t i = 0; i < ENGINE_LINKS_MAX; i++) {
        while (m->client_conns[i] != NO_CONN && engine_output(e, i).n) {
            buf_put_slice(&out, engine_output(e, i));
            engine_sent(e, i, out.n);
            m->env.ops->send(&m->env, m->client_conns[i], &out);
        }
    }
    buf_fini(&out);
    m->client_timer_ns = client_deadline(m->client).ns;
}

void driver_step(struct machine *m, const struct env_event *ev)
{
    struct engine *e = client_engine(m->client);
    uint32_t link = (uint32_t)m->sockets[ev->conn].link;
    if (m->client_conns[link] != ev->conn) {
        return;
    }
    engine_set_now(e, ev->now);
    if (ev->type == ENV_DIALED) {
        engine_on_dialed(e, link);
    } else if (ev->type == ENV_CLOSED) {
        m->client_conns[link] = NO_CONN;
        engine_on_gone(e, link, "");
    }
    struct slice rest = ev->type == ENV_DATA ? ev->data : SLICE_NULL;
    for (size_t n; rest.n && m->client_conns[link] == ev->conn; rest = slice_skip(rest, n)) {
        uint8_t *p = engine_recv_space(e, link, &n);
        n = n < rest.n ? n : rest.n;
        memcpy(p, rest.p, n);
        engine_received(e, link, n);
        driver_turn(m);
    }
}

static void wake(struct reeve *zk, void *machine)
{
    (void)zk;
    ((struct machine *)machine)->is_woken = true;
}

// The server runs whenever a client does.
static void dial(struct reeve *zk, void *machine, uint32_t link, const char *host, uint16_t port)
{
    (void)zk;
    struct machine *m = machine;
    struct env_event ev = {.type = ENV_DIALED};
    must(network_connect(m, slice_str(host), port, (int32_t)link, &ev.conn));
    m->client_conns[link] = ev.conn;
    machine_post(&m->client_inbox, ev);
}

static void cut(struct reeve *zk, void *machine, uint32_t link)
{
    (void)zk;
    struct machine *m = machine;
    if (m->client_conns[link] != NO_CONN) {
        m->env.ops->close(&m->env, m->client_conns[link]);
    }
    m->client_conns[link] = NO_CONN;
}

static struct mono read_clock(void *machine)
{
    return ((struct machine *)machine)->env.now;
}

// The clock stands still meanwhile if it can, so that all brokers start at the same moment.
static void wait_at(struct reeve *zk, void *machine, struct reeve_gate *g)
{
    (void)zk;
    struct world *w = ((struct machine *)machine)->world;
    while (!gate_is_open(g)) {
        if (!world_round(w)) {
            world_step(w);
        }
    }
}

enum reeve_error reeve_new(struct reeve **zk, const struct reeve_options *options)
{
    struct machine *m = machine_current;
    struct reeve_options o = *options;
    struct client_driver d = {
        .wake = wake, .dial = dial, .cut = cut, .wait = wait_at, .clock = read_clock, .ctx = m};
    o.seed = m->env.seed | 1;
    for (uint32_t i = 0; i < ENGINE_LINKS_MAX; i++) {
        m->client_conns[i] = NO_CONN;
    }
    enum reeve_error e = client_new(zk, &o, &d);
    m->client = *zk;
    return e;
}

enum reeve_error reeve_start(struct reeve *zk)
{
    wake(zk, machine_current);
    return REEVE_OK;
}

void reeve_close(struct reeve **zk)
{
    client_free(zk);
}
