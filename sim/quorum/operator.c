// SPDX-License-Identifier: Apache-2.0
//
// What happens to the nodes of a quorum, beside the faults of sim/fault.c: lost data, other voters
// and other addresses.
#include "sim/quorum/run.h"
#include "tree/tree.h"

enum { ASK_AGAIN_MS = 300 };

void operator_draw_faults(struct quorum_run *r)
{
    struct world *w = r->w;
    unsigned *weight = w->faults.weight;
    faults_init(w, w->hosts_n);
    weight[FAULT_ROT] = weight[FAULT_STALL] = weight[FAULT_HAND_OVER] = 0;
    for (int k = FAULT_WIPE; k <= FAULT_MOVE; k++) {
        bool is_on = k == FAULT_WIPE_MANY ? w->opt.seed % 4 == 0 : world_chance(w, 2, 3);
        bool only = w->opt.faults == fault_bit(k);
        weight[k] =
            only || (is_on && w->opt.faults & fault_bit(k)) ? 1 + (unsigned)world_below(w, 10) : 0;
    }
}

static void take_down(struct sim_node *n, bool power, int64_t for_ns)
{
    if (host_runs(n->host)) {
        host_down(n->host, power);
        host_boot_later(n->host, for_ns);
    }
}

// NULL: none serves.
static struct sim_node *leader_of(struct quorum_run *r)
{
    const struct quorum_truth *l = r->w->quorum_truth;
    return l->leader && l->nodes[l->leader->index].serves ? &r->nodes[l->leader->index] : NULL;
}

static struct sim_node *any_controller(struct quorum_run *r)
{
    struct sim_node *leader = leader_of(r);
    return leader && world_chance(r->w, 1, 3) ? leader
                                              : &r->nodes[world_below(r->w, r->controllers_n)];
}

// ---- lost data

static bool knows_no_epoch(const struct quorum_run *r)
{
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        const struct kquorum *q = r->nodes[i].loop.quorum;
        if (q ? kquorum_standing(q) == KSTANDING_MEMBER || q->member.node
              : r->nodes[i].host->boots) {
            return false;
        }
    }
    return true;
}

// While voters change, either set may need the node. Fewer than three voters can spare none.
static bool allows_loss(const struct sim_node *n)
{
    const struct quorum_run *r = n->run;
    bool have_data = true;
    for (uint32_t i = 0; i < r->controllers_n && (r->wanted.n || r->auto_join); i++) {
        have_data &=
            &r->nodes[i] == n || r->nodes[i].is_retired || r->w->quorum_truth->nodes[i].has_data;
    }
    bool is_needed = r->wanted.n < 3 && kvoters_have(&r->wanted, n->id);
    return (have_data && !is_needed && quorum_truth_allows_loss(r->w->quorum_truth, n->host)) ||
           knows_no_epoch(r);
}

// The node loses its whole disk, the quorum's directory, or only the server's files in it. A new
// disk is not formatted with --standalone again, which tells a node to found a cluster alone.
static void wipe(struct sim_node *n, int64_t for_ns)
{
    static const char *const prefixes[] = {"/", "/data/reeve-quorum/",
                                           "/data/reeve-quorum/version-2/"};
    struct quorum_run *r = n->run;
    struct world *w = r->w;
    bool is_alone = r->layout == LAYOUT_STANDALONE && n == r->nodes;
    uint64_t part = knows_no_epoch(r) ? 0 : world_below(w, 3);
    if (is_alone && !w->quorum_truth->zxid) {
        return;
    }
    part = is_alone && part == 1 && !n->is_used ? 0 : part;
    r->may_stay_down |= !allows_loss(n);
    take_down(n, true, for_ns);
    crashdisk_lose(n->host->disk, prefixes[part]);
    n->has_voted = n->is_removed = false;
    if (part == 0) {
        n->is_used = false;
        n->is_formatted &= !is_alone && (!*w->quorum_truth->founding_id || world_chance(w, 1, 2));
    }
    quorum_truth_on_loss(w->quorum_truth, n->host);
}

// Those that are left may be down meanwhile. Further controllers lose their data, too, if all first
// voters do, because those cannot know of them.
static void wipe_many(struct quorum_run *r)
{
    struct world *w = r->w;
    struct sim_node *kept = world_chance(w, 1, 5) ? NULL : &r->nodes[world_below(w, r->first_n)];
    const struct quorum_truth_node *is = kept ? &w->quorum_truth->nodes[kept->host->index] : NULL;
    if (kept && !is->has_data) {
        return;
    }
    if (kept && world_chance(w, 1, 2)) {
        take_down(kept, true, faults_up_to(w, 8000));
    }
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        if (&r->nodes[i] != kept) {
            wipe(&r->nodes[i], faults_up_to(w, 1500));
        }
    }
}

// One follower falls behind. Later another one is wiped, and operator_on_turn() interrupts its
// catch-up.
static void cut_catch_up(struct quorum_run *r)
{
    struct world *w = r->w;
    struct sim_node *n = &r->nodes[world_below(w, r->controllers_n)];
    if (n == leader_of(r) || r->watched || !allows_loss(n)) {
        return;
    }
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        struct sim_node *slow = &r->nodes[i];
        if (slow != n && slow != leader_of(r) && world_chance(w, 2, 3)) {
            slow->host->stuck_until_ns = w->now_ns + faults_up_to(w, 3000);
        }
    }
    r->watched = n;
    r->wipe_ns = w->now_ns + faults_up_to(w, 1000);
}

static void interrupt(struct quorum_run *r)
{
    struct world *w = r->w;
    struct sim_node *n = r->watched, *leader = leader_of(r);
    r->watched = NULL;
    report_line(&w->report, "the catch-up of host %u is interrupted", n->host->index);
    if (world_chance(w, 1, 4) && allows_loss(n)) {
        wipe(n, faults_up_to(w, 500));
        return;
    }
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        if (&r->nodes[i] == leader || world_chance(w, 1, 2)) {
            take_down(&r->nodes[i], true, faults_up_to(w, &r->nodes[i] == leader ? 6000 : 500));
        }
    }
}

// ---- voters

static void retire(struct sim_node *n)
{
    report_line(&n->run->w->report, "host %u is retired", n->host->index);
    n->is_retired = true;
    host_down(n->host, true);
    n->host->boot++; // it may have been about to start
}

// Adds a controller, removes one, or does both at once. Few runs go below three voters.
static void change_voters(struct quorum_run *r)
{
    struct world *w = r->w;
    struct kvoters to = w->quorum_truth->voters;
    struct sim_node *in = &r->nodes[world_below(w, r->controllers_n)], *out = any_controller(r);
    if (!to.n || r->wanted.n) {
        return;
    }
    for (uint32_t i = 0; i < r->controllers_n && kvoters_have(&to, in->id); i++) {
        in = &r->nodes[i];
    }
    if (in->is_retired) {
        in->is_retired = false;
        host_boot_later(in->host, faults_up_to(w, 500));
    }
    in->is_removed = false;
    size_t fewest = w->opt.seed % 5 == 1 && kvoters_have(&to, in->id) ? 1 : 3;
    kvoters_add(&to, in->id);
    if (to.n > fewest && out != in && world_chance(w, 2, 3)) {
        kvoters_remove(&to, out->id);
        r->leaving = world_chance(w, 1, 2) && !r->auto_join ? out : NULL;
    }
    r->wanted = to;
    r->has_changed_voters = true;
}

// The operator's request skips the probe of kvoters_change(), so that it also comes at bad moments.
// But no node acknowledges that probe without its data.
static bool may_pass_probe(const struct quorum_run *r)
{
    size_t with_data = 0;
    for (uint32_t i = 0; i < r->controllers_n; i++) {
        with_data +=
            kvoters_have(&r->wanted, r->nodes[i].id) && r->w->quorum_truth->nodes[i].has_data;
    }
    return with_data > r->wanted.n / 2;
}

static void ask_for_voters(struct sim_node *leader)
{
    struct quorum_run *r = leader->run;
    struct world *w = r->w;
    if (!kvoters_are_same(&r->wanted, &leader->loop.quorum->member.voters)) {
        if (w->now_ns >= r->ask_ns && may_pass_probe(r)) {
            enum zkerr e = ktree_change_voters(leader->loop.quorum, &r->wanted);
            report_line(&w->report, "host %u is asked for other voters: %d", leader->host->index,
                        e);
            r->ask_ns = w->now_ns + ASK_AGAIN_MS * SIM_MS;
            host_turn_soon(leader->host);
        }
        return;
    }
    for (struct sim_node *n = r->nodes; n < r->nodes + r->controllers_n; n++) {
        n->is_removed = n->has_voted && !r->auto_join && !kvoters_have(&r->wanted, n->id);
    }
    r->wanted.n = 0;
}

// ---- addresses

// The other nodes are not told, unless the only first voter moves. Then those that may know of no
// other node restart with a new file. So does a broker whose file has no right address left.
static void move(struct sim_node *n)
{
    struct quorum_run *r = n->run;
    n->port++;
    report_line(&r->w->report, "host %u gets port %d", n->host->index, n->port);
    take_down(n, false, faults_up_to(r->w, 1500));
    uint32_t from = r->layout == LAYOUT_STANDALONE ? r->controllers_n : 1;
    for (uint32_t i = from; r->first_n == 1 && n == r->nodes && i < r->nodes_n; i++) {
        take_down(&r->nodes[i], false, faults_up_to(r->w, 1500));
    }
    uint32_t first = (1U << r->first_n) - 1;
    for (struct sim_node *b = r->nodes + r->controllers_n; b < r->nodes + r->nodes_n; b++) {
        b->moved |= 1U << n->host->index;
        if ((b->moved & first) == first) {
            take_down(b, false, faults_up_to(r->w, 1500));
        }
    }
}

// ---- interface

void operator_on_turn(struct sim_node *n)
{
    struct quorum_run *r = n->run;
    struct world *w = r->w;
    const struct kquorum *q = n->loop.quorum;
    const struct kmember *m = &q->member;
    n->has_voted |= m->view.serving && kvoters_have(&m->voters, n->id) && !q->nodes.has_changed &&
                    !q->files.runs;
    if (n->is_removed && kvoters_have(&w->quorum_truth->voters, n->id)) {
        report_fail(&w->report, "host %u was removed, and is a voter again", n->host->index);
    }
    if (r->wanted.n && m->view.leading && m->view.epoch == w->quorum_truth->epoch) {
        ask_for_voters(n);
    }
    if (n == r->watched && !r->wipe_ns && kquorum_node(q) &&
        tree_zxid(node_tree(m->node)) + m->view.accepted_epoch > 0 && world_chance(w, 1, 6)) {
        r->interrupts = true;
        world_later(w, 0, (struct sched_event){.kind = SCHED_PHASE});
    }
}

void operator_look(struct quorum_run *r)
{
    struct world *w = r->w;
    if (r->watched && r->wipe_ns && w->now_ns >= r->wipe_ns) {
        r->wipe_ns = 0;
        r->watched = allows_loss(r->watched) ? r->watched : NULL;
        if (r->watched) {
            wipe(r->watched, faults_up_to(w, 200));
        }
    } else if (r->watched && r->interrupts) {
        interrupt(r);
    }
    r->interrupts = false;
    if (r->leaving && !r->wanted.n) {
        retire(r->leaving);
        r->leaving = NULL;
    }
}

void operator_strike(struct world *w, enum fault_kind k)
{
    struct quorum_run *r = w->quorum_run;
    struct sim_node *n = any_controller(r);
    if (k == FAULT_WIPE && allows_loss(n)) {
        wipe(n, faults_up_to(w, 3000));
    } else if (k == FAULT_CATCH_UP) {
        cut_catch_up(r);
    } else if (k == FAULT_WIPE_MANY && !r->may_stay_down) {
        wipe_many(r);
    } else if (k == FAULT_BLACKOUT) {
        for (uint32_t i = 0; i < r->nodes_n; i++) {
            take_down(&r->nodes[i], true, faults_up_to(w, 3000));
        }
    } else if (k == FAULT_LEADER && leader_of(r)) {
        take_down(leader_of(r), world_chance(w, 1, 2), faults_up_to(w, 8000));
    } else if (k == FAULT_VOTERS) {
        change_voters(r);
    } else if (k == FAULT_MOVE && r->layout != LAYOUT_VOTERS && w->quorum_truth->zxid) {
        move(n);
    }
}
