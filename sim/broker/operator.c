// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/operator.h"

#include <stdio.h>

#include "sim/broker/pair.h"
#include "sim/store.h"

enum {
    RETRY_MS = 500,
    BOUND_S = 60,     // a broker gives up a silent connection after 30 s
    HESITATION_S = 20 // before she accepts that the cluster waits
};

void operator_init(struct operator_state *o, struct cluster *c)
{
    unsigned nodes = (1U << (c->first_broker + (uint32_t)c->brokers_n)) - (1U << c->first_host);
    *o = (struct operator_state){.cluster = c,
                                 .w = c->w,
                                 .nodes = nodes,
                                 .brokers = nodes >> c->first_broker << c->first_broker,
                                 .voters = ((1U << c->voters) - 1) << c->first_host,
                                 .least_replicas = c->replicas,
                                 .started = nodes};
    shell_init(&o->shell, c);
}

// ---- nodes

// She does what the log of a broker advises that has refused to start.
static void read_log(struct operator_state *o, struct host *h)
{
    if (!strstr(h->errors, "accept-old-metadata")) {
        return;
    }
    if (!o->has_old_metadata) {
        report_fail(&o->w->report, "host %u takes the present metadata for old ones", h->index);
    }
    report_line(&o->w->report, "operator: host %u may accept the old metadata", h->index);
    crashdisk_place(h->disk, "/one/accept-old-metadata", SLICE_LIT(""));
}

void operator_start(struct operator_state *o, unsigned hosts)
{
    o->started |= hosts;
    for (uint32_t i = 0; i < o->w->hosts_n; i++) {
        struct host *h = o->w->hosts[i];
        if (hosts & 1U << i && !host_runs(h)) {
            read_log(o, h);
            h->boot++; // cancels a boot that is scheduled already
            host_boot_later(h, 0);
        }
    }
}

void operator_pause(struct operator_state *o, int64_t ns)
{
    int64_t until_ns = o->w->now_ns + ns;
    operator_start(o, o->started);
    host_wake(o->shell.host, ns); // there may be no other event
    while (o->w->now_ns < until_ns && world_step(o->w)) {
    }
}

void operator_stop(struct operator_state *o, unsigned hosts)
{
    for (uint32_t i = o->w->hosts_n; i-- > 0;) { // the controllers are last
        struct host *h = o->w->hosts[i];
        if (hosts & 1U << i) {
            o->started &= ~(1U << i);
            o->behind |= 1U << i;
            host_stop(h);
            while (host_runs(h) && world_step(o->w)) {
            }
            crashdisk_up(h->disk);
        }
    }
}

// ---- what she may expect

// The replicas that her job has at least, if these hosts do not count. A new topic may get any.
static int32_t replicas_without(const struct operator_state *o, unsigned hosts)
{
    int32_t least =
        o->focus ? BROKERS_MAX : o->least_replicas - __builtin_popcount(hosts & o->brokers);
    for (const struct placed *p = o->layout.v; o->focus && p < o->layout.v + o->layout.n; p++) {
        int32_t n = __builtin_popcount(p->replicas << o->cluster->first_broker & ~hosts);
        bool is_needed = p == o->focus || strcmp(p->topic, KTIER_TOPIC) == 0;
        least = is_needed && n < least ? n : least;
    }
    return least;
}

static bool do_enough_run(const struct operator_state *o)
{
    const struct cluster *c = o->cluster;
    bool does = 2 * __builtin_popcount(o->started & o->voters) > __builtin_popcount(o->voters);
    for (int32_t id = 0; id < c->brokers_n; id++) {
        does &=
            replicas_without(o, ~o->started) >= c->brokers[id].settings.topic.min_insync_replicas;
    }
    // A new mirror gets the minimum of its source, and keeps it when the link is reversed.
    const struct pair *pair = c->pair;
    if (pair && (c == pair->target || c == pair->second)) {
        const struct cluster *other = c == pair->target ? pair->source : pair->target;
        does &= replicas_without(o, ~o->started) >= other->min_insync;
    }
    return does;
}

// They may have had the only copies, and the controller cannot tell lost disks from unmounted ones.
static bool lacks_disks(const struct operator_state *o)
{
    return __builtin_popcount(o->replaced & o->brokers) >= o->cluster->ledger.min_insync;
}

// A replica that has crashed cannot know that it is whole, so it takes a majority of those.
static bool may_wait(const struct operator_state *o)
{
    unsigned lacking = ~o->started | o->behind | o->replaced;
    if (lacks_disks(o) && !o->w->kafka) {
        return true;
    }
    if (!(o->brokers & ~o->started)) {
        return replicas_without(o, o->replaced) <= 0;
    }
    return replicas_without(o, lacking | o->crashed) <= 0 &&
           2 * replicas_without(o, lacking) <= replicas_without(o, 0);
}

// Kafka's controller relies on no replica that has crashed. Within the promise, no partition waits
// while all nodes run, and fewer than min.insync.replicas lack their disks.
static enum excuse excuse_for_wait(const struct operator_state *o)
{
    if (o->started == o->nodes && !o->cluster->ledger.risk && o->replaced != o->brokers &&
        !lacks_disks(o)) {
        return EXCUSE_NONE;
    }
    unsigned doubted = ~o->started | o->behind | o->replaced | o->crashed;
    return may_wait(o)                                        ? EXCUSE_WAIT
           : o->w->kafka && replicas_without(o, doubted) <= 0 ? EXCUSE_KAFKA_WAIT
                                                              : EXCUSE_NONE;
}

// Whether `status` has the command, and names a broker that is really missing.
static bool explains_wait(const struct operator_state *o, const struct status *s)
{
    // Under Kafka's controllers a replica that a power cut has shortened declares itself offline.
    unsigned missing = ~o->started | o->replaced | (o->w->kafka ? o->crashed & o->behind : 0);
    unsigned named = 0;
    for (const char *at = s->summary; (at = strstr(at, "for broker"));) {
        at += strlen("for broker");
        for (const char *end = at + strspn(at, "s ,0123456789"); at < end; at++) {
            named |= *at >= '0' && *at <= '9' ? 1U << (*at - '0') : 0;
        }
    }
    return strstr(s->summary, "topic elect") && strstr(s->summary, "--unclean") &&
           (named << o->cluster->first_broker & missing || replicas_without(o, o->replaced) <= 0);
}

// The list of segments in the store is a topic, so it loses records like any other. It then lacks a
// copy, or the deletion of one.
static bool explains_hole(const struct operator_state *o, const struct status *s)
{
    return ledger_may_lose(&o->cluster->ledger, KTIER_TOPIC) &&
           (strstr(s->summary, "no segment in " KTIER_TOPIC " has offset") ||
            strstr(s->summary, "there is no such object"));
}

static void elect_unclean(struct operator_state *o)
{
    o->cluster->ledger.risk = LEDGER_RISK_ALL;
    if (shell_elect_unclean(&o->shell) != KERR_ELIGIBLE_LEADERS_NOT_AVAILABLE || !o->w->kafka) {
        return;
    }
    // The manual's next step under Kafka's controllers.
    struct status s = shell_status(&o->shell);
    for (int32_t i = 0; i < s.layout.n; i++) {
        if (!s.layout.v[i].has_leader) {
            (void)shell_set(&o->shell, s.layout.v[i].topic, "unclean.leader.election.enable",
                            "true");
        }
    }
}

bool operator_achieve(struct operator_state *o, bool (*job)(struct operator_state *o), bool insists)
{
    struct world *w = o->w;
    int64_t since_ns = w->now_ns;
    while (!w->report.failed && !job(o)) {
        operator_pause(o, RETRY_MS * SIM_MS);
        if (w->now_ns - since_ns < HESITATION_S * SIM_S) {
            continue;
        }
        struct status s = shell_status(&o->shell);
        if (explains_hole(o, &s) && excuse(w, EXCUSE_TIER_HOLE)) {
            return false;
        }
        if (w->now_ns - since_ns > BOUND_S * SIM_S) {
            report_fail(&w->report, "after %d s with the nodes 0x%x of 0x%x%s, %s; status: %s",
                        BOUND_S, o->started, o->nodes,
                        excuse_for_wait(o) ? "" : " and no reason to wait", o->shell.error,
                        s.summary);
        } else if (explains_wait(o, &s) && excuse(w, excuse_for_wait(o))) {
            if (insists && o->cluster->ledger.risk) {
                elect_unclean(o);
            } else if (insists && o->started == o->nodes && lacks_disks(o)) {
                (void)shell_elect_unclean(&o->shell); // a copy is left, so it must lose nothing
            } else {
                return false;
            }
        }
    }
    return !w->report.failed;
}

// ---- jobs

static bool create_topics(struct operator_state *o)
{
    bool exist = true;
    for (int topic = 0; topic < TOPICS && exist; topic++) {
        int16_t code = shell_create(&o->shell, topic);
        exist = !code || code == KERR_TOPIC_ALREADY_EXISTS;
        if (!exist && o->has_old_metadata && strstr(o->shell.error, "reeve kafka adopt")) {
            (void)shell_dismiss(&o->shell, SCRATCH); // she has deleted it herself
        }
    }
    return exist;
}

static bool delete_scratch(struct operator_state *o)
{
    if (o->cluster->pair && o->cluster == o->cluster->pair->target) {
        return true; // the link would create it again
    }
    int16_t code = shell_delete(&o->shell, SCRATCH);
    bool is_gone = !code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    o->deleted_to = is_gone ? o->cluster->truth.sent_n : o->deleted_to;
    return is_gone;
}

static bool write_topics(struct operator_state *o)
{
    for (int topic = 0; topic < TOPICS; topic++) {
        if (!mirrors_have(o->cluster, topic_names[topic]) && shell_write(&o->shell, topic, -1)) {
            return false;
        }
    }
    return true;
}

static bool use_partition(struct operator_state *o)
{
    const struct placed *p = o->focus;
    int topic = topic_named(slice_str(p->topic));
    size_t oldest;
    return !shell_read(&o->shell, topic, p->index, &oldest) &&
           (mirrors_have(o->cluster, p->topic) || !shell_write(&o->shell, topic, p->index));
}

static bool read_topics(struct operator_state *o)
{
    size_t oldest;
    int16_t code = shell_read(&o->shell, SCRATCH, -1, &oldest);
    if (oldest <= o->deleted_to) {
        report_fail(&o->w->report, "batch %zu of a deleted topic is served again", oldest);
    }
    return (!code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION) &&
           !shell_read(&o->shell, STEADY, -1, &oldest);
}

static bool start_group(struct operator_state *o)
{
    return !shell_start_group(&o->shell, STEADY, &o->group);
}

static bool see_complete(struct operator_state *o)
{
    struct status s = shell_status(&o->shell);
    o->least_replicas = s.is_complete ? s.least_replicas : o->least_replicas;
    o->layout = s.layout.n ? s.layout : o->layout;
    snprintf(o->shell.error, sizeof(o->shell.error), "the cluster has not recovered");
    return s.is_complete;
}

static bool see_applications(struct operator_state *o)
{
    for (size_t i = 0; i < o->cluster->users_n; i++) {
        const struct user *u = o->cluster->users[i];
        if (user_works(u) && !u->success_ns) {
            snprintf(o->shell.error, sizeof(o->shell.error), "%s makes no progress", u->name);
            return false;
        }
    }
    return true;
}

static bool restore(struct operator_state *o)
{
    if (o->strikes > 0 && world_chance(o->w, 1, 10)) {
        o->strikes--;
        store_strike(o->cluster->tiers.store, faults_up_to(o->w, 3000));
    }
    return !shell_restore(&o->shell, &o->point);
}

void operator_restore(struct operator_state *o)
{
    o->crashed = o->behind = o->replaced = 0;
    o->strikes = (int)world_below(o->w, 4);
    (void)operator_achieve(o, restore, false);
}

void operator_prepare(struct operator_state *o)
{
    (void)(operator_achieve(o, see_complete, false) && operator_achieve(o, create_topics, false) &&
           operator_achieve(o, write_topics, false) && operator_achieve(o, see_complete, false));
}

void operator_run_applications(struct operator_state *o)
{
    o->cluster->has_applications = o->cluster->has_load = true;
    if (!o->cluster->truth.has_losses) {
        (void)operator_achieve(o, see_applications, false);
    }
    o->cluster->has_load = false;
}

// The scratch topic may have moved since she has seen the layout.
static void use_partitions(struct operator_state *o, bool insists)
{
    for (o->focus = o->layout.v; o->focus < o->layout.v + o->layout.n; o->focus++) {
        int topic = topic_named(slice_str(o->focus->topic));
        if ((topic == STEADY || topic == KEYED) &&
            (do_enough_run(o) || !excuse(o->w, EXCUSE_TOO_FEW))) {
            (void)operator_achieve(o, use_partition, insists);
        }
    }
    o->focus = NULL;
}

bool operator_use(struct operator_state *o, bool insists)
{
    if (!do_enough_run(o)) {
        use_partitions(o, insists);
        return false;
    }
    return operator_achieve(o, read_topics, insists) && operator_achieve(o, start_group, insists) &&
           operator_achieve(o, delete_scratch, insists) &&
           operator_achieve(o, create_topics, insists) &&
           operator_achieve(o, write_topics, insists);
}

void operator_await_all(struct operator_state *o)
{
    o->started = o->nodes;
    operator_pause(o, RETRY_MS * SIM_MS);
    (void)operator_achieve(o, see_complete, true);
}
