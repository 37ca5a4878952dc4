// SPDX-License-Identifier: Apache-2.0
//
// The operator's audit. She reads each partition of each topic and the offsets of each group, and
// the ledger judges what she gets.
#include <stdio.h>

#include "sim/broker/operator.h"
#include "sim/broker/pair.h"

enum {
    TRANSACTION_S = 40, // twice the longest timeout
    REREAD_S = 3
};

// A mirror follows the start of its source, whose log may be longer.
static void add_scratch_expiry(struct cluster *c, int32_t index, struct ledger_expiry *x)
{
    const struct tiers *t = &c->tiers;
    if (index == 0 && c->truth.asked_start > x->below_offset) {
        x->below_offset = c->truth.asked_start;
    }
    if (!c->w->opt.tiered) {
        return;
    }
    if (c->truth.has_dropped || (c->pair && t->retention_bytes >= 0)) {
        x->below_offset = INT64_MAX;
    }
    int64_t before_ms = t->retention_ms < 0 ? 0 : gaps_latest_wall_ms(c) - t->retention_ms + 1;
    x->before_ms = before_ms > x->before_ms ? before_ms : x->before_ms;
    x->kept_bytes = t->retention_bytes < 0 ? 0 : t->retention_bytes;
}

// The share coordinator deletes the records before its snapshots.
static struct ledger_reading plan_reading(struct cluster *c, const struct placed *p)
{
    struct ledger_reading r = {.of = placed_in_ledger(p), .is_mirror = mirrors_have(c, p->topic)};
    if (strcmp(p->topic, SHARES_TOPIC) == 0) {
        r.expiry.is_pruned = true;
    } else if (strcmp(p->topic, topic_names[SCRATCH]) == 0) {
        add_scratch_expiry(c->pair ? c->pair->source : c, p->index, &r.expiry);
        add_scratch_expiry(c->pair ? c->pair->target : c, p->index, &r.expiry);
    }
    return r;
}

static bool read_partition(struct operator_state *o)
{
    return !shell_audit(&o->shell, o->reading);
}

static bool fetch_offsets(struct operator_state *o)
{
    return !shell_audit_offsets(&o->shell);
}

static bool see_diverged(struct operator_state *o)
{
    return !shell_find_diverged(&o->shell, o->reading->of);
}

static bool see_aside(struct operator_state *o)
{
    struct status s = shell_status(&o->shell);
    snprintf(o->shell.error, sizeof(o->shell.error), "nobody says that records are set aside");
    return strstr(s.summary, "aside");
}

// An open transaction gets the time to expire.
static void read_settled(struct operator_state *o, struct ledger_reading *r, int64_t until_ns)
{
    o->reading = r;
    while (operator_achieve(o, read_partition, true)) {
        if (!r->has_open_txn || o->w->now_ns > until_ns) {
            return;
        }
        operator_pause(o, REREAD_S * SIM_S);
    }
    r->is_unreadable = true;
}

// With unclean.leader.election.enable any replica may lead once all of them have been away.
static void allow_unclean_elections(struct operator_state *o)
{
    unsigned away = (o->crashed | o->behind | o->replaced) >> o->cluster->first_broker;
    for (const struct placed *p = o->layout.v; p < o->layout.v + o->layout.n; p++) {
        if (!(p->replicas & ~away)) {
            ledger_on_unclean_election(&o->cluster->ledger, placed_in_ledger(p), INT32_MAX);
        }
    }
}

void operator_audit(struct operator_state *o)
{
    struct cluster *c = o->cluster;
    struct ledger_reading readings[LAYOUT_MAX];
    c->has_load = false;
    operator_await_all(o);
    const int32_t n = o->layout.n;
    int64_t until_ns = o->w->now_ns + TRANSACTION_S * SIM_S;
    ledger_begin_audit(&c->ledger);
    for (int32_t i = 0; i < n; i++) {
        readings[i] = plan_reading(c, &o->layout.v[i]);
        read_settled(o, &readings[i], until_ns);
    }
    (void)operator_achieve(o, fetch_offsets, true);
    if (c->truth.unclean && !o->w->kafka) {
        allow_unclean_elections(o);
    }
    ledger_end_audit(&c->ledger);
    for (int32_t i = 0; i < n; i++) {
        o->reading = &readings[i];
        if (readings[i].set_aside & LEDGER_ON_DISK) {
            (void)operator_achieve(o, see_aside, false);
        }
        if (readings[i].set_aside & LEDGER_IN_STORE) {
            (void)operator_achieve(o, see_diverged, false);
        }
    }
    o->reading = NULL;
    o->crashed = o->behind = o->replaced = 0;
}
