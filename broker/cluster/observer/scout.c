// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/observer/scout.h"

#include "base/must.h"

enum {
    PAUSE_MIN_MS = 10, // after a round without a leader; it doubles with each
    PAUSE_MAX_MS = 320,
    PATIENCE_MAX_MS = 16000 // a resolver or a login can be much slower than a controller
};

struct kscout_address kscout_address(int32_t id, struct slice host, int32_t port)
{
    struct kscout_address a = {.id = id};
    if (host.n && host.n <= KSCOUT_HOST_MAX && !memchr(host.p, 0, host.n) && port > 0 &&
        port <= UINT16_MAX) {
        memcpy(a.host, host.p, host.n);
        a.port = (uint16_t)port;
    }
    return a;
}

bool kscout_is_same(const struct kscout_address *a, const struct kscout_address *b)
{
    return a->port == b->port && strcmp(a->host, b->host) == 0;
}

void kscout_init(struct kscout *s, enum kfinding expected, int64_t timeout_ms)
{
    *s = (struct kscout){.expected = expected, .timeout_ms = timeout_ms, .patience_ms = timeout_ms};
}

void kscout_add(struct kscout *s, struct kscout_address a, bool is_configured)
{
    bool is_new = a.port && s->n < KSCOUT_ADDRESSES_MAX;
    for (size_t i = 0; i < s->n && is_new; i++) {
        is_new = !kscout_is_same(&s->all[i], &a);
    }
    if (is_new) {
        s->all[s->n++] = a;
        s->configured += is_configured;
        s->at = s->at.port ? s->at : a;
    }
}

void kscout_forget_learned(struct kscout *s)
{
    s->n = s->configured;
}

static bool is_avoided(const struct kscout *s, const struct kscout_address *a, struct mono now)
{
    return now.ns < s->silent_until.ns && kscout_is_same(a, &s->silent);
}

static void find(struct kscout *s, enum kfinding finding)
{
    s->finding = s->finding ? s->finding : finding;
}

static void end_round(struct kscout *s)
{
    if (s->other != KFINDING_FOREIGN || !s->has_met_own) {
        find(s, s->other);
    }
    find(s, s->expected == KFINDING_REEVE ? KFINDING_REEVE : KFINDING_NONE);
    s->other = KFINDING_NONE;
    s->has_met_own = false;
    s->pause_ms = PAUSE_MIN_MS << s->misses;
    s->misses += s->pause_ms < PAUSE_MAX_MS;
}

static void walk(struct kscout *s, struct mono now)
{
    must(s->n > 0);
    do {
        if (++s->cursor >= s->n) {
            s->cursor = 0;
            end_round(s);
        }
        s->at = s->all[s->cursor];
    } while (s->n > 1 && is_avoided(s, &s->at, now));
    s->follows_hint = false;
}

// The settings know best how this node reaches a voter.
static struct kscout_address locate(const struct kscout *s, const struct kscout_address *leader)
{
    for (size_t i = 0; i < (leader->port ? s->configured : s->n); i++) {
        if (s->all[i].id == leader->id) {
            return s->all[i];
        }
    }
    return *leader;
}

// Two controllers that name each other in one epoch must not end the walk. An epoch without a
// leader may be that of a candidate that is cut off, and the leader would refuse a Fetch with it.
static bool follow(struct kscout *s, const struct kscout_event *ev)
{
    bool is_newer = ev->epoch > s->epoch;
    if (ev->epoch < s->epoch || ev->leader.id < 0) {
        return false;
    }
    s->epoch = ev->epoch;
    struct kscout_address to = locate(s, &ev->leader);
    if (!to.port || (!is_newer && (s->follows_hint || is_avoided(s, &to, ev->now)))) {
        return false;
    }
    s->at = to;
    s->follows_hint = true;
    return true;
}

void kscout_step(struct kscout *s, const struct kscout_event *ev)
{
    s->pause_ms = 0;
    switch (ev->outcome) {
    case KSCOUT_LEADS:
        must(s->expected != KFINDING_REEVE);
        find(s, KFINDING_KAFKA);
        s->leader = s->at;
        s->misses = 0;
        s->follows_hint = false;
        s->patience_ms = s->timeout_ms;
        return;
    case KSCOUT_KAFKA:
        s->has_met_own = true;
        if (ev->epoch >= 0 && ev->epoch < s->epoch && kscout_is_same(&s->at, &s->leader)) {
            s->leader = (struct kscout_address){0}; // it must not keep this broker unfenced
        }
        if (s->expected == KFINDING_REEVE) {
            s->other = KFINDING_KAFKA;
        } else if (follow(s, ev)) {
            return;
        }
        break;
    case KSCOUT_REEVE:
        s->other = KFINDING_REEVE;
        find(s, s->expected == KFINDING_KAFKA ? KFINDING_NONE : KFINDING_REEVE);
        break;
    case KSCOUT_FOREIGN:
        s->other = s->other ? s->other : KFINDING_FOREIGN;
        break;
    case KSCOUT_SILENT:
        s->silent = s->at;
        s->silent_until = mono_add_ms(ev->now, 2 * s->timeout_ms);
        s->patience_ms *= s->patience_ms < PATIENCE_MAX_MS ? 2 : 1;
        break;
    case KSCOUT_FAILED:
        break;
    }
    walk(s, ev->now);
}
