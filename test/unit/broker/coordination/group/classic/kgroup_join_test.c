// SPDX-License-Identifier: Apache-2.0
//
// How members come together. The lines are explained in kgroup_play.h.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kgroup_play.h"

static void play(const struct kgroup_line *lines)
{
    kgroup_play(NULL, lines);
}

static void a_group_begins_after_a_delay_that_newcomers_extend(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A", "A:MEMBER_ID_REQUIRED"},
        {"join A", ""},
        {"pass 2000", ""},
        {"join B v=3", ""}, // has no member id before it joins
        {"pass 2000", ""},
        {"pass 2000", "A:1 leads A,B; B:1 follows A"},
        {"state", "CompletingRebalance A,B"},
        {"sync B", ""},
        {"sync A A=x B=y", "B:y; A:x"},
        {"state", "Stable A=x,B=y"},
        {"beat A", "A:ok"},
        {"beat B", "B:ok"},
        {NULL, NULL},
    });
}

static void newcomers_extend_the_delay_up_to_the_rebalance_timeout(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A v=1 r=7000", ""},
        {"pass 2900", ""},
        {"join B v=1 r=7000", ""},
        {"pass 2900", ""}, // until 6000
        {"join C v=1 r=7000", ""},
        {"pass 200", ""}, // until 7000
        {"join D v=1 r=7000", ""},
        {"pass 900", ""},
        {"pass 100", "A:1 leads A,B,C,D; B:1 follows A; C:1 follows A; D:1 follows A"},
        {NULL, NULL},
    });
}

static void without_a_delay_the_first_member_is_answered_at_once(void **state)
{
    (void)state;
    struct kgroup_settings s = kgroup_settings_default();
    s.initial_delay_ms = 0;
    kgroup_play(&s, (struct kgroup_line[]){
                        {"join A v=3", "A:1 leads A"},
                        {"sync A A=x", "A:x"},
                        {"join B v=3", ""},
                        {"beat A", "A:REBALANCE_IN_PROGRESS"},
                        {"join A", "B:2 follows A; A:2 leads A,B"},
                        {NULL, NULL},
                    });
}

#define TWO_MEMBERS                                                               \
    {"join A v=3", ""}, {"join B v=3", ""}, {"pass 3000", ""},                    \
        {"pass 3000", "A:1 leads A,B; B:1 follows A"}, {"sync A A=x B=y", "A:x"}, \
        {"sync B", "B:y"}

// The log may be slow or lack replicas. A client that gives up leaves no record there.
static void the_first_join_needs_no_write(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"hold", ""},
                          {"join A", "A:MEMBER_ID_REQUIRED"},
                          {"join A", ""},
                          {"pass 3000", "A:1 leads A"},
                          {"release", ""},
                          {"reload", ""},
                          {"state", "Dead"},
                          {NULL, NULL},
                      });
}

static void a_rejoin_that_changes_nothing_is_answered_from_the_generation(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        TWO_MEMBERS,
        {"join B", "B:1 follows A"},
        {"join B p=range:other", ""},
        {"beat A", "A:REBALANCE_IN_PROGRESS"},
        {"join A", "B:2 follows A; A:2 leads A,B"},
        {"join B p=range:other", "B:2 follows A"},
        {"join A", "A:2 leads A,B"}, // the first answer was lost
        {"sync A A=x B=y", "A:x"},
        {"join A", ""}, // a leader that joins wants a rebalance
        {"beat B", "B:REBALANCE_IN_PROGRESS"},
        {NULL, NULL},
    });
}

static void who_does_not_join_again_in_time_is_out(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A v=3 r=5000", ""},
        {"join B v=3 r=5000 s=30000", ""},
        {"pass 5000", "A:1 leads A,B; B:1 follows A"},
        {"sync B", ""},
        {"sync A", "B:; A:"},
        {"join B r=5000 s=30000 p=range:more", ""},
        {"pass 4000", ""},
        {"beat A", "A:REBALANCE_IN_PROGRESS"},
        {"pass 1000", "B:2 leads B"},
        {"beat A", "A:UNKNOWN_MEMBER_ID"},
        {"join A", "A:UNKNOWN_MEMBER_ID"},
        {NULL, NULL},
    });
}

static void protocols_are_chosen_by_votes(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A v=3 p=range:a,sticky:a", ""},
        {"join B v=3 p=other:b,sticky:b,range:b", ""},
        {"join C v=3 p=sticky:c,range:c", ""},
        {"join D v=3 p=other:d", "D:INCONSISTENT_GROUP_PROTOCOL"},
        {"join D v=3 t=connect p=range:d", "D:INCONSISTENT_GROUP_PROTOCOL"},
        {"join D v=3 p=range:d", ""},
        {"pass 9000", "A:1 leads A,B,C,D; B:1 follows A; C:1 follows A; D:1 follows A"},
        {"sync A", "A:"},
        {"join C p=sticky:c", "C:INCONSISTENT_GROUP_PROTOCOL"},
        {"join E v=3 p=sticky:e", "E:INCONSISTENT_GROUP_PROTOCOL"},
        {NULL, NULL},
    });
}

static void a_protocol_that_is_named_twice_counts_once(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A v=3 p=range:a,sticky:a,range:b", ""},
        {"join B v=3 p=range:b", ""},
        {"pass 6000", "A:1 leads A,B; B:1 follows A"},
        {"leave A", "A:ok"},
        {"join C v=3 p=sticky:c", "C:INCONSISTENT_GROUP_PROTOCOL"},
        {NULL, NULL},
    });
}

static void what_makes_no_sense_is_refused(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A g=", "A:INVALID_GROUP_ID"},
        {"join A s=5999", "A:INVALID_SESSION_TIMEOUT"},
        {"join A s=1800001", "A:INVALID_SESSION_TIMEOUT"},
        {"join A t=", "A:INCONSISTENT_GROUP_PROTOCOL"},
        {"state", "Dead"}, // nothing is left of that
        {"join A", "A:MEMBER_ID_REQUIRED"},
        {"state", "Empty"},
        {"join A g=other", "A:UNKNOWN_MEMBER_ID"},
        {"pass 10000", ""},
        {"state", "Dead"},
        {"join A", "A:UNKNOWN_MEMBER_ID"}, // it came too late
        {NULL, NULL},
    });
}

static void a_promised_member_is_waited_for(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        TWO_MEMBERS,
        {"join C", "C:MEMBER_ID_REQUIRED"},
        {"beat A", "A:ok"},
        {"join B p=range:more", ""},
        {"join A", ""}, // all members, but C comes soon
        {"join C", "B:2 follows A; A:2 leads A,B,C; C:2 follows A"},
        {"sync A", "A:"},
        {"join D s=6000", "D:MEMBER_ID_REQUIRED"},
        {"join B", ""},
        {"join C", ""},
        {"join A", ""},
        {"pass 5999", ""},
        {"pass 1", "B:3 follows A; C:3 follows A; A:3 leads A,B,C"},
        {NULL, NULL},
    });
}

static void a_group_has_no_more_members_than_allowed(void **state)
{
    (void)state;
    struct kgroup_settings s = kgroup_settings_default();
    s.members_max = 2;
    kgroup_play(&s, (struct kgroup_line[]){
                        TWO_MEMBERS,
                        {"join C v=3", "C:GROUP_MAX_SIZE_REACHED"},
                        {"join C v=5", "C:GROUP_MAX_SIZE_REACHED"},
                        {"beat A", "A:ok"},
                        {"join A", ""},
                        {"join C v=3", ""}, // B may not come back
                        {"join B", "A:2 leads A,C; C:2 follows A; B:GROUP_MAX_SIZE_REACHED"},
                        {NULL, NULL},
                    });
}

static void a_static_member_comes_back_without_a_rebalance(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A i=one", ""},
        {"join B i=two", ""},
        {"pass 6000", "A:1 leads A,B; B:1 follows A"},
        {"sync A A=x B=y", "A:x"},
        {"sync B", "B:y"},
        {"forget B", ""},
        {"hold", ""},
        {"join B", ""}, // until its new id is durable
        {"written", "B:1 follows A"},
        {"release", ""},
        {"sync B", "B:y"},
        {"beat A", "A:ok"},
        {"forget A", ""},
        {"join A v=5", "A:1 follows ?"}, // that is its old id: it must not assign
        {"sync A", "A:x"},
        {"forget A", ""},
        {"join A v=9", "A:1 leads A,B skips"},
        {"sync A", "A:x"},
        {"join C i=two", "C:1 follows A"},
        {"beat B", "B:FENCED_INSTANCE_ID"},
        {"join B", "B:FENCED_INSTANCE_ID"},
        {"sync B", "B:FENCED_INSTANCE_ID"},
        {"commit B t/0=5", "B:FENCED_INSTANCE_ID"},
        {"leave B", "B:FENCED_INSTANCE_ID"},
        {"sync C", "C:y"},
        {NULL, NULL},
    });
}

static void a_replaced_member_that_waits_is_told_so(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A i=one", ""},
        {"join B i=one", "A:FENCED_INSTANCE_ID"},
        {"pass 6000", "B:1 leads B"},
        {"join C v=3", ""},
        {"join B", "C:2 follows B; B:2 leads B,C"},
        {"sync C", ""},
        {"join D i=one", "C:REBALANCE_IN_PROGRESS"}, // the leader before its assignment
        {"join C", "D:3 leads D,C; C:3 follows D"},
        {NULL, NULL},
    });
}

static void a_replaced_member_waits_for_a_rebalance_that_overtakes_it(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A i=one", ""},
        {"join B i=two", ""},
        {"pass 6000", "A:1 leads A,B; B:1 follows A"},
        {"sync A A=x B=y", "A:x"},
        {"sync B", "B:y"},
        {"hold", ""},
        {"forget B", ""},
        {"join B", ""},
        {"join C v=3", ""},
        {"written", ""},
        {"join A", "B:2 follows A; C:2 follows A; A:2 leads A,B,C"},
        {"sync A", ""},
        {"written", "A:"},
        {"forget B", ""},
        {"join B", ""},
        {"written NOT_ENOUGH_REPLICAS", "B:COORDINATOR_NOT_AVAILABLE"},
        {"join B", ""},
        {"written", "B:2 follows A"},
        {NULL, NULL},
    });
}

static void missing_static_members_keep_their_place_for_a_session(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        {"join A i=one s=30000 r=5000", ""},
        {"join B v=3 s=30000 r=5000", ""},
        {"pass 6000", "A:1 leads A,B; B:1 follows A"},
        {"sync A A=x B=y", "A:x"},
        {"sync B", "B:y"},
        {"join B p=range:more r=5000 s=30000", ""},
        {"pass 5000", "B:2 leads A,B"},
        {"sync B A=x B=y", "B:y"},
        {"pass 4000", ""},
        {"beat B", "B:ok"},
        {"pass 1000", ""}, // A has not synced in time
        {"beat B", "B:REBALANCE_IN_PROGRESS"},
        {"join B", "B:3 leads B"},
        {NULL, NULL},
    });
}

static void a_client_that_has_gone_holds_nobody_up(void **state)
{
    (void)state;
    play((struct kgroup_line[]){
        TWO_MEMBERS,
        {"join C v=3", ""},
        {"gone C", "C:UNKNOWN_MEMBER_ID"}, // it never had an id
        {"join A", ""},
        {"join B", "A:2 leads A,B; B:2 follows A"},
        {"join D", "D:MEMBER_ID_REQUIRED"},
        {"sync A", "A:"},
        {"join D", ""},
        {"join A", ""},
        {"gone D", "D:REBALANCE_IN_PROGRESS"}, // it can come back
        {"join B", "A:3 leads A,B,D; B:3 follows A"},
        {"join D", "D:3 follows A"},
        {"sync B", ""},
        {"gone B", "B:REBALANCE_IN_PROGRESS"},
        {"sync A B=y", "A:"},
        {"sync B", "B:y"},
        {NULL, NULL},
    });
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_begins_after_a_delay_that_newcomers_extend),
        cmocka_unit_test(newcomers_extend_the_delay_up_to_the_rebalance_timeout),
        cmocka_unit_test(without_a_delay_the_first_member_is_answered_at_once),
        cmocka_unit_test(the_first_join_needs_no_write),
        cmocka_unit_test(a_rejoin_that_changes_nothing_is_answered_from_the_generation),
        cmocka_unit_test(who_does_not_join_again_in_time_is_out),
        cmocka_unit_test(protocols_are_chosen_by_votes),
        cmocka_unit_test(a_protocol_that_is_named_twice_counts_once),
        cmocka_unit_test(what_makes_no_sense_is_refused),
        cmocka_unit_test(a_promised_member_is_waited_for),
        cmocka_unit_test(a_group_has_no_more_members_than_allowed),
        cmocka_unit_test(a_static_member_comes_back_without_a_rebalance),
        cmocka_unit_test(a_replaced_member_that_waits_is_told_so),
        cmocka_unit_test(a_replaced_member_waits_for_a_rebalance_that_overtakes_it),
        cmocka_unit_test(missing_static_members_keep_their_place_for_a_session),
        cmocka_unit_test(a_client_that_has_gone_holds_nobody_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
