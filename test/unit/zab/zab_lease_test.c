// SPDX-License-Identifier: Apache-2.0
//
// Leases, and the silence after which a learner leaves its leader.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "zab/lease.h"

enum { T = 1000, L = LEASE_TIMEOUTS * T, TICK = T / LEASE_TICKS, SYNC = 10000, SERVERS = 7 };

// Server 1 leads. Those after the voters are observers. The clocks are far apart.
struct world {
    struct members *members;
    struct quorum quorum;
    struct lease of[SERVERS + 1];
    int64_t ms;
};

static struct mono clock_of(const struct world *w, int sid)
{
    return mono_add_ms((struct mono){0}, w->ms + (sid % 2 ? sid : -sid) * 1000000);
}

static struct world *world_new(int voters)
{
    struct world *w = test_calloc(1, sizeof(*w));
    struct buf text = {0};
    for (int sid = 1; sid <= SERVERS; sid++) {
        buf_fmt(&text, "server.%d=h%d:1:2:%s\n", sid, sid,
                sid <= voters ? "participant" : "observer");
        lease_init(&w->of[sid], &(struct lease_settings){sid, T, SYNC, sid == 1});
    }
    assert_int_equal(members_parse(buf_slice(&text), &w->members), ERR_OK);
    quorum_init(&w->quorum, w->members, NULL);
    buf_fini(&text);
    return w;
}

static void world_free(struct world *w)
{
    for (int sid = 1; sid <= SERVERS; sid++) {
        lease_fini(&w->of[sid]);
    }
    members_free(&w->members);
    test_free(w);
}

static void renew(struct world *w)
{
    lease_renew(&w->of[1], &w->quorum, clock_of(w, 1));
}

static void join(struct world *w, int master, int sid, int64_t timeout_ms)
{
    lease_on_join(&w->of[master], sid, timeout_ms);
    lease_open(&w->of[master], sid);
    renew(w);
}

static bool take_grant(struct world *w, int master, int sid, struct lease_grant *g)
{
    struct lease *l = &w->of[master];
    size_t i = 0;
    while (l->peers[i].sid != sid) {
        i++;
    }
    return lease_take_grant(l, i, clock_of(w, master), g);
}

// A grant and its reply, with the time that each is on its way.
static void exchange(struct world *w, int master, int sid, int64_t down_ms, int64_t up_ms)
{
    struct lease_grant g;
    lease_tick(&w->of[master], clock_of(w, master), clock_of(w, master));
    assert_true(take_grant(w, master, sid, &g));
    w->ms += down_ms;
    struct lease_reply r = lease_on_grant(&w->of[sid], &g, clock_of(w, sid));
    w->ms += up_ms;
    (void)lease_on_reply(&w->of[master], sid, &r, clock_of(w, master));
    renew(w);
}

static bool holds(const struct world *w, int sid)
{
    return lease_holds(&w->of[sid], clock_of(w, sid));
}

static int64_t end_ms(const struct world *w, int sid)
{
    return w->ms + mono_diff_ms(w->of[sid].end, clock_of(w, sid));
}

static void a_lease_counts_from_when_the_grant_was_sent(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    join(w, 1, 2, T);
    assert_false(holds(w, 1));
    exchange(w, 1, 2, 300, 400);
    assert_int_equal(end_ms(w, 1), L);
    assert_false(holds(w, 2)); // the leader did not know its clock yet
    exchange(w, 1, 2, 0, 2 * L);
    assert_int_equal(end_ms(w, 2), L - 400);
    assert_false(holds(w, 1)); // as after a pause, in which the reply has waited
    world_free(w);
}

static void a_minority_and_observers_extend_nothing(void **state)
{
    (void)state;
    struct world *w = world_new(5);
    join(w, 1, 2, T);
    join(w, 1, 3, T);
    join(w, 1, 6, T);
    join(w, 2, 7, T);
    exchange(w, 1, 2, 0, 0);
    assert_false(holds(w, 1));
    exchange(w, 1, 3, 0, 0);
    for (; w->ms < 2 * L; w->ms += TICK) {
        exchange(w, 1, 2, 0, 0);
        exchange(w, 1, 6, 0, 0);
        exchange(w, 2, 7, 0, 0);
        assert_int_equal(holds(w, 1), w->ms < L);
        assert_int_equal(holds(w, 2), w->ms < L);
        assert_int_equal(holds(w, 6), w->ms && w->ms < L);
        assert_int_equal(holds(w, 7), w->ms && w->ms < L);
    }
    exchange(w, 1, 3, 0, 0);
    assert_true(holds(w, 1));
    world_free(w);
}

static void a_learner_without_a_lease_gets_one_at_once_and_only_once(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    struct lease_grant g;
    join(w, 1, 2, T);
    exchange(w, 1, 2, 1, 1);
    assert_true(take_grant(w, 1, 2, &g));
    struct lease_reply r = lease_on_grant(&w->of[2], &g, clock_of(w, 2));
    assert_true(holds(w, 2));
    assert_false(lease_on_reply(&w->of[1], 2, &r, clock_of(w, 1)));
    assert_false(take_grant(w, 1, 2, &g));
    world_free(w);
}

static void a_learner_that_is_not_heard_loses_its_lease(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    struct lease_grant g;
    join(w, 1, 2, T);
    join(w, 1, 3, T);
    exchange(w, 1, 3, 0, 0);
    struct mono end = mono_add_ms(clock_of(w, 1), 2 * T);
    for (; w->ms < 2 * L; w->ms += TICK) {
        exchange(w, 1, 2, 0, 0);
        assert_true(take_grant(w, 1, 3, &g));
        (void)lease_on_grant(&w->of[3], &g, clock_of(w, 3));
        assert_int_equal(holds(w, 3), w->ms < 2 * T);
        lease_tick(&w->of[3], clock_of(w, 3), clock_of(w, 3));
        assert_int_equal(lease_suspects(&w->of[3]), w->ms >= 3 * T);
        assert_int_equal(lease_end_of(&w->of[1], 3).ns, end.ns);
    }
    world_free(w);
}

static void a_reply_from_the_future_confirms_nothing(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    join(w, 1, 2, T);
    (void)lease_on_reply(&w->of[1], 2, &(struct lease_reply){.echo_ns = INT64_MAX}, clock_of(w, 1));
    renew(w);
    assert_false(holds(w, 1));
    world_free(w);
}

static void a_single_voter_confirms_itself(void **state)
{
    (void)state;
    struct world *w = world_new(1);
    w->ms = 100 * L;
    renew(w);
    assert_int_equal(end_ms(w, 1), w->ms + L);
    world_free(w);
}

static void a_reconfiguration_needs_both_quorums(void **state)
{
    (void)state;
    struct world *w = world_new(1), *next = world_new(3);
    next->members->version = 1;
    quorum_init(&w->quorum, w->members, next->members);
    join(w, 1, 2, T);
    assert_false(holds(w, 1));
    exchange(w, 1, 2, 0, 0);
    assert_true(holds(w, 1));
    world_free(w);
    world_free(next);
}

static bool suspects(struct world *w, struct mono heard)
{
    lease_tick(&w->of[2], heard, clock_of(w, 2));
    return lease_suspects(&w->of[2]);
}

static int ticks_until_it_leaves(struct world *w, struct mono heard, int most)
{
    int ticks = 0;
    do {
        w->ms += TICK;
    } while (++ticks < most && !suspects(w, heard));
    return ticks;
}

static void hear_for(struct world *w, int ticks)
{
    while (ticks--) {
        w->ms += TICK;
        assert_false(suspects(w, clock_of(w, 2)));
    }
}

static void a_leader_that_is_often_late_gets_more_time(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    join(w, 1, 2, T);
    exchange(w, 1, 2, 0, 0);
    for (int i = 0; i < 2; i++) {
        (void)ticks_until_it_leaves(w, clock_of(w, 2), LEASE_TICKS / 2);
        hear_for(w, 1);
    }
    assert_int_equal(ticks_until_it_leaves(w, clock_of(w, 2), 50), 3 * LEASE_TICKS);
    hear_for(w, STRAIN_MAX + 1);
    assert_int_equal(ticks_until_it_leaves(w, clock_of(w, 2), 50), LEASE_TICKS);
    world_free(w);
}

static void silence_counts_from_the_last_byte_and_not_in_a_pause(void **state)
{
    (void)state;
    struct world *w = world_new(3);
    assert_int_equal(ticks_until_it_leaves(w, clock_of(w, 2), 50), 50); // as under Apache's leader
    join(w, 1, 2, T);
    exchange(w, 1, 2, 0, 0);
    assert_int_equal(ticks_until_it_leaves(w, clock_of(w, 2), LEASE_TICKS - 1), LEASE_TICKS - 1);
    assert_int_equal(ticks_until_it_leaves(w, clock_of(w, 2), 50), LEASE_TICKS);
    hear_for(w, STRAIN_MAX + 1);
    struct mono heard = clock_of(w, 2);
    w->ms += 100 * T;
    assert_int_equal(ticks_until_it_leaves(w, heard, 50), LEASE_TICKS - 1);
    world_free(w);
}

static void expect_rules_of_apache_until_it_has_left(int master, int64_t timeout_ms)
{
    struct world *w = world_new(3);
    struct lease_grant g;
    join(w, 1, 2, T);
    join(w, master, 4, timeout_ms);
    assert_false(take_grant(w, master, 4, &g));
    exchange(w, 1, 2, 0, 0);
    lease_on_leave(&w->of[master], 4);
    for (; w->ms < 4 * SYNC; w->ms += T) {
        renew(w);
        exchange(w, 1, 2, 0, 0);
        assert_true(holds(w, 2));
        assert_int_equal(w->of[2].end.ns == INT64_MAX, w->ms < SYNC);
        assert_int_equal(w->of[2].suspects, w->ms >= 3 * SYNC);
    }
    world_free(w);
}

static void any_other_learner_turns_it_off(void **state)
{
    (void)state;
    expect_rules_of_apache_until_it_has_left(1, 0);
    expect_rules_of_apache_until_it_has_left(1, 2 * T);
    expect_rules_of_apache_until_it_has_left(2, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_lease_counts_from_when_the_grant_was_sent),
        cmocka_unit_test(a_minority_and_observers_extend_nothing),
        cmocka_unit_test(a_learner_without_a_lease_gets_one_at_once_and_only_once),
        cmocka_unit_test(a_learner_that_is_not_heard_loses_its_lease),
        cmocka_unit_test(a_reply_from_the_future_confirms_nothing),
        cmocka_unit_test(a_single_voter_confirms_itself),
        cmocka_unit_test(a_reconfiguration_needs_both_quorums),
        cmocka_unit_test(a_leader_that_is_often_late_gets_more_time),
        cmocka_unit_test(silence_counts_from_the_last_byte_and_not_in_a_pause),
        cmocka_unit_test(any_other_learner_turns_it_off),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
