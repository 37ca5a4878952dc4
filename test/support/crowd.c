// SPDX-License-Identifier: Apache-2.0
#include "test/support/crowd.h"

#include "limits.h"
#include "test/support/serve_rig.h"

enum {
    MS = 1000000,
    SHORT_ROUND_MS = 5,
    LOOK_NS = 100000,    // see has_cpu_clock
    QUIET_ROUNDS = 40,   // after so many without traffic nothing more will come
    CHATTER_MAX = 4096,  // bytes in a round that the well-behaved clients may cause
    PATIENCE_MS = 10000, // of a well-behaved client, in the servers' time
    MODEST_REQUESTS = 4  // on one connection
};

static struct crowd *the_crowd; // for the functions of the env
static int64_t used_before_ns;  // used_ns() when the round began
static int64_t network_ns;      // spent in copying to another server

static struct fake_conn *conn_of(const struct crowd_end *e)
{
    return &e->server->rig->f->net.conns[e->conn];
}

static bool is_modest(const struct crowd_end *e)
{
    return e == &e->server->modest;
}

// ---- the env

// What the servers have used of the time that their clock shows.
static int64_t used_ns(void)
{
    static int64_t looks;
    return the_crowd->cfg.has_cpu_clock ? search_cpu_ns() - network_ns : ++looks * LOOK_NS;
}

static struct mono read_clock(struct env *env)
{
    return (struct mono){env->now.ns + used_ns() - used_before_ns};
}

static enum err ignore_size(struct env *env, int fd, uint64_t size)
{
    (void)env, (void)fd, (void)size;
    return ERR_OK;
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

static struct crowd_server *server_of(const struct env *env)
{
    return &the_crowd->servers[env != &the_crowd->servers[0].rig->f->env];
}

static size_t send_bytes(struct env *env, uint32_t conn, struct buf *b)
{
    struct crowd_server *s = server_of(env);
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

static void drop_unsent(struct crowd_end *e)
{
    struct search_heap *counter = search_heap;
    search_heap = &e->server->heap;
    buf_fini(&e->kept[0]);
    buf_fini(&e->kept[1]);
    search_heap = counter;
    e->unsent = 0;
}

static void cut(struct env *env, uint32_t conn)
{
    struct crowd_end *e = server_of(env)->ends[conn];
    env->ops->close(env, conn);
    if (e) {
        drop_unsent(e);
    }
}

static int64_t delivered(struct env *env, uint32_t conn)
{
    const struct crowd_end *e = server_of(env)->ends[conn];
    return e ? e->drained : 0;
}

static void sysinfo(struct env *env, struct env_sysinfo *info)
{
    (void)env;
    *info = (struct env_sysinfo){.mem_limit = the_crowd->cfg.memory};
}

static struct fake_env *new_env(void)
{
    struct fake_env *f = fake_env_new(1);
    f->ops.send = send_bytes;
    f->ops.cut = cut;
    f->ops.delivered = delivered;
    f->ops.clock = read_clock;
    f->ops.sysinfo = sysinfo;
    f->env.log.level = LOG_INFO;
    fake_env_plant(f, CROWD_JAAS_PATH,
                   SLICE_LIT("Server { org.apache.zookeeper.server.auth.DigestLoginModule required "
                             "user_u=\"p\"; };"));
    return f;
}

// ---- connections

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
        deliver(
            s, (struct env_event){.type = ENV_DIAL_FAILED, .dialed = {d->dial, ERR_REFUSED, NULL}});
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
    e->drained += (int64_t)taken;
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

static void answer_early(struct crowd_server *s, uint32_t conn, struct slice read,
                         struct env_answered *a)
{
    struct env_reader reader = node_reader(s->rig->n);
    struct buf out = {0};
    search_heap = &s->heap;
    if (reader.serves(reader.ctx, conn)) {
        reader.answer(reader.ctx, conn, read, &out, a);
        a->unsent = send_bytes(&s->rig->f->env, conn, &out);
    }
    buf_fini(&out);
    search_heap = NULL;
}

static void serve_conn(struct crowd *c, struct crowd_server *s, uint32_t conn)
{
    struct crowd_end *e = s->ends[conn];
    if (e && drain(c, e) && !conn_of(e)->closing) {
        deliver(s, (struct env_event){.type = ENV_DRAINED, .conn = conn});
    }
    if (e && has_ended(e)) {
        crowd_hang_up(e);
        e = NULL;
    }
    if (!e) {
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
    struct env_answered a = {0};
    if (c->cfg.answers_early && !e->unsent) {
        answer_early(s, conn, read, &a);
    }
    deliver(s, (struct env_event){
                   .type = ENV_DATA, .conn = conn, .data = read, .answered = a.taken ? &a : NULL});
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

// Lets `ms` pass. The servers work at the same time, and each has its own clock. One whose last
// round has not ended by now gets no new one.
static void run_rounds(struct crowd *c, int64_t ms)
{
    c->is_busy = false;
    c->now = mono_add_ms(c->now, ms);
    for (int i = 0; i < c->cfg.servers; i++) {
        struct fake_env *f = c->servers[i].rig->f;
        int64_t behind_ms = mono_diff_ms(c->now, f->env.now);
        c->is_busy |= behind_ms < -SHORT_ROUND_MS;
        if (behind_ms > 0) {
            fake_env_pass_ms(f, behind_ms);
            used_before_ns = used_ns();
            run_round(c, &c->servers[i]);
            fake_env_pass_ms(f, (used_ns() - used_before_ns) / MS);
        }
    }
}

void crowd_pass(struct crowd *c, int64_t ms)
{
    for (struct mono end = mono_add_ms(c->now, ms); c->now.ns < end.ns;) {
        run_rounds(c, c->is_busy ? 1 : NRIG_TICK_MS / 4);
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

static int64_t played_ms(const struct crowd *c)
{
    return (c->cfg.has_cpu_clock ? search_cpu_ns() : c->now.ns) / MS;
}

void crowd_play(struct crowd *c, int64_t ms)
{
    int64_t begin_ms = played_ms(c);
    int quiet = 0;
    for (int late = 0;;) {
        bool goes_on = !late && quiet < QUIET_ROUNDS && played_ms(c) - begin_ms < ms;
        bool waits = false;
        for (int i = 0; i < c->cfg.servers; i++) {
            waits |= behave(c, i, goes_on);
        }
        if (!goes_on && !waits) {
            return;
        }
        if (!goes_on && late++ == PATIENCE_MS) {
            c->wrong = "got no response";
            crowd_hang_up(&c->servers[0].modest);
            crowd_hang_up(&c->servers[1].modest);
        }
        run_rounds(c, 1);
        quiet = c->is_busy ? 0 : quiet + 1;
    }
}

// ---- start and end

static bool all_serve(const struct crowd *c)
{
    return c->servers[0].rig->n->role.serving &&
           c->servers[c->cfg.servers - 1].rig->n->role.serving;
}

struct crowd *crowd_new(const struct crowd_config *cfg)
{
    struct crowd *c = the_crowd = mem_zalloc(sizeof(*c));
    c->cfg = *cfg;
    used_before_ns = used_ns();
    for (int i = 0; i < cfg->servers; i++) {
        struct crowd_server *s = &c->servers[i];
        s->heap.fatal = INT64_MAX;
        s->rig = nrig_new_on(new_env(), i + 1, cfg->servers > 1 ? cfg->servers : 0, 0, cfg->lines);
    }
    c->now = c->servers[0].rig->f->env.now;
    for (int i = 0; !all_serve(c); i++) {
        must(i < PATIENCE_MS);
        run_rounds(c, 1);
    }
    for (int i = 0; i < cfg->servers; i++) {
        c->servers[i].rig->f->ops.file_write = discard;
        c->servers[i].rig->f->ops.file_truncate = ignore_size;
    }
    struct crowd_end *e = c->clients;
    crowd_connect(c, e, 0);
    rig_put_connect(&e->script, PATIENCE_MS, 0, SLICE_NULL, true);
    rig_put_create(&e->script, 1, OP_CREATE, CROWD_OWN_PATH, SLICE_LIT("x"), 0);
    crowd_pass(c, 1000);
    must(e->responses == 2);
    crowd_hang_up(e);
    return c;
}

void crowd_free(struct crowd **cp)
{
    struct crowd *c = *cp;
    *cp = NULL;
    for (int i = 0; i < c->cfg.servers; i++) {
        for (uint32_t conn = 0; conn < FAKE_CONNS; conn++) {
            if (c->servers[i].ends[conn]) {
                crowd_hang_up(c->servers[i].ends[conn]);
            }
        }
    }
    for (int i = 0; i < c->cfg.servers; i++) {
        run_round(c, &c->servers[i]);
        nrig_free(&c->servers[i].rig);
    }
    mem_free(c);
}
