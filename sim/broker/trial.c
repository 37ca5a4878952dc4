// SPDX-License-Identifier: Apache-2.0
//
// The checks of a run in which one failure at a time hits a healthy cluster. Sessions and the lag
// of followers outlast the deadlines, so only the heartbeats can meet them.
#include <inttypes.h>

#include "broker/cluster/zk/source_internal.h"
#include "broker/server/parts.h"
#include "sim/broker/user.h"

enum {
    SLACK_MS = 1000, // for the cluster's writes, the users' pauses, and the time between two looks
    SETTLE_MS = 1000,
    LONG_MS = 20000,       // a session or a lag that must play no part
    LOST_WRITES_MS = 3000, // until a controller finds that it is mute
    SHORT_SESSION_MS = 6000
};

enum fault_kind trial_kind_of(const struct options *o)
{
    static const enum fault_kind of_plant[PLANTS_COUNT] = {[PLANT_NO_HEARTBEATS] = FAULT_FROZEN,
                                                           [PLANT_LONE_LEADER] = FAULT_ISOLATED,
                                                           [PLANT_NO_MINIMUM] = FAULT_SUSPICION,
                                                           [PLANT_NO_STAY] = FAULT_CUT_OFF};
    for (enum fault_kind k = FAULT_KILLED; fault_is_failure(k); k++) {
        if (o->faults == fault_bit(k) || of_plant[o->plant] == k) {
            return o->brokers == 1 ? FAULTS : k;
        }
    }
    return FAULTS;
}

void trial_draw_settings(struct cluster *c)
{
    struct world *w = c->w;
    enum fault_kind k = c->trial.kind;
    c->suspicion_ms = (k == FAULT_SUSPICION ? 300 : 600) + (int32_t)world_below(w, 600);
    c->mixes_suspicions = k == FAULT_SUSPICION && world_chance(w, 1, 2);
    c->session_ms = k == FAULT_CUT_OFF ? SHORT_SESSION_MS : LONG_MS;
    // An isolated leader is tempted to shrink its ISRs while its witnesses are late.
    c->lag_ms = k == FAULT_ISOLATED && c->brokers_n > 2 ? 2 * c->suspicion_ms : LONG_MS;
    c->away_ns = 0;
}

// The time for which a partition may be unable to commit.
static int64_t deadline_ms(const struct cluster *c)
{
    int64_t t = c->suspicion_ms;
    switch (c->trial.kind) {
    case FAULT_KILLED:
    case FAULT_CUT_OFF:
        return 0;
    case FAULT_HANGING:
        return 4 * t;
    case FAULT_BAD_LINK:
        return 5 * t / 2;
    default:
        return 7 * t / 4;
    }
}

// The same for a cluster without a working controller.
static int64_t controller_deadline_ms(const struct cluster *c)
{
    int64_t t = c->suspicion_ms;
    return c->trial.kind == FAULT_MUTE      ? LOST_WRITES_MS + 2 * t
           : c->trial.kind == FAULT_CUT_OFF ? 3 * t
                                            : deadline_ms(c);
}

// ---- strikes

static bool is_settled(const struct cluster *c)
{
    bool deposes_deaf = false;
    for (int32_t i = 0; i < c->brokers_n; i++) {
        const struct kcluster_update *all = c->brokers[i].run.broker->meta.brokers;
        for (int32_t k = 0; k < all->brokers_n; k++) {
            const struct kcluster_health *h = &all->brokers[k].health;
            if (h->verdict || h->is_deaf || h->missed_by_n) {
                return false;
            }
        }
        deposes_deaf |= i != c->truth.controller && !c->brokers[i].run.kzk->is_patient;
    }
    return deposes_deaf || (c->trial.kind != FAULT_MUTE && c->trial.kind != FAULT_CUT_OFF);
}

static int64_t draw_length_ns(struct cluster *c, const struct failure *f)
{
    int64_t ms =
        deadline_ms(c) > controller_deadline_ms(c) ? deadline_ms(c) : controller_deadline_ms(c);
    if (f->kind == FAULT_SUSPICION) {
        ms = 3 * c->suspicion_ms - SLACK_MS / 2;
    } else if (f->kind == FAULT_CUT_OFF) {
        ms = 3 * c->session_ms / 2;
    } else if (f->has_late_witnesses) {
        ms = 8 * c->suspicion_ms;
    }
    return (ms + SLACK_MS) * SIM_MS + faults_up_to(c->w, 1500);
}

void trial_strike(struct cluster *c)
{
    struct trial *t = &c->trial;
    int64_t now_ns = c->w->now_ns;
    struct failure f = failure_draw(c, t->kind);
    f.has_late_witnesses &= c->brokers_n > 2;
    f.begin_ns = now_ns;
    f.end_ns = now_ns + draw_length_ns(c, &f);
    if (!t->healthy_ns || now_ns - t->healthy_ns < SETTLE_MS * SIM_MS ||
        f.end_ns > c->stage_ns + c->w->opt.storm_s * SIM_S) {
        c->w->fig.faults[t->kind]--;
        return;
    }
    t->failure = f;
    t->healthy_ns = 0;
    for (int32_t i = 0; i < PARTITIONS_MAX; i++) {
        t->progress[i] = (struct progress){.ns = now_ns};
    }
    failure_inflict(c, &f);
}

static bool is_failing(const struct cluster *c)
{
    return c->w->now_ns < c->trial.failure.end_ns;
}

// ---- deadlines

// Whether the victim itself cannot take part in replication. Of two brokers that do not reach each
// other, neither is at fault.
static bool is_victim_lost(const struct cluster *c)
{
    enum fault_kind k = c->trial.kind;
    return k == FAULT_KILLED || k == FAULT_FROZEN || k == FAULT_HANGING ||
           (k == FAULT_ISOLATED && c->brokers_n > 2);
}

// The replica that a partition must do without; 0: none.
static unsigned useless_replica(const struct cluster *c, const struct partition *p)
{
    const struct failure *f = &c->trial.failure;
    unsigned victim = 1U << f->victim->id, ends = victim | 1U << f->other->id;
    if (is_victim_lost(c) || f->kind == FAULT_CUT_OFF) {
        return f->kind == FAULT_CUT_OFF ? 0 : victim;
    }
    return p->leader >= 0 && ends & 1U << p->leader ? ends & ~(1U << p->leader) : 0;
}

static bool is_late(const struct cluster *c, int64_t since_ns, int64_t deadline)
{
    return c->w->now_ns - since_ns > (deadline + SLACK_MS) * SIM_MS;
}

// A disk cannot be found to hang before something is appended.
static bool is_hidden(const struct failure *f)
{
    return f->kind == FAULT_HANGING && TAILQ_EMPTY(&f->victim->run.broker->store.appends);
}

static void check_progress(struct cluster *c, const struct partition *p, struct progress *last)
{
    const struct failure *f = &c->trial.failure;
    unsigned useless = useless_replica(c, p);
    const struct kreplica *is = p->leader < 0 ? NULL : p->replicas[p->leader].open;
    bool commits = is && truth_leads(p, p->leader) && kpart_has_enough(&is->core) &&
                   !(is_victim_lost(c) && p->in_sync & useless) &&
                   (is->core.high_watermark >= last->end || is->core.log.end < last->end);
    if (commits || is_hidden(f) || __builtin_popcount(p->assigned & ~useless) < c->min_insync) {
        *last = (struct progress){c->w->now_ns, commits ? is->core.log.end : 0};
    } else if (is_late(c, last->ns, deadline_ms(c))) {
        report_fail(&c->w->report, "with %s at broker %d, %s has not committed for %" PRId64 " ms",
                    fault_name(f->kind), f->victim->id, p->name,
                    (c->w->now_ns - last->ns) / SIM_MS);
    }
}

static void check_controller(struct cluster *c)
{
    const struct failure *f = &c->trial.failure;
    bool must_go = (is_victim_lost(c) && f->kind != FAULT_HANGING) || f->kind == FAULT_MUTE ||
                   f->kind == FAULT_CUT_OFF;
    if (must_go && c->truth.controller == f->victim->id &&
        is_late(c, f->begin_ns, controller_deadline_ms(c))) {
        report_fail(&c->w->report, "with %s, broker %d is still the controller",
                    fault_name(f->kind), f->victim->id);
    }
}

// A broker remembers each one that has been a suspect, for however short a time.
static void check_nobody_is_suspected(struct cluster *c)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        const struct broker *b = &c->brokers[i];
        if (b->started && b->run.kzk->backoffs_n) {
            report_fail(&c->w->report, "%s makes broker %d a suspect", fault_name(c->trial.kind),
                        b->run.kzk->backoffs->id);
        }
    }
}

void trial_look(struct cluster *c)
{
    struct trial *t = &c->trial;
    const struct failure *f = &t->failure;
    struct buf why = {0};
    bool is_healthy = !is_failing(c) && cluster_is_healthy(c, &why) && is_settled(c);
    buf_fini(&why);
    t->healthy_ns = !is_healthy ? 0 : t->healthy_ns ? t->healthy_ns : c->w->now_ns;
    if (!is_victim_lost(c) && t->kind != FAULT_MUTE && t->kind != FAULT_SUSPICION) {
        check_nobody_is_suspected(c);
    }
    if (!is_failing(c) || f->kind == FAULT_SUSPICION || f->has_late_witnesses) {
        return;
    }
    check_controller(c);
    const struct topic *steady = truth_topic(&c->truth, topic_names[STEADY]);
    for (int32_t i = 0; i < steady->partitions_n && f->kind != FAULT_MUTE; i++) {
        check_progress(c, &steady->partitions[i], &t->progress[i]);
    }
}

// ---- decisions

void trial_on_state(struct cluster *c, const struct partition *p, int32_t epoch, int32_t leader,
                    unsigned in_sync)
{
    const struct failure *f = &c->trial.failure;
    struct report *report = &c->w->report;
    if (!f->victim || c->stage != STAGE_STORM || !p->in_sync ||
        (epoch == p->epoch && in_sync == p->in_sync) ||
        (leader >= 0 && p->eligible & 1U << leader)) {
        return;
    }
    bool shrinks = p->in_sync & ~in_sync;
    // A restart is a reason of its own, and so is the short lag that an isolated leader has.
    bool is_by_suspicion = f->kind == FAULT_ISOLATED ? epoch != p->epoch
                                                     : f->kind == FAULT_SUSPICION ||
                                                           (is_failing(c) && f->kind != FAULT_MUTE);
    // A partition that is created meanwhile begins without that broker, which joins it later.
    if (f->kind == FAULT_CUT_OFF && (epoch != p->epoch || shrinks)) {
        report_fail(report, "%s changes, because broker %d is cut off from the service", p->name,
                    f->victim->id);
    } else if (is_by_suspicion && (leader < 0 || !(p->in_sync & 1U << leader))) {
        report_fail(report, "a suspicion leaves %s without a leader from its ISR", p->name);
    } else if (is_by_suspicion && shrinks && __builtin_popcount(in_sync) < c->min_insync) {
        report_fail(report, "a suspicion takes the ISR of %s below min.insync.replicas", p->name);
    } else if (f->kind == FAULT_ISOLATED && c->brokers_n > 2 && is_failing(c) && shrinks &&
               in_sync == 1U << f->victim->id) {
        report_fail(report, "broker %d reaches nobody, and makes itself the ISR of %s",
                    f->victim->id, p->name);
    }
}

void trial_end(struct cluster *c)
{
    if (!c->trial.failure.victim) {
        report_fail(&c->w->report, "the storm was too short for %s, or the cluster never healthy",
                    fault_name(c->trial.kind));
    }
}
