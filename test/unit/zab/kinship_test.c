// SPDX-License-Identifier: Apache-2.0
//
// Which histories are kin, and what follows for votes and leaders.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "zab/kinship.h"
#include "zab/zab_role.h"

static const struct ancestry empty;

// Adds an epoch with so many transactions, of which the first ones are committed.
static struct ancestry with(struct ancestry a, int64_t epoch, int64_t time_ms, int n, int committed)
{
    for (int i = 1; i <= n; i++) {
        ancestry_add(&a, zxid_of_epoch(epoch) + i, time_ms + i);
    }
    ancestry_commit(&a, zxid_of_epoch(epoch) + committed);
    return a;
}

static struct ancestry root(struct ancestry a, int64_t epoch)
{
    a.recovered = a.n ? zxid_of_epoch(epoch) : 0;
    ancestry_add_root(&a, zxid_of_epoch(epoch), 7);
    return a;
}

static struct ancestry from_snapshot(int64_t zxid)
{
    struct ancestry a = empty;
    ancestry_move_to(&a, zxid);
    return a;
}

static struct kinship server(struct ancestry own)
{
    return (struct kinship){.record.own = own, .epoch = zxid_epoch(own.end)};
}

// Returns whether the vote counts.
static bool hear_for(struct kinship *k, int64_t sid, int64_t candidate, struct ancestry theirs,
                     bool tells)
{
    struct members *m;
    struct buf told = {0};
    struct note n = {.state = theirs.serves ? NOTE_FOLLOWING : NOTE_LOOKING,
                     .leader = candidate,
                     .zxid = theirs.end,
                     .peer_epoch = zxid_epoch(theirs.end)};
    assert_int_equal(members_parse(SLICE_LIT("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2"), &m),
                     ERR_OK);
    ancestry_encode(&told, &theirs);
    bool counts = kinship_hear(k, m, sid, &n, tells ? buf_slice(&told) : SLICE_NULL);
    buf_fini(&told);
    members_free(&m);
    return counts && n.zxid != -1;
}

static bool hear(struct kinship *k, int64_t sid, struct ancestry theirs, bool tells)
{
    return hear_for(k, sid, sid, theirs, tells);
}

static bool counts(struct ancestry own, struct ancestry theirs)
{
    struct kinship k = server(own);
    bool does = hear(&k, 2, theirs, true);
    kinship_fini(&k);
    return does;
}

static void expect_kin(struct ancestry a, struct ancestry b, bool are)
{
    assert_int_equal(counts(a, b), are);
    assert_int_equal(counts(b, a), are);
}

static enum kinship_answer offer(struct kinship *k, int64_t epoch, struct ancestry leader,
                                 bool is_master)
{
    struct buf told = {0};
    leader.serves = true;
    ancestry_encode(&told, &leader);
    enum kinship_answer answer = kinship_on_leader(k, epoch, buf_slice(&told), is_master);
    buf_fini(&told);
    return answer;
}

static struct ancestry aged(struct ancestry a)
{
    for (int epoch = 2; epoch < 3 * ANCESTRY_EPOCHS_MAX; epoch++) {
        a = with(a, epoch, (int64_t)epoch * 1000, 1, 1);
    }
    return a;
}

static void ordinary_failures_raise_no_alarm(void **state)
{
    (void)state;
    struct ancestry past = with(empty, 1, 100, 5, 5), next = with(past, 3, 50, 2, 2);
    expect_kin(next, empty, true);
    expect_kin(next, past, true);
    expect_kin(next, with(empty, 1, 100, 9, 4), true); // a tail that is lost
    expect_kin(next, with(past, 2, 200, 3, 0), true);  // a whole epoch that is lost
    expect_kin(with(empty, 1, 100, 1, 0), with(empty, 2, 50, 1, 1), true); // the very first one
    expect_kin(past, aged(past), true);
    expect_kin(next, from_snapshot(zxid_of_epoch(1) + 3), true);
    expect_kin(next, from_snapshot(zxid_of_epoch(9)), true);
    expect_kin(root(empty, 2), root(empty, 5), true);
    expect_kin(root(empty, 2), with(root(empty, 2), 3, 100, 1, 1), true);
}

static void other_histories_are_noticed(void **state)
{
    (void)state;
    struct ancestry past = with(empty, 1, 100, 5, 5), rebuilt = with(empty, 1, 900, 5, 5);
    expect_kin(past, rebuilt, false);
    expect_kin(past, with(empty, 4, 900, 1, 1), false);
    expect_kin(aged(past), rebuilt, false);
    expect_kin(with(past, 2, 200, 1, 1), with(past, 2, 300, 1, 1), false);
    expect_kin(with(past, 2, 200, 1, 1), with(past, 3, 300, 1, 1), false);
    expect_kin(with(empty, 1, 100, 6, 6), with(past, 2, 200, 1, 1), false);
    expect_kin(past, root(empty, 2), false);
    expect_kin(with(past, 3, 200, 1, 1), with(empty, 2, 900, 1, 0), false);
    assert_false(counts(rebuilt, with(from_snapshot(zxid_of_epoch(7) + 1), 8, 100, 1, 0)));
}

// The logs with the first transaction of the epoch are purged.
static struct ancestry purged(int64_t epoch, int64_t time_ms)
{
    struct ancestry a = from_snapshot(zxid_of_epoch(epoch) + 3);
    ancestry_add(&a, a.end, time_ms);
    return a;
}

static void data_without_an_id_is_known_by_its_age(void **state)
{
    (void)state;
    struct ancestry rebuilt = with(with(empty, 1, 900, 5, 5), 3, 950, 5, 5);
    for (int epoch = 1; epoch <= 4; epoch++) {
        struct kinship k = server(purged(epoch, 100));
        assert_false(counts(rebuilt, k.record.own));
        assert_int_equal(offer(&k, 5, rebuilt, false), KINSHIP_REFUSE);
    }
    expect_kin(rebuilt, purged(1, 901), true);
    expect_kin(with(rebuilt, 4, 50, 5, 5), purged(4, 53), true); // that leader's clock is wrong
}

static void former_members_do_not_exclude_their_survivor(void **state)
{
    (void)state;
    struct ancestry past = with(empty, 1, 100, 5, 5), lost = with(past, 2, 200, 1, 1);
    struct kinship k = server(root(past, 1001));
    lost.serves = true;
    assert_false(hear(&k, 2, lost, true));
    assert_false(hear(&k, 3, lost, true));
    for (int i = 0; i < 3; i++) {
        assert_int_equal(offer(&k, 2, lost, false), KINSHIP_REFUSE);
        assert_int_equal(kinship_on_leader(&k, 2, SLICE_NULL, false), KINSHIP_REFUSE);
    }
    assert_int_equal(kinship_on_leader(&k, 1002, SLICE_NULL, false), KINSHIP_REFUSE);
    assert_false(kinship_is_out(&k));
    k.epoch = 1002; // it has led, so Apache's servers may have its state
    assert_int_equal(kinship_on_leader(&k, 1003, SLICE_NULL, false), KINSHIP_FOLLOW);
    kinship_fini(&k);
}

static void an_empty_server_passes_on_no_foreign_vote(void **state)
{
    (void)state;
    struct kinship k = server(with(empty, 1, 100, 5, 5));
    assert_false(hear(&k, 2, with(empty, 1, 900, 9, 9), true));
    assert_false(hear_for(&k, 3, 2, empty, true));
    assert_true(hear_for(&k, 3, 1, empty, true));
    assert_true(hear(&k, 2, empty, true));
    assert_true(hear_for(&k, 3, 2, empty, true));
    kinship_fini(&k);
}

static void who_has_met_the_survivor_follows_no_former_member(void **state)
{
    (void)state;
    struct ancestry former = with(empty, 1, 100, 5, 5);
    struct kinship k = server(former);
    assert_false(hear(&k, 2, root(former, 1001), true));
    former.serves = true;
    assert_false(hear(&k, 3, former, true));
    assert_true(hear(&k, 2, empty, true));
    assert_true(hear(&k, 3, former, true));
    kinship_fini(&k);
}

static void only_a_quorum_excludes(void **state)
{
    (void)state;
    struct kinship k = server(with(empty, 1, 100, 5, 5));
    struct ancestry other = with(empty, 1, 900, 5, 5);
    other.serves = true;
    assert_false(hear(&k, 2, other, true));
    assert_false(hear(&k, 9, other, true));
    assert_false(kinship_is_out(&k));
    assert_false(hear(&k, 3, other, true));
    assert_true(k.record.is_excluded);
    assert_int_equal(offer(&k, 9, from_snapshot(zxid_of_epoch(9) + 1), false), KINSHIP_REFUSE);
    assert_int_equal(offer(&k, 9, k.record.own, false), KINSHIP_FOLLOW);
    kinship_fini(&k);
}

static void a_leader_that_lacks_commits_is_refused(void **state)
{
    (void)state;
    for (int is_master = 0; is_master < 2; is_master++) {
        struct kinship k = server(with(empty, 1, 100, 5, 5));
        for (int i = 0; i < 3; i++) {
            assert_false(kinship_is_out(&k));
            assert_int_equal(offer(&k, 2, with(empty, 1, 100, 4, 4), is_master), KINSHIP_REFUSE);
        }
        assert_int_equal(kinship_is_out(&k), !is_master);
    }
}

static void a_recovery_ends_only_the_history_before_it(void **state)
{
    (void)state;
    struct ancestry past = with(empty, 1, 100, 5, 5), recovered = root(past, 1001);
    struct ancestry spared[] = {empty, with(empty, 1, 900, 1, 1), root(empty, 2),
                                with(recovered, 1002, 200, 1, 1)};
    assert_true(ancestry_supersedes(&recovered, &past));
    for (size_t i = 0; i < sizeof(spared) / sizeof(*spared); i++) {
        assert_false(ancestry_supersedes(&recovered, &spared[i]));
    }
}

static void a_vote_without_an_ancestry_is_banned_if_the_role_outlasts_it(void **state)
{
    (void)state;
    struct kinship k = server(with(empty, 1, 900, 5, 5));
    struct ancestry old = with(empty, 4, 100, 5, 5);
    k.record.own.serves = true;
    assert_true(hear(&k, 3, old, false));
    kinship_on_served(&k, 1000, 1000);
    assert_true(hear(&k, 3, old, false));
    kinship_on_served(&k, 1, 1000);
    assert_false(hear(&k, 3, old, false));
    assert_true(hear(&k, 3, empty, false));
    kinship_fini(&k);
}

// It has run standalone after the fifth transaction.
static struct ancestry branched(int64_t id)
{
    struct ancestry a = with(empty, 1, 100, 8, 8);
    ancestry_take_branch(&a, (struct ancestry_branch){zxid_of_epoch(1) + 5, id});
    return a;
}

static void a_branch_is_apart_from_what_the_ensemble_wrote(void **state)
{
    (void)state;
    struct ancestry alone = branched(7), grown = with(alone, 2, 200, 1, 1);
    for (int n = 4; n <= 9; n++) {
        expect_kin(alone, with(empty, 1, 100, n, n), n <= 5);
        expect_kin(alone, with(with(empty, 1, 100, n, n), 2, 200, 1, 1), false);
    }
    expect_kin(alone, branched(8), false);
    expect_kin(alone, empty, true);
    expect_kin(alone, grown, true);
    expect_kin(grown, with(with(empty, 1, 100, 8, 8), 2, 200, 1, 1), true); // it was not told

    struct kinship k = server(with(empty, 1, 100, 7, 5)); // only a quorum can void this tail
    expect_kin(alone, k.record.own, false);
    assert_int_equal(offer(&k, 2, grown, false), KINSHIP_REPLACE);
}

// Whatever is accepted must be safe to use.
static void damaged_encodings_do_no_harm(void **state)
{
    (void)state;
    struct ancestry own = with(root(branched(7), 2), 3, 200, 2, 1), got;
    struct buf b = {0};
    ancestry_encode(&b, &own);
    for (size_t bit = 0; bit < b.n * 8; bit++) {
        struct slice cut = slice_of(b.p, bit / 8), s = buf_slice(&b);
        assert_false(ancestry_decode(&cut, &got));
        b.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
        if (ancestry_decode(&s, &got)) {
            (void)counts(own, got);
            ancestry_move_to(&got, own.end);
            assert_int_equal(ancestry_last(&got), own.end);
        }
        b.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
    }
    buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(ordinary_failures_raise_no_alarm),
        cmocka_unit_test(other_histories_are_noticed),
        cmocka_unit_test(data_without_an_id_is_known_by_its_age),
        cmocka_unit_test(former_members_do_not_exclude_their_survivor),
        cmocka_unit_test(an_empty_server_passes_on_no_foreign_vote),
        cmocka_unit_test(who_has_met_the_survivor_follows_no_former_member),
        cmocka_unit_test(only_a_quorum_excludes),
        cmocka_unit_test(a_leader_that_lacks_commits_is_refused),
        cmocka_unit_test(a_recovery_ends_only_the_history_before_it),
        cmocka_unit_test(a_vote_without_an_ancestry_is_banned_if_the_role_outlasts_it),
        cmocka_unit_test(a_branch_is_apart_from_what_the_ensemble_wrote),
        cmocka_unit_test(damaged_encodings_do_no_harm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
