// SPDX-License-Identifier: Apache-2.0
//
// Sends any SESSIONS, LEASE and RECEIVED packets to a server that leads and follows in turn, while
// sessions come and go. No time or position in them may overflow a sum, break an invariant, or let
// a session outlast the loss of all learners for ever.
#include "serve/roster.h"

#include "base/endian.h"
#include "node/window.h"
#include "zab/lease.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SIDS = 4, SESSIONS = 4, T = 1000, SYNC_MS = 10000, STEPS_MAX = 500 };

struct world {
    struct slice in;
    struct roster roster;
    struct lease lease;
    struct window window;
    struct quorum quorum;
    struct session_table *sessions;
    struct expiry *expiry;
    struct mono now;
    int64_t zxid;
};

static int32_t take(struct world *w, int32_t below)
{
    if (!w->in.n) {
        return 0;
    }
    int32_t byte = w->in.p[0];
    w->in = slice_skip(w->in, 1);
    return byte % below;
}

// A number near `usual`, or near an end of the range.
static int64_t take_number(struct world *w, int64_t usual)
{
    const int64_t bases[] = {usual, usual, INT64_MIN + 2, INT64_MAX - 1, INT32_MAX, 0};
    int64_t base = bases[take(w, 6)];
    return base + (take(w, 4) - 2);
}

static void begin_role(struct world *w, bool leads)
{
    roster_end(&w->roster);
    int32_t bits = take(w, 12);
    struct roster_past past = {w->roster.s.lease_ms, bits / 3 % 2, leads && bits / 6};
    roster_begin(&w->roster, w->sessions, w->roster.epoch + bits % 3, w->zxid, &past, w->now);
    if (leads) {
        roster_lead(&w->roster, w->expiry, w->now);
    }
    lease_fini(&w->lease);
    lease_init(&w->lease, &(struct lease_settings){1, T, SYNC_MS, leads});
    lease_on_join(&w->lease, 2, T);
    lease_open(&w->lease, 2);
}

static void commit_session(struct world *w, int64_t session)
{
    int32_t timeout_ms = take(w, 16) * T;
    if (!timeout_ms) {
        roster_on_close(&w->roster, session);
        return;
    }
    session_put(w->sessions, session, timeout_ms);
    expiry_add(w->expiry, session, timeout_ms, w->now);
    roster_on_create(&w->roster, session, timeout_ms, ++w->zxid, w->now);
}

static void send_sessions(struct world *w)
{
    struct buf rows = {0};
    struct roster_packet p = {.zxid = take_number(w, w->zxid)};
    p.head.kind = take(w, 8);
    p.head.sid = take(w, SIDS);
    p.head.time_ns = take_number(w, w->now.ns);
    p.head.settled_zxid = take_number(w, w->zxid);
    for (int32_t n = take(w, 4); n > 0; n--) {
        buf_put_i64(&rows, 1 + take(w, SESSIONS));
        buf_put_i32(&rows, take(w, 8));
        buf_put_i32(&rows, (int32_t)take_number(w, T));
    }
    rows.n -= rows.n && take(w, 2);
    p.rows = buf_slice(&rows);
    if (w->lease.s.leads) {
        roster_on_packet(&w->roster, take(w, 2) ? p.head.sid : 2, &p, w->now);
    } else {
        roster_on_ask(&w->roster, &p, w->now);
        roster_report(&w->roster, w->now, &rows);
    }
    buf_fini(&rows);
}

static void send_lease(struct world *w)
{
    struct lease_grant g = {.stamp_ns = take_number(w, w->now.ns)};
    struct lease_reply r = {.stamp_ns = g.stamp_ns, .echo_ns = take_number(w, w->now.ns)};
    g.end_ns = take_number(w, w->now.ns);
    g.suspects = r.has_others = take(w, 2);
    (void)lease_on_reply(&w->lease, 2, &r, w->now);
    if (w->lease.s.leads) {
        lease_renew(&w->lease, &w->quorum, w->now);
    } else {
        (void)lease_on_grant(&w->lease, &g, w->now);
    }
    lease_tick(&w->lease, w->now, w->now);
    (void)lease_take_grant(&w->lease, 0, w->now, &g);
    roster_on_lease(&w->roster, 2, lease_end_of(&w->lease, 2));
}

static void send_mark(struct world *w)
{
    w->window.marked = w->window.sent += WINDOW_CHUNK;
    window_on_mark(&w->window, take_number(w, w->window.marked), w->now);
    must(w->window.arrived <= w->window.sent);
}

static void pass(struct world *w)
{
    struct mono since = w->now;
    w->now = mono_add_ms(w->now, take(w, 256) * 50);
    roster_on_service(&w->roster, take(w, 2) ? since : w->now, w->now);
    if (!w->lease.s.leads) {
        return;
    }
    struct roster_ask a = roster_ask(&w->roster, w->zxid, take(w, 2), w->now);
    for (size_t at = 0; at < a.evictions.n; at += sizeof(int64_t)) {
        int64_t session = (int64_t)be64_get(a.evictions.p + at);
        must(roster_evict(&w->roster, session, w->zxid + 1));
        commit_session(w, session);
    }
    (void)roster_may_expire(&w->roster, 1 + take(w, SESSIONS), w->now);
    buf_fini(&a.rows);
    buf_fini(&a.evictions);
}

static void step(struct world *w)
{
    int32_t kind = take(w, 16);
    if (kind == 0) {
        begin_role(w, take(w, 2));
    } else if (kind == 1) {
        commit_session(w, 1 + take(w, SESSIONS));
    } else if (kind == 2) {
        send_lease(w);
    } else if (kind == 3) {
        send_mark(w);
    } else if (kind < 7) {
        pass(w);
    } else {
        send_sessions(w);
    }
    roster_check(&w->roster);
    expiry_check(w->expiry);
}

static void expect_expiry(struct world *w)
{
    for (int64_t sid = 0; sid < SIDS; sid++) {
        struct roster_packet lost = {.head = {.kind = ROSTER_LOST, .sid = sid}};
        roster_on_packet(&w->roster, sid, &lost, w->now);
    }
    for (int64_t session = 1; session <= SESSIONS; session++) {
        must(roster_may_expire(&w->roster, session, mono_add_ms(w->now, UINT32_MAX)));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct members *m;
    struct world w = {.in = slice_of(data, size),
                      .sessions = session_table_new(1),
                      .expiry = expiry_new(T, 1),
                      .now = {T}};
    must(members_parse(SLICE_LIT("server.1=a:1:2\nserver.2=b:1:2\n"), &m) == ERR_OK);
    quorum_init(&w.quorum, m, NULL);
    roster_init(&w.roster, &(struct roster_settings){LEASE_TIMEOUTS * T, SYNC_MS, 1, T});
    window_init(&w.window);
    begin_role(&w, true);
    for (int i = 0; w.in.n && i < STEPS_MAX; i++) {
        step(&w);
    }
    expect_expiry(&w);
    roster_fini(&w.roster);
    lease_fini(&w.lease);
    session_table_free(&w.sessions);
    expiry_free(&w.expiry);
    members_free(&m);
    return 0;
}
