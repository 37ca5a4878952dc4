// SPDX-License-Identifier: Apache-2.0
//
// The faults that only a cluster has. All others are those of sim/fault.c.
#include "sim/broker/cluster.h"

void cluster_draw_faults(struct cluster *c)
{
    struct world *w = c->w;
    unsigned *weight = w->faults.weight;
    faults_init(w, w->hosts_n);
    weight[FAULT_ROT] = weight[FAULT_LOSS] = weight[FAULT_STALL] = 0;
    for (int k = FAULT_AWAY; k < FAULTS; k++) {
        unsigned most = k == FAULT_AWAY || k == FAULT_NEW_DISK ? 2 : 7;
        bool only = w->opt.faults == 1U << k;
        weight[k] = w->opt.faults & 1U << k ? only + (unsigned)world_below(w, most + 1) : 0;
    }
}

void cluster_stop_service(struct cluster *c, int64_t for_ns)
{
    struct world *w = c->w;
    for (uint32_t i = 0; i < w->conf.voters; i++) {
        if (host_runs(w->hosts[i])) {
            host_down(w->hosts[i], world_chance(w, 1, 2));
            host_boot_later(w->hosts[i], for_ns);
        }
    }
}

// The broker loses its session. It is either paused, or cut off from the service alone; then it
// goes on serving with what it knew.
static void expire(struct cluster *c, struct host *h, int64_t for_ns)
{
    struct world *w = c->w;
    report_line(&w->report, "host %u loses its session", h->index);
    if (world_chance(w, 1, 3)) {
        host_pause(h, for_ns, world_chance(w, 1, 3));
        return;
    }
    for (uint32_t i = 0; i < w->conf.voters; i++) {
        net_block(w, h->index, i, true);
        net_block(w, i, h->index, true);
    }
    faults_end_later(w, FAULT_SPLIT, ++w->faults.paths_gen, for_ns);
}

void cluster_strike(struct world *w, enum fault_kind k)
{
    struct cluster *c = w->cluster;
    struct host *h = c->brokers[world_below(w, (uint64_t)c->brokers_n)].host;
    int64_t left_ns = c->stage_ns + w->opt.storm_s * SIM_S - w->now_ns;
    int64_t for_ns = c->session_ms * SIM_MS + faults_up_to(w, 8000);
    for_ns = for_ns < left_ns ? for_ns : left_ns > 0 ? left_ns : 0;
    if (k == FAULT_AWAY) {
        cluster_stop_service(c, for_ns);
    } else if (k == FAULT_EXPIRY) {
        expire(c, h, for_ns);
    } else if (k == FAULT_OUTAGE && host_runs(h) && !h->waits) {
        host_down(h, world_chance(w, 1, 2));
        host_boot_later(h, for_ns);
    } else if (k == FAULT_NEW_DISK && host_runs(h) && !h->waits) {
        cluster_broker(h)->new_disk = true;
        host_down(h, true);
        host_boot_later(h, world_chance(w, 1, 2) ? for_ns : faults_up_to(w, 1000));
    }
}

// A broker does not trust a disk again that has failed, so the operator restarts it.
void cluster_heal(struct cluster *c)
{
    faults_heal(c->w);
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (c->brokers[i].host->may_fail) {
            host_stop(c->brokers[i].host);
        }
    }
}
