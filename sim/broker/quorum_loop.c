// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/quorum_loop.h"

#include "sim/broker/ledger.h"
#include "sim/world.h"

enum { DROP_ROUNDS_MAX = 1000, DROP_ROUND_MS = 100, CHECK_EVERY_TURNS = 16 };
#define FIRST_DIAL ((uint64_t)1 << 61) // above those of a broker, and below those of its session

static struct quorum_loop *of(struct env *e)
{
    return (struct quorum_loop *)e;
}

// ---- its env

static enum err env_listen(struct env *e, const struct net_addr *at, enum env_security security,
                           int backlog, uint32_t *listener, struct net_addr *bound)
{
    enum err err = host_env_ops.listen(e, at, security, backlog, listener, bound);
    if (!err) {
        of(e)->listens[*listener] = true;
    }
    return err;
}

static void env_dial(struct env *e, uint64_t dial, const struct env_target *to, size_t n,
                     int32_t timeout_ms)
{
    host_env_ops.dial(e, FIRST_DIAL + dial, to, n, timeout_ms);
}

static void env_undial(struct env *e, uint64_t dial)
{
    host_env_ops.undial(e, FIRST_DIAL + dial);
}

static void env_cut(struct env *e, uint32_t conn)
{
    struct host *h = of(e)->second.host;
    host_env_ops.close(e, conn);
    if (!h->dropping) {
        net_cut(h->w, h->conns[conn].link);
    }
}

static int64_t env_delivered(struct env *e, uint32_t conn)
{
    (void)e, (void)conn;
    return 0;
}

static void env_timer(struct env *e, struct mono at)
{
    of(e)->has_timer = true;
    of(e)->timer_at = at;
}

static void env_job(struct env *e, enum env_lane lane, struct env_job *job)
{
    of(e)->jobs++;
    host_env_ops.job(e, lane, job);
}

// Adds small sizes to a new ensemble.cfg, so that snapshots and new logs are frequent.
static void add_settings(struct quorum_loop *l, const char *path)
{
    static const int counts[] = {20, 100, 100000};
    struct host *h = l->second.host;
    struct buf text = {0};
    buf_put_slice(&text, crashdisk_peek(h->disk, path));
    buf_fmt(&text, "preAllocSize=%d\n", 1 << 2 * world_below(h->w, 3));
    buf_fmt(&text, "snapCount=%d\n", counts[world_below(h->w, 3)]);
    buf_fmt(&text, "commitLogCount=%d\n", world_chance(h->w, 1, 2) ? 5 : 500);
    crashdisk_place(h->disk, path, buf_slice(&text));
    buf_fini(&text);
}

static enum err env_rename(struct env *e, const char *from, const char *to)
{
    struct quorum_loop *l = of(e);
    struct host *h = l->second.host;
    struct arena mem = {0};
    if (!l->quorum->member.node && strcmp(strrchr(to, '/'), "/ensemble.cfg") == 0) {
        add_settings(l, from);
        if (h->w->opt.plant == PLANT_BLANK_VOTE) {
            crashdisk_place(h->disk, arena_fmt(&mem, "%s/initialize", l->set->quorum_dir),
                            SLICE_LIT(""));
        }
    }
    arena_fini(&mem);
    return host_env_ops.rename(e, from, to);
}

enum err quorum_loop_start(struct quorum_loop *l, struct host *h)
{
    *l = (struct quorum_loop){
        .second = {h->env, h}, .ops = host_env_ops, .set = l->set, .format = l->format};
    struct env *env = &l->second.env;
    struct net_addr pairs = {.port = PORT_CLIENT};
    env->ops = &l->ops;
    env->seed = rng_next(&h->w->rng);
    env->salt = rng_next(&h->w->rng);
    l->ops.listen = env_listen;
    l->ops.dial = env_dial;
    l->ops.undial = env_undial;
    l->ops.cut = env_cut;
    l->ops.delivered = env_delivered;
    l->ops.timer = env_timer;
    l->ops.job = env_job;
    l->ops.rename = env_rename;
    must(env_listen(env, &pairs, ENV_PLAIN, 0, &l->pairs, &pairs) == ERR_OK);
    enum err e =
        kquorum_new(env, &(struct kquorum_options){.set = l->set, .format = &l->format, .host_name = "unused"}, &l->quorum);
    if (e) {
        host_net_reset(h);
    }
    return e;
}

// ---- events

static void deliver(struct quorum_loop *l, struct env_event ev)
{
    const struct env *clock = &l->second.host->env;
    ev.now = l->second.env.now = clock->now;
    ev.wall = l->second.env.wall = clock->wall;
    if (ev.type == ENV_ACCEPT && ev.accept.listener == l->pairs) {
        kquorum_adopt(l->quorum, ev.conn);
    } else {
        kquorum_step(l->quorum, &ev);
    }
}

static bool is_own(const struct quorum_loop *l, const struct env_event *ev)
{
    switch (ev->type) {
    case ENV_ACCEPT:
        return l->listens[ev->accept.listener];
    case ENV_DIALED:
    case ENV_DIAL_FAILED:
        return ev->dialed.dial / FIRST_DIAL == 1;
    case ENV_DATA:
    case ENV_DRAINED:
    case ENV_CLOSED:
        return l->owns[ev->conn];
    case ENV_JOB_DONE:
        return ev->job->env == &l->second.env;
    default:
        return false;
    }
}

bool quorum_loop_on_event(struct quorum_loop *l, const struct env_event *ev)
{
    if (!l->quorum || !is_own(l, ev)) {
        return false;
    }
    struct env_event own = *ev;
    if (ev->type == ENV_DIALED || ev->type == ENV_DIAL_FAILED) {
        own.dialed.dial -= FIRST_DIAL;
    }
    if (ev->type == ENV_ACCEPT || ev->type == ENV_DIALED || ev->type == ENV_CLOSED) {
        l->owns[ev->conn] = ev->type != ENV_CLOSED;
    }
    l->jobs -= ev->type == ENV_JOB_DONE;
    deliver(l, own);
    return true;
}

static void run_turn(struct quorum_loop *l)
{
    const struct env *clock = &l->second.host->env;
    l->second.env.now = clock->now;
    l->second.env.wall = clock->wall;
    if (l->has_timer && l->timer_at.ns <= clock->now.ns) {
        l->has_timer = false;
        deliver(l, (struct env_event){.type = ENV_TIMER});
    }
    kquorum_turn(l->quorum);
}

static void plant(struct kquorum *q, const struct world *w)
{
    for (size_t i = 0; w->opt.plant == PLANT_HASTY_FOUNDING && i < q->nodes.n; i++) {
        struct kreport *r = &q->nodes.v[i].report;
        size_t answers = 0;
        for (size_t k = 0; k < q->nodes.n; k++) {
            answers += q->nodes.v[k].report.standing != KSTANDING_UNKNOWN;
        }
        if (r->standing == KSTANDING_UNKNOWN && 2 * answers > q->nodes.n) {
            r->standing = KSTANDING_EMPTY;
        }
    }
    if (w->opt.plant == PLANT_NO_ELECTION && w->now_ns > 10 * SIM_S) {
        q->member.listens[KCHANNEL_ELECTION] = false;
    }
}

void quorum_loop_turn(struct quorum_loop *l)
{
    struct host *h = l->second.host;
    if (!l->quorum || h->dropping) {
        return;
    }
    struct world *w = h->w;
    plant(l->quorum, w);
    run_turn(l);
    ledger_follow(w->ledger, h, l->quorum);
    if (kquorum_node(l->quorum) && ++h->turns % CHECK_EVERY_TURNS == 0) {
        node_check(kquorum_node(l->quorum));
    }
    if (kquorum_has_failed(l->quorum)) {
        if (!h->may_fail && !crashdisk_is_down(h->disk) && !h->full_now && !h->stopping) {
            report_fail(&w->report, "the quorum's loop of host %u has failed", h->index);
        }
        host_stop(h);
    }
    int64_t in_ns = l->timer_at.ns - h->env.now.ns + 1000;
    if (l->has_timer && (l->wake_ns <= w->now_ns || w->now_ns + in_ns + SIM_MS < l->wake_ns)) {
        l->wake_ns = w->now_ns + in_ns;
        host_wake(h, in_ns);
    }
}

// ---- the end

bool quorum_loop_stop(struct quorum_loop *l)
{
    struct host *h = l->second.host;
    if (l->quorum && !l->is_stopping) {
        l->is_stopping = true;
        deliver(l, (struct env_event){.type = ENV_STOP});
        host_turn_soon(h);
        return false;
    }
    bool has_stopped = !l->quorum || kquorum_has_stopped(l->quorum);
    if (has_stopped && l->jobs) {
        report_fail(&h->w->report, "host %u would free the memory of a job in flight", h->index);
    }
    return has_stopped;
}

// As for a broker, this tests that it can stop in every state, and that it then leaks nothing.
void quorum_loop_drop(struct quorum_loop *l)
{
    struct host *h = l->second.host;
    if (!l->quorum) {
        return;
    }
    deliver(l, (struct env_event){.type = ENV_STOP});
    for (uint32_t conn = 0; conn < CONNS_MAX; conn++) {
        quorum_loop_on_event(l, &(struct env_event){.type = ENV_CLOSED, .conn = conn});
    }
    for (int round = 0; !kquorum_has_stopped(l->quorum) || l->jobs; round++) {
        must(round < DROP_ROUNDS_MAX);
        h->env.now = mono_add_ms(h->env.now, DROP_ROUND_MS);
        run_turn(l);
        host_finish_jobs(h);
    }
    kquorum_free(&l->quorum);
    ledger_on_exit(h->w->ledger, h);
}
