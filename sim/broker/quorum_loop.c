// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/quorum_loop.h"

#include "broker/cluster/znodes/znodes.h"
#include "sim/broker/quorum_truth.h"
#include "sim/world.h"

enum { DROP_ROUNDS_MAX = 1000, DROP_ROUND_MS = 100, CHECK_EVERY_TURNS = 16 };

static struct quorum_loop *of(struct env *e)
{
    return (struct quorum_loop *)e;
}

// ---- its env

// Adds small sizes to a new ensemble.cfg, so that snapshots and new logs are frequent.
static void add_settings(struct quorum_loop *l, const char *path)
{
    static const int counts[] = {20, 100, 100000};
    struct host *h = l->loop.second.host;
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
    struct host *h = l->loop.second.host;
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
    struct env *env = &l->loop.second.env;
    struct net_addr pairs = {.port = PORT_CLIENT};
    *l = (struct quorum_loop){.set = l->set, .format = l->format};
    loop_init(&l->loop, h);
    l->loop.ops.rename = env_rename;
    must(env->ops->listen(env, &pairs, ENV_PLAIN, 0, &l->pairs, &pairs) == ERR_OK);
    enum err e = kquorum_new(
        env, &(struct kquorum_options){.set = l->set, .format = &l->format, .host_name = "unused"},
        &l->quorum);
    if (e) {
        host_net_reset(h);
    }
    return e;
}

// ---- events

static void deliver(struct quorum_loop *l, struct env_event ev)
{
    if (ev.type == ENV_ACCEPT && ev.accept.listener == l->pairs) {
        kquorum_adopt(l->quorum, ev.conn);
    } else {
        kquorum_step(l->quorum, &ev);
    }
}

bool quorum_loop_on_event(struct quorum_loop *l, const struct env_event *ev)
{
    struct env_event own;
    if (!l->quorum || !loop_takes(&l->loop, ev, &own)) {
        return false;
    }
    deliver(l, own);
    return true;
}

static void run_turn(struct quorum_loop *l)
{
    if (loop_timer_fires(&l->loop)) {
        deliver(l, loop_event(&l->loop, ENV_TIMER));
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

// After the loss of all metadata, unformatted voters found a cluster with a new id. A node that
// still has the old id must refuse it.
static bool refuses_new_cluster(const struct host *h, const struct kquorum *q)
{
    if (!h->quorum_truth->histories || !q->member.view.serving || !q->format->cluster_id) {
        return false;
    }
    struct arena mem = {0};
    struct slice id = kznode_get_cluster_id(ktree_data(q, KZ_CLUSTER_ID), &mem);
    bool differs = id.n && !slice_eq_str(id, q->format->cluster_id);
    arena_fini(&mem);
    return differs;
}

void quorum_loop_turn(struct quorum_loop *l)
{
    struct host *h = l->loop.second.host;
    if (!l->quorum || h->dropping) {
        return;
    }
    struct world *w = h->w;
    plant(l->quorum, w);
    run_turn(l);
    quorum_truth_follow(h->quorum_truth, h, l->quorum);
    if (kquorum_node(l->quorum) && ++h->turns % CHECK_EVERY_TURNS == 0) {
        node_check(kquorum_node(l->quorum));
    }
    if (kquorum_has_failed(l->quorum)) {
        if (!h->may_fail && !crashdisk_is_down(h->disk) && !h->full_now && !h->stopping &&
            !refuses_new_cluster(h, l->quorum) && !h->quorum_truth->nodes[h->index].is_replaced) {
            report_fail(&w->report, "the quorum's loop of host %u has failed", h->index);
        }
        host_stop(h);
    }
    loop_await_timer(&l->loop);
}

// ---- the end

bool quorum_loop_stop(struct quorum_loop *l)
{
    struct host *h = l->loop.second.host;
    if (l->quorum && !l->is_stopping) {
        l->is_stopping = true;
        deliver(l, loop_event(&l->loop, ENV_STOP));
        host_turn_soon(h);
        return false;
    }
    bool has_stopped = !l->quorum || kquorum_has_stopped(l->quorum);
    if (has_stopped && l->loop.jobs) {
        report_fail(&h->w->report, "host %u would free the memory of a job in flight", h->index);
    }
    return has_stopped;
}

// As for a broker, this tests that it can stop in every state, and that it then leaks nothing.
void quorum_loop_drop(struct quorum_loop *l)
{
    struct host *h = l->loop.second.host;
    if (!l->quorum) {
        return;
    }
    deliver(l, loop_event(&l->loop, ENV_STOP));
    for (uint32_t conn = 0; conn < CONNS_MAX; conn++) {
        quorum_loop_on_event(l, &(struct env_event){.type = ENV_CLOSED, .conn = conn});
    }
    for (int round = 0; !kquorum_has_stopped(l->quorum) || l->loop.jobs; round++) {
        must(round < DROP_ROUNDS_MAX);
        h->env.now = mono_add_ms(h->env.now, DROP_ROUND_MS);
        run_turn(l);
        host_finish_jobs(h);
    }
    kquorum_free(&l->quorum);
    quorum_truth_on_exit(h->quorum_truth, h);
}
