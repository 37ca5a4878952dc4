// SPDX-License-Identifier: Apache-2.0
#include "sim/backup/rebuilds.h"

#include <inttypes.h>

#include "base/mem.h"
#include "node/node.h"
#include "sim/check_tree.h"
#include "sim/client.h"
#include "sim/host.h"
#include "sim/tamper.h"
#include "tree/tree.h"

enum { LOOK_MS = 100, STEADY_MS = 2500, PATIENCE_S = 40, STORM_S = 12 };

enum way { WAY_WIPE, WAY_RESTORE, WAY_RECOVER, WAYS };

enum stage {
    STAGE_STORM,
    STAGE_SETTLE,
    STAGE_PART,
    STAGE_REBUILT,
    STAGE_RETURNED,
    STAGE_HEAL,
    STAGE_OVER
};

struct rebuilds {
    enum stage stage;
    int64_t stage_ns, steady_ns; // when it began; since when all members serve
    enum way way;
    bool is_majority;
    uint32_t first; // of the rebuilt voters; the survivor of a recovery
    struct rebuilt {
        bool is_chosen;
        bool has_started; // as an outsider, with this tree
        int64_t zxid;
        uint64_t digest;
    } hosts[HOSTS_MAX];
};

// ---- the rebuild --------------------------------------------------------------------------------

static void choose(struct world *w)
{
    struct rebuilds *r = w->rebuilds;
    uint32_t voters = w->conf.voters, few = 1 + (uint32_t)world_below(w, (voters - 1) / 2);
    r->way = (enum way)world_below(w, WAYS);
    r->is_majority = r->way == WAY_RECOVER || world_chance(w, 3, 4);
    r->first = (uint32_t)world_below(w, voters);
    for (uint32_t i = 0; i < (r->is_majority ? voters - few : few); i++) {
        r->hosts[(r->first + i) % voters].is_chosen = true;
    }
    for (uint32_t i = voters; i < w->hosts_n; i++) {
        r->hosts[i].is_chosen = world_chance(w, 1, 2);
    }
}

// The survivor or the outsiders may go down early, and miss the last writes.
static void part(struct world *w)
{
    const struct rebuilds *r = w->rebuilds;
    for (uint32_t i = 0; i < w->hosts_n && r->is_majority; i++) {
        struct host *h = w->hosts[i];
        bool may_go =
            r->way == WAY_RECOVER ? i == r->first && h != trail_leader(w) : !r->hosts[i].is_chosen;
        if (may_go && world_chance(w, 1, 2)) {
            host_down(h, world_chance(w, 1, 2));
        }
    }
}

// The applications start anew, because they have seen zxids that the new history lacks.
static void begin_history(struct world *w, int64_t zxid)
{
    report_line(&w->report, "a new history begins after 0x%" PRIx64, zxid);
    for (uint32_t i = 0; i < w->clients_n; i++) {
        client_hang_up(w->clients[i]);
        client_forget_session(w->clients[i]);
    }
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        w->hosts[i]->trail = (struct trail){0};
        w->hosts[i]->is_outsider = !w->rebuilds->hosts[i].is_chosen;
    }
    w->faults.epoch = 0;
    check_tree_rewind(w->check, zxid);
}

static void rebuild_empty(struct host *h)
{
    rebuild_wipe(h);
    if (h->w->rebuilds->is_majority && h->w->conf.expect_data) {
        crashdisk_place(h->disk, "/data/initialize", SLICE_LIT(""));
    }
}

static void rebuild(struct world *w)
{
    struct rebuilds *r = w->rebuilds;
    struct buf backup = {0};
    int64_t zxid = r->way == WAY_RESTORE ? rebuild_take_backup(w, &backup) : 0;
    bool has_new_disks = world_chance(w, 1, 2);
    if (zxid < 0) {
        r->way = WAY_WIPE;
        zxid = 0;
    }
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        if (r->is_majority || r->hosts[i].is_chosen) {
            host_down(w->hosts[i], world_chance(w, 1, 2));
        }
    }
    zxid = r->way == WAY_RECOVER ? rebuild_recover(w->hosts[r->first]) : zxid;
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        struct host *h = w->hosts[i];
        if (!r->hosts[i].is_chosen) {
            continue;
        }
        if (r->way == WAY_RESTORE) {
            if (has_new_disks) {
                rebuild_wipe(h);
            }
            rebuild_restore(h, zxid, buf_slice(&backup));
        } else if (r->way == WAY_WIPE || i != r->first) {
            rebuild_empty(h);
        }
        host_boot_later(h, i == r->first ? 0 : faults_up_to(w, 1000));
    }
    if (r->is_majority) {
        begin_history(w, zxid);
    }
    w->fig.reached[r->is_majority ? REACHED_WIPED_MOST + r->way : REACHED_REBUILT_FEW]++;
    buf_fini(&backup);
}

// ---- outsiders ----------------------------------------------------------------------------------

// In some seeds all start together, so that the outsiders meet an election first.
static void bring_back(struct world *w)
{
    bool all = world_chance(w, 1, 3);
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        struct host *h = w->hosts[i];
        if (all || h->is_outsider) {
            host_down(h, world_chance(w, 1, 2));
            host_boot_later(h, faults_up_to(w, all ? 300 : 3000));
        }
    }
}

static void check_outsider(struct host *h)
{
    struct rebuilt *x = &h->w->rebuilds->hosts[h->index];
    const struct tree *t = node_tree(h->node);
    if (!x->has_started) {
        *x = (struct rebuilt){.has_started = true, .zxid = tree_zxid(t), .digest = tree_digest(t)};
    }
    if (node_view(h->node).serving) {
        report_fail(&h->w->report, "host %u serves, although it came with another history",
                    h->index);
    } else if (tree_zxid(t) != x->zxid || tree_digest(t) != x->digest) {
        report_fail(&h->w->report,
                    "host %u came with another history up to 0x%" PRIx64 ", and has not kept it",
                    h->index, x->zxid);
    }
}

static void readmit(struct host *h)
{
    host_down(h, true);
    if (h->w->opt.plant == PLANT_ERASED_OUTSIDER) {
        rebuild_wipe(h);
    }
    host_boot(h); // this checks its files
    host_down(h, false);
    rebuild_wipe(h);
    h->is_outsider = false;
    host_boot_later(h, faults_up_to(h->w, 500));
}

// ---- stages -------------------------------------------------------------------------------------

static bool is_well(const struct host *h)
{
    int64_t now = h->w->now_ns;
    return h->node && !h->stopping && (h->is_outsider || h->trail.serving) &&
           h->paused_until_ns < now && h->stuck_until_ns < now && h->slow_until_ns < now;
}

// Whether all members have served for so long, and a write has been acknowledged.
static bool is_steady(struct world *w, int64_t ms)
{
    struct rebuilds *r = w->rebuilds;
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        const struct host *h = w->hosts[i];
        if ((h->is_outsider && r->stage == STAGE_REBUILT) || (is_well(h) && w->check->answered)) {
            continue;
        }
        if (w->now_ns - r->stage_ns > PATIENCE_S * SIM_S) {
            report_fail(&w->report, "host %u does not serve, and nothing is wrong any more", i);
        }
        r->steady_ns = w->now_ns;
    }
    return w->now_ns - r->steady_ns > ms * SIM_MS;
}

// Returns in how many ns the next stage first looks; 0: this stage goes on.
static int64_t end_stage(struct world *w)
{
    switch (w->rebuilds->stage) {
    case STAGE_SETTLE:
        if (!is_steady(w, STEADY_MS)) {
            return 0;
        }
        choose(w);
        part(w);
        return faults_up_to(w, 2000);
    case STAGE_PART:
        rebuild(w);
        return LOOK_MS * SIM_MS;
    case STAGE_REBUILT:
        if (!is_steady(w, w->opt.seed % 2 ? STEADY_MS : 0)) {
            return 0;
        }
        bring_back(w);
        w->faults.is_paused = false;
        w->opt.storm_s = (int)(w->now_ns / SIM_S) + STORM_S;
        return STORM_S * SIM_S;
    case STAGE_HEAL:
        if (!is_steady(w, STEADY_MS)) {
            return 0;
        }
        for (uint32_t i = 0; i < w->hosts_n; i++) {
            if (w->hosts[i]->is_outsider) {
                readmit(w->hosts[i]);
            }
        }
        return LOOK_MS * SIM_MS;
    default:
        w->faults.is_paused = true;
        faults_heal(w);
        return LOOK_MS * SIM_MS;
    }
}

static void look(struct world *w)
{
    static const char *const names[] = {"storm",    "settle", "part", "rebuilt",
                                        "returned", "heal",   "over"};
    struct rebuilds *r = w->rebuilds;
    if (r->stage == STAGE_OVER) {
        ensemble_scenario.on_phase(w);
        return;
    }
    int64_t in_ns = end_stage(w);
    if (in_ns) {
        r->stage++;
        r->stage_ns = r->steady_ns = w->now_ns;
        report_line(&w->report, "stage: %s", names[r->stage]);
    }
    world_later(w, in_ns ? in_ns : LOOK_MS * SIM_MS, (struct sched_event){.kind = SCHED_PHASE});
}

// ---- the scenario -------------------------------------------------------------------------------

static void begin(struct world *w)
{
    static const int voters[] = {3, 3, 3, 3, 4, 5};
    struct options *o = &w->opt;
    w->rebuilds = mem_zalloc(sizeof(*w->rebuilds));
    o->servers = o->servers ? o->servers : voters[world_below(w, sizeof(voters) / sizeof(*voters))];
    o->storm_s = 1 + (int)world_below(w, STORM_S);
    o->faults &= ~(fault_bit(FAULT_LOSS) | fault_bit(FAULT_ROT)); // only the operator removes data
    o->read_only = 0; // an outsider that reaches nobody would show the former history
    ensemble_scenario.begin(w);
}

static void end(struct world *w)
{
    ensemble_scenario.end(w);
    mem_free(w->rebuilds);
}

static void on_boot(struct host *h)
{
    (h->is_outsider ? check_outsider : ensemble_scenario.on_boot)(h);
}

static void on_turn(struct host *h)
{
    (h->is_outsider ? check_outsider : ensemble_scenario.on_turn)(h);
}

const struct scenario rebuild_scenario = {.begin = begin,
                                          .end = end,
                                          .on_phase = look,
                                          .on_boot = on_boot,
                                          .on_turn = on_turn,
                                          .send = tamper_send};
