// SPDX-License-Identifier: Apache-2.0
#include "sim/world.h"

#include "base/mem.h"
#include "sim/client.h"
#include "sim/host.h"

enum { STEPS_MAX = 4000000 }; // in a storm of 30 s no seed needs so many, except in an endless loop

void options_init(struct options *o, uint64_t seed)
{
    *o = (struct options){.scenario = &ensemble_scenario,
                          .seed = seed,
                          .storm_s = 30,
                          .servers = 0,
                          .observers = -1,
                          .readers = -1,
                          .roles = -1,
                          .local = -1,
                          .read_only = -1,
                          .faults = UINT64_MAX,
                          .verbose_node = true};
}

void world_later(struct world *w, int64_t in_ns, struct sched_event ev)
{
    ev.at_ns = w->now_ns + (in_ns > 0 ? in_ns : 0);
    sched_add(&w->sched, ev);
}

uint64_t world_below(struct world *w, uint64_t n)
{
    return rng_below(&w->rng, n);
}

bool world_chance(struct world *w, uint64_t num, uint64_t den)
{
    return rng_chance(&w->rng, num, den);
}

int64_t world_delay(struct world *w, int64_t mean_ns)
{
    uint64_t x = world_below(w, 100), m = (uint64_t)mean_ns + 1;
    uint64_t d = x < 80   ? world_below(w, m)
                 : x < 97 ? m + world_below(w, 2 * m)
                          : world_below(w, 10 * m);
    return (int64_t)d;
}

struct world *world_new(const struct options *o)
{
    struct world *w = mem_zalloc(sizeof(*w));
    w->opt = *o;
    w->rng.state = o->seed * 0x9e3779b97f4a7c15u + 1;
    w->report.trace = o->trace;
    w->report.silent = o->silent;
    // No random number decides this, so that a seed keeps its history with --readers 0.
    w->opt.readers = o->readers < 0 ? (int)(o->seed % 3) : o->readers;
    net_init(w);
    o->scenario->begin(w);
    return w;
}

void world_free(struct world **wp)
{
    struct world *w = *wp;
    *wp = NULL;
    w->report.silent = true;
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        host_down(w->hosts[i], false);
    }
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        host_free(&w->hosts[i]);
    }
    w->opt.scenario->end(w);
    net_fini(w);
    sched_fini(&w->sched);
    mem_free(w);
}

struct host *world_add_host(struct world *w, const struct program *program)
{
    must(w->hosts_n < HOSTS_MAX);
    struct host *h = host_new(w, w->hosts_n, program);
    h->cluster = w->cluster;
    w->hosts[w->hosts_n++] = h;
    host_boot_later(h, 0);
    return h;
}

// ---- steps -----------------------------------------------------------------------------------

static void step_host(struct world *w, const struct sched_event *ev)
{
    struct host *h = w->hosts[ev->a];
    if (ev->gen != (ev->kind == SCHED_TIMER ? h->timer_gen : h->boot)) {
        return;
    }
    switch (ev->kind) {
    case SCHED_TURN:
        host_on_turn(h);
        break;
    case SCHED_WAKE:
        host_turn_soon(h);
        break;
    case SCHED_TIMER:
        host_on_timer(h);
        break;
    case SCHED_JOB_RUN:
        host_on_job_run(h, (enum env_lane)ev->b);
        break;
    case SCHED_JOB_DONE:
        host_on_job_done(h, (enum env_lane)ev->b);
        break;
    case SCHED_WORK_RUN:
        host_on_work_run(h, ev->b);
        break;
    case SCHED_WORK_DONE:
        host_on_work_done(h, ev->b);
        break;
    case SCHED_ASIDE:
        host_on_aside(h, ev->b);
        break;
    default:
        host_boot(h);
        break;
    }
}

static void step_link(struct world *w, const struct sched_event *ev)
{
    const struct link *l = &w->net.links[ev->a];
    if (!l->used || l->gen != ev->gen) {
        return;
    }
    switch (ev->kind) {
    case SCHED_OPEN:
        net_on_open(w, ev->a);
        break;
    case SCHED_MOVE:
        net_on_move(w, ev->a, (enum side)ev->b);
        break;
    case SCHED_LINGER:
        net_on_linger(w, ev->a, (enum side)ev->b);
        break;
    case SCHED_UNACKED:
        net_on_unacked(w, ev->a, (enum side)ev->b);
        break;
    case SCHED_GONE:
        net_on_gone(w, ev->a, (enum side)ev->b);
        break;
    default:
        net_on_thaw(w, ev->a);
        break;
    }
}

static void step(struct world *w, const struct sched_event *ev)
{
    switch (ev->kind) {
    case SCHED_TURN:
    case SCHED_WAKE:
    case SCHED_TIMER:
    case SCHED_JOB_RUN:
    case SCHED_JOB_DONE:
    case SCHED_WORK_RUN:
    case SCHED_WORK_DONE:
    case SCHED_ASIDE:
    case SCHED_BOOT:
        step_host(w, ev);
        break;
    case SCHED_DIAL:
        host_on_dial(w->hosts[ev->a], ev->gen);
        break;
    case SCHED_OPEN:
    case SCHED_MOVE:
    case SCHED_LINGER:
    case SCHED_UNACKED:
    case SCHED_GONE:
    case SCHED_THAW:
        step_link(w, ev);
        break;
    case SCHED_CLIENT:
        client_tick(w->clients[ev->a]);
        break;
    case SCHED_FAULT:
        faults_strike(w);
        break;
    case SCHED_UNFAULT:
        faults_end(w, (enum fault_kind)ev->a, ev->b);
        break;
    case SCHED_PHASE:
        w->opt.scenario->on_phase(w);
        break;
    }
}

bool world_step(struct world *w)
{
    struct sched_event ev;
    if (w->phase == PHASE_OVER || w->report.failed || !sched_next(&w->sched, &ev)) {
        return false;
    }
    must(ev.at_ns >= w->now_ns);
    w->now_ns = w->report.now_ns = w->fig.sim_ns = ev.at_ns;
    uint64_t storms = w->opt.linked ? 3 : 1;
    if (++w->fig.steps > storms * STEPS_MAX * (1 + (uint64_t)w->opt.storm_s / 60)) {
        report_fail(&w->report, "too many steps");
    }
    step(w, &ev);
    return true;
}

bool world_run(struct world *w)
{
    while (world_step(w)) {
    }
    return !w->report.failed;
}
