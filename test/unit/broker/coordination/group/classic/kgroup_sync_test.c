// SPDX-License-Identifier: Apache-2.0
//
// A group between two rebalances: SyncGroup, Heartbeat, LeaveGroup, silence, and what is stored.
// The lines are explained in kgroup_play.h.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/text.h"
#include "test/support/kgroup_play.h"

#define JOINED {"join A v=3", ""}, {"join B v=3", ""}, {"pass 6000", "A:1 leads A,B; B:1 follows A"}

static void an_assignment_counts_when_it_is_durable(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"hold", ""},
                          {"sync B", ""},
                          {"sync A A=x B=y", ""},
                          {"state", "CompletingRebalance A,B"},
                          {"sync A A=x B=z", "A:REBALANCE_IN_PROGRESS"}, // sent again
                          {"written", ""},
                          {"written", "B:z; A:x"},
                          {"sync B", "B:z"},
                          {"reload", ""},
                          {"state", "Stable A=x,B=z"},
                          {"beat B", "B:ok"},
                          {"sync A", "A:x"},
                          {NULL, NULL},
                      });
}

static void an_assignment_that_is_not_stored_means_a_rebalance(void **state)
{
    (void)state;
    static const struct {
        const char *error, *want;
    } cases[] = {
        {"written NOT_ENOUGH_REPLICAS", "B:COORDINATOR_NOT_AVAILABLE; A:COORDINATOR_NOT_AVAILABLE"},
        {"written NOT_LEADER_OR_FOLLOWER", "B:NOT_COORDINATOR; A:NOT_COORDINATOR"},
        {"written REQUEST_TIMED_OUT", "B:REBALANCE_IN_PROGRESS; A:REBALANCE_IN_PROGRESS"},
        {"written MESSAGE_TOO_LARGE", "B:UNKNOWN_SERVER_ERROR; A:UNKNOWN_SERVER_ERROR"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        kgroup_play(NULL, (struct kgroup_line[]){
                              JOINED,
                              {"hold", ""},
                              {"sync B", ""},
                              {"sync A A=x B=y", ""},
                              {cases[i].error, cases[i].want},
                              {"beat A", "A:REBALANCE_IN_PROGRESS"},
                              {"join A", ""},
                              {"join B", "A:2 leads A,B; B:2 follows A"},
                              {NULL, NULL},
                          });
    }
}

static void a_rebalance_overtakes_an_assignment(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"hold", ""},
                          {"sync A A=x B=y", ""},
                          {"join C v=3", "A:REBALANCE_IN_PROGRESS"},
                          {"written", ""},
                          {"state", "PreparingRebalance A,B,?"},
                          {"join A", ""},
                          {"join B", "C:2 follows A; A:2 leads A,B,C; B:2 follows A"},
                          {NULL, NULL},
                      });
}

static void requests_of_another_generation_are_refused(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"as B 1", ""},
                          {"sync B", "B:ILLEGAL_GENERATION"},
                          {"as B -1", ""},
                          {"beat B", "B:ILLEGAL_GENERATION"},
                          {"as B 7", ""},
                          {"commit B t/0=1", "B:ILLEGAL_GENERATION"},
                          {"beat B", "B:ok"},
                          {"forget B", ""},
                          {"sync B", "B:UNKNOWN_MEMBER_ID"},
                          {"beat B", "B:UNKNOWN_MEMBER_ID"},
                          {"leave B", "B:UNKNOWN_MEMBER_ID"},
                          {"beat A", "A:ok"},
                          {NULL, NULL},
                      });
}

static void who_is_silent_is_removed(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"sync B", ""},
                          {"pass 9000", ""},
                          {"sync A A=x B=y", "B:y; A:x"}, // both sessions begin again
                          {"pass 9000", ""},
                          {"sync B", "B:y"}, // again: the answer was lost
                          {"beat A", "A:ok"},
                          {"pass 9000", ""},
                          {"beat A", "A:ok"},
                          {"pass 999", ""},
                          {"state", "Stable A=x,B=y"},
                          {"pass 1", ""},
                          {"state", "PreparingRebalance A"},
                          {"beat A", "A:REBALANCE_IN_PROGRESS"},
                          {"join A", "A:2 leads A"},
                          {"pass 10000", ""},
                          {"state", "Empty"},
                          {"beat A", "A:UNKNOWN_MEMBER_ID"},
                          {NULL, NULL},
                      });
}

static void a_coordinator_that_did_not_run_removes_nobody_for_that(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"sync B", ""},
                          {"sync A A=x B=y", "B:y; A:x"},
                          {"sleep 60000", ""},
                          {"state", "Stable A=x,B=y"},
                          {"beat A", "A:ok"},
                          {"beat B", "B:ok"},
                          {"join C s=6000", "C:MEMBER_ID_REQUIRED"},
                          {"pass 6000", ""}, // it does not come, which is noticed in time
                          {"beat A", "A:ok"},
                          {"sleep 60000", ""},
                          {"state", "Stable A=x,B=y"},
                          {"sleep 60000", ""}, // always late
                          {"state", "Empty"},
                          {NULL, NULL},
                      });
}

static void who_does_not_sync_is_removed(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"join A v=3 r=20000", ""},
                          {"join B v=3 r=20000", ""},
                          {"pass 6000", "A:1 leads A,B; B:1 follows A"},
                          {"sync A A=x B=y", "A:x"},
                          {"pass 9000", ""},
                          {"beat A", "A:ok"},
                          {"beat B", "B:ok"},
                          {"pass 9000", ""},
                          {"beat A", "A:ok"},
                          {"beat B", "B:ok"},
                          {"pass 2000", ""},
                          {"beat B", "B:UNKNOWN_MEMBER_ID"},
                          {"join A", "A:2 leads A"},
                          {NULL, NULL},
                      });
}

static void who_leaves_makes_room_at_once(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"sync B", ""},
                          {"leave B", "B:UNKNOWN_MEMBER_ID; B:ok"}, // the sync, and the leave
                          {"join A", "A:2 leads A"},
                          {"join C", "C:MEMBER_ID_REQUIRED"},
                          {"leave C", "C:ok"},
                          {"join C", "C:UNKNOWN_MEMBER_ID"},
                          {"join D i=four", ""},
                          {"join A", "D:3 follows A; A:3 leads A,D"},
                          {"leave i=five", "UNKNOWN_MEMBER_ID"},
                          {"leave i=four", "ok"},
                          {"leave A", "A:ok"},
                          {"state", "Empty"},
                          {"join A", "A:UNKNOWN_MEMBER_ID"},
                          {NULL, NULL},
                      });
}

static void a_restart_goes_unnoticed(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"join A i=one v=5", ""},
                          {"join B v=3", ""},
                          {"pass 6000", "A:1 leads A,B; B:1 follows A"},
                          {"sync A A=x B=y", "A:x"},
                          {"commit B t/0=5", "B:ok"},
                          {"reload", ""},
                          {"beat A", "A:ok"},
                          {"fetch t/0", "t/0=5"},
                          {"join B", "B:1 follows A"},
                          {"sync B", "B:y"},
                          {"forget A", ""},
                          {"join A", "A:1 follows ?"},
                          {"reload", ""},
                          {"sync A", "A:x"}, // with its new id
                          {"pass 10000", ""},
                          {"state", "Empty"},
                          {"reload", ""},
                          {"state", "Empty"},
                          {"join C v=3", ""},
                          {"pass 3000", "C:3 leads C"},
                          {NULL, NULL},
                      });
}

static void whoever_waits_is_told_that_the_coordinator_has_moved(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          JOINED,
                          {"sync B", ""},
                          {"join C v=3 g=h", ""},
                          {"reload", "B:NOT_COORDINATOR; C:NOT_COORDINATOR"},
                          {"state", "Dead"}, // its first generation was never stored
                          {"state g=h", "Dead"},
                          {NULL, NULL},
                      });
}

// While a partition is loading, and when it is led elsewhere.
static void the_state_of_the_partition_comes_first(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    struct slice id = SLICE_LIT("g");
    int32_t at = ktext_partition(id, KGROUP_RIG_PARTS);
    struct heartbeat_request beat = {.group_id = id, .member_id = SLICE_LIT("m")};
    struct sync_group_request sync = {.group_id = id, .member_id = SLICE_LIT("m")};
    struct leave_group_request leave = {.group_id = id, .member_id = SLICE_LIT("m")};
    struct list_groups_request list = {0};
    static const struct {
        int16_t beat, sync, leave, list;
    } want[] = {{KERR_NOT_COORDINATOR, KERR_NOT_COORDINATOR, KERR_NOT_COORDINATOR, 0},
                {0, KERR_REBALANCE_IN_PROGRESS, KERR_COORDINATOR_LOAD_IN_PROGRESS,
                 KERR_COORDINATOR_LOAD_IN_PROGRESS},
                {KERR_COORDINATOR_NOT_AVAILABLE, KERR_COORDINATOR_NOT_AVAILABLE,
                 KERR_COORDINATOR_NOT_AVAILABLE, 0}};
    kgroup_rig_unload(&r, at);
    for (size_t i = 0; i < 3; i++) {
        struct kask *a = kgroup_rig_ask(&r, KAPI_heartbeat, 0, &beat, NULL);
        assert_int_equal(((const struct heartbeat_response *)a->answer)->error_code, want[i].beat);
        a = kgroup_rig_ask(&r, KAPI_sync_group, 0, &sync, NULL);
        assert_int_equal(((const struct sync_group_response *)a->answer)->error_code, want[i].sync);
        a = kgroup_rig_ask(&r, KAPI_leave_group, 2, &leave, NULL);
        assert_int_equal(((const struct leave_group_response *)a->answer)->error_code,
                         want[i].leave);
        a = kgroup_rig_ask(&r, KAPI_list_groups, 4, &list, NULL);
        assert_int_equal(((const struct list_groups_response *)a->answer)->error_code,
                         want[i].list);
        kgroup_rig_step(&r, (struct kcoord_event){.type = i ? KCOORD_LOADED : KCOORD_LOAD,
                                                  .partition = at,
                                                  .partitions = KGROUP_RIG_PARTS,
                                                  .error = KERR_KAFKA_STORAGE_ERROR});
    }
    assert_non_null(strstr(r.said, "are not served: KAFKA_STORAGE_ERROR"));
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_assignment_counts_when_it_is_durable),
        cmocka_unit_test(an_assignment_that_is_not_stored_means_a_rebalance),
        cmocka_unit_test(a_rebalance_overtakes_an_assignment),
        cmocka_unit_test(requests_of_another_generation_are_refused),
        cmocka_unit_test(who_is_silent_is_removed),
        cmocka_unit_test(a_coordinator_that_did_not_run_removes_nobody_for_that),
        cmocka_unit_test(who_does_not_sync_is_removed),
        cmocka_unit_test(who_leaves_makes_room_at_once),
        cmocka_unit_test(a_restart_goes_unnoticed),
        cmocka_unit_test(whoever_waits_is_told_that_the_coordinator_has_moved),
        cmocka_unit_test(the_state_of_the_partition_comes_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
