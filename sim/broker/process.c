// SPDX-License-Identifier: Apache-2.0
//
// reeve-broker as the program of a host. It starts and ends as in broker/main/main.c, and its
// replicas are checked after every event.
#include "broker/group/kgroup.h"
#include "broker/server/parts.h"
#include "broker/txn/ktxn.h"
#include "broker/zk/source_internal.h"
#include "sim/broker/cluster.h"

enum { DROP_ROUNDS_MAX = 1000 };

// After a start that fails the process ends and is started again, as a service manager does it.
static enum err start(struct host *h)
{
    struct broker *b = cluster_broker(h);
    h->process = b;
    b->run = (struct kprogram){.env = &h->env, .set = &b->settings, .host_name = "unused"};
    b->started = false;
    host_use_threads(h, (uint32_t)b->settings.threads);
    struct truth *truth = &h->w->cluster->truth;
    broker_meet_mishaps(b);
    truth->born[b->id] = 0;
    session_init(&b->session, h);
    enum err e = kprogram_open(&b->run);
    if (!b->run.was_clean) {
        truth_on_crash(truth, b->id, false);
    }
    b->started = e == ERR_OK && kprogram_join(&b->run) == ERR_OK;
    b->has_run_since_copy |= b->started;
    if (b->started && h->stopping) { // the signal came during the start
        host_post(h, (struct inbox_item){.kind = INBOX_STOP});
    }
    h->stopping |= !b->started;
    h->stop_since_ns = h->w->now_ns; // a start waits for the service, and only then sees a signal
    return ERR_OK;
}

static void check_cores(const struct broker *b)
{
    const struct kbroker *core = b->run.broker;
    size_t at = 0;
    for (const struct ktopic *t; (t = ktopics_next(&core->meta.topics, &at));) {
        for (int32_t i = 0; i < t->replicas_n; i++) {
            kpart_check(&t->replicas[i]->core);
        }
    }
    kgroup_check(core->coordinators.groups.core);
    ktxn_check(core->coordinators.txns.core);
    if (b->run.kzk->controller) {
        kctl_check(b->run.kzk->controller);
    }
}

static void check(struct broker *b)
{
    if (!b->host->dropping) {
        struct truth *truth = &b->host->w->cluster->truth;
        truth->born[b->id] = b->run.kzk->born;
        truth_check_broker(truth, b->id, b->run.broker);
    }
}

static void step(struct host *h, const struct env_event *ev)
{
    struct broker *b = h->process;
    if (session_on_event(&b->session, ev)) {
        return;
    }
    if (b->run.broker && !plant_drops_event(b, ev)) {
        kbroker_step(b->run.broker, ev);
        check(b);
    } else if (ev->type == ENV_JOB_DONE) {
        struct kcluster_update *n = kcluster_update_of(ev->job);
        kcluster_update_free(&n);
    }
}

static void turn(struct host *h)
{
    struct broker *b = h->process;
    if (b->run.broker) {
        kbroker_turn(b->run.broker);
        check_cores(b);
        plant_in_broker(b);
        check(b);
        broker_delay_proposal(b);
    }
    session_run(&b->session);
}

static bool has_stopped(const struct broker *b, bool *failed)
{
    *failed = false;
    return !b->started || kbroker_stopped(b->run.broker, failed);
}

static void end(struct broker *b, bool clean)
{
    if (b->run.env) {
        truth_on_exit(&b->host->w->cluster->truth, b->id);
        b->started = false;
        (void)!kprogram_end(&b->run, clean);
        b->run.env = NULL;
    }
}

static bool exits(struct host *h, bool *failed)
{
    struct broker *b = h->process;
    if (!has_stopped(b, failed)) {
        return false;
    }
    end(b, b->started ? !*failed : b->run.was_clean);
    return true;
}

// A broker frees its memory only by stopping. So one that is killed stops, and nothing of that
// reaches the disk or the network. This also tests that it can stop in every state.
static void drop(struct host *h, bool power)
{
    struct broker *b = h->process;
    struct env_event ev = host_event(h, ENV_STOP);
    bool failed;
    b->lost_power |= power;
    step(h, &ev);
    step(h, &ev); // the others need not take over
    ev.type = ENV_CLOSED;
    for (ev.conn = 0; ev.conn < CONNS_MAX; ev.conn++) {
        if (h->conns[ev.conn].link != LINK_NONE) {
            step(h, &ev);
        }
    }
    for (int round = 0; !has_stopped(b, &failed); round++) {
        must(round < DROP_ROUNDS_MAX);
        turn(h);
        host_finish_jobs(h);
    }
    end(b, false);
    host_finish_jobs(h);
}

const struct program broker_program = {start, step, turn, exits, drop, true};
