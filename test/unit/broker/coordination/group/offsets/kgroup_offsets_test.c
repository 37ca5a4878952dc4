// SPDX-License-Identifier: Apache-2.0
//
// Offsets: who may commit, what is told of them, and when they go. The lines are explained in
// kgroup_play.h.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "test/support/kgroup_play.h"

static void without_members_anybody_commits(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"fetch t/0", "t/0=-1"},
                          {"fetch *", ""},
                          {"commit - t/0=5 t/1=6 s/0=7", "ok"},
                          {"fetch t/1 t/9 t/0", "t/1=6 t/9=-1 t/0=5"},
                          {"fetch *", "s/0=7 t/0=5 t/1=6"},
                          {"commit A t/0=6", "A:ILLEGAL_GENERATION"}, // it has never joined
                          {"reload", ""},
                          {"fetch *", "s/0=7 t/0=5 t/1=6"},
                          {"state", "Empty"},
                          {NULL, NULL},
                      });
}

static void only_members_commit_to_a_group_that_has_some(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"join A v=3", ""},
                          {"commit - t/0=1", "UNKNOWN_MEMBER_ID"},
                          {"pass 3000", "A:1 leads A"},
                          {"commit A t/0=1", "A:REBALANCE_IN_PROGRESS"},
                          {"sync A", "A:"},
                          {"commit A t/0=1", "A:ok"},
                          {"commit - t/0=2", "UNKNOWN_MEMBER_ID"},
                          {"join B v=3", ""},
                          {"commit A t/0=3", "A:ok"}, // before it joins again
                          {"join A", "B:2 follows A; A:2 leads A,B"},
                          {"leave A", "A:ok"},
                          {"fetch *", "t/0=3"},
                          {"commit A t/0=4", "A:UNKNOWN_MEMBER_ID"},
                          {NULL, NULL},
                      });
}

// The partition may have another owner by then, whose offset the late commit would overwrite.
static void a_commit_of_an_old_generation_is_refused(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"join A v=3", ""},
                          {"pass 3000", "A:1 leads A"},
                          {"sync A", "A:"},
                          {"join B v=3", ""},
                          {"join A", "B:2 follows A; A:2 leads A,B"},
                          {"sync A", "A:"},
                          {"sync B", "B:"},
                          {"commit B t/0=9", "B:ok"},
                          {"as A -1", ""},
                          {"commit A t/0=5", "A:ILLEGAL_GENERATION"},
                          {"reload", ""},
                          {"as A -1", ""},
                          {"commit A t/0=5", "A:ILLEGAL_GENERATION"},
                          {"commit A t/1=1", "A:ok"},
                          {"fetch *", "t/0=9 t/1=1"},
                          {NULL, NULL},
                      });
}

static void an_offset_counts_when_it_is_durable(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"commit - t/0=1", "ok"},
                          {"hold", ""},
                          {"commit - t/0=2 t/1=3", ""},
                          {"fetch t/0 t/1", "t/0=1 t/1=-1"},
                          {"fetch t/0 t/1 stable=1",
                           "t/0=UNSTABLE_OFFSET_COMMIT t/1=UNSTABLE_OFFSET_COMMIT"},
                          {"commit - t/0=4", ""},
                          {"written NOT_ENOUGH_REPLICAS_AFTER_APPEND", "COORDINATOR_NOT_AVAILABLE"},
                          {"fetch *", "t/0=1"},
                          {"written", "ok"},
                          {"fetch *", "t/0=4"},
                          {"commit - t/0=5", ""},
                          {"reload", ""}, // it is in the log, if not committed yet
                          {"fetch *", "t/0=5"},
                          {"written", "ok"},
                          {"fetch *", "t/0=5"},
                          {"commit - t/0=6", ""},
                          {"written MESSAGE_TOO_LARGE", "INVALID_COMMIT_OFFSET_SIZE"},
                          {NULL, NULL},
                      });
}

static void a_commit_that_was_under_way_does_not_bring_a_group_back(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"hold", ""},
                          {"commit - t/0=1", ""},
                          {"delete g", ""},
                          {"commit - t/0=2", ""},
                          {"written", "ok"},
                          {"fetch *", ""},
                          {"written", "ok"}, // the deletion
                          {"written NOT_ENOUGH_REPLICAS", "COORDINATOR_NOT_AVAILABLE"},
                          {"state", "Dead"},
                          {"reload", ""},
                          {"fetch *", ""},
                          {"delete g", "GROUP_ID_NOT_FOUND"},
                          {NULL, NULL},
                      });
}

static void a_commit_that_was_under_way_does_not_bring_an_offset_back(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"commit - t/0=1 t/1=1", "ok"},
                          {"hold", ""},
                          {"commit - t/0=2", ""},
                          {"drop t/0", ""},
                          {"commit - t/0=3", ""},
                          {"written", "ok"},
                          {"fetch *", "t/1=1"},
                          {"written", "t/0=ok"},
                          {"written", "ok"},
                          {"fetch *", "t/0=3 t/1=1"},
                          {NULL, NULL},
                      });
}

// With acks=all the second of two batches can be known to be committed first.
static void the_later_commit_holds_whatever_ends_first(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    r.hold_writes = true;
    for (int64_t i = 1; i <= 2; i++) {
        struct offset_commit_request_partition p = {0, i, -1, -1, SLICE_NULL};
        struct offset_commit_request_topic t = {
            .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
        struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                          .generation_id_or_member_epoch = -1,
                                          .member_id = SLICE_LIT(""),
                                          .retention_time_ms = -1,
                                          .topics = &t,
                                          .topics_n = 1};
        kgroup_rig_ask(&r, KAPI_offset_commit, 7, &q, NULL);
    }
    struct kgroup_rig_write first = r.writes[0];
    r.writes[0] = r.writes[1];
    r.writes[1] = first;
    for (int i = 0; i < 2; i++) {
        kgroup_rig_written(&r, 0);
        struct offset_fetch_request f = {.group_id = SLICE_LIT("g")};
        const struct offset_fetch_response *a =
            kgroup_rig_ask(&r, KAPI_offset_fetch, 7, &f, NULL)->answer;
        assert_int_equal(a->topics[0].partitions[0].committed_offset, 2);
    }
    kgroup_rig_close(&r);
}

static void groups_and_offsets_are_deleted_on_demand(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          // A subscription of version 0 to the topic "t".
                          {"join A v=3 p=range:$t", ""},
                          {"pass 3000", "A:1 leads A"},
                          {"drop u/0", "u/0=ok"}, // there is none
                          {"sync A", "A:"},
                          {"commit A t/0=1 s/0=2 s/1=3", "A:ok"},
                          {"drop t/0 s/0", "t/0=GROUP_SUBSCRIBED_TO_TOPIC s/0=ok"},
                          {"fetch *", "s/1=3 t/0=1"},
                          {"delete g", "NON_EMPTY_GROUP"},
                          {"leave A", "A:ok"},
                          {"drop t/0", "t/0=ok"},
                          {"reload", ""},
                          {"fetch *", "s/1=3"},
                          {"delete g", "ok"},
                          {"state", "Dead"},
                          {"reload", ""},
                          {"state", "Dead"},
                          {"drop t/0", "GROUP_ID_NOT_FOUND"},
                          {"join A v=3 t=connect", "A:UNKNOWN_MEMBER_ID"},
                          {"forget A", ""},
                          {"join A v=3 t=connect", ""},
                          {"drop t/0", "NON_EMPTY_GROUP"},
                          {NULL, NULL},
                      });
}

static void a_group_can_be_deleted_after_its_last_offset(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"commit - t/0=1", "ok"},
                          {"drop t/0", "t/0=ok"},
                          {"delete g", "ok"},
                          {"state", "Dead"},
                          {"join A v=3", ""},
                          {"pass 3000", "A:1 leads A"},
                          {"sync A", "A:"},
                          {"commit A t/0=1", "A:ok"},
                          {"leave A", "A:ok"},
                          {"drop t/0", "t/0=ok"},
                          {"delete g", "ok"},
                          {"commit - t/0=1", "ok"},
                          {"drop t/0", "t/0=ok"},
                          {"pass 600000", ""},
                          {"delete g", "GROUP_ID_NOT_FOUND"},
                          {NULL, NULL},
                      });
}

static void offsets_expire_when_they_are_of_no_use(void **state)
{
    (void)state;
    struct kgroup_settings s = kgroup_settings_default();
    s.retention_ms = 100000;
    s.retention_check_ms = 3000;
    kgroup_play(&s, (struct kgroup_line[]){
                        {"join A v=3 s=1000000 p=range:$t", ""},
                        {"pass 3000", "A:1 leads A"},
                        {"sync A", "A:"},
                        {"commit A t/0=1 s/0=2", "A:ok"},
                        {"pass 50000", ""},
                        {"commit A s/1=3", "A:ok"},
                        {"pass 49000", ""},
                        {"fetch *", "s/0=2 s/1=3 t/0=1"},
                        {"pass 5000", ""},
                        {"fetch *", "s/1=3 t/0=1"}, // t is in use
                        {"leave A", "A:ok"},
                        {"pass 99000", ""}, // all together, since the group became empty
                        {"fetch *", "s/1=3 t/0=1"},
                        {"reload", ""},
                        {"pass 5000", ""},
                        {"fetch *", ""},
                        {"state", "Dead"},
                        {"reload", ""},
                        {"state", "Dead"},
                        {"commit - t/0=1", "ok"}, // without members: since the commit
                        {"pass 60000", ""},
                        {"commit - t/1=1", "ok"},
                        {"pass 45000", ""},
                        {"fetch *", "t/1=1"},
                        {"pass 60000", ""},
                        {"state", "Dead"},
                        {NULL, NULL},
                    });
}

static void a_deleted_topic_takes_its_offsets_with_it(void **state)
{
    (void)state;
    kgroup_play(NULL, (struct kgroup_line[]){
                          {"commit - t/0=1 t/1=2 tt/0=3 s/0=4", "ok"},
                          {"topic_gone t", ""},
                          {"fetch *", "s/0=4 tt/0=3"},
                          {"reload", ""},
                          {"fetch *", "s/0=4 tt/0=3"},
                          {"topic_gone s", ""},
                          {"topic_gone tt", ""},
                          {"state", "Empty"},
                          {"pass 600000", ""},
                          {"state", "Dead"},
                          {NULL, NULL},
                      });
}

// What a commit carries, and the errors of single partitions, in all versions.
static void commits_are_answered_partition_by_partition(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    static char long_text[8 * 1024], fits[4096 + 1];
    memset(long_text, 'x', sizeof(long_text) - 1);
    memset(fits, 'x', sizeof(fits) - 1);
    for (int16_t v = 0; v <= 9; v++) {
        struct offset_commit_request_partition of[] = {
            {0, 10 + v, 7, -1, slice_str(fits)},
            {1, 20 + v, 7, -1, SLICE_NULL},
            {2, 30 + v, 7, -1, slice_str(long_text)},
        };
        struct offset_commit_request_topic topics[] = {
            {.name = SLICE_LIT("none"), .partitions = of, .partitions_n = 1},
            {.name = SLICE_LIT("t"), .partitions = of, .partitions_n = 3}};
        struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                          .generation_id_or_member_epoch = -1,
                                          .member_id = SLICE_LIT(""),
                                          .retention_time_ms = -1,
                                          .topics = topics,
                                          .topics_n = 2};
        const int16_t refused[] = {KERR_UNKNOWN_TOPIC_OR_PARTITION, 0, 0, 0};
        const struct offset_commit_response *a =
            kgroup_rig_ask(&r, KAPI_offset_commit, v, &q, refused)->answer;
        assert_int_equal(a->topics[0].partitions[0].error_code, KERR_UNKNOWN_TOPIC_OR_PARTITION);
        assert_int_equal(a->topics[1].partitions[0].error_code, 0);
        assert_int_equal(a->topics[1].partitions[1].error_code, 0);
        assert_int_equal(a->topics[1].partitions[2].error_code, KERR_OFFSET_METADATA_TOO_LARGE);

        kgroup_rig_reload(&r);
        struct offset_fetch_request f = {.group_id = SLICE_LIT("g")};
        const struct offset_fetch_response *got =
            kgroup_rig_ask(&r, KAPI_offset_fetch, 7, &f, NULL)->answer;
        assert_int_equal(got->topics_n, 1);
        assert_int_equal(got->topics[0].partitions_n, 2);
        const struct offset_fetch_response_partition *p = got->topics[0].partitions;
        assert_int_equal(p[0].committed_offset, 10 + v);
        assert_int_equal(p[0].committed_leader_epoch, v >= 6 ? 7 : -1);
        assert_true(slice_eq_str(p[0].metadata, fits));
        assert_true(slice_eq_str(p[1].metadata, ""));
    }
    kgroup_rig_close(&r);
}

// The retention of a commit, which versions 2 to 4 have, goes with the offset.
static void a_commit_can_say_how_long_it_holds(void **state)
{
    (void)state;
    struct kgroup_settings s = kgroup_settings_default();
    s.retention_check_ms = 3000;
    struct kgroup_rig r;
    kgroup_rig_open(&r, &s);
    struct offset_commit_request_partition p = {0, 5, -1, -1, SLICE_NULL};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .retention_time_ms = 20000,
                                      .topics = &t,
                                      .topics_n = 1};
    kgroup_rig_ask(&r, KAPI_offset_commit, 3, &q, NULL);
    kgroup_rig_reload(&r);
    struct offset_fetch_request f = {.group_id = SLICE_LIT("g")};
    kgroup_rig_pass(&r, 19000);
    struct kask *a = kgroup_rig_ask(&r, KAPI_offset_fetch, 7, &f, NULL);
    assert_int_equal(((const struct offset_fetch_response *)a->answer)->topics_n, 1);
    kgroup_rig_pass(&r, 5000);
    a = kgroup_rig_ask(&r, KAPI_offset_fetch, 7, &f, NULL);
    assert_int_equal(((const struct offset_fetch_response *)a->answer)->topics_n, 0);
    kgroup_rig_close(&r);
}

// Errors of the group stand where each version has them.
static void each_version_of_a_fetch_has_its_place_for_errors(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    for (int32_t i = 0; i < KGROUP_RIG_PARTS; i++) {
        kgroup_rig_unload(&r, i);
    }
    int32_t one = 1;
    struct offset_fetch_request_topic t = {
        .name = SLICE_LIT("t"), .partition_indexes = &one, .partition_indexes_n = 1};
    struct offset_fetch_request_topic gt = {
        .name = SLICE_LIT("t"), .partition_indexes = &one, .partition_indexes_n = 1};
    struct offset_fetch_request_group g[] = {
        {.group_id = SLICE_LIT("g"), .member_epoch = -1},
        {.group_id = SLICE_LIT("h"), .member_epoch = -1, .topics = &gt, .topics_n = 1}};
    for (int16_t v = 0; v <= 9; v++) {
        struct offset_fetch_request q = {.group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1};
        if (v >= 8) {
            q = (struct offset_fetch_request){.groups = g, .groups_n = 2};
        }
        const struct offset_fetch_response *a =
            kgroup_rig_ask(&r, KAPI_offset_fetch, v, &q, NULL)->answer;
        if (v >= 8) {
            assert_int_equal(a->groups_n, 2);
            assert_true(slice_eq_str(a->groups[1].group_id, "h"));
            assert_int_equal(a->groups[1].error_code, KERR_NOT_COORDINATOR);
        } else if (v >= 2) {
            assert_int_equal(a->error_code, KERR_NOT_COORDINATOR);
            assert_int_equal(a->topics_n, 0);
        } else {
            assert_int_equal(a->topics[0].partitions[0].error_code, KERR_NOT_COORDINATOR);
        }
    }
    kgroup_rig_close(&r);
}

static void groups_are_listed_by_state(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    struct offset_commit_request_partition p = {0, 5, -1, -1, SLICE_NULL};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    for (int i = 0; i < 20; i++) {
        char name[16];
        snprintf(name, sizeof(name), "g%d", i);
        struct offset_commit_request q = {.group_id = slice_str(name),
                                          .generation_id_or_member_epoch = -1,
                                          .member_id = SLICE_LIT(""),
                                          .retention_time_ms = -1,
                                          .topics = &t,
                                          .topics_n = 1};
        kgroup_rig_ask(&r, KAPI_offset_commit, 7, &q, NULL);
    }
    static const struct {
        const char *states, *type;
        int32_t n;
    } cases[] = {{NULL, NULL, 20},
                 {"empty", NULL, 20},
                 {"Stable", NULL, 0},
                 {NULL, "Classic", 20},
                 {NULL, "consumer", 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct slice states = slice_str(cases[i].states), type = slice_str(cases[i].type);
        struct list_groups_request q = {&states, states.p != NULL, &type, type.p != NULL};
        const struct list_groups_response *a =
            kgroup_rig_ask(&r, KAPI_list_groups, 5, &q, NULL)->answer;
        assert_int_equal(a->groups_n, cases[i].n);
        if (a->groups_n) {
            assert_true(slice_eq_str(a->groups[0].group_state, "Empty"));
            assert_true(slice_eq_str(a->groups[0].group_type, "classic"));
        }
    }
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_members_anybody_commits),
        cmocka_unit_test(only_members_commit_to_a_group_that_has_some),
        cmocka_unit_test(a_commit_of_an_old_generation_is_refused),
        cmocka_unit_test(an_offset_counts_when_it_is_durable),
        cmocka_unit_test(a_commit_that_was_under_way_does_not_bring_a_group_back),
        cmocka_unit_test(a_commit_that_was_under_way_does_not_bring_an_offset_back),
        cmocka_unit_test(the_later_commit_holds_whatever_ends_first),
        cmocka_unit_test(groups_and_offsets_are_deleted_on_demand),
        cmocka_unit_test(a_group_can_be_deleted_after_its_last_offset),
        cmocka_unit_test(offsets_expire_when_they_are_of_no_use),
        cmocka_unit_test(a_deleted_topic_takes_its_offsets_with_it),
        cmocka_unit_test(commits_are_answered_partition_by_partition),
        cmocka_unit_test(a_commit_can_say_how_long_it_holds),
        cmocka_unit_test(each_version_of_a_fetch_has_its_place_for_errors),
        cmocka_unit_test(groups_are_listed_by_state),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
