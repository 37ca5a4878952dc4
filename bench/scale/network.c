// SPDX-License-Identifier: Apache-2.0
//
// The connections between machines. They take any number of bytes at once, and deliver them in the
// receiver's next round, in pieces as a read from a socket returns them.
#include "base/mem.h"
#include "bench/scale/machine.h"

enum { READ_MAX = 64 * 1024 };

static struct machine *of(struct env *e)
{
    return (struct machine *)e;
}

static void tell(struct machine *m, uint32_t conn, enum env_event_type type)
{
    machine_post(m->sockets[conn].link < 0 ? &m->inbox : &m->client_inbox,
                 (struct env_event){.type = type, .conn = conn});
}

static void transmit(struct machine *m, uint32_t conn, struct slice data)
{
    const struct socket *s = &m->sockets[conn];
    m->cost.sent_bytes += (int64_t)data.n;
    if (s->peer && data.n) {
        struct machine *former = machine_enter(NULL);
        buf_put_slice(&s->peer->sockets[s->peer_conn].received, data);
        machine_enter(former);
        tell(s->peer, s->peer_conn, ENV_DATA);
    }
}

static uint32_t add_socket(struct machine *m, int32_t link)
{
    uint32_t conn = 0;
    while (conn < m->sockets_n && m->sockets[conn].state != SOCKET_FREE) {
        conn++;
    }
    m->sockets_n += conn == m->sockets_n;
    struct machine *former = machine_enter(NULL);
    mem_grow((void **)&m->sockets, &m->sockets_cap, m->sockets_n, sizeof(*m->sockets));
    machine_enter(former);
    m->sockets[conn] = (struct socket){.state = SOCKET_OPEN, .link = link};
    return conn;
}

bool network_connect(struct machine *m, struct slice host, uint16_t port, int32_t link,
                     uint32_t *conn)
{
    int32_t index = 0, own = (int32_t)(m - m->world->machines);
    for (size_t i = 1; i < host.n; i++) {
        index = 10 * index + host.p[i] - '0';
    }
    must(index < m->world->n);
    struct machine *to = &m->world->machines[index];
    if (!to->is_stand_in && to->port != port) {
        return false;
    }
    *conn = add_socket(m, link);
    if (!to->is_stand_in) {
        struct env_event ev = {.type = ENV_ACCEPT,
                               .conn = add_socket(to, -1),
                               .accept.peer = {4, {10, 0, (uint8_t)(own >> 8), (uint8_t)own}, 1}};
        m->sockets[*conn].peer = to;
        m->sockets[*conn].peer_conn = ev.conn;
        to->sockets[ev.conn].peer = m;
        to->sockets[ev.conn].peer_conn = *conn;
        machine_post(&to->inbox, ev);
    }
    return true;
}

void network_deliver(struct machine *m, struct env_event ev, machine_step_fn *step)
{
    struct socket *s = &m->sockets[ev.conn];
    struct buf bytes = s->received;
    struct slice rest = buf_slice(&bytes);
    s->received = (struct buf){0};
    if (ev.type == ENV_CLOSED) {
        step(m, &ev);
        m->sockets[ev.conn].state = SOCKET_FREE;
    }
    while ((s = &m->sockets[ev.conn])->state == SOCKET_OPEN && !s->is_paused && rest.n) {
        ev.data = slice_head(rest, rest.n < READ_MAX ? rest.n : READ_MAX);
        rest = slice_skip(rest, ev.data.n);
        step(m, &ev);
    }
    machine_enter(NULL);
    if (s->state == SOCKET_OPEN && rest.n) {
        must(!s->received.n);
        buf_put_slice(&s->received, rest);
    }
    buf_fini(&bytes);
    machine_enter(m);
}

// ---- env

static enum err listen_at(struct env *e, const struct net_addr *at, enum env_security security,
                          int backlog, uint32_t *listener, struct net_addr *bound)
{
    (void)security, (void)backlog;
    must(!of(e)->port);
    of(e)->port = at->port;
    *listener = 0;
    *bound = *at;
    return ERR_OK;
}

static void unlisten(struct env *e, uint32_t listener)
{
    (void)listener;
    of(e)->port = 0;
}

static void dial(struct env *e, uint64_t id, const struct env_target *to, size_t n,
                 int32_t timeout_ms)
{
    (void)n, (void)timeout_ms;
    struct env_event ev = {.dialed = {id, ERR_REFUSED, NULL}};
    ev.type =
        network_connect(of(e), to->host, to->port, -1, &ev.conn) ? ENV_DIALED : ENV_DIAL_FAILED;
    machine_post(&of(e)->inbox, ev);
}

static void close_conn(struct env *e, uint32_t conn)
{
    struct socket *s = &of(e)->sockets[conn];
    if (s->state == SOCKET_OPEN) {
        struct machine *peer = s->peer;
        s->state = SOCKET_CLOSING;
        s->peer = NULL;
        tell(of(e), conn, ENV_CLOSED);
        if (peer) {
            close_conn(&peer->env, s->peer_conn);
        }
    }
}

// The program must not learn of the connection, so all its events become timers.
static void undial(struct env *e, uint64_t id)
{
    int64_t conn = -1;
    struct letter *l;
    STAILQ_FOREACH (l, &of(e)->inbox, link) {
        bool is_result =
            (l->ev.type == ENV_DIALED || l->ev.type == ENV_DIAL_FAILED) && l->ev.dialed.dial == id;
        if (is_result && l->ev.type == ENV_DIALED) {
            conn = l->ev.conn;
            close_conn(e, l->ev.conn);
        }
        if (is_result || (l->ev.type == ENV_CLOSED && l->ev.conn == conn)) {
            l->ev.type = ENV_TIMER;
        }
    }
}

static size_t send_bytes(struct env *e, uint32_t conn, struct buf *b)
{
    of(e)->cost.sends += b->n > 0;
    transmit(of(e), conn, buf_slice(b));
    buf_clear(b);
    return 0;
}

static size_t send_loan(struct env *e, uint32_t conn, struct env_loan *loan)
{
    of(e)->cost.sends++;
    for (size_t i = 0; i < loan->pieces_n; i++) {
        transmit(of(e), conn, loan->pieces[i]);
    }
    loan->give_back(loan);
    return 0;
}

static void pause_conn(struct env *e, uint32_t conn, bool paused)
{
    of(e)->sockets[conn].is_paused = paused;
    if (!paused) {
        tell(of(e), conn, ENV_DATA);
    }
}

static void watch(struct env *e, uint32_t conn, bool probes, int32_t unacked_ms)
{
    (void)e, (void)conn, (void)probes, (void)unacked_ms;
}

static void offer(struct env *e, uint32_t conn, uint8_t *p, size_t n)
{
    (void)e, (void)conn, (void)p, (void)n;
}

void network_put_ops(struct env_ops *ops)
{
    ops->listen = listen_at;
    ops->unlisten = unlisten;
    ops->dial = dial;
    ops->undial = undial;
    ops->close = close_conn;
    ops->send = send_bytes;
    ops->send_loan = send_loan;
    ops->pause = pause_conn;
    ops->watch = watch;
    ops->offer = offer;
}
