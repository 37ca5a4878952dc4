// SPDX-License-Identifier: Apache-2.0
#include "sim/quorum/run.h"

#include "base/mem.h"

enum { LOOK_MS = 100, PATIENCE_S = 30, DOWN_S = 10 };

static const char *const layout_names[LAYOUTS] = {"named voters", "bootstrap servers",
                                                  "initial controllers", "a standalone founder"};

static void look_later(struct world *w)
{
    w->quorum_run->look_ns = w->now_ns + LOOK_MS * SIM_MS;
    world_later(w, LOOK_MS * SIM_MS, (struct sched_event){.kind = SCHED_PHASE});
}

static void add_node(struct quorum_run *r, int32_t id)
{
    struct world *w = r->w;
    struct sim_node *n = &r->nodes[w->hosts_n];
    bool is_first = w->hosts_n < r->first_n;
    *n = (struct sim_node){.run = r,
                           .id = id,
                           .port = PORT_CONTROLLER,
                           .is_controller = w->hosts_n < r->controllers_n,
                           .is_formatted = r->is_mixed ? is_first && world_chance(w, 1, 2)
                                                       : r->layout != LAYOUT_BOOTSTRAP};
    n->host = world_add_host(w, &writer_program);
    ksettings_init(&n->settings);
    crashdisk_set_lying(n->host->disk, w->opt.plant == PLANT_UNSYNCED_VOTER);
    if (world_chance(w, 1, 3)) {
        n->host->boot++; // it starts later than the others
        host_boot_later(n->host, faults_up_to(w, 3000));
    }
}

static void begin(struct world *w)
{
    static const int32_t ids[][SIM_NODES_MAX] = {
        {1, 2, 3, 4, 5, 6, 7}, {6, 5, 4, 3, 2, 1, 0}, {0, 256, INT32_MAX, 512, 1024, 255, 3000}};
    static const uint32_t sizes[] = {1, 3, 3, 3, 3, 3, 5};
    struct quorum_run *r = w->quorum_run = mem_zalloc(sizeof(*r));
    r->w = w;
    w->quorum_truth = quorum_truth_new(w);
    r->layout = (enum layout)world_below(w, LAYOUTS);
    r->first_n = sizes[world_below(w, sizeof(sizes) / sizeof(*sizes))];
    r->first_n = w->opt.servers ? (uint32_t)w->opt.servers : r->first_n;
    r->controllers_n = r->first_n + (world_chance(w, 1, 2) ? 0 : r->first_n < 5 ? 2 : 1);
    r->first_n = r->layout == LAYOUT_STANDALONE ? 1 : r->first_n;
    r->nodes_n = r->controllers_n + (uint32_t)world_below(w, 2);
    r->auto_join = world_chance(w, r->layout == LAYOUT_STANDALONE ? 3 : 1, 4);
    r->is_mixed = r->layout == LAYOUT_VOTERS && world_chance(w, 1, 2);
    r->are_combined = world_chance(w, 1, 2);
    r->timeout_ms = world_chance(w, 1, 4) ? 1000 : 2000;
    report_line(&w->report, "%s: %u first voters, %u controllers, %u nodes%s",
                layout_names[r->layout], r->first_n, r->controllers_n, r->nodes_n,
                r->auto_join ? ", auto join" : "");
    const int32_t *id = ids[world_below(w, sizeof(ids) / sizeof(*ids))];
    while (w->hosts_n < r->nodes_n) {
        add_node(r, id[w->hosts_n]);
    }
    operator_draw_faults(r);
    // Half of the storms begin during the founding.
    world_later(w, faults_up_to(w, world_chance(w, 1, 2) ? 300 : 5000),
                (struct sched_event){.kind = SCHED_FAULT});
    look_later(w);
}

static void end(struct world *w)
{
    struct quorum_run *r = w->quorum_run;
    for (uint32_t i = 0; i < r->nodes_n; i++) {
        ksettings_fini(&r->nodes[i].settings);
    }
    quorum_truth_free(&w->quorum_truth);
    mem_free(r->entries);
    mem_free(r);
}

// ---- phases

static bool node_is_healthy(const struct sim_node *n, struct buf *why)
{
    const struct quorum_run *r = n->run;
    const struct quorum_truth *l = r->w->quorum_truth;
    uint32_t i = n->host->index;
    if (n->is_controller && !l->nodes[i].serves) {
        buf_fmt(why, "the controller on host %u does not serve", i);
    } else if (n->success_ns < r->phase_ns) {
        buf_fmt(why, "the writer on host %u makes no progress", i);
    } else if (n->is_controller && !r->has_changed_voters && (r->auto_join || i < r->first_n) &&
               !kvoters_have(&l->voters, n->id)) {
        buf_fmt(why, "host %u has not become a voter", i);
    }
    return why->n == 0;
}

// A change of the voters is unfinished again if only a wiped node had stored its commit. An
// election then needs a majority of the former voters, which they may not have without that node.
static bool lacks_former_voters(const struct quorum_run *r)
{
    struct kvoters known = {0}, blank = {0};
    for (const struct sim_node *n = r->nodes; n < r->nodes + r->controllers_n; n++) {
        const struct kquorum *q = n->loop.quorum;
        if (n->is_retired) {
            continue;
        }
        if (!q || !kquorum_node(q)) {
            return false;
        }
        known = q->member.voters.version > known.version ? q->member.voters : known;
        if (q->member.view.is_blank) {
            kvoters_add(&blank, n->id);
        }
    }
    size_t lost = 0;
    for (size_t i = 0; i < known.n; i++) {
        lost += kvoters_have(&blank, known.ids[i]);
    }
    return known.version < r->w->quorum_truth->voters.version && lost && 2 * lost >= known.n;
}

static bool is_healthy(const struct quorum_run *r, struct buf *why)
{
    if (r->may_stay_down ? excuse(r->w, EXCUSE_LOST_MAJORITY)
                         : lacks_former_voters(r) && excuse(r->w, EXCUSE_UNFINISHED_VOTERS)) {
        return r->w->now_ns - r->phase_ns > DOWN_S * SIM_S;
    }
    for (uint32_t i = 0; i < r->nodes_n; i++) {
        if (!r->nodes[i].is_retired && !node_is_healthy(&r->nodes[i], why)) {
            return false;
        }
    }
    if (r->wanted.n) {
        buf_fmt(why, "the voters have not changed");
    }
    return why->n == 0;
}

static bool are_down(const struct quorum_run *r, struct buf *why)
{
    for (uint32_t i = 0; i < r->nodes_n && !why->n; i++) {
        if (host_runs(r->nodes[i].host)) {
            buf_fmt(why, "host %u has not stopped", i);
        }
    }
    return why->n == 0;
}

static void next_phase(struct quorum_run *r)
{
    static const char *const names[] = {"storm", "calm", "", "stop", "again", "over"};
    struct world *w = r->w;
    w->phase = w->phase == PHASE_CALM ? PHASE_STOP : w->phase + 1;
    r->phase_ns = w->now_ns;
    report_line(&w->report, "phase: %s", names[w->phase]);
    if (w->phase == PHASE_CALM) {
        r->watched = NULL;
        w->fig.losses += r->may_stay_down;
        faults_heal(w);
    }
    for (uint32_t i = 0; i < r->nodes_n; i++) {
        struct host *h = r->nodes[i].host;
        if (w->phase == PHASE_STOP) {
            h->boot += !host_runs(h); // it may have been about to start
            host_stop(h);
        } else if (w->phase == PHASE_AGAIN && !r->nodes[i].is_retired) {
            crashdisk_down(h->disk, true);
            host_boot_later(h, faults_up_to(w, 1000));
        }
    }
}

static void look(struct world *w)
{
    struct quorum_run *r = w->quorum_run;
    struct buf why = {0};
    operator_look(r);
    if (w->now_ns < r->look_ns) { // the operator has asked for this look
        return;
    }
    if (w->phase == PHASE_STORM  ? w->now_ns >= w->opt.storm_s * SIM_S
        : w->phase == PHASE_STOP ? are_down(r, &why)
                                 : is_healthy(r, &why)) {
        next_phase(r);
    } else if (why.n && w->now_ns - r->phase_ns > PATIENCE_S * SIM_S) {
        report_fail(&w->report, "after %d s without faults, %.*s", PATIENCE_S, SLICE_ARG(why));
    }
    buf_fini(&why);
    look_later(w);
}

static size_t send(struct world *w, uint32_t link, enum side s, struct buf *b)
{
    return net_send(w, link, s, buf_slice(b));
}

const struct scenario quorum_scenario = {
    .begin = begin, .end = end, .on_phase = look, .send = send, .strike = operator_strike};
