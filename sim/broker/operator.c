// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/operator.h"

#include <stdio.h>

#include "sim/broker/user.h"
#include "sim/store.h"

enum {
    RETRY_MS = 500,
    BOUND_S = 60,     // a broker gives up a silent connection after 30 s
    HESITATION_S = 20 // before she accepts that the cluster waits
};

void operator_init(struct operator_state *o, struct cluster *c)
{
    unsigned nodes = (1U << (c->first_broker + (uint32_t)c->brokers_n)) - 1;
    *o = (struct operator_state){.cluster = c,
                                 .w = c->w,
                                 .nodes = nodes,
                                 .brokers = nodes >> c->first_broker << c->first_broker,
                                 .voters = (1U << c->w->conf.voters) - 1,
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

// The replicas that each partition has at least, if these hosts do not count.
static int32_t replicas_without(const struct operator_state *o, unsigned hosts)
{
    return o->least_replicas - __builtin_popcount(hosts & o->brokers);
}

static bool do_enough_run(const struct operator_state *o)
{
    const struct cluster *c = o->cluster;
    bool does = 2 * __builtin_popcount(o->started & o->voters) > __builtin_popcount(o->voters);
    for (int32_t id = 0; id < c->brokers_n; id++) {
        does &=
            replicas_without(o, ~o->started) >= c->brokers[id].settings.topic.min_insync_replicas;
    }
    return does;
}

// A replica that has crashed cannot know that it is whole, so it takes a majority of those.
static bool may_wait(const struct operator_state *o)
{
    unsigned lacking = ~o->started | o->behind | o->replaced;
    if (!(o->brokers & ~o->started)) {
        return replicas_without(o, o->replaced) <= 0;
    }
    return replicas_without(o, lacking | o->crashed) <= 0 &&
           2 * replicas_without(o, lacking) <= o->least_replicas;
}

// Whether `status` has the command, and names a broker that is really missing.
static bool explains_wait(const struct operator_state *o, const struct status *s)
{
    unsigned named = 0;
    for (const char *at = s->summary; (at = strstr(at, "for broker"));) {
        at += strlen("for broker");
        for (const char *end = at + strspn(at, "s ,0123456789"); at < end; at++) {
            named |= *at >= '0' && *at <= '9' ? 1U << (*at - '0') : 0;
        }
    }
    return strstr(s->summary, "topic elect") && strstr(s->summary, "--unclean") &&
           (named << o->cluster->first_broker & (~o->started | o->replaced) ||
            replicas_without(o, o->replaced) <= 0);
}

// The list of segments in the store is a topic, so it loses records like any other. It then lacks a
// copy, or the deletion of one.
static bool explains_hole(const struct operator_state *o, const struct status *s)
{
    bool may_be_old = o->has_given_up || o->has_gone_back;
    return (o->has_given_up && strstr(s->summary, "no segment in " KTIER_TOPIC " has offset")) ||
           (may_be_old && strstr(s->summary, "there is no such object"));
}

// Repeats a job until it succeeds. False: she leaves the cluster waiting, or the run has failed.
static bool achieve(struct operator_state *o, bool (*job)(struct operator_state *o), bool insists)
{
    struct world *w = o->w;
    int64_t since_ns = w->now_ns;
    while (!w->report.failed && !job(o)) {
        operator_pause(o, RETRY_MS * SIM_MS);
        if (w->now_ns - since_ns < HESITATION_S * SIM_S) {
            continue;
        }
        struct status s = shell_status(&o->shell);
        if (explains_hole(o, &s)) {
            return false;
        }
        if (w->now_ns - since_ns > BOUND_S * SIM_S) {
            report_fail(&w->report, "after %d s with the nodes 0x%x of 0x%x%s, %s; status: %s",
                        BOUND_S, o->started, o->nodes, may_wait(o) ? "" : " and no reason to wait",
                        o->shell.error, s.summary);
        } else if (may_wait(o) && explains_wait(o, &s)) {
            if (!insists) {
                return false;
            }
            receipts_give_up(&o->cluster->receipts, o->started >> o->cluster->first_broker);
            o->has_given_up = true;
            (void)shell_elect_unclean(&o->shell);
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
    int16_t code = shell_delete(&o->shell, SCRATCH);
    bool is_gone = !code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION;
    o->deleted_to = is_gone ? o->cluster->truth.sent_n : o->deleted_to;
    return is_gone;
}

static bool write_topics(struct operator_state *o)
{
    return !shell_write(&o->shell, STEADY) && !shell_write(&o->shell, SCRATCH);
}

static bool read_topics(struct operator_state *o)
{
    size_t oldest;
    int16_t code = shell_read(&o->shell, SCRATCH, &oldest);
    if (oldest <= o->deleted_to) {
        report_fail(&o->w->report, "batch %zu of a deleted topic is served again", oldest);
    }
    return (!code || code == KERR_UNKNOWN_TOPIC_OR_PARTITION) &&
           !shell_read(&o->shell, STEADY, &oldest);
}

static bool start_group(struct operator_state *o)
{
    return !shell_start_group(&o->shell);
}

static bool see_complete(struct operator_state *o)
{
    struct status s = shell_status(&o->shell);
    o->least_replicas = s.is_complete ? s.least_replicas : o->least_replicas;
    snprintf(o->shell.error, sizeof(o->shell.error), "the cluster has not recovered");
    return s.is_complete;
}

static bool see_diverged(struct operator_state *o)
{
    for (int32_t i = 0; i < STEADY_PARTITIONS; i++) {
        if (o->unserved.only_in_store & 1U << i && shell_find_diverged(&o->shell, i)) {
            return false;
        }
    }
    return true;
}

static bool see_aside(struct operator_state *o)
{
    struct status s = shell_status(&o->shell);
    snprintf(o->shell.error, sizeof(o->shell.error), "nobody says that records are set aside");
    return strstr(s.summary, "aside");
}

static bool restore(struct operator_state *o)
{
    if (o->strikes > 0 && world_chance(o->w, 1, 10)) {
        o->strikes--;
        store_strike(o->w->store, faults_up_to(o->w, 3000));
    }
    return !shell_restore(&o->shell);
}

void operator_restore(struct operator_state *o)
{
    o->crashed = o->behind = o->replaced = 0;
    o->strikes = (int)world_below(o->w, 4);
    (void)achieve(o, restore, false);
}

void operator_prepare(struct operator_state *o)
{
    (void)(achieve(o, see_complete, false) && achieve(o, create_topics, false) &&
           achieve(o, write_topics, false) && achieve(o, see_complete, false));
}

bool operator_use(struct operator_state *o, bool insists)
{
    return do_enough_run(o) && achieve(o, read_topics, insists) &&
           achieve(o, start_group, insists) && achieve(o, delete_scratch, insists) &&
           achieve(o, create_topics, insists) && achieve(o, write_topics, insists);
}

// Whoever sets unclean.leader.election.enable has ordered the loss of records.
void operator_audit(struct operator_state *o)
{
    o->cluster->has_load = false;
    o->started = o->nodes;
    operator_pause(o, RETRY_MS * SIM_MS);
    if (achieve(o, see_complete, true) && achieve(o, read_topics, true) &&
        !o->cluster->truth.unclean) {
        o->unserved = receipts_check(&o->cluster->receipts);
        if (o->unserved.is_on_disk) {
            (void)achieve(o, see_aside, false);
        }
        if (o->unserved.only_in_store) {
            (void)achieve(o, see_diverged, false);
        }
    }
    o->crashed = o->behind = o->replaced = 0;
}
