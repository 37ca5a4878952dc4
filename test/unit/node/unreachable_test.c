// SPDX-License-Identifier: Apache-2.0
//
// An elected server that cannot be reached or cannot write does not block the others.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/node_rig.h"

static int setup(void **state)
{
    *state = nrig_new(1, 3, 0, "tickTime=2000\n");
    return 0;
}

static int teardown(void **state)
{
    struct nrig *r = *state;
    nrig_free(&r);
    return 0;
}

static struct note last_note(struct nrig *r, int64_t sid)
{
    struct note n, last = {.state = NOTE_STATE_UNKNOWN};
    while (nrig_next_note(r, sid, &n)) {
        last = n;
    }
    return last;
}

static uint32_t join(struct nrig *r, int64_t sid)
{
    uint32_t conn = nrig_accept(r, NRIG_QUORUM + 1);
    nrig_info(r, conn, QPACKET_FOLLOWERINFO, sid);
    return conn;
}

static void promise(struct nrig *r, uint32_t conn)
{
    nrig_send_record(r, conn, QPACKET_ACKEPOCH, 0, &record_ack_epoch, &(struct ack_epoch){0},
                     SLICE_NULL);
}

static void fail_to_lead(struct nrig *r)
{
    nrig_elect(r, 1);
    assert_int_equal(r->n->role.run, RUN_LEADING);
    nrig_pass(r, PROBATION_LEADER_MS);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    assert_true(last_note(r, 2).leader == MEMBERS_NOBODY);
}

// ---- the leader ---------------------------------------------------------------------------------

static void a_leader_that_nobody_reaches_votes_for_another(void **state)
{
    struct nrig *r = *state;
    fail_to_lead(r);
    nrig_note(r, 2, (struct note){.leader = 2});
    nrig_pass(r, 250);
    assert_int_equal(r->n->role.run, RUN_FOLLOWING);
}

static void it_never_votes_for_an_older_log_and_waits_longer_next_time(void **state)
{
    struct nrig *r = *state;
    nrig_hang_up(r, nrig_follow(r, 3)); // this server has epoch 1, and server 2 has epoch 0
    fail_to_lead(r);
    nrig_note(r, 2, (struct note){.leader = 2});
    nrig_pass(r, FLE_STAND_BACK_MS - 100);
    assert_true(last_note(r, 2).leader == MEMBERS_NOBODY);
    nrig_pass(r, 100);
    assert_int_equal(last_note(r, 2).leader, 1);
    nrig_elect(r, 1);
    nrig_pass(r, PROBATION_LEADER_MS + 1000);
    assert_int_equal(r->n->role.run, RUN_LEADING);
}

static void a_leader_that_was_reached_at_once_stays_a_candidate(void **state)
{
    struct nrig *r = *state;
    nrig_elect(r, 1);
    nrig_pass(r, r->n->tick_ms); // a tick may come right after the election
    nrig_hang_up(r, join(r, 2));
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    assert_int_equal(last_note(r, 2).leader, 1);
}

static void a_slow_link_gets_more_time(void **state)
{
    struct nrig *r = *state;
    nrig_elect(r, 1);
    nrig_pass(r, 1250);
    nrig_note(r, 2, (struct note){.state = NOTE_FOLLOWING, .leader = 1});
    nrig_pass(r, 6000);
    nrig_learner(r, 2, false, 0);
    assert_true(r->n->role.serving);
}

static void a_voter_that_starts_late_is_no_slow_link(void **state)
{
    struct nrig *r = *state;
    nrig_elect(r, 1);
    nrig_pass(r, 250);
    nrig_note(r, 2, (struct note){.state = NOTE_FOLLOWING, .leader = 1});
    nrig_pass(r, 1000);
    nrig_note(r, 3, (struct note){.state = NOTE_FOLLOWING, .leader = 1});
    nrig_pass(r, 3000);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
}

static void a_voter_that_receives_nothing_does_not_count(void **state)
{
    struct nrig *r = *state;
    struct buf b = {0}, frame = {0};
    nrig_elect(r, 1);
    join(r, 2);
    nrig_pass(r, 5000);
    assert_int_equal(r->n->role.run, RUN_LEADING); // server 2 may have a slow disk
    note_encode(&b,
                &(struct note){.leader = 1, .zxid = -1, .peer_epoch = -2, .config = SLICE_LIT("")});
    buf_put_i32(&frame, (int32_t)b.n);
    buf_put_slice(&frame, buf_slice(&b));
    nrig_put(r, r->votes[2], buf_slice(&frame));
    assert_int_equal(last_note(r, 2).state, NOTE_LEADING);
    nrig_pass(r, 200);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    buf_fini(&b);
    buf_fini(&frame);
}

static void hang_while_others_save(struct nrig *r, int64_t save_ms)
{
    r->hold_jobs = true;
    nrig_elect(r, 1);
    uint32_t two = join(r, 2), three = join(r, 3);
    nrig_pass(r, save_ms);
    promise(r, two);
    promise(r, three);
    nrig_pass(r, PROBATION_LEADER_MS + 500);
}

static void a_leader_whose_disk_hangs_gives_up(void **state)
{
    struct nrig *r = *state;
    hang_while_others_save(r, 10);
    assert_int_equal(r->n->role.run, RUN_SETTLING);
}

static void a_leader_stays_if_all_disks_are_slow(void **state)
{
    struct nrig *r = *state;
    hang_while_others_save(r, 3900);
    assert_int_equal(r->n->role.run, RUN_LEADING);
}

// ---- a follower ---------------------------------------------------------------------------------

static void a_follower_waits_only_while_its_leader_answers(void **state)
{
    struct nrig *r = *state;
    nrig_elect(r, 3);
    nrig_dialed(r, NRIG_QUORUM + 3);
    for (int i = 0; i < 5; i++) {
        nrig_pass(r, 1500);
        struct note question = last_note(r, 3);
        assert_true(fle_is_question(&question));
        nrig_note(r, 3, (struct note){.state = NOTE_LEADING, .leader = 3});
    }
    assert_int_equal(r->n->role.run, RUN_FOLLOWING);
    nrig_pass(r, PROBATION_LEARNER_MS + 200);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
}

static void a_follower_stops_dialing_a_leader_that_has_given_up(void **state)
{
    struct nrig *r = *state;
    nrig_elect(r, 3);
    nrig_note(r, 3, (struct note){.leader = MEMBERS_NOBODY, .election_epoch = 2});
    nrig_pass(r, 100);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
}

static void a_close_before_the_first_byte_is_a_refusal(void **state)
{
    struct nrig *r = *state;
    int dials = 0;
    nrig_elect(r, 3);
    for (; r->n->role.run == RUN_FOLLOWING; dials++) {
        uint32_t conn = nrig_dialed(r, NRIG_QUORUM + 3);
        nrig_expect(r, conn, QPACKET_FOLLOWERINFO, NULL);
        nrig_hang_up(r, conn);
        nrig_pass(r, 100);
    }
    assert_in_range(dials, 9, 11);
}

static void a_forgotten_connection_is_replaced_unless_it_answers(void **state)
{
    struct nrig *r = *state;
    uint32_t leader = nrig_follow(r, 3);
    nrig_pass(r, 2000);
    nrig_hang_up(r, leader);
    assert_null(fake_net_dial(&r->f->net, NRIG_ELECTION + 2));
    nrig_pass(r, LINKS_ANSWER_MS);
    assert_non_null(fake_net_dial(&r->f->net, NRIG_ELECTION + 2));
    nrig_note(r, 2, (struct note){.leader = 2});
    assert_null(fake_net_dial(&r->f->net, NRIG_ELECTION + 2));
}

static void a_leader_asks_an_absent_observer_and_answers_no_answer(void **state)
{
    teardown(state);
    struct nrig *r = *state = nrig_new(1, 3, 1, "syncLimit=500\nsuspicionTimeout=0\n");
    nrig_lead(r, 2);
    nrig_vote_conn(r, 4);
    nrig_pass(r, 11000);
    struct note n = last_note(r, 4);
    assert_true(fle_is_question(&n));
    struct slice without_leader = SLICE_LIT("server.2=h2:1:2\nserver.4=h4:1:2:observer");
    nrig_note(r, 4, (struct note){.config = without_leader});
    assert_false(nrig_next_note(r, 4, &n));
    nrig_note(r, 4, (struct note){0});
    assert_int_equal(last_note(r, 4).state, NOTE_LEADING);
}

static void an_observer_avoids_the_former_leader_and_leaves_a_silent_master(void **state)
{
    teardown(state);
    struct nrig *r = *state =
        nrig_new(1, 0, 1,
                 "tickTime=2000\nobserverMasterPort=2191\npeerType=observer\n"
                 "server.2=h2:2002:3002\nserver.3=h3:2003:3003\nserver.4=h4:2004:3004\n");
    for (int i = 0; i < 4; i++) {
        nrig_elect(r, 3 + i % 2);
        assert_true(i == 0 || r->n->quorum_port.master == 2);
        nrig_dialed(r, 2191);
        for (int half_s = 0; half_s < 2 << i; half_s++) {
            assert_int_equal(r->n->role.run, RUN_OBSERVING);
            nrig_note(r, 3 + i % 2, (struct note){.state = NOTE_LEADING, .leader = 3 + i % 2});
            nrig_pass(r, 500);
        }
        assert_int_equal(r->n->role.run, RUN_LOOKING);
    }
}

// ---- readiness ----------------------------------------------------------------------------------

static uint32_t follow_a_leader_that_dials(struct nrig *r)
{
    struct buf b = {0};
    nrig_elect(r, 3);
    uint32_t conn = nrig_dialed(r, NRIG_QUORUM + 3);
    nrig_send_record(r, conn, QPACKET_LEADERINFO, zxid_of_epoch(1), &record_leader_info,
                     &(struct leader_info){QPACKET_PROTOCOL}, SLICE_NULL);
    nrig_send(r, conn, QPACKET_DIFF, 0, SLICE_NULL);
    members_fmt(&b, r->n->membership.committed, MEMBERS_WIRE);
    nrig_send(r, conn, QPACKET_NEWLEADER, zxid_of_epoch(1), buf_slice(&b));
    buf_clear(&b);
    buf_put_i32(&b, QPACKET_KNOWS_REACH);
    nrig_send(r, conn, QPACKET_UPTODATE, 0, buf_slice(&b));
    buf_fini(&b);
    return conn;
}

static void a_follower_is_ready_while_it_is_dialed(void **state)
{
    struct nrig *r = *state;
    uint32_t leader = follow_a_leader_that_dials(r), listener;
    nrig_send(r, nrig_accept(r, NRIG_QUORUM + 1), QPACKET_REACH, 2, SLICE_NULL); // for another one
    join(r, 2);
    assert_true(node_is_unreachable(r->n));
    nrig_send(r, nrig_accept(r, NRIG_QUORUM + 1), QPACKET_REACH, 1, SLICE_NULL);
    assert_false(fake_net_listener(&r->f->net, NRIG_QUORUM + 1, &listener));
    for (int i = 0; i < REACH_EVERY_MS / REACH_AGAIN_MS + REACH_FAILED; i++) {
        assert_false(node_is_unreachable(r->n));
        nrig_send(r, leader, QPACKET_PING, 0, SLICE_NULL);
        nrig_send(r, leader, QPACKET_REACH, 1, SLICE_NULL);
        nrig_pass(r, REACH_AGAIN_MS + 10);
    }
    assert_true(node_is_unreachable(r->n));
    assert_true(fake_env_logged(r->f, "no other voter can connect"));
    nrig_hang_up(r, leader);
    assert_true(last_note(r, 2).leader == MEMBERS_NOBODY);
}

static void a_follower_dials_both_ports_of_another(void **state)
{
    struct nrig *r = *state;
    nrig_send(r, follow_a_leader_that_dials(r), QPACKET_REACH, 2, SLICE_NULL);
    assert_false(nrig_open(r, nrig_dialed(r, NRIG_ELECTION + 2)));
    uint32_t conn = nrig_dialed(r, NRIG_QUORUM + 2);
    nrig_expect(r, conn, QPACKET_REACH, NULL);
    nrig_hang_up(r, conn);
    assert_true(r->n->role.serving);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_leader_that_nobody_reaches_votes_for_another),
        TEST(it_never_votes_for_an_older_log_and_waits_longer_next_time),
        TEST(a_leader_that_was_reached_at_once_stays_a_candidate),
        TEST(a_slow_link_gets_more_time),
        TEST(a_voter_that_starts_late_is_no_slow_link),
        TEST(a_voter_that_receives_nothing_does_not_count),
        TEST(a_leader_whose_disk_hangs_gives_up),
        TEST(a_leader_stays_if_all_disks_are_slow),
        TEST(a_follower_waits_only_while_its_leader_answers),
        TEST(a_follower_stops_dialing_a_leader_that_has_given_up),
        TEST(a_close_before_the_first_byte_is_a_refusal),
        TEST(a_forgotten_connection_is_replaced_unless_it_answers),
        TEST(a_leader_asks_an_absent_observer_and_answers_no_answer),
        TEST(an_observer_avoids_the_former_leader_and_leaves_a_silent_master),
        TEST(a_follower_is_ready_while_it_is_dialed),
        TEST(a_follower_dials_both_ports_of_another),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
