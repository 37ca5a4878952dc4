// SPDX-License-Identifier: Apache-2.0
//
// The rosters of five servers with their packets, through cuts, elections and restarts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "serve/roster.h"

enum { SERVERS = 5, STEP = 100, L = 4000, SYNC = 10000, TIMEOUT = 12000, A = 1, B = 2 };
enum { SLACK = 5 * STEP, LONG = 10 * TIMEOUT };

struct server {
    struct roster roster;
    struct buf rows;
    int via;
    bool is_cut; // it neither gets nor sends anything
    int64_t zxid;
};

struct world {
    struct server of[SERVERS + 1];
    struct session_table *sessions;
    struct expiry *expiry;
    int leader;
    bool has_others, may_lack_renewals, leader_is_dead;
    int64_t ms, epoch, zxid;
    int64_t history[16]; // by zxid: the session that was created or renewed
    int32_t timeouts[16];
    int64_t expired[B + 1]; // when
};

static struct mono clock_of(const struct world *w, int sid)
{
    return mono_add_ms((struct mono){0}, w->ms + sid * 1000000);
}

static struct roster *leader(struct world *w)
{
    return &w->of[w->leader].roster;
}

static void notify(struct world *w, int sid, int32_t kind, int64_t ms)
{
    struct roster_packet p = {.head = {kind, sid, ms * 1000000, 0}, .zxid = w->zxid};
    roster_on_packet(leader(w), w->of[sid].via, &p, clock_of(w, w->leader));
}

static void catch_up(struct world *w, int sid)
{
    for (struct server *s = &w->of[sid]; !s->is_cut && s->zxid < w->zxid;) {
        int64_t z = ++s->zxid;
        roster_on_create(&s->roster, w->history[z], w->timeouts[z], z, clock_of(w, sid));
    }
}

static void commit(struct world *w, int64_t session, int32_t timeout_ms)
{
    w->history[++w->zxid] = session;
    w->timeouts[w->zxid] = timeout_ms;
    session_put(w->sessions, session, timeout_ms);
    expiry_add(w->expiry, session, timeout_ms, clock_of(w, w->leader));
    for (int sid = 1; sid <= SERVERS; sid++) {
        catch_up(w, sid);
    }
}

static void propose(struct world *w, int64_t session, int via)
{
    roster_on_propose(leader(w), session, via == w->leader ? ROSTER_LEADER : via, w->zxid + 1);
}

static void join(struct world *w, int sid, int via)
{
    struct server *s = &w->of[sid];
    s->is_cut = false;
    s->via = via;
    buf_clear(&s->rows);
    catch_up(w, sid);
    struct roster_past past = {L, w->may_lack_renewals, w->leader_is_dead && sid == w->leader};
    roster_begin(&s->roster, w->sessions, w->epoch, w->zxid, &past, clock_of(w, sid));
    if (sid != w->leader) {
        notify(w, sid, ROSTER_SYNCS, 0);
        notify(w, sid, ROSTER_SERVES, 0);
    }
}

static void elect(struct world *w, int winner)
{
    roster_end(leader(w));
    w->leader = winner;
    w->epoch++;
    for (int sid = 1; sid <= SERVERS; sid++) {
        if (!w->of[sid].is_cut) {
            join(w, sid, sid);
        }
    }
    roster_lead(leader(w), w->expiry, clock_of(w, winner));
}

static void start(struct world *w, int sid)
{
    roster_init(&w->of[sid].roster, &(struct roster_settings){L, SYNC, 1, STEP});
}

static void ping(struct world *w, int sid, int64_t session)
{
    struct server *s = &w->of[sid];
    roster_on_heard(&s->roster, session, s->zxid, clock_of(w, sid), &s->rows);
}

static void report(struct world *w, int sid, const struct roster_ask *a)
{
    struct server *s = &w->of[sid];
    struct roster_packet p = {a->head, w->zxid, buf_slice(&a->rows)};
    catch_up(w, sid);
    roster_on_service(&s->roster, clock_of(w, sid), clock_of(w, sid));
    roster_on_ask(&s->roster, &p, clock_of(w, sid));
    roster_report(&s->roster, clock_of(w, sid), &s->rows);
    roster_check(&s->roster);
    p = (struct roster_packet){
        {ROSTER_REPORT, sid, a->head.time_ns, 0}, s->zxid, buf_slice(&s->rows)};
    roster_on_packet(leader(w), s->via, &p, clock_of(w, w->leader));
    buf_clear(&s->rows);
}

static void step(struct world *w)
{
    struct mono now = clock_of(w, w->leader);
    roster_on_service(leader(w), now, now);
    struct roster_ask a = roster_ask(leader(w), w->zxid, w->has_others, now);
    for (int sid = 1; sid <= SERVERS; sid++) {
        if (sid != w->leader && !w->of[sid].is_cut) {
            report(w, sid, &a);
        }
    }
    for (size_t at = 0; at < a.evictions.n; at += 8) {
        int64_t session = (int64_t)be64_get(a.evictions.p + at);
        assert_true(roster_evict(leader(w), session, w->zxid + 1));
        int32_t timeout_ms;
        assert_true(session_get(w->sessions, session, &timeout_ms));
        commit(w, session, timeout_ms);
    }
    for (int64_t session; expiry_due(w->expiry, now, &session);) {
        if (!w->expired[session] && roster_may_expire(leader(w), session, now)) {
            w->expired[session] = w->ms;
        }
    }
    buf_fini(&a.rows);
    buf_fini(&a.evictions);
}

static void pass(struct world *w, int64_t ms)
{
    for (int64_t end = w->ms + ms; w->ms < end; w->ms += STEP) {
        step(w);
    }
}

static void cut(struct world *w, int sid)
{
    w->of[sid].is_cut = true;
    roster_on_lease(leader(w), sid, mono_add_ms(clock_of(w, w->leader), L));
}

static void expect_expiry(struct world *w, int64_t session, int64_t ms)
{
    pass(w, LONG);
    assert_in_range(w->expired[session], ms, ms + SLACK);
}

// Server 1 leads. At time 0, A is heard on server 2 and B on server 3.
static int setup(void **state)
{
    struct world *w = *state = test_calloc(1, sizeof(*w));
    *w = (struct world){
        .sessions = session_table_new(1), .expiry = expiry_new(STEP, 1), .leader = 1, .ms = -2 * L};
    for (int sid = 1; sid <= SERVERS; sid++) {
        start(w, sid);
    }
    elect(w, 1);
    pass(w, 2 * L);
    commit(w, A, TIMEOUT);
    commit(w, B, TIMEOUT);
    ping(w, 2, A);
    ping(w, 3, B);
    pass(w, 1000);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    for (int sid = 1; sid <= SERVERS; sid++) {
        roster_fini(&w->of[sid].roster);
        buf_fini(&w->of[sid].rows);
    }
    session_table_free(&w->sessions);
    expiry_free(&w->expiry);
    test_free(w);
    return 0;
}

static void a_silent_learner_delays_only_its_own_sessions(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
    expect_expiry(w, B, TIMEOUT);
}

static void the_sessions_of_a_lost_learner_count_from_the_end_of_its_lease(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    notify(w, 2, ROSTER_LOST, L);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
    expect_expiry(w, B, TIMEOUT);
}

static void an_expiry_waits_for_a_late_report(void **state)
{
    struct world *w = *state;
    pass(w, TIMEOUT - 1000 - STEP);
    cut(w, 2);
    ping(w, 2, A);
    pass(w, 1000);
    w->of[2].is_cut = false;
    expect_expiry(w, A, w->ms + TIMEOUT);
}

static void observers_are_lost_with_their_master(void **state)
{
    struct world *w = *state;
    notify(w, 2, ROSTER_LOST, L);
    join(w, 2, 4);
    pass(w, 2000);
    cut(w, 2);
    cut(w, 4);
    notify(w, 4, ROSTER_LOST, L);
    expect_expiry(w, A, 3000 + L + TIMEOUT);
}

static void a_learner_that_keeps_reconnecting_prolongs_nothing(void **state)
{
    struct world *w = *state;
    for (; w->ms < LONG; pass(w, 1000)) {
        notify(w, 2, ROSTER_LOST, L);
        join(w, 2, 2);
    }
    expect_expiry(w, A, TIMEOUT);
}

// The client has given that renewal up, and is still on server 2.
static void a_server_that_has_missed_a_renewal_still_counts(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    commit(w, A, TIMEOUT);
    ping(w, 3, A);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
}

static void it_counts_after_an_election_too(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    commit(w, A, TIMEOUT);
    ping(w, 3, A);
    pass(w, STEP);
    elect(w, 4);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
}

// The response may be lost, and the client then counts with the former timeout.
static void a_shorter_timeout_brings_no_deadline_forward(void **state)
{
    struct world *w = *state;
    commit(w, A, TIMEOUT / 4);
    ping(w, 3, A);
    pass(w, 1000);
    elect(w, 4);
    expect_expiry(w, A, 1000 + TIMEOUT);
}

static void nor_does_it_if_the_new_server_is_lost(void **state)
{
    struct world *w = *state;
    commit(w, A, TIMEOUT / 4);
    cut(w, 3);
    elect(w, 4);
    expect_expiry(w, A, 1000 + TIMEOUT);
}

static void elections_restart_no_clock(void **state)
{
    struct world *w = *state;
    for (; w->ms < LONG; pass(w, 1000)) {
        elect(w, w->leader % SERVERS + 1);
    }
    expect_expiry(w, A, TIMEOUT);
    assert_int_equal(w->zxid, 2);
}

static void a_missed_epoch_restarts_the_clock(void **state)
{
    struct world *w = *state;
    w->epoch++;
    elect(w, 4);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
}

static void restarts_do_not_keep_the_session_of_a_server_that_is_gone(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    for (; w->ms < LONG; pass(w, 1000)) {
        int next = w->leader == 4 ? 5 : 4;
        roster_fini(&w->of[next].roster);
        start(w, next);
        elect(w, next);
    }
    expect_expiry(w, A, 1000 + TIMEOUT * 2 / 3 + L + TIMEOUT);
    assert_int_equal(w->zxid, 3);
}

static void a_renewal_revives_an_evicted_session(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    notify(w, 2, ROSTER_LOST, L);
    pass(w, SYNC);
    assert_int_equal(w->zxid, 3);
    commit(w, A, TIMEOUT);
    cut(w, 1);
    elect(w, 4);
    expect_expiry(w, A, w->ms + L + TIMEOUT);
}

static void nothing_is_evicted_beside_a_server_that_does_not_report(void **state)
{
    struct world *w = *state;
    w->has_others = true;
    commit(w, A, TIMEOUT);
    pass(w, SYNC);
    roster_on_foreign(leader(w), A, clock_of(w, 1));
    expect_expiry(w, A, w->ms + TIMEOUT);
    assert_int_equal(w->zxid, 3);
}

static void the_first_outage_restarts_the_clock_and_the_next_one_stops_it(void **state)
{
    struct world *w = *state;
    for (int i = 0; i < 2; i++) {
        pass(w, 5000);
        w->ms += LONG;
        elect(w, 4);
    }
    expect_expiry(w, A, w->ms + TIMEOUT - 5000);
}

static void a_lost_learner_prolongs_no_session_that_it_never_had(void **state)
{
    struct world *w = *state;
    cut(w, 5);
    propose(w, A, 3);
    commit(w, A, TIMEOUT);
    pass(w, 3000);
    notify(w, 5, ROSTER_LOST, L);
    expect_expiry(w, A, 1000 + TIMEOUT);
}

static void a_session_lives_while_its_renewal_waits_for_the_disks(void **state)
{
    struct world *w = *state;
    propose(w, A, 3);
    pass(w, 2 * TIMEOUT);
    cut(w, 3);
    notify(w, 3, ROSTER_LOST, L);
    commit(w, A, TIMEOUT);
    expect_expiry(w, A, w->ms + L + TIMEOUT);
}

// Server 3 answers A, and the former home reports it as silent.
static void a_renewal_that_a_crash_may_have_lost_restarts_the_clocks(void **state)
{
    struct world *w = *state;
    propose(w, A, 3);
    cut(w, 1);
    cut(w, 3);
    w->may_lack_renewals = true;
    elect(w, 4);
    expect_expiry(w, A, 1000 + L + TIMEOUT);
}

static void only_the_sessions_of_a_dead_leader_need_no_lease_to_end(void **state)
{
    struct world *w = *state;
    propose(w, A, 1);
    commit(w, A, TIMEOUT);
    ping(w, 1, A);
    pass(w, 1000);
    cut(w, 1);
    cut(w, 3);
    w->leader_is_dead = true;
    elect(w, 4);
    expect_expiry(w, A, 2000 + TIMEOUT);
    expect_expiry(w, B, 2000 + L + TIMEOUT);
}

static void the_outage_of_one_learner_restarts_no_clock(void **state)
{
    struct world *w = *state;
    cut(w, 2);
    notify(w, 2, ROSTER_LOST, 0);
    pass(w, TIMEOUT / 2);
    join(w, 2, 2);
    expect_expiry(w, A, 1000 + TIMEOUT);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_silent_learner_delays_only_its_own_sessions),
        TEST(the_sessions_of_a_lost_learner_count_from_the_end_of_its_lease),
        TEST(an_expiry_waits_for_a_late_report),
        TEST(observers_are_lost_with_their_master),
        TEST(a_learner_that_keeps_reconnecting_prolongs_nothing),
        TEST(a_server_that_has_missed_a_renewal_still_counts),
        TEST(it_counts_after_an_election_too),
        TEST(a_shorter_timeout_brings_no_deadline_forward),
        TEST(nor_does_it_if_the_new_server_is_lost),
        TEST(a_lost_learner_prolongs_no_session_that_it_never_had),
        TEST(a_session_lives_while_its_renewal_waits_for_the_disks),
        TEST(a_renewal_that_a_crash_may_have_lost_restarts_the_clocks),
        TEST(only_the_sessions_of_a_dead_leader_need_no_lease_to_end),
        TEST(the_outage_of_one_learner_restarts_no_clock),
        TEST(elections_restart_no_clock),
        TEST(a_missed_epoch_restarts_the_clock),
        TEST(restarts_do_not_keep_the_session_of_a_server_that_is_gone),
        TEST(a_renewal_revives_an_evicted_session),
        TEST(nothing_is_evicted_beside_a_server_that_does_not_report),
        TEST(the_first_outage_restarts_the_clock_and_the_next_one_stops_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
