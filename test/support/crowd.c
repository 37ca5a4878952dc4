// SPDX-License-Identifier: Apache-2.0
#include "test/support/crowd.h"

#include "limits.h"
#include "test/support/serve_rig.h"

enum {
    MS = 1000000,
    LOOK_NS = 20000,     // by which the counting clock advances, with each look and each round
    QUIET_ROUNDS = 40,   // after so many without traffic nothing more will come
    CHATTER_MAX = 4096,  // bytes in a round that the well-behaved clients may cause
    PATIENCE_MS = 3000,  // of a well-behaved client, in the servers' time: a round takes 1 ms
    MODEST_REQUESTS = 4, // on one connection
    EVENTS_MAX = 3 * FAKE_CONNS
};

static struct crowd *the_crowd; // for the functions of the env
static bool uses_cpu_clock;
static int64_t network_ns; // spent in copying to another server

static struct fake_conn *conn_of(const struct crowd_end *e)
{
    return &e->server->rig->f->net.conns[e->conn];
}

static bool is_modest(const struct crowd_end *e)
{
    return e == &e->server->modest;
}

// ---- the env

static struct mono read_clock(struct env *env)
{
    static int64_t looks;
    (void)env;
    return (struct mono){uses_cpu_clock ? search_cpu_ns() : ++looks * LOOK_NS};
}

static enum err discard(struct env *env, int fd, uint64_t off, const void *p, size_t n)
{
    (void)env, (void)fd, (void)off, (void)p, (void)n;
    return ERR_OK;
}

// The text that answers a four letter word looks like the beginning of a huge frame.
static void count_responses(struct crowd_end *e, struct slice bytes)
{
    enum { XID_AT = 4, ERR_AT = 16, HEAD = 20, NOTIFICATION = -1 };
    if (bytes.n >= sizeof(e->tail)) {
        memcpy(e->tail, bytes.p + bytes.n - sizeof(e->tail), sizeof(e->tail));
    }
    while (bytes.n >= e->frame_left + HEAD) {
        bytes = slice_skip(bytes, e->frame_left);
        e->frame_left = 4 + (size_t)be32_get(bytes.p);
        if ((int32_t)be32_get(bytes.p + XID_AT) != NOTIFICATION) {
            e->errors += e->responses++ > 0 && be32_get(bytes.p + ERR_AT) != 0;
        }
    }
    e->frame_left -= bytes.n < e->frame_left ? bytes.n : e->frame_left;
}

static size_t send_bytes(struct env *env, uint32_t conn, struct buf *b)
{
    struct crowd_server *s = &the_crowd->servers[env != &the_crowd->servers[0].rig->f->env];
    struct crowd_end *e = s->ends[conn];
    must(!s->rig->f->net.conns[conn].closing);
    if (!e) { // the peer has hung up
        buf_clear(b);
        return 0;
    }
    if (e->peer) {
        int64_t begin = search_cpu_ns();
        search_heap = NULL;
        buf_put_slice(&e->peer->script, buf_slice(b));
        search_heap = &s->heap;
        network_ns += search_cpu_ns() - begin;
    } else {
        int64_t before = e->responses;
        count_responses(e, buf_slice(b));
        the_crowd->is_busy |= e->responses > before && !is_modest(e);
    }
    size_t taken = e->unsent ? 0 : b->n < e->room ? b->n : e->room;
    e->room -= taken;
    e->unsent += b->n - taken;
    if (taken < b->n && !e->kept[0].p) { // as os/stream.c keeps it
        e->kept[0] = *b;
        *b = (struct buf){0};
    } else if (taken < b->n) {
        buf_put_slice(&e->kept[1], buf_slice(b));
    }
    buf_clear(b);
    return e->unsent;
}

// ---- connections

static void drop_unsent(struct crowd_end *e)
{
    search_heap = &e->server->heap;
    buf_fini(&e->kept[0]);
    buf_fini(&e->kept[1]);
    search_heap = NULL;
    e->unsent = 0;
}

static void deliver(struct crowd_server *s, struct env_event ev)
{
    ev.now = s->rig->f->env.now;
    ev.wall = s->rig->f->env.wall;
    search_heap = &s->heap;
    node_step(s->rig->n, &ev);
    search_heap = NULL;
}

static void open_end(struct crowd_server *s, struct crowd_end *e, uint32_t conn)
{
    must(!e->server);
    *e = (struct crowd_end){.server = s, .conn = conn, .reads = CROWD_READS_FAST};
    s->ends[conn] = e;
}

static struct crowd_end *accept_at(struct crowd_server *s, uint32_t listener, struct crowd_end *e)
{
    uint32_t conn = fake_net_conn(&s->rig->f->net);
    e = e ? e : &s->to_peers[conn];
    open_end(s, e, conn);
    struct net_addr peer = {4, {10, 0, 0, 1}, (uint16_t)(50000 + conn)};
    deliver(s, (struct env_event){.type = ENV_ACCEPT,
                                  .conn = conn,
                                  .accept = {.listener = listener, .peer = peer}});
    return e;
}

void crowd_connect(struct crowd *c, struct crowd_end *e, int server)
{
    uint32_t listener;
    must(fake_net_listener(&c->servers[server].rig->f->net, NRIG_CLIENTS, &listener));
    accept_at(&c->servers[server], listener, e);
}

void crowd_hang_up(struct crowd_end *e)
{
    if (!e->server) {
        return;
    }
    drop_unsent(e);
    buf_fini(&e->script);
    e->server->ends[e->conn] = NULL;
    e->server = NULL;
    if (e->peer) {
        crowd_hang_up(e->peer);
    }
}

static void answer_dial(struct crowd_server *s, struct crowd_server *other, struct fake_dial *d)
{
    uint32_t listener;
    d->open = false;
    if (!fake_net_listener(&other->rig->f->net, d->port, &listener)) {
        deliver(s, (struct env_event){.type = ENV_DIAL_FAILED, .dialed = {d->dial, ERR_REFUSED}});
        return;
    }
    uint32_t conn = fake_net_conn(&s->rig->f->net);
    struct crowd_end *e = &s->to_peers[conn];
    open_end(s, e, conn);
    e->peer = accept_at(other, listener, NULL);
    e->peer->peer = e;
    deliver(s, (struct env_event){.type = ENV_DIALED, .conn = conn, .dialed = {.dial = d->dial}});
}

// ---- the loop

// Lets the peer read. Returns whether that was the last of the unsent bytes.
static bool drain(struct crowd *c, struct crowd_end *e)
{
    size_t taken = e->unsent < e->reads ? e->unsent : e->reads;
    e->room = e->reads - taken;
    e->unsent -= taken;
    c->is_busy |= taken > CHATTER_MAX;
    if (!e->unsent) {
        drop_unsent(e);
    }
    return taken && !e->unsent;
}

static bool has_ended(struct crowd_end *e)
{
    int64_t now_ns = e->server->rig->f->env.now.ns;
    if (conn_of(e)->closing && !e->closed_ns) {
        e->closed_ns = now_ns;
    }
    return e->closed_ns && (!e->unsent || now_ns - e->closed_ns > (int64_t)LIMIT_CLOSE_MS * MS);
}

static void serve_conn(struct crowd *c, struct crowd_server *s, uint32_t conn)
{
    struct crowd_end *e = s->ends[conn];
    if (e && drain(c, e) && !conn_of(e)->closing) {
        deliver(s, (struct env_event){.type = ENV_DRAINED, .conn = conn});
    }
    if (e && has_ended(e)) {
        crowd_hang_up(e);
    }
    if (!s->ends[conn]) {
        fake_net_gone(&s->rig->f->net, conn);
        deliver(s, (struct env_event){.type = ENV_CLOSED, .conn = conn});
        return;
    }
    size_t n = e->script.n - e->script_at;
    if (n == 0 || conn_of(e)->paused || conn_of(e)->closing) {
        return;
    }
    struct slice read =
        slice_of(e->script.p + e->script_at, n < LIMIT_READ_CHUNK ? n : LIMIT_READ_CHUNK);
    deliver(s, (struct env_event){.type = ENV_DATA, .conn = conn, .data = read});
    c->is_busy |= e->peer ? n > CHATTER_MAX : !is_modest(e);
    e->script_at += read.n;
    if (e->script_at == e->script.n) {
        e->script.n = e->script_at = 0;
    }
}

static void run_round(struct crowd *c, struct crowd_server *s)
{
    struct fake_env *f = s->rig->f;
    struct env_job *done[ENV_LANES];
    struct env_event ev;
    search_heap = &s->heap;
    for (enum env_lane lane = 0; lane < ENV_LANES; lane++) {
        done[lane] = fake_env_run(f, lane);
    }
    search_heap = NULL;
    int64_t begin = search_cpu_ns() - network_ns;
    for (enum env_lane lane = 0; lane < ENV_LANES; lane++) {
        if (done[lane]) {
            deliver(s, (struct env_event){.type = ENV_JOB_DONE, .job = done[lane]});
        }
    }
    while (fake_net_looked_up(&f->net, &ev)) {
        deliver(s, ev);
    }
    for (size_t i = 0; i < FAKE_DIALS; i++) {
        if (f->net.dials[i].open) {
            answer_dial(s, &c->servers[s == c->servers], &f->net.dials[i]);
        }
    }
    for (uint32_t conn = 1; conn < FAKE_CONNS; conn++) {
        if (f->net.conns[conn].used) {
            serve_conn(c, s, conn);
        }
    }
    if (f->net.timer_at.ns <= f->env.now.ns) {
        f->net.timer_at.ns = INT64_MAX;
        deliver(s, (struct env_event){.type = ENV_TIMER});
    }
    search_heap = &s->heap;
    node_turn(s->rig->n);
    buf_clear(&f->log);
    search_heap = NULL;
    int64_t ns = search_cpu_ns() - network_ns - begin;
    c->pause_ns = ns > c->pause_ns ? ns : c->pause_ns;
    s->waited_ns += ns;
}

static void run_rounds(struct crowd *c, int64_t after_ms)
{
    for (int i = 0; i < c->servers_n; i++) {
        fake_env_pass_ms(c->servers[i].rig->f, after_ms);
        run_round(c, &c->servers[i]);
    }
}

void crowd_pass(struct crowd *c, int64_t ms)
{
    enum { STEP_MS = NRIG_TICK_MS / 4 };
    for (; ms > 0; ms -= STEP_MS) {
        run_rounds(c, STEP_MS);
    }
}

// ---- the well-behaved clients

// Sends the next request when the last one is answered, unless `may_ask` is false. Returns whether
// the client waits for a response.
static bool behave(struct crowd *c, int server, bool may_ask)
{
    struct crowd_server *s = &c->servers[server];
    struct crowd_end *e = &s->modest;
    if (s->modest_asked && (!e->server || e->errors)) {
        c->wrong = e->server ? "got an error" : "was disconnected";
    } else if (e->responses < s->modest_asked) {
        return true;
    } else if (s->modest_asked && s->waited_ns > c->wait_ns) {
        c->wait_ns = s->waited_ns;
    }
    if (c->wrong || !may_ask || s->modest_asked == MODEST_REQUESTS) {
        crowd_hang_up(e);
        s->modest_asked = e->responses = 0;
        return false;
    }
    int32_t xid = (int32_t)s->modest_asked++;
    s->waited_ns = 0;
    if (xid == 0) {
        crowd_connect(c, e, server);
        rig_put_connect(&e->script, PATIENCE_MS, 0, SLICE_NULL, true);
    } else if (xid % 2) {
        rig_put_read(&e->script, xid, OP_GET_DATA, CROWD_OWN_PATH, false);
    } else {
        rig_put_set(&e->script, xid, CROWD_OWN_PATH, SLICE_LIT("x"));
    }
    return true;
}

bool crowd_play(struct crowd *c, int64_t ms)
{
    int64_t begin_ns = read_clock(NULL).ns;
    int quiet = 0;
    for (int late = 0;;) {
        bool goes_on = !late && quiet < QUIET_ROUNDS && (read_clock(NULL).ns - begin_ns) / MS < ms;
        bool waits = false;
        for (int i = 0; i < c->servers_n; i++) {
            waits |= behave(c, i, goes_on);
        }
        if (!goes_on && !waits) {
            return quiet >= QUIET_ROUNDS;
        }
        if (!goes_on && late++ == PATIENCE_MS) {
            c->wrong = "got no response";
            crowd_hang_up(&c->servers[0].modest);
            crowd_hang_up(&c->servers[1].modest);
        }
        c->is_busy = false;
        run_rounds(c, 1);
        quiet = c->is_busy ? 0 : quiet + 1;
    }
}

// ---- start and end

static bool all_serve(const struct crowd *c)
{
    return c->servers[0].rig->n->role.serving && c->servers[c->servers_n - 1].rig->n->role.serving;
}

struct crowd *crowd_new(int servers, const char *lines, bool has_cpu_clock)
{
    struct crowd *c = the_crowd = mem_zalloc(sizeof(*c));
    uses_cpu_clock = has_cpu_clock;
    c->servers_n = servers;
    for (int i = 0; i < servers; i++) {
        struct crowd_server *s = &c->servers[i];
        s->heap.fatal = INT64_MAX;
        s->rig = nrig_new(i + 1, servers > 1 ? servers : 0, 0, lines);
        s->rig->f->ops.send = send_bytes;
        s->rig->f->ops.clock = read_clock;
        s->rig->f->env.log.level = LOG_INFO;
    }
    for (int i = 0; !all_serve(c); i++) {
        must(i < PATIENCE_MS);
        run_rounds(c, 1);
    }
    for (int i = 0; i < servers; i++) {
        c->servers[i].rig->f->ops.file_write = discard;
    }
    struct crowd_end *e = c->clients;
    crowd_connect(c, e, 0);
    rig_put_connect(&e->script, PATIENCE_MS, 0, SLICE_NULL, true);
    rig_put_create(&e->script, 1, OP_CREATE, CROWD_OWN_PATH, SLICE_LIT("x"), 0);
    crowd_pass(c, PATIENCE_MS / 2);
    must(e->responses == 2);
    crowd_hang_up(e);
    return c;
}

void crowd_free(struct crowd **cp)
{
    struct crowd *c = *cp;
    *cp = NULL;
    for (int i = 0; i < c->servers_n; i++) {
        for (uint32_t conn = 0; conn < FAKE_CONNS; conn++) {
            if (c->servers[i].ends[conn]) {
                crowd_hang_up(c->servers[i].ends[conn]);
            }
        }
    }
    for (int i = 0; i < c->servers_n; i++) {
        run_round(c, &c->servers[i]);
        nrig_free(&c->servers[i].rig);
    }
    mem_free(c);
}
