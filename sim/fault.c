// SPDX-License-Identifier: Apache-2.0
#include "sim/fault.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/host.h"
#include "sim/world.h"

enum { RECOVERY_S = 2 }; // between two mild faults

static const char *const names[] = {
#define FAULT(id, name) name,
    FAULTS_LIST
#undef FAULT
};

const char *fault_name(enum fault_kind k)
{
    return names[k];
}

void faults_init(struct world *w, uint32_t targets_n)
{
    struct faults *f = &w->faults;
    if (w->opt.plant == PLANT_NO_TOUCH) { // no fault may explain why its clients are sent away
        w->opt.faults = 0;
    }
    f->targets_n = targets_n;
    f->mean_gap_ns = (int64_t)(200 + world_below(w, 4000)) * SIM_MS;
    for (int k = 0; k < FAULT_HAND_OVER; k++) {
        bool on = (w->opt.faults & fault_bit(k)) && world_chance(w, 3, 5);
        f->weight[k] = on ? 1 + (unsigned)world_below(w, 5) : 0;
    }
    // No random number decides about this one, so that seeds without it keep their histories.
    bool hand_over = w->opt.faults == fault_bit(FAULT_HAND_OVER) ||
                     (w->opt.faults & fault_bit(FAULT_HAND_OVER) && w->opt.seed % 4 == 3);
    f->weight[FAULT_HAND_OVER] = hand_over ? 3 : 0;
    for (int k = FAULT_SPLIT; k < FAULTS && targets_n == 1; k++) {
        f->weight[k] = 0;
    }
    if (!w->conf.expect_data) {
        f->weight[FAULT_LOSS] = 0;
    } else if (w->opt.plant == PLANT_NO_LOSS) {
        f->weight[FAULT_LOSS] = 20;
    }
    if (w->opt.plant == PLANT_NO_LEASE) { // a partition must last until a session has expired
        f->weight[FAULT_SPLIT] = 200;
        f->mean_gap_ns = 4 * SIM_S;
    }
    if (w->opt.plant == PLANT_LOST_EPOCHS) { // an epoch must end before its first transaction
        f->weight[FAULT_MANY_DOWN] = 100;
        f->mean_gap_ns = SIM_S;
    }
    f->weight[FAULT_CUT] *= 3;
    f->weight[FAULT_ERRORS] = f->weight[FAULT_ERRORS] ? 1 : 0;
}

void faults_init_sessions(struct world *w)
{
    struct faults *f = &w->faults;
    if (w->opt.seed % 8 == 6 && f->targets_n > 1 && !w->opt.plant && w->opt.faults == UINT64_MAX) {
        // Other faults seldom leave these the time to have their effect.
        w->opt.faults = fault_bit(w->opt.seed % 16 == 6 ? FAULT_ZONE : FAULT_HICCUP);
        memset(f->weight, 0, sizeof(f->weight));
    }
    for (int k = FAULT_CLIENT_CUT; k < (f->targets_n > 1 ? FAULT_AWAY : FAULT_ZONE); k++) {
        if (w->opt.faults == fault_bit(k)) {
            f->weight[k] = 1;
            f->mean_gap_ns += k <= FAULT_NARROW ? 4 * SIM_S : 0;
        } else if ((w->opt.faults & fault_bit(k)) && world_chance(w, 3, 5)) {
            f->weight[k] = 1 + (unsigned)world_below(w, 8);
        }
    }
    if (w->conf.read_only && w->opt.faults & fault_bit(FAULT_SPLIT)) {
        f->weight[FAULT_SPLIT] +=
            w->opt.plant ? 200 : 10; // the mode needs seconds without a leader
    }
    // Little else happens while disks are that slow, so only some seeds have much of it.
    bool is_slow = w->opt.seed % 8 == 4 && w->opt.faults & fault_bit(FAULT_SYNCS);
    f->weight[FAULT_SYNCS] = w->opt.plant ? 0 : is_slow ? 30 : f->weight[FAULT_SYNCS] > 0;
}

bool faults_are_mild(const struct world *w)
{
    return hostconf_has_leases(&w->conf) && !w->rebuilds &&
           !(w->opt.faults & ~fault_bit(FAULT_HICCUP));
}

bool faults_are_on(const struct world *w)
{
    return w->phase == PHASE_STORM && !w->faults.is_paused;
}

int64_t faults_draw_drift(struct world *w)
{
    return w->opt.faults ? ((int64_t)world_below(w, 3) - 1) * CLOCK_DRIFT_PPM_MAX : 0;
}

void faults_end_later(struct world *w, enum fault_kind k, uint32_t host, int64_t in_ns)
{
    world_later(w, in_ns, (struct sched_event){.kind = SCHED_UNFAULT, .a = (uint32_t)k, .b = host});
}

int64_t faults_up_to(struct world *w, int64_t ms)
{
    return (int64_t)(1 + world_below(w, (uint64_t)ms)) * SIM_MS;
}

static void strike_disk(struct world *w, struct host *h, enum fault_kind k)
{
    switch (k) {
    case FAULT_FULL:
        h->full_now = true;
        crashdisk_set_capacity(h->disk, crashdisk_used(h->disk) + world_below(w, 8000));
        faults_end_later(w, k, h->index, faults_up_to(w, 6000));
        break;
    case FAULT_SLOW:
        h->job_delay_ns = (int64_t)(20 + world_below(w, 300)) * SIM_MS;
        faults_end_later(w, k, h->index, faults_up_to(w, 4000));
        break;
    case FAULT_STUCK:
        h->stuck_until_ns = w->now_ns + faults_up_to(w, 4000);
        break;
    default:
        h->may_fail = true;
        crashdisk_set_errors(h->disk, 10 + (uint32_t)world_below(w, 200));
        faults_end_later(w, k, h->index, faults_up_to(w, 2000));
        break;
    }
}

// ---- a corrupt snapshot ----------------------------------------------------------------------

struct newest {
    uint64_t zxid, before; // of it and of the one before it
    uint64_t size;
    int n;
    char name[64];
};

static void look(void *ctx, const char *name, uint64_t size)
{
    struct newest *b = ctx;
    if (strncmp(name, "snapshot.", 9) != 0) {
        return;
    }
    uint64_t zxid = strtoull(name + 9, NULL, 16);
    b->n++;
    b->before = zxid >= b->zxid ? b->zxid : zxid > b->before ? zxid : b->before;
    if (zxid >= b->zxid) {
        b->zxid = zxid;
        b->size = size;
        snprintf(b->name, sizeof(b->name), "%s", name);
    }
}

// Changes a byte of the newest snapshot while the machine is off. This happens once per run, and
// only if the server can start from older snapshots and a log that continues them.
static void rot(struct host *h)
{
    static const char dir[] = "/data/version-2";
    struct newest b = {0};
    char path[96];
    crashdisk_each(h->disk, dir, look, &b);
    if (!h->node || h->rotten || b.n < 3) {
        return;
    }
    h->rotten = true;
    host_down(h, true);
    host_boot_later(h, SIM_MS);
    snprintf(path, sizeof(path), "%s/%s", dir, b.name);
    struct slice bytes = crashdisk_peek(h->disk, path);
    if (bytes.n && trail_leads(h, (int64_t)b.before, (int64_t)b.zxid)) {
        uint64_t at = world_below(h->w, bytes.n);
        crashdisk_poke(h->disk, path, at, bytes.p[at] ^ 0x10, 1);
    }
}

// ---- the loss of a whole disk ----------------------------------------------------------------

static uint32_t voters_lost(const struct world *w)
{
    uint32_t n = 0;
    for (uint32_t i = 0; i < w->conf.voters; i++) {
        n += w->hosts[i]->lost;
    }
    return n;
}

// Gives the machine a new, empty disk. With db.autocreate=false this loses nothing as long as most
// voters have their data. A voter that has served since its loss has its data again.
static void lose(struct host *h)
{
    struct world *w = h->w;
    bool voter = h->index < w->conf.voters;
    if (!h->node || !w->conf.expect_data ||
        (voter && !h->lost && voters_lost(w) + 1 > (w->conf.voters - 1) / 2)) {
        return;
    }
    host_down(h, true);
    h->lost = true;
    crashdisk_lose(h->disk, "/data/version-2/");
    crashdisk_lose(h->disk, "/log/version-2/");
    if (w->opt.plant == PLANT_NO_LOSS) {
        crashdisk_up(h->disk);
        hostconf_mean_empty(h);
        crashdisk_down(h->disk, false);
    }
    host_boot_later(h, faults_up_to(w, 1500));
}

static void strike_host(struct world *w, struct host *h, enum fault_kind k)
{
    report_line(&w->report, "host %u: %s", h->index, names[k]);
    switch (k) {
    case FAULT_POWER:
    case FAULT_KILL:
        if (host_runs(h) && !h->waits) {
            host_down(h, k == FAULT_POWER);
            host_boot_later(h, faults_up_to(w, 1500));
        }
        break;
    case FAULT_POWER_IN_JOB:
        h->kill_only = world_chance(w, 1, 2); // either only the process dies there, or the machine
        crashdisk_crash_after(h->disk, 1 + world_below(w, 40));
        break;
    case FAULT_ROT:
        rot(h);
        break;
    case FAULT_LOSS:
        lose(h);
        break;
    case FAULT_RESTART:
        host_stop(h);
        break;
    case FAULT_HAND_OVER:
        if (h->node && !h->stopping) {
            host_post(h, (struct inbox_item){.kind = INBOX_HAND_OVER});
        }
        break;
    case FAULT_PAUSE:
        host_pause(h, faults_up_to(w, 4000), world_chance(w, 1, 3));
        break;
    case FAULT_CLOCK:
        h->clock.wall_offset_ms += faults_up_to(w, 20000) / SIM_MS - 10000;
        break;
    default:
        strike_disk(w, h, k);
        break;
    }
}

// Chooses a host. Leaders are chosen more often.
static struct host *any_host(struct world *w)
{
    struct host *leader = trail_leader(w);
    if (leader && w->faults.targets_n > 1 && world_chance(w, 1, 4)) {
        return leader;
    }
    return w->hosts[world_below(w, w->faults.targets_n)];
}

// The process or the links of one server stall for 1 to 5 s, or it is killed.
static void hiccup(struct world *w)
{
    struct host *h = trail_leader(w) && world_chance(w, 2, 3) ? trail_leader(w) : any_host(w);
    int64_t for_ns = SIM_S + faults_up_to(w, world_chance(w, 1, 2) ? 500 : 4000);
    uint64_t how = world_below(w, 5);
    w->faults.hiccup_host = h->index;
    w->faults.hiccup_ns = for_ns;
    if (how == 0) {
        strike_host(w, h, FAULT_KILL);
        return;
    }
    report_line(&w->report, "host %u: its %s for %" PRId64 " ms", h->index,
                how % 2 ? "process stalls" : "links stall", for_ns / SIM_MS);
    if (how % 2) {
        host_pause(h, for_ns, false);
    } else {
        fault_net_stall(w, h->index, for_ns);
    }
}

// The jobs of some or all disks take up to 4 s each, or those disks hang for up to 9 s.
static void slow_syncs(struct world *w)
{
    uint32_t all = w->faults.targets_n, from = any_host(w)->index;
    uint32_t n = world_chance(w, 1, 2) ? all : 1 + (uint32_t)world_below(w, all);
    bool hangs = world_chance(w, 1, 3);
    int64_t sync_ns = faults_up_to(w, world_chance(w, 2, 3) ? 1200 : 4000);
    int64_t until_ns = w->now_ns + faults_up_to(w, hangs ? 9000 : 15000);
    until_ns = until_ns < w->opt.storm_s * SIM_S ? until_ns : w->opt.storm_s * SIM_S;
    for (uint32_t i = 0; i < n; i++) {
        struct host *h = w->hosts[(from + i) % all];
        report_line(&w->report, "host %u: its disk %s for %" PRId64 " ms", h->index,
                    hangs ? "hangs" : "is slow", (until_ns - w->now_ns) / SIM_MS);
        h->stuck_until_ns = hangs ? until_ns : h->stuck_until_ns;
        h->sync_ns = hangs ? 0 : sync_ns;
        h->slow_until_ns = until_ns;
    }
}

// The links of the leader stall. Then those of each successor stall instead, while it synchronises
// its learners or soon after that.
static void begin_chain(struct world *w)
{
    const struct host *leader = trail_leader(w);
    w->faults.chain = 1 + (uint32_t)world_below(w, 3);
    if (leader) {
        faults_end_later(w, FAULT_CHAIN, leader->index, 0);
    }
}

void faults_on_epoch(struct world *w, uint32_t host, int64_t accepted)
{
    struct faults *f = &w->faults;
    if (accepted <= f->epoch) {
        return;
    }
    f->epoch = accepted;
    if (f->chain) {
        f->chain--;
        faults_end_later(w, FAULT_CHAIN, host, faults_up_to(w, world_chance(w, 1, 2) ? 15 : 600));
    }
}

// Strikes a majority or more, at the same moment or nearly so.
static void strike_many(struct world *w, enum fault_kind k)
{
    uint32_t from = (uint32_t)world_below(w, w->faults.targets_n);
    uint32_t most = w->faults.targets_n / 2 + 1;
    uint32_t n = most + (uint32_t)world_below(w, w->faults.targets_n - most + 1);
    enum fault_kind one = k == FAULT_MANY_IN_JOB   ? FAULT_POWER_IN_JOB
                          : k == FAULT_ALL_RESTART ? FAULT_RESTART
                          : world_chance(w, 2, 3)  ? FAULT_POWER
                                                   : FAULT_KILL;
    for (uint32_t i = 0; i < n; i++) {
        strike_host(w, w->hosts[(from + i) % w->faults.targets_n], one);
    }
}

void faults_strike(struct world *w)
{
    struct faults *f = &w->faults;
    if (w->phase != PHASE_STORM) {
        return;
    }
    if (f->is_paused) {
        world_later(w, faults_up_to(w, 1000), (struct sched_event){.kind = SCHED_FAULT});
        return;
    }
    unsigned sum = 0;
    for (int k = 0; k < FAULTS; k++) {
        sum += f->weight[k];
    }
    if (sum == 0) {
        return;
    }
    unsigned x = (unsigned)world_below(w, sum);
    int k = 0;
    while (x >= f->weight[k]) {
        x -= f->weight[k++];
    }
    w->fig.faults[k]++;
    report_line(&w->report, "fault: %s", names[k]);
    if (k >= FAULT_AWAY) {
        w->opt.scenario->strike(w, (enum fault_kind)k);
    } else if (fault_is_of_net((enum fault_kind)k)) {
        fault_net_strike(w, (enum fault_kind)k);
    } else if (k == FAULT_CHAIN) {
        begin_chain(w);
    } else if (k == FAULT_SYNCS) {
        slow_syncs(w);
    } else if (k == FAULT_HICCUP) {
        hiccup(w);
    } else if (k == FAULT_MANY_DOWN || k == FAULT_MANY_IN_JOB || k == FAULT_ALL_RESTART) {
        strike_many(w, (enum fault_kind)k);
    } else {
        strike_host(w, any_host(w), (enum fault_kind)k);
    }
    int64_t rest_ns = faults_are_mild(w) ? f->hiccup_ns + RECOVERY_S * SIM_S : 0;
    world_later(w, rest_ns + world_delay(w, f->mean_gap_ns),
                (struct sched_event){.kind = SCHED_FAULT});
}

void faults_end(struct world *w, enum fault_kind k, uint32_t at)
{
    if (fault_is_of_net(k)) {
        fault_net_end(w, k, at);
        return;
    }
    struct host *h = w->hosts[at];
    switch (k) {
    case FAULT_FULL:
        crashdisk_set_capacity(h->disk, UINT64_MAX);
        h->full_end_ns = h->full_now ? w->now_ns : h->full_end_ns;
        h->full_now = false;
        break;
    case FAULT_SLOW:
        h->job_delay_ns = 500 * 1000;
        break;
    case FAULT_ERRORS:
        crashdisk_set_errors(h->disk, 0);
        break;
    case FAULT_CHAIN:
        if (faults_are_on(w)) {
            report_line(&w->report, "host %u: its links stall", at);
            fault_net_stall(w, at, faults_up_to(w, 2000));
        }
        break;
    default:
        break;
    }
}

void faults_heal(struct world *w)
{
    w->faults.healed_ns = w->now_ns;
    for (uint32_t i = 0; i < w->faults.targets_n; i++) {
        struct host *h = w->hosts[i];
        if (!crashdisk_is_down(h->disk)) {
            crashdisk_crash_after(h->disk, 0);
        }
        faults_end(w, FAULT_FULL, i);
        faults_end(w, FAULT_SLOW, i);
        faults_end(w, FAULT_ERRORS, i);
    }
    fault_net_heal(w);
}
