// SPDX-License-Identifier: Apache-2.0
#include "sim/check_session.h"

#include <inttypes.h>

#include "sim/check_tree.h"
#include "sim/client.h"
#include "sim/host.h"
#include "sim/world.h"
#include "zab/lease.h"
#include "zab/zab_role.h"

enum {
    QUIET_S = 8,
    COUNT_MS = 100,
    OVERDUE_MS = 8000 // a request that a stall has delayed, and a lease
};

// How long the timeout lasts on the fastest clock.
static int64_t shortest_ns(const struct model_session *s)
{
    return s->timeout_ms * (SIM_MS - CLOCK_DRIFT_PPM_MAX);
}

// ---- the client's deadline -------------------------------------------------------------------

// A lease outlasts a pause in which the clock of its server stands still.
static bool is_promise(const struct world *w, int64_t sent_ns)
{
    int64_t lease_ns = (int64_t)LEASE_TIMEOUTS * w->conf.suspicion_ms * SIM_MS;
    int64_t stood_ns = w->faults.clock_stood_ns;
    return w->hosts_n == 1 ||
           (hostconf_has_leases(&w->conf) && (!stood_ns || sent_ns > stood_ns + lease_ns));
}

static void check_deadline(struct world *w, const struct model_session *s)
{
    if (s->expired_ns && (s->expired_ns < s->promised_ns ||
                          (s->expired_ns < s->deadline_ns && !excuse(w, EXCUSE_EARLY_EXPIRY)))) {
        report_fail(&w->report,
                    "session 0x%" PRIx64 " with a timeout of %d ms expired %" PRId64
                    " ms after its client sent a request that was answered",
                    s->id, s->timeout_ms,
                    (s->expired_ns - s->promised_ns + shortest_ns(s)) / SIM_MS);
    }
}

static void move_deadline(struct client *c, int64_t sent_ns, bool connects)
{
    struct world *w = c->w;
    struct model_session *s = model_session(w->check->model, c->session);
    if (!s) {
        return; // the run has failed
    }
    c->confirmed_ns = sent_ns;
    s->former_xid = connects ? (int32_t)c->by_xid_n : s->former_xid;
    int64_t end_ns = sent_ns + shortest_ns(s);
    if (end_ns > s->deadline_ns && (connects || w->now_ns < s->deadline_ns)) {
        s->deadline_ns = end_ns;
    }
    if (end_ns > s->promised_ns && (connects || w->now_ns < s->promised_ns) &&
        is_promise(w, sent_ns)) {
        s->promised_ns = end_ns;
    }
    check_deadline(w, s);
}

void check_session_answered(struct client *c, int64_t sent_ns)
{
    move_deadline(c, sent_ns, false);
}

void check_session_connected(struct client *c, int64_t sent_ns)
{
    move_deadline(c, sent_ns, true);
}

bool check_session_ended_early(const struct client *c)
{
    const struct model_session *s = model_session(c->w->check->model, c->session);
    return s && s->expired_ns && s->expired_ns < s->deadline_ns;
}

// ---- the silence that servers see ------------------------------------------------------------

// A standalone server that starts gives every session its full timeout. An ensemble does not.
void check_session_lead(struct host *h)
{
    struct model *m = h->w->check->model;
    for (size_t i = 0; h->w->hosts_n == 1 && i < m->sessions_n; i++) {
        m->sessions[i].heard_ns = hosts_awake_ns(h->w);
        m->sessions[i].heard_host = h->index;
        m->sessions[i].gap_ns = 0;
    }
}

void check_session_heard(struct host *h, int64_t session)
{
    struct model_session *s = session ? model_session(h->w->check->model, session) : NULL;
    if (s) {
        int64_t awake = hosts_awake_ns(h->w), gap = awake - s->heard_ns;
        s->gap_ns = gap > s->gap_ns ? gap : s->gap_ns;
        s->heard_ns = awake;
        s->heard_host = h->index;
    }
}

// A learner reports a heartbeat with its next ping. The leader never learns of it if the learner
// stops or is cut off first, and either of them may notice that up to syncLimit later.
static int64_t expiry_slack_ns(const struct world *w, const struct model_session *s, int64_t zxid)
{
    if (w->hosts_n > 1 && zxid_epoch(zxid) != w->check->epoch) {
        return INT64_MAX / 2; // an earlier leader has decided it, and knew less
    }
    const struct host *leader = trail_leader(w);
    if (w->hosts_n == 1 || (leader && leader->index == s->heard_host)) {
        return 0;
    }
    const struct host *h = s->heard_host < w->hosts_n ? w->hosts[s->heard_host] : NULL;
    if (!h || !h->trail.serving || h->trail.since_ns > s->heard_ns) {
        return INT64_MAX / 2;
    }
    bool quiet = w->phase == PHASE_CALM && w->now_ns - w->faults.healed_ns > QUIET_S * SIM_S;
    int64_t ticks = quiet ? 2 : h->cfg.sync_limit + 2;
    return ticks * h->cfg.tick_ms * SIM_MS;
}

static void check_silence(struct world *w, const struct model_session *s, int64_t zxid)
{
    int64_t silence = hosts_awake_ns(w) - s->heard_ns;
    // The end of a gap may be reported late, too.
    silence = silence > s->gap_ns ? silence : s->gap_ns;
    silence += expiry_slack_ns(w, s, zxid);
    if (silence < shortest_ns(s)) {
        report_fail(&w->report,
                    "session 0x%" PRIx64 " expired, but was never silent for longer than %" PRId64
                    " ms of its %d",
                    s->id, silence / SIM_MS, s->timeout_ms);
    }
}

void check_session_expired(struct world *w, struct model_session *s, int64_t zxid)
{
    s->expired_ns = w->now_ns;
    w->fig.reached[s->promised_ns == s->deadline_ns ? REACHED_EXPIRY : REACHED_LOOSE_EXPIRY]++;
    check_deadline(w, s);
    if (!hostconf_has_leases(&w->conf)) {
        check_silence(w, s, zxid);
    }
}

// ---- sessions without a client ---------------------------------------------------------------

static bool is_abandoned(const struct world *w, const struct model_session *s)
{
    for (uint32_t i = 0; i < w->clients_n; i++) {
        if (w->clients[i]->session == s->id) {
            return false;
        }
    }
    return true;
}

void check_session_turn(struct host *h)
{
    struct world *w = h->w;
    struct model *m = w->check->model;
    if (w->now_ns - w->check->counted_ns < COUNT_MS * SIM_MS || !faults_are_mild(w) ||
        h != trail_leader(w) || !h->outage.is_over) {
        return;
    }
    w->check->counted_ns = w->now_ns;
    for (size_t i = 0; i < m->sessions_n; i++) {
        struct model_session *s = &m->sessions[i];
        s->abandoned_ms =
            s->created && !s->closed && is_abandoned(w, s) ? s->abandoned_ms + COUNT_MS : 0;
        if (s->abandoned_ms > 2 * s->timeout_ms + OVERDUE_MS) {
            report_fail(&w->report,
                        "session 0x%" PRIx64 " with a timeout of %d ms lives, and leaders have "
                        "served for %" PRId64 " ms since its client has left it",
                        s->id, s->timeout_ms, s->abandoned_ms);
        }
    }
}
