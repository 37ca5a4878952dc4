// SPDX-License-Identifier: Apache-2.0
//
// The scenario of Reeve itself: one server or an ensemble, with clients and guests.
#include "node/node_parts.h"
#include "sim/check_conn.h"
#include "sim/check_local.h"
#include "sim/check_session.h"
#include "sim/check_tree.h"
#include "sim/client.h"
#include "sim/guest.h"
#include "sim/tamper.h"
#include "sim/world.h"

enum {
    CALM_S = 25,  // longer than the clients' patience, so that a client that is stuck is noticed
    DRAIN_S = 14, // longer than the longest session timeout and a tick
    STOP_S = 30,
    AGAIN_S = 2,
    AGAIN_ENSEMBLE_S = 8
};

// A third of the worlds has a standalone server, and most others have three servers.
static void draw_servers(struct world *w)
{
    static const uint32_t voters[] = {1, 1, 1, 1, 3, 3, 3, 3, 3, 3, 4, 5};
    uint32_t n = voters[world_below(w, sizeof(voters) / sizeof(voters[0]))];
    n = w->opt.servers ? (uint32_t)w->opt.servers : n;
    uint32_t o = n > 1 && world_chance(w, 1, 3) ? 1 + (uint32_t)world_below(w, 2) : 0;
    o = w->opt.observers >= 0 ? (uint32_t)w->opt.observers : o;
    hostconf_draw(w, n, o);
    hostconf_draw_sessions(w);
}

static void begin(struct world *w)
{
    const struct options *o = &w->opt;
    w->check = check_tree_new();
    draw_servers(w);
    faults_init(w, w->conf.voters + w->conf.observers);
    faults_init_sessions(w);
    while (w->hosts_n < w->faults.targets_n) {
        struct host *h = world_add_host(w, &server_program);
        h->clock.drift_ppm = faults_draw_drift(w);
        hostconf_make(h);
    }
    uint32_t plain = o->clients ? (uint32_t)o->clients : 2 + (uint32_t)world_below(w, 6);
    w->clients_n = plain + (uint32_t)o->guests;
    w->guests = guest_common_new(w);
    for (uint32_t i = 0; i < w->clients_n; i++) {
        bool chaos = i > 0 && i + 1 == plain && world_chance(w, 1, 2);
        w->clients[i] = simclient_new(w, i,
                                      i >= plain ? CLIENT_GUEST
                                      : chaos    ? CLIENT_CHAOS
                                                 : CLIENT_PLAIN);
        world_later(w, world_delay(w, 200 * SIM_MS),
                    (struct sched_event){.kind = SCHED_CLIENT, .a = i});
    }
    world_later(w, world_delay(w, w->faults.mean_gap_ns),
                (struct sched_event){.kind = SCHED_FAULT});
    world_later(w, o->storm_s * SIM_S, (struct sched_event){.kind = SCHED_PHASE});
}

static void end(struct world *w)
{
    for (uint32_t i = 0; i < w->clients_n; i++) {
        simclient_free(&w->clients[i]);
    }
    guest_common_free(&w->guests);
    check_tree_free(&w->check);
}

// ---- phases ----------------------------------------------------------------------------------

static void begin_calm(struct world *w)
{
    faults_heal(w);
    world_later(w, CALM_S * SIM_S, (struct sched_event){.kind = SCHED_PHASE});
}

static void begin_drain(struct world *w)
{
    for (uint32_t i = 0; i < w->clients_n; i++) {
        const struct client *c = w->clients[i];
        if (!c->chaos && c->answered == 0) {
            report_fail(&w->report, "client %u was never answered", i);
        }
    }
    world_later(w, DRAIN_S * SIM_S, (struct sched_event){.kind = SCHED_PHASE});
}

static void begin_stop(struct world *w)
{
    check_tree_equal(w->check, w);
    check_tree_end(w->check, w);
    guest_common_end(w->guests, w);
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        if (!w->hosts[i]->node) {
            report_fail(&w->report, "host %u is down, and nothing is wrong any more", i);
            return;
        }
        check_local_end(w->hosts[i]);
        host_stop(w->hosts[i]);
    }
    world_later(w, STOP_S * SIM_S, (struct sched_event){.kind = SCHED_PHASE});
}

// What a clean stop has written survives even a power cut. A standalone server compares its tree at
// each of these starts; an ensemble must first elect its leader.
static void begin_again(struct world *w)
{
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        if (w->hosts[i]->node) {
            report_fail(&w->report, "host %u has not stopped", i);
            return;
        }
        host_boot(w->hosts[i]);
        if (w->report.failed) {
            return;
        }
        host_down(w->hosts[i], true);
        host_boot(w->hosts[i]);
    }
    world_later(w, (w->hosts_n > 1 ? AGAIN_ENSEMBLE_S : AGAIN_S) * SIM_S,
                (struct sched_event){.kind = SCHED_PHASE});
}

static void begin_over(struct world *w)
{
    if (w->hosts_n > 1) {
        check_tree_equal(w->check, w);
    }
}

static void next_phase(struct world *w)
{
    static const char *const names[] = {"storm", "calm", "drain", "stop", "again", "over"};
    w->phase++;
    report_line(&w->report, "phase: %s", names[w->phase]);
    switch (w->phase) {
    case PHASE_CALM:
        begin_calm(w);
        break;
    case PHASE_DRAIN:
        begin_drain(w);
        break;
    case PHASE_STOP:
        begin_stop(w);
        break;
    case PHASE_AGAIN:
        begin_again(w);
        break;
    case PHASE_OVER:
        begin_over(w);
        break;
    default:
        break;
    }
}

static void on_boot(struct host *h)
{
    check_tree_boot(h->w->check, h);
}

static void on_turn(struct host *h)
{
    check_tree_follow(h->w->check, h);
    if (h->node->storage.kin.record.is_excluded) {
        report_fail(&h->w->report, "host %u is kept out, although it has no other history",
                    h->index);
    }
    check_conn_turn(h);
    check_session_turn(h);
    faults_on_epoch(h->w, h->index, node_view(h->node).accepted_epoch);
}

const struct scenario ensemble_scenario = {.begin = begin,
                                           .end = end,
                                           .on_phase = next_phase,
                                           .on_boot = on_boot,
                                           .on_turn = on_turn,
                                           .send = tamper_send};
