// SPDX-License-Identifier: Apache-2.0
//
// The search for the leading controller. Controller N has the port N.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/cluster/observer/scout.h"

enum { TIMEOUT_MS = 2000 };

static struct kscout s;
static struct mono now;

static struct kscout_address address(int32_t id, int32_t port)
{
    return kscout_address(id, SLICE_LIT("host"), port);
}

static void begin(enum kfinding expected, int32_t n, bool knows_ids)
{
    kscout_init(&s, expected, TIMEOUT_MS);
    for (int32_t id = 1; id <= n; id++) {
        kscout_add(&s, address(knows_ids ? id : -1, id), true);
    }
}

// Both return the next port.
static int meet(enum kscout_outcome outcome)
{
    kscout_step(&s, &(struct kscout_event){outcome, now, .epoch = -1});
    return s.at.port;
}

static int hear(int32_t epoch, int32_t id, int32_t port)
{
    kscout_step(&s, &(struct kscout_event){KSCOUT_KAFKA, now, epoch, address(id, port)});
    return s.at.port;
}

static void test_whose_controllers_they_are(void **state)
{
    (void)state;
    static const char letters[] = "-sRFkL"; // by enum kscout_outcome
    static const struct {
        enum kfinding expected;
        char answers[12]; // the finding comes with the last one
        enum kfinding finding;
    } cases[] = {
        {KFINDING_NONE, "R", KFINDING_REEVE},       {KFINDING_NONE, "-------R", KFINDING_REEVE},
        {KFINDING_NONE, "kkk-L", KFINDING_KAFKA},   {KFINDING_KAFKA, "RL", KFINDING_KAFKA},
        {KFINDING_KAFKA, "---Rk-", KFINDING_REEVE}, {KFINDING_KAFKA, "kkk---", KFINDING_NONE},
        {KFINDING_KAFKA, "F-F", KFINDING_FOREIGN},  {KFINDING_KAFKA, "Fk-FL", KFINDING_KAFKA},
        {KFINDING_REEVE, "kkR", KFINDING_REEVE},    {KFINDING_REEVE, "-k-", KFINDING_KAFKA},
        {KFINDING_REEVE, "---", KFINDING_REEVE},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        begin(cases[i].expected, 3, true);
        for (const char *c = cases[i].answers; *c; c++) {
            assert_int_equal(s.finding, KFINDING_NONE);
            meet((enum kscout_outcome)(strchr(letters, *c) - letters));
        }
        assert_int_equal(s.finding, cases[i].finding);
    }
}

static void test_a_named_leader_is_asked_next(void **state)
{
    (void)state;
    begin(KFINDING_KAFKA, 3, true);
    assert_int_equal(hear(5, 3, 33), 3); // the settings override its own address
    assert_int_equal(hear(4, 1, 1), 2);  // an old epoch counts for nothing
    assert_int_equal(s.epoch, 5);

    begin(KFINDING_KAFKA, 1, false);
    assert_int_equal(hear(5, 3, 33), 33);
    meet(KSCOUT_LEADS);
    kscout_add(&s, address(2, 22), false);
    assert_int_equal(meet(KSCOUT_FAILED), 22);
    assert_int_equal(s.leader.port, 33);
    assert_int_equal(hear(6, 2, 0), 22);
    kscout_forget_learned(&s);
    assert_int_equal(meet(KSCOUT_FAILED), 1);
}

static void test_a_frozen_leader_is_avoided_for_a_while(void **state)
{
    (void)state;
    begin(KFINDING_KAFKA, 3, true);
    hear(5, 1, 1);
    meet(KSCOUT_LEADS);
    assert_int_equal(meet(KSCOUT_SILENT), 2);
    assert_true(s.patience_ms > TIMEOUT_MS);
    assert_int_equal(hear(5, 1, 1), 3);
    assert_int_equal(hear(5, 1, 1), 2);
    now = mono_add_ms(now, 2 * TIMEOUT_MS);
    assert_int_equal(hear(5, 1, 1), 1);
    meet(KSCOUT_SILENT);
    assert_int_equal(hear(6, 1, 1), 1); // it has just won an election

    begin(KFINDING_KAFKA, 1, true);
    assert_int_equal(meet(KSCOUT_SILENT), 1);
}

// Before Kafka 4.0, a voter that reaches no other one raises its epoch with each election.
static void test_the_epoch_of_a_lone_candidate_is_not_used(void **state)
{
    (void)state;
    begin(KFINDING_KAFKA, 3, true);
    assert_int_equal(hear(50, -1, 0), 2);
    assert_int_equal(hear(5, 3, 3), 3);
    assert_int_equal(s.epoch, 5);
}

static void test_a_controller_that_has_fallen_back_gets_no_heartbeats(void **state)
{
    (void)state;
    begin(KFINDING_KAFKA, 2, true);
    hear(5, 1, 1);
    meet(KSCOUT_LEADS);
    assert_int_equal(meet(KSCOUT_KAFKA), 2); // an error without an epoch
    assert_int_equal(hear(3, 1, 1), 1);
    assert_int_equal(s.leader.port, 1);
    hear(3, 1, 1);
    assert_int_equal(s.leader.port, 0);
}

static void test_wrong_hints_end_neither_the_walk_nor_the_pauses(void **state)
{
    (void)state;
    begin(KFINDING_KAFKA, 3, false);
    unsigned asked = 0;
    int64_t paused_ms = 0;
    for (int i = 0; i < 200; i++) {
        asked |= 1u << hear(5, 7, 7);
        paused_ms += s.pause_ms;
        assert_in_range(s.pause_ms, 0, 500);
    }
    assert_int_equal(asked, 1 << 1 | 1 << 2 | 1 << 3 | 1 << 7);
    assert_true(paused_ms > 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_whose_controllers_they_are),
        cmocka_unit_test(test_a_named_leader_is_asked_next),
        cmocka_unit_test(test_a_frozen_leader_is_avoided_for_a_while),
        cmocka_unit_test(test_the_epoch_of_a_lone_candidate_is_not_used),
        cmocka_unit_test(test_a_controller_that_has_fallen_back_gets_no_heartbeats),
        cmocka_unit_test(test_wrong_hints_end_neither_the_walk_nor_the_pauses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
