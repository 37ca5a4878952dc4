// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/cluster.h"

#include "base/mem.h"
#include "sim/broker/pair.h"
#include "sim/broker/quorum_truth.h"
#include "sim/broker/sites.h"
#include "sim/kafka/controllers.h"
#include "sim/store.h"

enum {
    LOOK_MS = 250,
    // For a stage to reach its goal. A broker gives up a silent connection after 30 s, and a
    // transaction may meet two of them in a row.
    PATIENCE_S = 100,
    AWAY_PATIENCE_S = 30, // between two successes of a user while the service is away
    OUTAGE_S = 25,
    CALM_SYNC_MS = 8,
    OUTAGE_PATIENCE_S = 15
};

static const char *const stage_names[] = {"begin", "storm", "calm", "outage", "away",
                                          "back",  "drain", "stop", "again",  "drill"};

struct host *cluster_add_host(struct cluster *c, const struct program *program)
{
    struct host *h = world_add_host(c->w, program);
    h->cluster = c;
    return h;
}

struct broker *cluster_broker(const struct host *h)
{
    struct cluster *c = h->cluster;
    return h->index < c->first_broker ? &c->controllers[h->index]
                                      : &c->brokers[h->index - c->first_broker];
}

static void look_later(struct world *w)
{
    world_later(w, LOOK_MS * SIM_MS, (struct sched_event){.kind = SCHED_PHASE});
}

// No random number decides about process.roles, so that the other seeds keep their histories.
static void add_service(struct cluster *c)
{
    struct world *w = c->w;
    bool by_seed = (w->opt.seed % 7 == 2 || w->opt.seed % 7 == 4) && !w->opt.plant;
    by_seed = c->has_storm ? by_seed : w->opt.seed % 7 > 1;
    uint32_t n = world_chance(w, 1, 2) ? 1 : 3;
    c->has_roles = w->opt.roles < 0 ? by_seed : w->opt.roles;
    if (!c->has_roles) {
        hostconf_draw(w, w->opt.servers ? (uint32_t)w->opt.servers : n, 0);
        while (w->hosts_n < w->conf.voters) {
            hostconf_make(world_add_host(w, &server_program));
        }
        return;
    }
    // A trial's failure must not hit the service, too.
    bool is_combined = (w->opt.production || world_chance(w, 3, 4)) && c->trial.kind == FAULTS;
    bool is_small = is_combined ? w->opt.brokers == 1 || w->opt.brokers == 2 : n == 1;
    c->quorum_truth = w->quorum_truth = quorum_truth_new(w);
    w->conf.voters = is_small ? 1 : CONTROLLERS_MAX;
    c->names_voters = world_chance(w, 1, 2);
    for (uint32_t i = 0; !is_combined && i < w->conf.voters; i++) {
        c->controllers[i] = (struct broker){.host = world_add_host(w, &broker_program),
                                            .id = BROKERS_MAX + (int32_t)i};
    }
}

static struct cluster *new_cluster(struct world *w)
{
    struct cluster *c = mem_zalloc(sizeof(*c));
    c->w = c->truth.w = w;
    c->truth.cluster = c;
    c->stage = w->opt.commands ? STAGE_DRILL : STAGE_BEGIN;
    c->has_storm = drill_kind_of(&w->opt) == FAULTS;
    c->trial.kind = w->opt.kraft || w->opt.linked ? FAULTS : trial_kind_of(&w->opt);
    return c;
}

static void add_brokers(struct cluster *c)
{
    struct ledger *l = &c->ledger;
    *l = (struct ledger){.w = c->w,
                         .site = c == c->w->cluster ? 'A' : 'B',
                         .min_insync = c->min_insync,
                         .risk = cluster_risk(c),
                         .owner = c,
                         .walk_store = copies_walk};
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct broker *b = &c->brokers[i];
        *b = (struct broker){.host = cluster_add_host(c, &broker_program), .id = i};
        b->host->store = c->tiers.store;
        broker_draw_settings(c, b);
        ledger_add_disk(l, b->host->disk);
        int32_t own = (int32_t)b->settings.topic.min_insync_replicas;
        l->min_insync = own < l->min_insync ? own : l->min_insync;
    }
}

static void add_users(struct cluster *c, const struct role *const *roles, size_t n)
{
    for (; c->users_n < n; c->users_n++) {
        c->users[c->users_n] = user_new(c, roles[c->users_n]);
    }
}

static void add_second(struct cluster *first)
{
    static const struct role *const roles[] = {
        &linker_role,     &admin_role,      &plain_producer_role,     &producer_role,
        &transactor_role, &transactor_role, &committed_consumer_role, &member_role};
    struct world *w = first->w;
    struct cluster *c = new_cluster(w);
    pair_init(mem_alloc(sizeof(struct pair)), first, c);
    c->has_roles = true;
    c->quorum_truth = quorum_truth_new(w);
    c->first_host = c->first_broker = w->hosts_n;
    c->voters = CONTROLLERS_MAX;
    c->brokers_n = CONTROLLERS_MAX;
    tiers_begin(c);
    cluster_draw_settings(c);
    add_brokers(c);
    cluster_draw_faults(c);
    size_t n = w->opt.commands ? 0 : sizeof(roles) / sizeof(const struct role *);
    add_users(first, roles, n);
    add_users(c, roles, n);
}

static void begin(struct world *w)
{
    static const struct role *const roles[USERS_MAX] = {
        &admin_role,      &plain_producer_role, &producer_role, &transactor_role,
        &transactor_role, &transactor_role,     &consumer_role, &committed_consumer_role,
        &member_role,     &member_role,         &owner_role,    &owner_role,
        &owner_role,      &sharer_role,         &sharer_role,   &steward_role,
        &historian_role};
    static const struct role *const drill_roles[] = {&plain_producer_role, &producer_role,
                                                     &transactor_role, &member_role};
    struct cluster *c = w->cluster = new_cluster(w);
    if (!w->opt.kraft) {
        add_service(c);
    }
    c->first_broker = w->opt.kraft ? KAFKA_VOTERS : w->hosts_n;
    c->brokers_n = w->opt.brokers ? w->opt.brokers : 3 + (int32_t)world_below(w, BROKERS_MAX - 2);
    c->away_ns = world_chance(w, 1, 4) ? (120 + (int64_t)world_below(w, 120)) * SIM_S : 0;
    // Without hosts of its own, the service would take brokers with it.
    c->away_ns = c->first_broker && !w->opt.linked ? c->away_ns : 0;
    tiers_begin(c);
    cluster_draw_settings(c);
    if (w->opt.kraft) {
        cluster_add_kafka(c);
    }
    c->voters = w->conf.voters;
    for (uint32_t i = 0; c->has_roles && i < c->first_broker; i++) {
        broker_draw_settings(c, &c->controllers[i]);
    }
    add_brokers(c);
    if (w->opt.linked) {
        add_second(c);
    } else {
        cluster_draw_faults(c);
        add_users(c, c->has_storm ? roles : drill_roles,
                  c->has_storm ? (size_t)USERS_MAX - !w->opt.tiered
                               : sizeof(drill_roles) / sizeof(const struct role *));
    }
    look_later(w);
}

static void free_broker(struct broker *b)
{
    ksettings_fini(&b->settings);
    buf_fini(&b->drawn);
    buf_fini(&b->copy);
    arena_fini(&b->format_mem);
}

static void free_cluster(struct cluster *c)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        free_broker(&c->brokers[i]);
    }
    for (uint32_t i = 0; c->has_roles && i < c->first_broker - c->first_host; i++) {
        free_broker(&c->controllers[i]);
    }
    quorum_truth_free(&c->quorum_truth);
    for (size_t i = 0; i < c->users_n; i++) {
        user_free(&c->users[i]);
    }
    ledger_entries_fini(&c->ledger);
    store_free(&c->tiers.store);
    copies_fini(&c->tiers);
    queue_fini(&c->queue);
    truth_fini(&c->truth);
    mem_free(c);
}

static void end(struct world *w)
{
    struct pair *pair = w->cluster->pair;
    controllers_free(&w->kafka);
    free_cluster(w->cluster);
    if (pair) {
        free_cluster(pair->second);
        mem_free(pair);
    }
}

// ---- stages ----------------------------------------------------------------------------------

static void enter(struct cluster *c, enum stage stage)
{
    report_line(&c->w->report, "stage: %s", stage_names[stage]);
    c->stage = stage;
    c->stage_ns = c->w->now_ns;
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct host *h = c->brokers[i].host;
        h->shows_usual_sync = stage == STAGE_STORM;
        // A much slower disk stays out of the ISRs, so it is a fault that ends with the storm.
        if (stage == STAGE_CALM && h->usual_sync_ns > CALM_SYNC_MS * SIM_MS) {
            h->usual_sync_ns = CALM_SYNC_MS * SIM_MS;
        }
    }
}

// Linked clusters have several storms, which are shorter.
int64_t cluster_storm_end_ns(const struct cluster *c)
{
    return c->stage_ns + c->w->opt.storm_s * SIM_S / (c->pair ? 2 : 1);
}

bool cluster_only_reads(const struct cluster *c)
{
    return c->stage >= STAGE_DRAIN && c->stage != STAGE_DRILL;
}

static bool users_got_on(const struct cluster *c, int64_t since_ns, struct buf *why)
{
    for (size_t i = 0; i < c->users_n; i++) {
        const struct user *u = c->users[i];
        bool is_excused =
            c->stage == STAGE_OUTAGE && (user_may_need_store(u) || u->behind_ns > since_ns);
        if (user_works(u) && !user_is_affected(u) && !is_excused && u->success_ns < since_ns) {
            buf_fmt(why, "%s makes no progress (%s)", u->name, u->trouble);
            return false;
        }
    }
    return true;
}

static bool brokers_are_down(const struct cluster *c, struct buf *why)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (host_runs(c->brokers[i].host)) {
            buf_fmt(why, "broker %d has not stopped", i);
            return false;
        }
    }
    return true;
}

static bool is_reached(const struct cluster *c, struct buf *why)
{
    struct world *w = c->w;
    int64_t for_ns = w->now_ns - c->stage_ns;
    switch (c->stage) {
    case STAGE_BEGIN: // some storms hit a cluster that is still forming
        return (w->opt.seed % 8 == 0 && c->has_storm && c->trial.kind == FAULTS) ||
               (cluster_is_healthy(c, why) && users_got_on(c, 1, why));
    case STAGE_STORM:
        return w->now_ns >= cluster_storm_end_ns(c);
    case STAGE_OUTAGE:
        if (for_ns > OUTAGE_PATIENCE_S * SIM_S &&
            !users_got_on(c, w->now_ns - OUTAGE_PATIENCE_S * SIM_S, why)) {
            report_fail(&w->report, "without the store %.*s", SLICE_ARG(*why));
        }
        return for_ns >= OUTAGE_S * SIM_S;
    case STAGE_AWAY:
        if (for_ns > AWAY_PATIENCE_S * SIM_S &&
            !users_got_on(c, w->now_ns - AWAY_PATIENCE_S * SIM_S, why)) {
            report_fail(&w->report, "without the coordination service %.*s", SLICE_ARG(*why));
        }
        return for_ns >= c->away_ns;
    case STAGE_CALM:
    case STAGE_BACK: {
        // Until then a session may still expire because of what has happened before.
        // If another storm follows, that may as well happen there.
        int64_t settled_ns = c->stage_ns + (c->pair && c->pair->rounds_left ? 1 : 20) * SIM_S;
        return w->now_ns > settled_ns && cluster_is_healthy(c, why) &&
               users_got_on(c, settled_ns, why);
    }
    case STAGE_STOP:
        return brokers_are_down(c, why);
    default:
        return cluster_is_healthy(c, why) && cluster_is_at_rest(c, why) &&
               users_got_on(c, c->stage_ns, why);
    }
}

static enum stage stage_after(const struct cluster *c)
{
    enum stage next = c->has_storm ? c->stage + 1 : STAGE_DRILL;
    if (c->stage == STAGE_CALM && c->pair && c->pair->rounds_left) {
        return STAGE_STORM;
    }
    next = next == STAGE_OUTAGE && !c->tiers.has_outage ? STAGE_AWAY : next;
    return next == STAGE_AWAY && !c->away_ns ? STAGE_DRAIN : next;
}

static void next_stage(struct cluster *c)
{
    struct world *w = c->w;
    enter(c, stage_after(c));
    switch (c->stage) {
    case STAGE_STORM:
        w->phase = PHASE_STORM;
        if (c == w->cluster) {
            world_later(w, 0, (struct sched_event){.kind = SCHED_FAULT});
        }
        break;
    case STAGE_CALM:
        w->phase = PHASE_CALM;
        cluster_heal(c);
        if (c->trial.kind != FAULTS) {
            trial_end(c);
        }
        break;
    case STAGE_OUTAGE:
        store_trouble(c->tiers.store, world_chance(w, 1, 2) ? TROUBLE_DOWN : TROUBLE_HANGING,
                      OUTAGE_S * SIM_S);
        break;
    case STAGE_AWAY:
        cluster_stop_service(c, c->away_ns);
        break;
    case STAGE_STOP:
        w->phase = PHASE_STOP;
        for (int32_t i = 0; i < c->brokers_n; i++) {
            host_stop(c->brokers[i].host);
        }
        break;
    case STAGE_AGAIN:
        for (int32_t i = 0; i < c->brokers_n; i++) {
            crashdisk_down(c->brokers[i].host->disk, true);
            host_boot_later(c->brokers[i].host, faults_up_to(w, 1000));
        }
        break;
    case STAGE_DRILL: // a transactor has left its last transaction to time out
        for (size_t i = 0; i < c->users_n; i++) {
            c->users[i]->restarts |= c->users[i]->role == &transactor_role;
        }
        break;
    default:
        break;
    }
}

// Two linked clusters go through the stages together.
static bool advance(struct cluster *c, struct buf *why)
{
    struct pair *pair = c->pair;
    bool repeats = c->stage == STAGE_CALM && stage_after(c) == STAGE_STORM;
    if (!is_reached(c, why) ||
        (pair && (!is_reached(pair->second, why) || !pair_is_done(pair, why)))) {
        return false;
    }
    next_stage(c);
    if (pair) {
        next_stage(pair->second);
    }
    if (pair && repeats) {
        pair_next_round(pair);
    }
    if (c->stage == STAGE_DRILL) {
        c->w->phase = PHASE_STOP; // the operator decides which nodes start
        drill_run(c);
        c->w->phase = PHASE_OVER;
    }
    return true;
}

// An event may run inside the start of a broker, which would then wait for the whole run.
static void look_at_sites(struct world *w)
{
    for (uint32_t i = 0; i < w->hosts_n; i++) {
        if (w->hosts[i]->waits) {
            look_later(w);
            return;
        }
    }
    sites_run(w->cluster);
}

static void look(struct world *w)
{
    if (w->opt.commands) {
        look_at_sites(w);
        return;
    }
    struct cluster *c = w->cluster;
    struct buf why = {0};
    cluster_look_for_faults(c);
    cluster_check_full_disks(c);
    tiers_look(c);
    if (c->trial.kind != FAULTS && c->stage == STAGE_STORM) {
        trial_look(c);
    }
    if (c->pair) {
        cluster_look_for_faults(c->pair->second);
        tiers_look(c->pair->second);
        pair_look(c->pair);
    }
    if (!advance(c, &why) && why.n && w->now_ns - c->stage_ns > PATIENCE_S * SIM_S) {
        report_fail(&w->report, "after %d s of stage %s, %.*s", PATIENCE_S, stage_names[c->stage],
                    SLICE_ARG(why));
    }
    buf_fini(&why);
    look_later(w);
}

// ---- hosts -----------------------------------------------------------------------------------

static void follow(struct host *h)
{
    if (h->node) {
        truth_read_znodes(&h->cluster->truth, h->node);
    }
}

static size_t send(struct world *w, uint32_t link, enum side s, struct buf *b)
{
    return net_send(w, link, s, buf_slice(b));
}

const struct scenario cluster_scenario = {.begin = begin,
                                          .end = end,
                                          .on_phase = look,
                                          .on_boot = follow,
                                          .on_turn = follow,
                                          .send = send,
                                          .strike = cluster_strike};
