// SPDX-License-Identifier: Apache-2.0
//
// What a flawed replica may do: each rule is checked for all cases with up to three replicas.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/partition/fitness.h"

enum { SELF = 0, REPLICAS = 3, EPOCH = 5 };
enum place { OUTSIDE, IN_ISR, IN_ELR, LAST_LEADER, PLACES };

struct example {
    struct kfitness_case c;
    struct kcluster_partition s;
    int32_t ids[PLACES][REPLICAS];
    enum place place; // of this replica
    bool leads, is_incomplete;
};

// Takes the next digit from the number of a case.
static int32_t pick(int32_t *number, int32_t choices)
{
    int32_t digit = *number % choices;
    *number /= choices;
    return digit;
}

// Returns false if no controller of that kind writes such a state.
static bool pick_state(struct example *e, int32_t *number)
{
    static const int32_t all[REPLICAS] = {0, 1, 2};
    int32_t n[PLACES] = {0}, replicas_n = 1 + pick(number, REPLICAS);
    bool is_possible = true;
    for (int32_t id = REPLICAS - 1; id >= SELF; id--) {
        e->place = (enum place)pick(number, PLACES);
        e->ids[e->place][n[e->place]++] = id;
        is_possible &= id < replicas_n || e->place == OUTSIDE;
    }
    e->s = (struct kcluster_partition){.leader = pick(number, REPLICAS + 1) - 1,
                                       .leader_epoch = EPOCH,
                                       .replicas = all,
                                       .replicas_n = replicas_n,
                                       .isr = e->ids[IN_ISR],
                                       .isr_n = n[IN_ISR],
                                       .elr = e->ids[IN_ELR],
                                       .elr_n = n[IN_ELR],
                                       .last_elr = e->ids[LAST_LEADER],
                                       .last_elr_n = n[LAST_LEADER]};
    e->s.forced = pick(number, 2);
    is_possible &= e->c.controller == KCONTROLLER_KAFKA_KRAFT ? !e->s.forced : !e->s.last_elr_n;
    return is_possible && (e->s.leader < 0 || kcluster_ids_have(e->s.isr, e->s.isr_n, e->s.leader));
}

static void for_all(enum kcontroller_kind kind,
                    void (*check)(const struct example *e, struct kfitness f))
{
    for (int32_t i = 0, checked = 0;; i++) {
        int32_t number = i;
        struct example e = {.c = {.controller = kind, .self = SELF, .state = &e.s}};
        bool is_possible = pick_state(&e, &number);
        e.c.flaw = (enum kflaw)pick(&number, KFLAW_INCOMPLETE + 1);
        e.c.is_full = pick(&number, 2) || e.c.flaw == KFLAW_FULL;
        e.c.allows_unclean = pick(&number, 2);
        e.c.has_records = pick(&number, 2);
        e.c.incomplete_in = EPOCH - pick(&number, 2);
        e.c.has_followed = kind == KCONTROLLER_KAFKA_KRAFT && pick(&number, 2);
        e.leads = e.s.leader == SELF;
        e.is_incomplete = e.c.flaw == KFLAW_INCOMPLETE;
        if (number) {
            assert_true(checked > 1000);
            return;
        }
        if (is_possible) {
            check(&e, kfitness_judge(&e.c));
            checked++;
        }
    }
}

static void check_any(const struct example *e, struct kfitness f)
{
    assert_int_equal(f.is_electable,
                     e->place == LAST_LEADER ? e->s.leader < 0 : e->place != OUTSIDE);
    assert_int_equal(f.cure == KCURE_NOT_RELIED_ON, e->is_incomplete && !f.is_electable);
    assert_false(f.is_offline && e->c.flaw == KFLAW_NONE);
    assert_int_equal(f.is_paused, e->c.is_full && e->place != IN_ISR);
    if (e->place == IN_ISR || e->c.is_full || !e->is_incomplete) {
        assert_int_equal(f.takes_role, !e->is_incomplete);
    }
    if (!e->is_incomplete) {
        assert_int_equal(f.cure, KCURE_NONE);
    }
    if (f.cure == KCURE_LEADS_ANYWAY) {
        assert_true(e->leads);
        assert_false(f.is_offline);
    }
}

static void check_in_znodes(const struct example *e, struct kfitness f, bool is_unclean)
{
    check_any(e, f);
    bool is_chosen = e->s.forced && e->c.incomplete_in < EPOCH;
    assert_int_equal(f.cure == KCURE_LEADS_ANYWAY,
                     e->is_incomplete && e->leads &&
                         (is_chosen || is_unclean || e->s.replicas_n == 1));
    assert_false(e->is_incomplete && f.takes_role);
    assert_false(f.catches_up);
    assert_false(f.needs_restart);
}

static void check_own(const struct example *e, struct kfitness f)
{
    check_in_znodes(e, f, false);
    assert_false(f.is_offline);
}

static void check_kafka_zk(const struct example *e, struct kfitness f)
{
    check_in_znodes(e, f, e->c.allows_unclean && e->s.isr_n == 1);
    bool gives_way = e->is_incomplete ? !f.cure : e->c.flaw && e->s.isr_n > 1;
    assert_int_equal(f.is_offline, e->place == IN_ISR && gives_way);
}

static void check_kafka_kraft(const struct example *e, struct kfitness f)
{
    check_any(e, f);
    bool has_other_leader = e->s.leader > SELF;
    bool has_other_in_sync = e->s.isr_n > (e->place == IN_ISR);
    assert_int_equal(f.catches_up, has_other_leader && e->place != IN_ISR);
    assert_true(!f.catches_up || e->c.is_full || f.takes_role);
    if (!e->is_incomplete) {
        assert_int_equal(f.is_offline, e->c.flaw && has_other_in_sync);
    } else if (has_other_leader) {
        assert_true(f.is_offline);
        assert_int_equal(f.cure == KCURE_CAUGHT_UP, e->c.has_followed && e->place == IN_ISR);
    } else if (e->c.allows_unclean || e->s.replicas_n == 1) {
        assert_false(f.is_offline);
    } else if (!e->c.has_records || e->s.elr_n || e->place == OUTSIDE) {
        assert_true(f.is_offline);
    } else {
        assert_int_equal(f.is_offline, e->place == IN_ISR && has_other_in_sync);
    }
    if (e->is_incomplete && e->leads && f.cure != KCURE_CAUGHT_UP) {
        assert_int_equal(f.cure, f.is_offline ? KCURE_NONE : KCURE_LEADS_ANYWAY);
    }
}

static void test_under_our_controller(void **state)
{
    (void)state;
    for_all(KCONTROLLER_OWN, check_own);
}

static void test_under_kafka_with_zookeeper(void **state)
{
    (void)state;
    for_all(KCONTROLLER_KAFKA_ZK, check_kafka_zk);
}

static void test_under_kafka_with_kraft(void **state)
{
    (void)state;
    for_all(KCONTROLLER_KAFKA_KRAFT, check_kafka_kraft);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_under_our_controller),
        cmocka_unit_test(test_under_kafka_with_zookeeper),
        cmocka_unit_test(test_under_kafka_with_kraft),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
