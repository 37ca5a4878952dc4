// SPDX-License-Identifier: Apache-2.0
//
// The rules that each move of a replica's flaws keeps, for all states and events.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/partition/moves.h"

static void test_trust_falls_at_an_opening_and_returns_by_a_cure(void **state)
{
    (void)state;
    for (enum ktrust from = 0; from < KTRUST_STATES; from++) {
        assert_int_equal(ktrust_next(from, KTRUST_OPENED_WHOLE), KTRUST_WHOLE);
        assert_int_equal(ktrust_next(from, KTRUST_OPENED_INCOMPLETE), KTRUST_INCOMPLETE);
        assert_int_equal(ktrust_allows(from, KTRUST_CURED), from != KTRUST_WHOLE);
        if (from == KTRUST_WHOLE) {
            assert_int_equal(ktrust_next(from, KTRUST_FOLLOWS), KTRUST_WHOLE);
        } else {
            assert_int_equal(ktrust_next(from, KTRUST_FOLLOWS), KTRUST_CATCHING_UP);
            assert_int_equal(ktrust_next(from, KTRUST_CURED), KTRUST_WHOLE);
        }
    }
}

static void check_repair(enum krepair from, enum krepair_event ev)
{
    bool had_damage = krepair_has_damage(from), held = krepair_holds_fetches(from);
    const struct {
        bool is_allowed, has_damage, holds;
    } rules[KREPAIR_EVENTS] = {[KREPAIR_FOUND] = {!had_damage, true, held},
                               [KREPAIR_GONE] = {had_damage, false, held},
                               [KREPAIR_MAY_BEGIN] = {true, had_damage, had_damage},
                               [KREPAIR_MUST_WAIT] = {true, had_damage, false},
                               [KREPAIR_ENDED] = {held, false, false}};
    assert_int_equal(krepair_allows(from, ev), rules[ev].is_allowed);
    if (rules[ev].is_allowed) {
        assert_int_equal(krepair_has_damage(krepair_next(from, ev)), rules[ev].has_damage);
        assert_int_equal(krepair_holds_fetches(krepair_next(from, ev)), rules[ev].holds);
    }
}

static void test_only_the_beginning_of_a_role_makes_a_repair_due(void **state)
{
    (void)state;
    for (enum krepair from = 0; from < KREPAIR_STATES; from++) {
        for (enum krepair_event ev = 0; ev < KREPAIR_EVENTS; ev++) {
            check_repair(from, ev);
        }
    }
}

static void test_only_a_log_that_was_opened_blank_is_refilled(void **state)
{
    (void)state;
    for (enum krefill from = 0; from < KREFILL_STATES; from++) {
        bool may = from == KREFILL_POSSIBLE || from == KREFILL_DUE;
        assert_int_equal(krefill_next(from, KREFILL_OPENED_BLANK), KREFILL_POSSIBLE);
        assert_int_equal(krefill_next(from, KREFILL_LEADS), may ? KREFILL_DUE : from);
        assert_int_equal(krefill_next(from, KREFILL_LEADS_IN_DOUBT),
                         may ? KREFILL_DUE : KREFILL_EXTENDS);
        assert_int_equal(krefill_next(from, KREFILL_YIELDS), may ? KREFILL_POSSIBLE : KREFILL_NONE);
        assert_int_equal(krefill_next(from, KREFILL_ENDED), KREFILL_NONE);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_trust_falls_at_an_opening_and_returns_by_a_cure),
        cmocka_unit_test(test_only_the_beginning_of_a_role_makes_a_repair_due),
        cmocka_unit_test(test_only_a_log_that_was_opened_blank_is_refilled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
