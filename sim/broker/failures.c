// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/user.h"

static struct broker *broker_after(struct cluster *c, const struct broker *b)
{
    uint64_t skipped = c->brokers_n > 1 ? world_below(c->w, (uint64_t)c->brokers_n - 1) : 0;
    return &c->brokers[(b->id + 1 + (int32_t)skipped) % c->brokers_n];
}

// The other broker is in an ISR if possible, so that its part in the failure matters.
static struct broker *draw_other(struct cluster *c, const struct broker *victim)
{
    const struct topic *t = truth_topic(&c->truth, topic_names[STEADY]);
    struct broker *b = broker_after(c, victim);
    for (int tries = 0; t && tries < 100 && !(t->partitions[0].in_sync & 1U << b->id); tries++) {
        b = broker_after(c, victim);
    }
    return b;
}

struct failure failure_draw(struct cluster *c, enum fault_kind k)
{
    struct failure f = {.kind = k,
                        .victim = &c->brokers[world_below(c->w, (uint64_t)c->brokers_n)]};
    if (c->truth.controller >= 0 && (k == FAULT_MUTE || world_chance(c->w, 1, 4))) {
        f.victim = &c->brokers[c->truth.controller];
    }
    f.other = draw_other(c, f.victim);
    f.has_late_witnesses = k == FAULT_ISOLATED && world_chance(c->w, 1, 2);
    return f;
}

// Blocks one direction or both.
static void cut_link(struct world *w, const struct host *a, const struct host *b, uint64_t ways)
{
    if (a != b && ways != 0) {
        net_block(w, a->index, b->index, true);
    }
    if (a != b && ways != 1) {
        net_block(w, b->index, a->index, true);
    }
}

static void isolate(struct cluster *c, const struct failure *f)
{
    uint64_t ways = world_below(c->w, 3);
    for (int32_t i = 0; i < c->brokers_n; i++) {
        struct broker *b = &c->brokers[i];
        cut_link(c->w, f->victim->host, b->host, ways);
        if (f->has_late_witnesses && b != f->victim) {
            host_pause(b->host, (f->end_ns - f->begin_ns) / 2, false);
        }
    }
}

// Several brokers are paused, each for about as long as the others wait.
static void pause_some(struct cluster *c, const struct failure *f)
{
    for (int32_t i = 0; i < c->brokers_n; i++) {
        if (&c->brokers[i] == f->victim || world_chance(c->w, 1, 3)) {
            int64_t most_ms = (f->end_ns - f->begin_ns) / SIM_MS;
            host_pause(c->brokers[i].host, faults_up_to(c->w, most_ms + 1),
                       world_chance(c->w, 1, 3));
        }
    }
}

static void cut_paths(struct cluster *c, const struct failure *f)
{
    struct world *w = c->w;
    if (f->kind == FAULT_ISOLATED) {
        isolate(c, f);
    } else if (f->kind == FAULT_BAD_LINK) {
        cut_link(w, f->victim->host, f->other->host, world_below(w, 3));
    } else {
        uint64_t ways = world_below(w, 3);
        for (uint32_t i = 0; i < c->voters; i++) {
            cut_link(w, f->victim->host, w->hosts[c->first_host + i], ways);
        }
    }
    faults_end_later(w, FAULT_SPLIT, ++w->faults.paths_gen, f->end_ns - f->begin_ns);
}

void failure_inflict(struct cluster *c, const struct failure *f)
{
    struct world *w = c->w;
    struct host *h = f->victim->host;
    int64_t for_ns = f->end_ns - f->begin_ns;
    report_line(&w->report, "broker %d: %s for %lld ms; the other one is %d", f->victim->id,
                fault_name(f->kind), (long long)(for_ns / SIM_MS), f->other->id);
    if (f->kind == FAULT_KILLED) {
        cluster_take_down(h, false, for_ns);
    } else if (f->kind == FAULT_FROZEN && world_chance(w, 1, 2)) {
        cluster_take_down(h, true, for_ns);
    } else if (f->kind == FAULT_FROZEN) {
        host_pause(h, for_ns, world_chance(w, 1, 3));
    } else if (f->kind == FAULT_HANGING) {
        h->stuck_until_ns = f->end_ns;
    } else if (f->kind == FAULT_MUTE) {
        f->victim->session.loses_writes_until_ns = f->end_ns;
        cluster_take_down(f->other->host, false, SIM_MS);
    } else if (f->kind == FAULT_SUSPICION) {
        pause_some(c, f);
    } else {
        cut_paths(c, f);
    }
}
