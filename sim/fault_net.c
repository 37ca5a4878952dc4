// SPDX-License-Identifier: Apache-2.0
//
// Faults of the network: of single connections, and of the paths between hosts. A new fault of
// paths replaces the previous one.
#include "sim/fault.h"

#include "sim/client.h"
#include "sim/host.h"
#include "sim/world.h"

bool fault_is_of_net(enum fault_kind k)
{
    switch (k) {
    case FAULT_CUT:
    case FAULT_FREEZE:
    case FAULT_STALL:
    case FAULT_SPLIT:
    case FAULT_ONE_WAY:
    case FAULT_PARTIAL:
    case FAULT_LONG_WAY:
    case FAULT_PEER_CUT:
    case FAULT_FORGET:
    case FAULT_CLIENT_CUT:
    case FAULT_ZONE:
    case FAULT_NARROW:
        return true;
    default:
        return false;
    }
}

// ---- connections -----------------------------------------------------------------------------

static uint32_t any_link(struct world *w, bool of_hosts)
{
    uint32_t at = (uint32_t)world_below(w, LINKS_MAX);
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        uint32_t k = (at + i) % LINKS_MAX;
        const struct link *l = &w->net.links[k];
        if (l->used && l->end[DIALER].open && l->end[ACCEPTOR].open && !net_is_pair(l) &&
            (!of_hosts || l->end[DIALER].is_host)) {
            return k;
        }
    }
    return LINK_NONE;
}

static void strike_link(struct world *w, enum fault_kind k)
{
    uint32_t link = any_link(w, k == FAULT_PEER_CUT);
    if (link == LINK_NONE) {
        return;
    }
    if (k == FAULT_FREEZE) {
        net_freeze(w, link, faults_up_to(w, 6000));
    } else if (k != FAULT_STALL) {
        net_cut(w, link);
    } else if (!w->net.links[link].end[DIALER].is_host) {
        net_client_stall(w, link, true);
        faults_end_later(w, FAULT_STALL, link, faults_up_to(w, 5000));
    }
}

// ---- paths -----------------------------------------------------------------------------------

static void clear_paths(struct world *w)
{
    w->faults.paths_gen++;
    memset(w->net.client_paths, 0, sizeof(w->net.client_paths));
    for (uint32_t a = 0; a < w->hosts_n; a++) {
        for (uint32_t b = 0; b < w->hosts_n; b++) {
            w->net.paths[a][b].bytes_per_s = 0;
            w->net.paths[a][b].delay_ns = 0;
            net_block(w, a, b, false);
        }
    }
}

// Divides the hosts into two groups that cannot reach each other.
static void split(struct world *w)
{
    uint32_t here = 1 + (uint32_t)world_below(w, (1u << w->hosts_n) - 2);
    report_line(&w->report, "partition: hosts 0x%x and the others", here);
    for (uint32_t a = 0; a < w->hosts_n; a++) {
        for (uint32_t b = 0; b < w->hosts_n; b++) {
            net_block(w, a, b, ((here >> a) & 1) != ((here >> b) & 1));
        }
    }
}

// Blocks one direction between a host and others.
static void one_way(struct world *w)
{
    uint32_t a = (uint32_t)world_below(w, w->faults.targets_n);
    bool out = world_chance(w, 1, 2), all = world_chance(w, 1, 2);
    report_line(&w->report, "host %u %s%s", a, out ? "is not heard" : "does not hear",
                all ? "" : " by all");
    for (uint32_t b = 0; b < w->hosts_n; b++) {
        if (b != a && (all || world_chance(w, 1, 2))) {
            net_block(w, out ? a : b, out ? b : a, true);
        }
    }
}

static void partial(struct world *w)
{
    for (uint32_t a = 0; a < w->hosts_n; a++) {
        for (uint32_t b = a + 1; b < w->hosts_n; b++) {
            bool blocked = world_chance(w, 1, 3);
            net_block(w, a, b, blocked);
            net_block(w, b, a, blocked);
        }
    }
}

static void long_way(struct world *w)
{
    uint32_t a = (uint32_t)world_below(w, w->faults.targets_n);
    int64_t delay_ns = faults_up_to(w, 400);
    for (uint32_t b = 0; b < w->hosts_n; b++) {
        w->net.paths[a][b].delay_ns = delay_ns;
        w->net.paths[b][a].delay_ns = world_chance(w, 1, 2) ? delay_ns : 0;
    }
}

static void narrow(struct world *w)
{
    uint32_t a = (uint32_t)world_below(w, w->hosts_n);
    uint32_t bytes_per_s = 1000u << world_below(w, 7);
    report_line(&w->report, "the paths of host %u carry %u bytes per second", a, bytes_per_s);
    for (uint32_t b = 0; b < w->hosts_n; b++) {
        w->net.paths[a][b].bytes_per_s = w->net.paths[b][a].bytes_per_s = bytes_per_s;
    }
}

enum { OUT = 1, IN = 2 }; // the directions of a cut

static unsigned any_directions(struct world *w)
{
    static const char *const names[] = {"outwards", "inwards", "in both directions"};
    unsigned ways = 1 + (unsigned)world_below(w, OUT | IN);
    report_line(&w->report, "the cut blocks %s", names[ways - 1]);
    return ways;
}

// `zone` has a bit for each host on this side of the cut.
static void cut_hosts(struct world *w, unsigned zone, unsigned ways)
{
    for (uint32_t a = 0; a < w->hosts_n; a++) {
        for (uint32_t b = 0; b < w->hosts_n; b++) {
            if ((zone & 1u << a) && !(zone & 1u << b)) {
                net_block(w, a, b, ways & OUT);
                net_block(w, b, a, ways & IN);
            }
        }
    }
}

static void cut_client(struct world *w, uint32_t client, unsigned zone, unsigned ways)
{
    report_line(&w->report, "client %u is behind the cut", client);
    for (uint32_t b = 0; b < w->hosts_n; b++) {
        if (!(zone & 1u << b)) {
            w->net.client_paths[client][b][DIALER].blocked = ways & OUT;
            w->net.client_paths[client][b][ACCEPTOR].blocked = ways & IN;
        }
    }
}

static void cut_clients(struct world *w)
{
    unsigned ways = any_directions(w);
    for (uint32_t i = 0; i < w->clients_n; i++) {
        if (world_chance(w, 1, 3)) {
            cut_client(w, i, 0, ways);
        }
    }
}

// A firewall resets the connections of the servers outside, and does not tell those inside.
static void reset_outside(struct world *w, unsigned zone)
{
    report_line(&w->report, "the cut resets the connections outside");
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        const struct link *l = &w->net.links[i];
        bool dials = zone & 1u << l->end[DIALER].who, accepts = zone & 1u << l->end[ACCEPTOR].who;
        if (l->used && !l->broken && l->end[DIALER].is_host && dials != accepts) {
            net_reset(w, i, dials ? ACCEPTOR : DIALER);
        }
    }
}

// Cuts off a server with its clients, and perhaps with observers and theirs.
static void cut_zone(struct world *w)
{
    unsigned ways = any_directions(w), zone = 1u << world_below(w, w->hosts_n);
    zone |= (unsigned)world_below(w, 1u << w->conf.observers) << w->conf.voters;
    report_line(&w->report, "hosts 0x%x are behind the cut", zone);
    cut_hosts(w, zone, ways);
    if (world_chance(w, 1, 3)) {
        reset_outside(w, zone);
    }
    for (uint32_t i = 0; i < w->clients_n; i++) {
        if (zone & 1u << w->clients[i]->host) {
            cut_client(w, i, zone, ways);
        }
    }
}

static void strike_paths(struct world *w, enum fault_kind k)
{
    clear_paths(w);
    switch (k) {
    case FAULT_SPLIT:
        split(w);
        break;
    case FAULT_ONE_WAY:
        one_way(w);
        break;
    case FAULT_PARTIAL:
        partial(w);
        break;
    case FAULT_NARROW:
        narrow(w);
        break;
    case FAULT_CLIENT_CUT:
        cut_clients(w);
        break;
    case FAULT_ZONE:
        cut_zone(w);
        break;
    default:
        long_way(w);
        break;
    }
    bool outlasts_sessions = k == FAULT_CLIENT_CUT || k == FAULT_ZONE;
    faults_end_later(w, k, w->faults.paths_gen, faults_up_to(w, outlasts_sessions ? 20000 : 8000));
}

// ---- interface -------------------------------------------------------------------------------

void fault_net_strike(struct world *w, enum fault_kind k)
{
    if (k == FAULT_CUT || k == FAULT_FREEZE || k == FAULT_STALL || k == FAULT_PEER_CUT) {
        strike_link(w, k);
    } else if (k == FAULT_FORGET) {
        net_forget_idle(w);
    } else {
        strike_paths(w, k);
    }
}

void fault_net_stall(struct world *w, uint32_t host, int64_t for_ns)
{
    clear_paths(w);
    cut_hosts(w, 1u << host, OUT | IN);
    faults_end_later(w, FAULT_SPLIT, w->faults.paths_gen, for_ns);
}

void fault_net_end(struct world *w, enum fault_kind k, uint32_t at)
{
    if (k != FAULT_STALL) {
        if (at == w->faults.paths_gen) {
            clear_paths(w);
        }
    } else if (w->net.links[at].used && !w->net.links[at].end[DIALER].is_host) {
        net_client_stall(w, at, false);
    }
}

void fault_net_heal(struct world *w)
{
    for (uint32_t i = 0; i < LINKS_MAX; i++) {
        fault_net_end(w, FAULT_STALL, i);
    }
    clear_paths(w);
}
