// SPDX-License-Identifier: Apache-2.0
#include "test/support/fake_net.h"

#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "test/support/fake_env.h"

static struct fake_net *of(struct env *e)
{
    return &((struct fake_env *)e)->net;
}

static const struct {
    const char *name;
    uint8_t last; // last byte of 127.0.0.x
} names[] = {{"127.0.0.1", 1}, {"localhost", 1}, {"h1", 1}, {"h2", 2},
             {"h3", 3},        {"h4", 4},        {"h5", 5}, {"moved", 9}};

static enum err resolve(struct env *e, struct slice host, struct net_addr *addr)
{
    (void)e;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        if (slice_eq_str(host, names[i].name)) {
            addr->family = 4;
            memcpy(addr->ip, (const uint8_t[4]){127, 0, 0, names[i].last}, 4);
            return ERR_OK;
        }
    }
    return ERR_NOTFOUND;
}

static void look_up(struct env *e, uint64_t id, struct slice host)
{
    struct fake_net *n = of(e);
    must(n->lookups_n < FAKE_LOOKUPS);
    struct fake_lookup *l = &n->lookups[n->lookups_n++];
    l->id = id;
    snprintf(l->host, sizeof(l->host), "%.*s", SLICE_ARG(host));
}

bool fake_net_looked_up(struct fake_net *n, struct env_event *ev)
{
    if (n->hangs || n->lookups_n == 0) {
        return false;
    }
    *ev = (struct env_event){.type = ENV_LOOKED_UP, .looked_up.id = n->lookups[0].id};
    ev->looked_up.why = resolve(NULL, slice_str(n->lookups[0].host), &ev->looked_up.addr);
    memmove(n->lookups, n->lookups + 1, --n->lookups_n * sizeof(n->lookups[0]));
    return true;
}

static enum err listen_at(struct env *e, const struct net_addr *at, enum env_security security,
                          int backlog, uint32_t *listener, struct net_addr *bound)
{
    (void)security;
    struct fake_net *n = of(e);
    (void)backlog;
    uint32_t i, other;
    *bound = *at;
    if (at->port == 0) {
        bound->port = n->next_port++;
    }
    if (bound->port == n->taken_port || fake_net_listener(n, bound->port, &other)) {
        return ERR_BUSY;
    }
    for (i = 0; n->listeners[i].open; i++) {
        must(i + 1 < FAKE_LISTENERS);
    }
    n->listeners[i] = (struct fake_listener){true, *bound};
    *listener = i;
    return ERR_OK;
}

static void unlisten(struct env *e, uint32_t listener)
{
    must(of(e)->listeners[listener].open);
    of(e)->listeners[listener].open = false;
}

static void dial(struct env *e, uint64_t id, const struct env_target *to, size_t targets,
                 int32_t timeout_ms)
{
    struct fake_net *n = of(e);
    size_t i;
    must(targets > 0);
    must(timeout_ms > 0);
    for (i = 0; n->dials[i].open; i++) {
        must(n->dials[i].dial != id);
        must(i + 1 < FAKE_DIALS);
    }
    to = to->via ? to->via : to;
    n->dials[i] = (struct fake_dial){
        .open = true, .dial = id, .port = to[0].port, .targets = targets, .security = to->security};
    snprintf(n->dials[i].host, sizeof(n->dials[i].host), "%.*s", SLICE_ARG(to[0].host));
    n->dialed++;
}

static void undial(struct env *e, uint64_t id)
{
    for (size_t i = 0; i < FAKE_DIALS; i++) {
        of(e)->dials[i].open &= of(e)->dials[i].dial != id;
    }
}

// Bytes go to `sent` at once, unless a part of a file has to leave before them.
static size_t send_bytes(struct env *e, uint32_t conn, struct buf *b)
{
    struct fake_conn *c = &of(e)->conns[conn];
    must(c->used);
    must(!c->closing);
    buf_put_slice(c->parts_n ? &c->parts[c->parts_n - 1].behind : &c->sent, buf_slice(b));
    c->unsent += c->slow ? b->n : 0;
    buf_clear(b);
    return c->unsent;
}

static size_t send_loan(struct env *e, uint32_t conn, struct env_loan *loan)
{
    struct buf b = {0};
    for (size_t i = 0; i < loan->pieces_n; i++) {
        buf_put_slice(&b, loan->pieces[i]);
    }
    loan->give_back(loan);
    size_t unsent = e->ops->send(e, conn, &b);
    buf_fini(&b);
    return unsent;
}

static size_t send_file(struct env *e, uint32_t conn, struct buf *b, int fd, uint64_t at, size_t n)
{
    struct fake_conn *c = &of(e)->conns[conn];
    send_bytes(e, conn, b);
    mem_grow((void **)&c->parts, &c->parts_cap, c->parts_n + 1, sizeof(*c->parts));
    c->parts[c->parts_n++] = (struct fake_part){.fd = fd, .at = at, .n = n};
    c->unsent += n;
    if (!c->slow) {
        must(fake_net_drain(e, conn, SIZE_MAX));
    }
    return c->unsent;
}

static void drop_part(struct fake_conn *c)
{
    buf_fini(&c->parts[0].behind);
    memmove(c->parts, c->parts + 1, --c->parts_n * sizeof(*c->parts));
}

bool fake_net_drain(struct env *e, uint32_t conn, size_t n)
{
    struct fake_conn *c = &of(e)->conns[conn];
    n = n < c->unsent ? n : c->unsent;
    c->unsent -= n;
    while (n && c->parts_n) {
        struct fake_part *p = &c->parts[0];
        size_t take = n < p->n ? n : p->n, got;
        crashdisk_fetch(((struct fake_env *)e)->disk, p->fd, p->at, buf_reserve(&c->sent, take),
                        take, &got);
        c->sent.n -= take - got;
        if (got < take) {
            return false;
        }
        n -= take;
        p->at += take;
        p->n -= take;
        if (p->n == 0) {
            n -= n < p->behind.n ? n : p->behind.n;
            buf_put_slice(&c->sent, buf_slice(&p->behind));
            drop_part(c);
        }
    }
    return true;
}

static void offer(struct env *e, uint32_t conn, uint8_t *p, size_t n)
{
    must(of(e)->conns[conn].used);
    of(e)->conns[conn].room = p;
    of(e)->conns[conn].room_n = n;
}

static void close_conn(struct env *e, uint32_t conn)
{
    must(of(e)->conns[conn].used);
    of(e)->conns[conn].room_n = 0;
    of(e)->conns[conn].closing = true;
}

static bool is_host(struct env *e, uint32_t conn, const struct slice *hosts, size_t n)
{
    (void)hosts;
    return !of(e)->conns[conn].stranger || n == 0;
}

static void watch(struct env *e, uint32_t conn, bool probes, int32_t unacked_ms)
{
    struct fake_conn *c = &of(e)->conns[conn];
    must(c->used);
    c->probes = probes;
    c->unacked_ms = unacked_ms;
}

static void pause_conn(struct env *e, uint32_t conn, bool paused)
{
    must(of(e)->conns[conn].used);
    of(e)->conns[conn].paused = paused;
}

static void set_timer(struct env *e, struct mono at)
{
    of(e)->timer_at = at;
}

static void sysinfo(struct env *e, struct env_sysinfo *info)
{
    (void)e;
    *info = (struct env_sysinfo){.pid = 1};
}

void fake_net_init(struct fake_net *n, struct env_ops *ops)
{
    n->timer_at = (struct mono){INT64_MAX};
    n->next_port = 40000;
    ops->listen = listen_at;
    ops->unlisten = unlisten;
    ops->dial = dial;
    ops->undial = undial;
    ops->resolve = resolve;
    ops->look_up = look_up;
    ops->send = send_bytes;
    ops->send_loan = send_loan;
    ops->send_file = send_file;
    ops->offer = offer;
    ops->close = close_conn;
    ops->watch = watch;
    ops->is_host = is_host;
    ops->pause = pause_conn;
    ops->timer = set_timer;
    ops->sysinfo = sysinfo;
}

static void forget(struct fake_conn *c)
{
    while (c->parts_n) {
        drop_part(c);
    }
    mem_free(c->parts);
    c->parts = NULL;
    buf_fini(&c->sent);
}

void fake_net_fini(struct fake_net *n)
{
    for (size_t i = 0; i < FAKE_CONNS; i++) {
        forget(&n->conns[i]);
    }
}

uint32_t fake_net_conn(struct fake_net *n)
{
    uint32_t i = 1;
    while (n->conns[i].used) {
        i++;
        must(i < FAKE_CONNS);
    }
    forget(&n->conns[i]);
    n->conns[i] = (struct fake_conn){.used = true};
    return i;
}

void fake_net_gone(struct fake_net *n, uint32_t conn)
{
    must(n->conns[conn].used);
    n->conns[conn].used = n->conns[conn].closing = false;
}

bool fake_net_listener(const struct fake_net *n, uint16_t port, uint32_t *listener)
{
    for (uint32_t i = 0; i < FAKE_LISTENERS; i++) {
        if (n->listeners[i].open && n->listeners[i].at.port == port) {
            *listener = i;
            return true;
        }
    }
    return false;
}

struct fake_dial *fake_net_dial(struct fake_net *n, uint16_t port)
{
    for (size_t i = 0; i < FAKE_DIALS; i++) {
        if (n->dials[i].open && n->dials[i].port == port) {
            return &n->dials[i];
        }
    }
    return NULL;
}

size_t fake_net_conns(const struct fake_net *n)
{
    size_t count = 0;
    for (size_t i = 0; i < FAKE_CONNS; i++) {
        count += n->conns[i].used;
    }
    return count;
}

size_t fake_net_listeners(const struct fake_net *n)
{
    size_t count = 0;
    for (size_t i = 0; i < FAKE_LISTENERS; i++) {
        count += n->listeners[i].open;
    }
    return count;
}

size_t fake_net_dials(const struct fake_net *n)
{
    size_t count = 0;
    for (size_t i = 0; i < FAKE_DIALS; i++) {
        count += n->dials[i].open;
    }
    return count;
}
