// SPDX-License-Identifier: Apache-2.0
//
// Drills: what happens to whole clusters in operation. A drill leaves nodes down for as long as it
// likes. Within the promise it takes only disks whose records are on other disks, too. The ledger
// and operator.h judge it.
#include "broker/base/generation.h"
#include "broker/server/parts.h"
#include "sim/broker/image.h"
#include "sim/broker/operator.h"
#include "sim/broker/pair.h"
#include "sim/broker/quorum_truth.h"

enum { NODES_MAX = 5 + BROKERS_MAX + CONTROLLERS_MAX };

// Takes any host out of a set.
static struct host *draw(struct world *w, unsigned *hosts)
{
    unsigned rest = *hosts;
    for (uint64_t n = world_below(w, (uint64_t)__builtin_popcount(rest)); n > 0; n--) {
        rest &= rest - 1;
    }
    *hosts &= ~(1U << __builtin_ctz(rest));
    return w->hosts[__builtin_ctz(rest)];
}

static unsigned one_of(struct world *w, unsigned hosts)
{
    return 1U << draw(w, &hosts)->index;
}

static unsigned some_of(struct world *w, unsigned hosts)
{
    unsigned one = one_of(w, hosts);
    uint64_t how_many = world_below(w, 4);
    return how_many >= 2   ? one
           : how_many == 1 ? hosts
                           : one | (hosts & (unsigned)rng_next(&w->rng));
}

static void leave_gap(struct operator_state *o)
{
    int64_t session_ms = o->cluster->session_ms;
    const int64_t most_ms[] = {50, 1000, session_ms, 4 * session_ms};
    operator_pause(o, faults_up_to(o->w, most_ms[world_below(o->w, 4)]));
}

// ---- faults

static void crash(struct operator_state *o, unsigned hosts, unsigned unpowered)
{
    o->started &= ~hosts;
    o->crashed |= hosts;
    o->behind |= o->cluster->caches ? hosts & unpowered : 0;
    for (unsigned rest = hosts; rest;) {
        struct host *h = draw(o->w, &rest);
        if (unpowered & 1U << h->index) {
            cluster_cut_power(h);
        } else {
            host_down(h, false);
        }
        if (world_chance(o->w, 1, 2)) { // the machine runs, and refuses connections
            crashdisk_up(h->disk);
        }
    }
}

// Mostly at the same moment. Otherwise the last nodes may take records that the first ones lack.
static void crash_all(struct operator_state *o)
{
    struct world *w = o->w;
    unsigned unpowered = world_chance(w, 2, 3) ? o->nodes : (unsigned)rng_next(&w->rng);
    if (world_chance(w, 1, 2)) {
        o->cluster->has_load = true;
        operator_pause(o, SIM_S + faults_up_to(w, 500));
    }
    while (o->started & o->brokers && world_chance(w, 1, 4)) {
        crash(o, one_of(w, o->started & o->brokers), unpowered);
        o->behind |= o->nodes & ~o->started;
        leave_gap(o);
        (void)shell_write(&o->shell, STEADY, -1);
    }
    crash(o, o->started, unpowered);
    o->cluster->has_load &= world_chance(w, 1, 2);
}

static void end_all(struct operator_state *o)
{
    if (world_chance(o->w, 1, 2)) {
        crash_all(o);
    } else {
        operator_stop(o, o->nodes);
    }
}

static void take_images(struct operator_state *o, unsigned hosts, enum volume v, struct buf *images)
{
    while (hosts) {
        const struct host *h = draw(o->w, &hosts);
        image_take(&images[h->index], h, v);
    }
}

// Frees the images. NULL: the volumes are empty.
static void put_images(struct operator_state *o, unsigned hosts, enum volume v, struct buf *images)
{
    while (hosts) {
        struct host *h = draw(o->w, &hosts);
        struct buf *image = images ? &images[h->index] : &(struct buf){0};
        o->cluster->has_lost_files = true;
        report_line(&o->w->report, "host %u gets %s for its %s", h->index,
                    images ? "an image" : "an empty disk",
                    v == VOLUME_RECORDS ? "records" : "metadata");
        image_put(image, h, v);
        buf_fini(image);
    }
}

static bool is_reckless(const struct operator_state *o)
{
    return o->cluster->ledger.risk == LEDGER_RISK_ALL;
}

static bool can_spare(const struct operator_state *o, unsigned hosts)
{
    return is_reckless(o) ||
           (__builtin_popcount(hosts) < o->least_replicas &&
            ledger_can_spare(&o->cluster->ledger, hosts >> o->cluster->first_broker));
}

// Those of the hosts that may lose their records while all nodes are down. Kafka's controllers
// compare no logs, so they may elect any of them.
static unsigned plan_damage(struct operator_state *o, unsigned hosts)
{
    while (hosts && !is_reckless(o) && (o->w->kafka || !can_spare(o, hosts))) {
        (void)draw(o->w, &hosts);
    }
    return hosts;
}

static void replace_records(struct operator_state *o, unsigned hosts, struct buf *images)
{
    ledger_before_fault(&o->cluster->ledger);
    put_images(o, hosts, VOLUME_RECORDS, images);
    ledger_after_fault(&o->cluster->ledger);
    o->replaced |= hosts;
    while (images && hosts) {
        cluster_broker(o->w->hosts[__builtin_ctz(hosts)])->has_image = true;
        hosts &= hosts - 1;
    }
}

// In any order and with any gaps. Clients may use the cluster before all are back.
static void bring_back(struct operator_state *o, unsigned hosts)
{
    while (hosts) {
        operator_start(o, 1U << draw(o->w, &hosts)->index);
        leave_gap(o);
        if (hosts && world_chance(o->w, 1, 4)) {
            (void)operator_use(o, world_chance(o->w, 1, 2));
        }
    }
}

// ---- the drills

static void total_crash(struct operator_state *o)
{
    crash_all(o);
    while (world_chance(o->w, 1, 4)) { // the recovery is interrupted
        bring_back(o, some_of(o->w, o->nodes));
        o->behind = o->nodes;
        crash_all(o);
    }
    if (world_chance(o->w, 2, 3)) { // those that have lost records are last, or first
        bring_back(o, world_chance(o->w, 2, 3) ? o->nodes & ~(o->behind & o->brokers)
                                               : o->behind | (o->nodes & ~o->brokers));
    }
    bring_back(o, o->nodes & ~o->started);
}

static void lost_node(struct operator_state *o)
{
    unsigned lost = one_of(o->w, o->brokers);
    crash_all(o);
    bring_back(o, o->nodes & ~lost);
    (void)operator_use(o, true);
    if (world_chance(o->w, 1, 2)) {
        replace_records(o, plan_damage(o, lost), NULL);
    }
}

static void node_down(struct operator_state *o)
{
    unsigned one = one_of(o->w, o->brokers);
    if (world_chance(o->w, 1, 2)) {
        operator_stop(o, one);
    } else {
        crash(o, one, world_chance(o->w, 1, 2) ? one : 0);
    }
    leave_gap(o);
    (void)operator_use(o, false);
}

static void moved_nodes(struct operator_state *o)
{
    unsigned moved = some_of(o->w, o->brokers);
    crash(o, world_chance(o->w, 1, 4) ? moved : o->nodes, 0);
    while (moved) {
        struct broker *b = cluster_broker(draw(o->w, &moved));
        b->port += 100;
        broker_read_settings(o->cluster, b);
    }
    bring_back(o, o->nodes & ~o->started);
}

// The cluster goes on, so that an image becomes old.
static void go_on(struct operator_state *o)
{
    if (world_chance(o->w, 1, 2)) {
        operator_stop(o, some_of(o->w, o->brokers));
        operator_audit(o);
    }
    operator_prepare(o);
}

static void old_brokers(struct operator_state *o)
{
    struct buf images[NODES_MAX] = {0};
    unsigned old = some_of(o->w, o->brokers);
    take_images(o, old, VOLUME_RECORDS, images);
    go_on(o);
    end_all(o);
    // A broker need not notice an old image, and only min.insync.replicas protects from that.
    while (!is_reckless(o) && __builtin_popcount(old) >= o->cluster->ledger.min_insync) {
        (void)draw(o->w, &old);
    }
    replace_records(o, plan_damage(o, old), images);
    for (size_t i = 0; i < NODES_MAX; i++) {
        buf_fini(&images[i]);
    }
    bring_back(o, o->nodes);
}

static void old_metadata(struct operator_state *o)
{
    struct buf images[NODES_MAX] = {0};
    take_images(o, o->voters, VOLUME_METADATA, images);
    go_on(o);
    end_all(o);
    put_images(o, o->voters, VOLUME_METADATA, images);
    for (unsigned rest = o->voters; o->cluster->quorum_truth && rest;) {
        quorum_truth_on_loss(o->cluster->quorum_truth, draw(o->w, &rest));
    }
    for (int32_t id = 0; id < o->cluster->brokers_n; id++) {
        o->cluster->brokers[id].host->may_fail = true;
    }
    o->has_old_metadata = true;
    o->behind = o->nodes;
    bring_back(o, o->nodes);
}

// The host stands for two machines. This exchanges one's files for those of the other.
static void swap_machines(struct host *h, bool has_vote, struct buf other[2])
{
    struct broker *b = cluster_broker(h);
    for (enum volume v = VOLUME_RECORDS; v <= (has_vote ? VOLUME_METADATA : VOLUME_RECORDS); v++) {
        struct buf present = {0};
        image_take(&present, h, v);
        image_put(&other[v], h, v);
        buf_fini(&other[v]);
        other[v] = present;
    }
    b->is_replaced = !b->is_replaced;
    if (has_vote) {
        h->quorum_truth->nodes[h->index].is_replaced = b->is_replaced;
    }
}

// A node gets a new machine. The old one boots again while that is down.
static void old_machine_returns(struct operator_state *o)
{
    struct buf other[2] = {0};
    unsigned one = one_of(o->w, o->brokers);
    struct host *h = o->w->hosts[__builtin_ctz(one)];
    bool has_vote = o->voters & one && quorum_truth_allows_loss(h->quorum_truth, h);
    crash(o, one, 0);
    if (!can_spare(o, one)) {
        return;
    }
    image_take(&other[VOLUME_RECORDS], h, VOLUME_RECORDS);
    image_take(&other[VOLUME_METADATA], h, VOLUME_METADATA);
    replace_records(o, one, NULL);
    if (has_vote) {
        put_images(o, one, VOLUME_METADATA, NULL);
        quorum_truth_on_loss(h->quorum_truth, h);
    }
    operator_audit(o);
    operator_stop(o, one);
    swap_machines(h, has_vote, other);
    operator_start(o, one);
    o->started &= ~one;
    operator_pause(o, 20 * SIM_S);
    if (host_runs(h) || !strstr(h->errors, KGENERATION_ACCEPT_FILE)) {
        report_fail(&o->w->report, "the old machine of host %u names no way on", h->index);
    }
    operator_stop(o, one);
    swap_machines(h, has_vote, other);
    buf_fini(&other[VOLUME_RECORDS]);
    buf_fini(&other[VOLUME_METADATA]);
}

static void empty_disks(struct operator_state *o)
{
    if (world_chance(o->w, 1, 3)) {
        old_machine_returns(o);
        return;
    }
    end_all(o);
    replace_records(o, plan_damage(o, some_of(o->w, o->brokers)), NULL);
    bring_back(o, o->nodes);
}

// All brokers start before their disks are mounted. She mends that node by node.
static void unmounted_disks(struct operator_state *o)
{
    struct buf disks[NODES_MAX] = {0};
    if (o->least_replicas == 1 && !is_reckless(o)) {
        return; // a single replica begins anew, and the mount would hide the only copy
    }
    end_all(o);
    for (unsigned rest = o->brokers; rest;) {
        struct host *h = draw(o->w, &rest);
        broker_lose_unsynced(cluster_broker(h));
    }
    take_images(o, o->brokers, VOLUME_RECORDS, disks);
    put_images(o, o->brokers, VOLUME_RECORDS, NULL);
    o->replaced = o->brokers;
    operator_start(o, o->nodes);
    leave_gap(o);
    if (o->least_replicas > 1 && !o->cluster->truth.unclean && world_chance(o->w, 1, 2) &&
        operator_use(o, false)) {
        report_fail(&o->w->report, "brokers without their disks serve the topics as empty");
    }
    for (unsigned rest = o->brokers; rest;) {
        unsigned one = 1U << draw(o->w, &rest)->index;
        operator_stop(o, one);
        replace_records(o, one, disks); // the mount hides what was written meanwhile
        operator_start(o, one);
        leave_gap(o);
    }
    o->replaced = 0;
}

// The scratch topic may be too new for the backup, or have left the store.
static bool is_backed_up(const char *topic)
{
    return strcmp(topic, topic_names[STEADY]) == 0 || strcmp(topic, topic_names[KEYED]) == 0;
}

// After a crash of all brokers, they first watch whether a copy of the cluster uses the prefix.
static bool watches_prefix(const struct cluster *c)
{
    bool does = false;
    for (int32_t id = 0; id < c->brokers_n; id++) {
        const struct kbroker *b = c->brokers[id].run.broker;
        does |= b && b->remote.owner.state == KOWNER_SETTLING;
    }
    return does;
}

// All disks are lost under load, and new nodes get the topics from the store.
static void lost_cluster(struct operator_state *o)
{
    struct cluster *c = o->cluster;
    struct world *w = o->w;
    int64_t lag_ns = c->tiers.backup_ms * SIM_MS + SIM_S;
    for (int s = 0; s < 60 && watches_prefix(c); s++) {
        operator_pause(o, SIM_S);
    }
    c->has_load = true;
    operator_pause(o, lag_ns + faults_up_to(w, 5000));
    c->has_load = false;
    crash(o, o->nodes, o->nodes);
    int64_t until_ns = w->now_ns - lag_ns;
    for (uint32_t i = 0; o->nodes & 1U << i; i++) {
        bool is_server = !w->quorum_truth && i < c->first_broker; // it keeps its myid
        crashdisk_lose(w->hosts[i]->disk, is_server ? "/data/version-2" : "/");
        if (is_server) {
            crashdisk_lose(w->hosts[i]->disk, "/log");
            crashdisk_place(w->hosts[i]->disk, "/data/initialize", SLICE_LIT(""));
        } else if (w->quorum_truth && i < w->conf.voters) {
            quorum_truth_on_loss(w->quorum_truth, w->hosts[i]);
        }
    }
    c->has_lost_files = true;
    o->point = backups_choose(c, is_backed_up, until_ns);
    o->deleted_to = 0; // the point may have that topic
    operator_start(o, o->nodes);
    operator_restore(o);
}

// ---- a run

// The model of Kafka's controllers keeps its metadata on no disk.
static bool is_possible(const struct options *o, enum fault_kind k)
{
    return k == FAULT_RESTORE ? o->beyond && o->tiered && !o->kraft && !o->linked
                              : k != FAULT_OLD_TREE || !o->kraft;
}

enum fault_kind drill_kind_of(const struct options *o)
{
    static const enum fault_kind of_plant[PLANTS_COUNT] = {
        [PLANT_NO_RESCUE] = FAULT_TOTAL_CRASH,  [PLANT_NO_ROLL_CALL] = FAULT_LOST_NODE,
        [PLANT_HELD_ADDRESS] = FAULT_MOVED,     [PLANT_NO_CLEANUP] = FAULT_NODE_DOWN,
        [PLANT_NO_MEMBERS] = FAULT_NODE_DOWN,   [PLANT_NO_STAMPS] = FAULT_OLD_TREE,
        [PLANT_BLANK_LEADER] = FAULT_UNMOUNTED, [PLANT_NO_ADVICE] = FAULT_UNMOUNTED,
        [PLANT_OLD_BACKUP] = FAULT_RESTORE};
    if (o->faults == fault_bit(FAULT_ROT) && !o->linked) {
        return FAULT_ROT;
    }
    for (enum fault_kind k = FAULT_TOTAL_CRASH; k < FAULTS; k++) {
        if ((o->faults == fault_bit(k) || of_plant[o->plant] == k) && is_possible(o, k)) {
            return k;
        }
    }
    return FAULTS;
}

bool drill_may_restore(const struct cluster *c)
{
    const struct options *o = &c->w->opt;
    return c->has_storm ? is_possible(o, FAULT_RESTORE) && o->seed % 3 == 0
                        : drill_kind_of(o) == FAULT_RESTORE;
}

static enum fault_kind draw_drill(struct cluster *c)
{
    struct world *w = c->w;
    enum fault_kind k;
    if (drill_may_restore(c) && c->tiers.is_steady_tiered && c->tiers.backup_ms >= 0) {
        return FAULT_RESTORE;
    }
    do {
        k = (enum fault_kind)(FAULT_TOTAL_CRASH +
                              world_below(w, FAULT_RESTORE - FAULT_TOTAL_CRASH));
    } while (!is_possible(&w->opt, k));
    return k;
}

static void go_through(struct operator_state *o, enum fault_kind k)
{
    static void (*const drills[FAULTS])(struct operator_state *o) = {
        [FAULT_TOTAL_CRASH] = total_crash, [FAULT_LOST_NODE] = lost_node,
        [FAULT_NODE_DOWN] = node_down,     [FAULT_MOVED] = moved_nodes,
        [FAULT_OLD_BROKERS] = old_brokers, [FAULT_OLD_TREE] = old_metadata,
        [FAULT_EMPTY] = empty_disks,       [FAULT_UNMOUNTED] = unmounted_disks,
        [FAULT_RESTORE] = lost_cluster,    [FAULT_ROT] = drill_rot};
    struct world *w = o->w;
    operator_prepare(o);
    if (world_chance(w, 2, 3)) { // otherwise the first group may begin during the drill
        (void)operator_use(o, false);
        operator_run_applications(o);
        go_on(o);
    }
    report_line(&w->report, "drill: %s", fault_name(k));
    w->fig.faults[k]++;
    drills[k](o);
    operator_audit(o);
    (void)operator_use(o, false);
}

// The drill hits one of two linked clusters. Both are audited before and after it.
void drill_run(struct cluster *c)
{
    struct world *w = c->w;
    struct operator_state operators[2];
    const size_t n = c->pair ? 2 : 1;
    enum fault_kind k = drill_kind_of(&w->opt);
    for (size_t i = 0; i < n; i++) {
        operator_init(&operators[i], i ? c->pair->second : c);
        if (c->pair) {
            reversal_before_audit(operators[i].cluster);
        }
        if (c->has_storm) {
            operator_audit(&operators[i]);
        }
    }
    if (w->opt.healing) {
        operator_prepare(operators);
        drill_healing(operators);
        operator_audit(operators);
    } else if (k == FAULTS && w->opt.faults == UINT64_MAX && !w->opt.plant) {
        k = draw_drill(c);
    }
    if (k != FAULTS) {
        go_through(&operators[world_below(w, n)], k);
    }
    for (size_t i = 0; i < n; i++) {
        if (k != FAULTS) {
            operator_audit(&operators[i]);
        }
        if (k != FAULTS && !w->kafka && !c->pair && world_chance(w, 1, 3)) {
            operator_undelete(&operators[i]);
        }
        operators[i].cluster->shell = NULL;
    }
}
