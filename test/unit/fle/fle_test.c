// SPDX-License-Identifier: Apache-2.0
//
// The election of one server, rule by rule. fle_golden_test.c compares with captures of Apache's
// servers, fle_early_test.c tests the end of a role, and fle_net_test.c many servers together.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/fle_rig.h"

static const char five[] = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\n"
                           "server.5=e:1:2\nserver.6=f:1:2:observer\nversion=0";

static void a_server_alone_elects_itself_at_once(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 1, "server.1=a:1:2");
    fle_rig_start(&s, 7, 0);
    fle_rig_check_elected(&s, NOTE_LEADING, 1);
    assert_int_equal(s.sends, 0);
    assert_int_equal(s.vote.election_epoch, 1);
    struct mono at;
    assert_false(fle_next(s.fle, &at));
    fle_rig_close(&s);
}

static void epoch_then_zxid_then_sid_decides(void **state)
{
    (void)state;
    static const struct {
        int64_t leader, zxid, epoch;
        bool better;
    } cases[] = {
        {1, 0x500000001, 5, false}, {3, 0x500000001, 5, true},  {1, 0x500000002, 5, true},
        {3, 0x500000000, 5, false}, {3, 0x500000009, 4, false}, {1, 1, 6, true},
        {1, INT64_MIN, 6, true},    {2, 0x500000001, 5, false},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        struct fle_rig s;
        fle_rig_open(&s, 2, five);
        fle_rig_start(&s, 0x500000001, 5);
        assert_int_equal(s.sends, 4);
        fle_rig_check_sent(&s, 5, NOTE_LOOKING, 2, 0x500000001, 1, 5);
        fle_rig_hear(&s, 1, NOTE_LOOKING, cases[i].leader, cases[i].zxid, 1, cases[i].epoch);
        assert_int_equal(s.sends, cases[i].better ? 4 : 0);
        if (cases[i].better) {
            fle_rig_check_sent(&s, 3, NOTE_LOOKING, cases[i].leader, cases[i].zxid, 1,
                               cases[i].epoch);
        }
        fle_rig_close(&s);
    }
}

static void rounds(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 2, five);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 1, 5, 4,
                 0); // newer round, worse vote: own vote in that round
    assert_int_equal(fle_round(s.fle), 4);
    assert_int_equal(s.sends, 4);
    fle_rig_check_sent(&s, 1, NOTE_LOOKING, 2, 9, 4, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 9, 3,
                 0); // older round: answered and otherwise ignored
    assert_int_equal(s.sends, 1);
    fle_rig_check_sent(&s, 3, NOTE_LOOKING, 2, 9, 4, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 9, 6, 0); // newer round and better vote
    assert_int_equal(s.sends, 4);
    fle_rig_check_sent(&s, 1, NOTE_LOOKING, 3, 9, 6, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 6, 0); // 1, 2 and 3 agree
    fle_rig_pass_ms(&s, 199);
    assert_false(s.elected);
    fle_rig_pass_ms(&s, 1);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 3);
    assert_int_equal(s.vote.election_epoch, 6);
    fle_rig_start(&s, 9, 0);
    assert_int_equal(fle_round(s.fle), 7);
    fle_rig_close(&s);
}

static void a_better_vote_while_finalizing_reopens_the_election(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, five);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 3, 9, 1, 0);
    assert_int_equal(fle_rig_wait_ms(&s), 200);
    fle_rig_pass_ms(&s, 150);
    fle_rig_hear(&s, 4, NOTE_LOOKING, 1, 9, 1, 0); // a worse vote
    // A worse vote in a newer round: ignored for the moment.
    fle_rig_hear(&s, 4, NOTE_LOOKING, 1, 9, 3, 0);
    assert_int_equal(fle_rig_wait_ms(&s), 50);
    fle_rig_hear(&s, 5, NOTE_LOOKING, 5, 9, 1, 0);
    assert_int_equal(s.sends, 4);
    fle_rig_pass_ms(&s, 200);
    assert_false(s.elected);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 5, 9, 1, 0);
    // An outdated vote does not replace the newer one.
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 5);
    fle_rig_close(&s);
}

static void nobody_waits_for_a_better_vote_that_cannot_come(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 2, fle_rig_three);
    fle_rig_start(&s, 9, 0);
    fle_rig_down(&s, 3); // not connected yet
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    assert_false(s.elected);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 3); // all voters agree
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 2, 9, 2, 0);
    assert_false(s.elected);
    fle_rig_down(&s, 1); // it has voted in this round, so its vote counts
    assert_false(s.elected);
    fle_rig_down(&s, 3); // the leader that was lost
    fle_rig_check_elected(&s, NOTE_LEADING, 2);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 2, 9, 3, 0);
    fle_rig_down(&s, 3); // it was not the leader before this election
    assert_false(s.elected);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_LEADING, 2);
    fle_rig_close(&s);
    fle_rig_open(&s, 2, fle_rig_three);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_start(&s, 9, 0);
    fle_rig_down(&s, 3);
    assert_false(s.elected); // one server is no quorum
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 8, 2, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 2, 9, 2, 0);
    assert_false(s.elected); // server 3 is back and has not agreed
    fle_rig_hear(&s, 3, NOTE_LOOKING, 2, 9, 2, 0);
    fle_rig_check_elected(&s, NOTE_LEADING, 2);
    fle_rig_close(&s);
}

static void it_asks_again_less_and_less_often(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    for (int64_t want = 200; want < 60000; want *= 2) {
        assert_int_equal(fle_rig_wait_ms(&s), want);
        fle_rig_pass_ms(&s, want - 1);
        assert_int_equal(s.sends, 0);
        fle_rig_pass_ms(&s, 1);
        assert_int_equal(s.sends, 2);
    }
    assert_int_equal(fle_rig_wait_ms(&s), 60000);
    fle_rig_pass_ms(&s, 60000);
    assert_int_equal(fle_rig_wait_ms(&s), 60000);
    // There is progress, so the interval is short again.
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 0, 9, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 0, 9, 0);
    assert_int_equal(fle_rig_wait_ms(&s), 200);
    fle_rig_close(&s);
}

static void a_joiner_needs_the_leaders_own_word(void **state)
{
    (void)state;
    struct fle_rig s;
    for (int64_t round = 1; round <= 7; round += 6) { // the server's own round, and another one
        fle_rig_open(&s, 5, five);
        fle_rig_start(&s, 0x900000000, 9);
        fle_rig_hear(&s, 1, NOTE_FOLLOWING, 2, 0, round, 7);
        fle_rig_hear(&s, 3, NOTE_FOLLOWING, 2, 1, round, 7);
        fle_rig_hear(&s, 4, NOTE_FOLLOWING, 2, 2, round, 7);
        assert_false(s.elected);
        fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 0, round, 6);
        assert_false(s.elected);
        fle_rig_hear(&s, 2, NOTE_LEADING, 2, 0, round, 7);
        fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
        assert_int_equal(fle_round(s.fle), round);
        fle_rig_close(&s);
    }
    fle_rig_open(&s, 5, five);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear(&s, 2, NOTE_LEADING, 2, 0, 7, 7); // a quorum is needed as well
    fle_rig_hear(&s, 1, NOTE_FOLLOWING, 2, 0, 7, 7);
    assert_false(s.elected);
    fle_rig_hear(&s, 3, NOTE_FOLLOWING, 2, 0, 7, 6); // all votes must have the same epoch
    assert_false(s.elected);
    fle_rig_hear(&s, 3, NOTE_OBSERVING, 2, 0, 7, 7);
    fle_rig_hear(&s, 3, NOTE_STATE_UNKNOWN, 2, 0, 7, 7);
    assert_false(s.elected);
    fle_rig_hear(&s, 4, NOTE_FOLLOWING, 2, 0, 7, 7);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    assert_int_equal(fle_round(s.fle), 7); // from now on the round of the ensemble
    fle_rig_close(&s);
}

static void a_word_without_version_needs_no_epoch(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear_note(&s, 1, (struct note){NOTE_FOLLOWING, 2, 0, 7, 0, 0, SLICE_NULL});
    fle_rig_hear(&s, 2, NOTE_LEADING, 2, 0, 8, 5);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    fle_rig_close(&s);
    fle_rig_open(&s, 3, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear_note(&s, 1, (struct note){NOTE_FOLLOWING, 2, 0, 7, 0, 0, SLICE_NULL});
    fle_rig_hear_note(&s, 2, (struct note){NOTE_LEADING, 2, 0, 7, 5, 0, SLICE_NULL});
    assert_false(s.elected);
    fle_rig_close(&s);
}

static void its_own_old_followers_take_it_back_only_in_its_round(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear(&s, 1, NOTE_FOLLOWING, 3, 0, 2, 1);
    fle_rig_hear(&s, 2, NOTE_FOLLOWING, 3, 0, 2, 1);
    assert_false(s.elected);
    fle_rig_hear(&s, 1, NOTE_FOLLOWING, 3, 0, 1, 1);
    fle_rig_check_elected(&s, NOTE_LEADING, 3);
    fle_rig_close(&s);
}

static void who_lost_data_neither_votes_nor_is_voted_for(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_start(&s, -1, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 5, 1, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 2, 5, 1, 0);
    fle_rig_pass_ms(&s, 150);
    assert_false(s.elected);
    assert_int_equal(s.sends, 0);
    fle_rig_hear(&s, 2, NOTE_LEADING, 2, 5, 1, 1);
    fle_rig_hear(&s, 3, NOTE_FOLLOWING, 2, 5, 1, 1);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    fle_rig_close(&s);
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_start(&s, 3, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, -1, 5, 9);
    assert_int_equal(s.sends, 0);
    assert_int_equal(fle_round(s.fle), 1);
    fle_rig_close(&s);
}

// The server led and lost its data. It restarted before the others noticed, and has reached the
// same round number.
static void who_lost_data_does_not_go_on_as_the_leader(void **state)
{
    (void)state;
    struct fle_rig s;
    for (int lost = 0; lost < 2; lost++) {
        fle_rig_open(&s, 2, fle_rig_three);
        fle_rig_start(&s, lost ? -1 : 5, 0);
        fle_rig_hear(&s, 1, NOTE_FOLLOWING, 2, 5, 1, 0);
        bool elected = s.elected;
        fle_rig_hear(&s, 3, NOTE_FOLLOWING, 2, 5, 1, 0);
        assert_int_equal(elected || s.elected, !lost);
        fle_rig_close(&s);
    }
}

static void observers_and_strangers_are_answered_and_not_counted(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 2, five);
    fle_rig_hear(&s, 6, NOTE_LOOKING, 6, 99, 9, 9);
    assert_int_equal(s.sends, 0); // no answer before the election has started
    fle_rig_start(&s, 9, 4);
    for (int64_t sid = 6; sid < FLE_RIG_PEERS; sid++) {
        fle_rig_hear(&s, sid, (enum note_state)(sid - 6), 6, 99, 9, 9);
        assert_int_equal(s.sends, 1);
        fle_rig_check_sent(&s, sid, NOTE_LOOKING, 2, 9, 1, 4);
    }
    fle_rig_hear(&s, 8, NOTE_STATE_UNKNOWN, 6, 99, 9, 9);
    assert_int_equal(s.sends, 1);
    // A vote for a server that does not vote: ignored.
    fle_rig_hear(&s, 1, NOTE_LOOKING, 6, 99, 9, 9);
    assert_int_equal(s.sends, 0);
    assert_int_equal(fle_round(s.fle), 1);
    fle_rig_hear(&s, 5, NOTE_LOOKING, 5, 9, 3, 4);
    fle_rig_hear(&s, 6, NOTE_LOOKING, 6, 99, 9, 9);
    fle_rig_check_sent(&s, 6, NOTE_LOOKING, 5, 9, 3, 4); // the vote that it would cast now
    fle_rig_close(&s);
}

static void an_observer_follows_what_the_voters_agree_on(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 6, five);
    fle_rig_start(&s, 9, 4);
    assert_int_equal(s.sends, 5);
    fle_rig_check_sent(&s, 1, NOTE_LOOKING, MEMBERS_NOBODY, MEMBERS_NOBODY, 1, MEMBERS_NOBODY);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 5, 3, 1, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 5, 3, 1, 0);
    fle_rig_pass_ms(&s, 150);
    assert_int_equal(s.sends, 0);
    fle_rig_hear(&s, 5, NOTE_LOOKING, 5, 3, 1, 0);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_OBSERVING, 5);
    fle_rig_start(&s, 9, 4);
    fle_rig_hear(&s, 1, NOTE_FOLLOWING, 5, 3, 1, 1);
    fle_rig_hear(&s, 2, NOTE_FOLLOWING, 5, 3, 1, 1);
    fle_rig_hear(&s, 5, NOTE_LEADING, 5, 3, 1, 1);
    fle_rig_check_elected(&s, NOTE_OBSERVING, 5);
    fle_rig_close(&s);
}

static void groups_and_weights_decide(void **state)
{
    (void)state;
    static const char text[] = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\n"
                               "server.5=e:1:2\ngroup.1=1:2:3\ngroup.2=4:5\nweight.5=0\nversion=0";
    struct fle_rig s;
    fle_rig_open(&s, 1, text);
    fle_rig_start(&s, 5, 0);
    fle_rig_hear(&s, 5, NOTE_LOOKING, 5, 99, 1, 0); // without weight its vote is never better
    assert_int_equal(s.sends, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 3, 5, 1, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 5, 1, 0);
    fle_rig_pass_ms(&s, 150);
    assert_false(s.elected); // only one of two groups
    fle_rig_hear(&s, 4, NOTE_LOOKING, 3, 5, 1, 0);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 3);
    fle_rig_close(&s);
}

static void both_memberships_must_agree(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, fle_rig_three);
    fle_rig_members(&s, fle_rig_three, "server.3=c:1:2\nserver.4=d:1:2\nserver.5=e:1:2\nversion=7",
                    false);
    fle_rig_start(&s, 9, 0);
    assert_int_equal(s.sends, 4);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_pass_ms(&s, 150);
    fle_rig_hear(&s, 4, NOTE_LOOKING, 3, 9, 1, 0);
    assert_false(s.elected);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_LEADING, 3);
    fle_rig_close(&s);
}

static void a_lost_membership_does_not_keep_a_voter_out(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, fle_rig_three);
    fle_rig_members(&s, fle_rig_three, "server.2=b:1:2\nserver.3=c:1:2\nversion=7", false);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 2, NOTE_LEADING, 2, 6, 4, 1);
    assert_false(s.elected);
    fle_rig_hear(&s, 1, NOTE_FOLLOWING, 2, 6, 4, 1);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    fle_rig_close(&s);
}

static void who_joins_a_single_voter_elects_it_despite_a_longer_log(void **state)
{
    (void)state;
    static const char one[] = "server.1=a:1:2";
    struct fle_rig s;
    fle_rig_open(&s, 2, one);
    fle_rig_members(&s, one, "server.1=a:1:2\nserver.2=b:1:2\nversion=7", false);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 1, 8, 1, 0);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 1);
    fle_rig_close(&s);
}

#define FOUR "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\n"

// Server 4 joins and votes for nobody. Server 3 is down.
static bool leads_despite_abstention(const char *next, int64_t vote_of_1, int64_t zxid_of_4)
{
    struct fle_rig s;
    fle_rig_open(&s, 2, fle_rig_three);
    fle_rig_members(&s, fle_rig_three, next, false);
    fle_rig_start(&s, 8, 0);
    fle_rig_hear(&s, 4, NOTE_LOOKING, MEMBERS_NOBODY, zxid_of_4, 1, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, vote_of_1, 8, 1, 0);
    fle_rig_pass_ms(&s, 200);
    bool leads = fle_state(s.fle) == NOTE_LEADING;
    fle_rig_close(&s);
    return leads;
}

static void only_a_new_voter_with_data_can_abstain(void **state)
{
    (void)state;
    assert_true(leads_despite_abstention(FOUR "version=7", 2, 9));
    assert_false(leads_despite_abstention(FOUR "version=7", MEMBERS_NOBODY, 9));
    assert_false(leads_despite_abstention(FOUR "version=7", 2, -1));
}

// In each of these memberships, a transaction can be committed without servers 1 and 2.
static void nobody_can_abstain_if_the_quorums_may_be_disjoint(void **state)
{
    (void)state;
    assert_false(leads_despite_abstention(FOUR "server.5=e:1:2\nversion=7", 2, 9));
    assert_false(leads_despite_abstention(FOUR "group.1=1:2:3:4\nweight.4=9\nversion=7", 2, 9));
    assert_false(leads_despite_abstention(
        "server.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2\nversion=7", 2, 9));
}

// Only server 1 has seen the proposal of `next`, and only server 2 is up besides.
static bool follows_despite_proposal(const char *next)
{
    struct fle_rig s;
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_members(&s, fle_rig_three, next, false);
    fle_rig_start(&s, 7, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 6, 1, 1);
    fle_rig_pass_ms(&s, 200);
    assert_int_equal(fle_state(s.fle), NOTE_LOOKING);
    fle_rig_hear(&s, 2, NOTE_LEADING, 2, 6, 1, 1);
    bool follows = fle_state(s.fle) == NOTE_FOLLOWING;
    fle_rig_close(&s);
    return follows;
}

static void a_lost_proposal_does_not_keep_a_voter_from_the_leader_it_elected(void **state)
{
    (void)state;
    assert_true(follows_despite_proposal(FOUR "version=7"));
    assert_false(follows_despite_proposal(FOUR "server.5=e:1:2\nversion=7"));
}

// It has not got the proposal, its log is longer, and its round is higher.
static void who_joins_elects_a_voter_that_has_restarted(void **state)
{
    (void)state;
    static const char one[] = "server.1=a:1:2";
    struct fle_rig s;
    fle_rig_open(&s, 2, one);
    fle_rig_start(&s, 9, 0);
    fle_rig_start(&s, 9, 0);
    assert_int_equal(fle_round(s.fle), 2);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 1, 8, 1, 0);
    fle_rig_check_sent(&s, 1, NOTE_LOOKING, 1, 8, 1, 0);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 1);
    fle_rig_close(&s);
}

static const char newer[] = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nversion=9";
static const char other[] = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:9\nversion=a";

static struct note with_members(const char *text)
{
    return (struct note){NOTE_LOOKING, 2, 9, 5, 0, 2, slice_str(text)};
}

static void who_joins_goes_back_once_per_interval(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 4, fle_rig_three);
    fle_rig_start(&s, 9, 0);
    for (int i = 0; i < 4; i++) {
        fle_rig_hear(&s, 1, NOTE_LOOKING, 1, 5, 2, 0);
        fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 9, 1, 0);
        assert_int_equal(fle_round(s.fle), i % 2 ? 2 : 1);
        fle_rig_pass_ms(&s, i % 2 ? 200 : 0);
    }
    fle_rig_close(&s);
}

static void a_newer_membership_is_news_only_while_looking(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear_note(&s, 2, with_members("server.1=nonsense\nversion=9"));
    assert_null(s.heard);
    assert_int_equal(fle_round(s.fle), 5); // the other fields are used
    fle_rig_hear_note(&s, 2, with_members(newer));
    assert_int_equal(s.heard->version, 9);
    fle_rig_members(&s, newer, NULL, false); // the same servers, so the election continues
    assert_int_equal(fle_round(s.fle), 5);
    fle_rig_hear_note(&s, 2, with_members(fle_rig_three)); // an older membership
    assert_null(s.heard);
    fle_rig_hear_note(&s, 2, with_members(other));
    assert_int_equal(s.heard->version, 10);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 9, 5, 0);
    assert_int_equal(s.sends, 0); // the election waits for the new membership
    struct mono at;
    assert_false(fle_next(s.fle, &at));
    fle_rig_members(&s, other, NULL, true);
    fle_rig_start(&s, 0, 0);
    assert_int_equal(fle_round(s.fle), 1);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 9, 1, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 2, 9, 1, 0);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    fle_rig_hear_note(&s, 2, with_members("server.1=z:1:2\nversion=ff"));
    assert_null(s.heard);
    fle_rig_close(&s);
    struct fle_settings deaf = {1, 200, 60000, 200, false, false};
    fle_rig_open_with(&s, &deaf, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear_note(&s, 2, with_members(other));
    assert_null(s.heard);
    assert_int_equal(fle_round(s.fle), 5);
    fle_rig_close(&s);
}

static void a_designated_leader_needs_no_election(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 1, fle_rig_three);
    fle_rig_start(&s, 0, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 3, 0, 1, 0);
    fle_rig_hear(&s, 3, NOTE_LOOKING, 3, 0, 1, 0);
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 3);
    fle_rig_members(&s, other, NULL, true);
    fle_rig_step(&s,
                 (struct fle_event){.type = FLE_ROLE, .role = {.leader = 1, .zxid = 0x100000005}});
    assert_int_equal(fle_state(s.fle), NOTE_LEADING);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 0, 1, 0);
    fle_rig_check_sent(&s, 2, NOTE_LEADING, 1, 0x100000005, -1, -1);
    fle_rig_step(&s, (struct fle_event){.type = FLE_ESTABLISHED, .epoch = 2});
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 0, 1, 0);
    fle_rig_check_sent(&s, 2, NOTE_LEADING, 1, 0x100000005, -1, 2);
    fle_rig_hear(&s, 7, NOTE_LOOKING, MEMBERS_NOBODY, 0, 1, 0);
    fle_rig_check_sent(&s, 7, NOTE_LEADING, 1, 0x100000005, 0,
                       2); // a server that does not vote gets the round
    fle_rig_step(&s,
                 (struct fle_event){.type = FLE_ROLE, .role = {.leader = 2, .zxid = 0x100000006}});
    assert_int_equal(fle_state(s.fle), NOTE_FOLLOWING);
    fle_rig_close(&s);
}

static void a_leader_hears_that_its_voter_looks_again(void **state)
{
    (void)state;
    struct fle_rig s;
    fle_rig_open(&s, 3, five);
    fle_rig_start(&s, 9, 0);
    fle_rig_hear(&s, 1, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 3, 9, 1, 0);
    fle_rig_pass_ms(&s, 200);
    fle_rig_check_elected(&s, NOTE_LEADING, 3);
    fle_rig_hear(&s, 2, NOTE_LOOKING, 2, 9, 2, 0);
    assert_int_equal(s.voter_looking, 2);
    fle_rig_hear(&s, 5, NOTE_LOOKING, 5, 0, 1, 0);
    assert_int_equal(s.voter_looking, 0);
    assert_int_equal(s.sends, 1);
    fle_rig_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_alone_elects_itself_at_once),
        cmocka_unit_test(epoch_then_zxid_then_sid_decides),
        cmocka_unit_test(rounds),
        cmocka_unit_test(a_better_vote_while_finalizing_reopens_the_election),
        cmocka_unit_test(nobody_waits_for_a_better_vote_that_cannot_come),
        cmocka_unit_test(it_asks_again_less_and_less_often),
        cmocka_unit_test(a_joiner_needs_the_leaders_own_word),
        cmocka_unit_test(a_word_without_version_needs_no_epoch),
        cmocka_unit_test(its_own_old_followers_take_it_back_only_in_its_round),
        cmocka_unit_test(who_lost_data_neither_votes_nor_is_voted_for),
        cmocka_unit_test(who_lost_data_does_not_go_on_as_the_leader),
        cmocka_unit_test(observers_and_strangers_are_answered_and_not_counted),
        cmocka_unit_test(an_observer_follows_what_the_voters_agree_on),
        cmocka_unit_test(groups_and_weights_decide),
        cmocka_unit_test(both_memberships_must_agree),
        cmocka_unit_test(a_lost_membership_does_not_keep_a_voter_out),
        cmocka_unit_test(who_joins_a_single_voter_elects_it_despite_a_longer_log),
        cmocka_unit_test(only_a_new_voter_with_data_can_abstain),
        cmocka_unit_test(nobody_can_abstain_if_the_quorums_may_be_disjoint),
        cmocka_unit_test(a_lost_proposal_does_not_keep_a_voter_from_the_leader_it_elected),
        cmocka_unit_test(who_joins_elects_a_voter_that_has_restarted),
        cmocka_unit_test(a_newer_membership_is_news_only_while_looking),
        cmocka_unit_test(a_designated_leader_needs_no_election),
        cmocka_unit_test(a_leader_hears_that_its_voter_looks_again),
        cmocka_unit_test(who_joins_goes_back_once_per_interval),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
