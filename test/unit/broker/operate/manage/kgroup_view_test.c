// SPDX-License-Identifier: Apache-2.0
//
// broker/operate/manage/group_view: assignments that no broker has checked, and the sums of the
// lag.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/operate/manage/group_view.h"

// Version 3 with the partitions 2, -1, 0 and 2 of the topic t, and no user data.
#define ASSIGNMENT "\0\3\0\0\0\1\0\1t\0\0\0\4\0\0\0\2\xff\xff\xff\xff\0\0\0\0\0\0\0\2"

static struct kmanage_group group_of(struct ktask *t, struct slice assignment)
{
    struct describe_groups_response_member member = {.member_assignment = assignment};
    struct describe_groups_response_group r = {
        .protocol_type = SLICE_LIT("consumer"), .members = &member, .members_n = 1};
    struct kmanage_group g = {.lag = -1};
    kgroup_view_classic(t, &g, &r);
    return g;
}

static void a_damaged_assignment_is_unknown(void **state)
{
    (void)state;
    struct ktask t = {0};
    struct slice whole = SLICE_LIT(ASSIGNMENT);
    for (size_t n = 1; n <= whole.n; n++) {
        uint8_t *bytes = memcpy(mem_zalloc(n), whole.p, n);
        struct kmanage_group g = group_of(&t, slice_of(bytes, n));
        assert_int_equal(g.members->assigned != NULL, n == whole.n);
        for (size_t i = 0; i < n; i++) {
            bytes[i] ^= 0x7f;
            g = group_of(&t, slice_of(bytes, n));
            assert_true(kgroup_view_count(&g) <= 4);
            kgroup_view_assigned(&t, &g);
            bytes[i] ^= 0x7f;
        }
        mem_free(bytes);
    }
    arena_fini(&t.mem);
}

static void the_lag_counts_only_what_is_known(void **state)
{
    (void)state;
    struct ktask t = {0};
    struct kmanage_group g = group_of(&t, SLICE_LIT(ASSIGNMENT));
    struct offset_fetch_response_partition committed[] = {
        {.partition_index = 3, .committed_offset = 11},
        {.partition_index = 2, .committed_offset = 4},
        {.partition_index = 1, .committed_offset = 9}};
    struct offset_fetch_response_topic topic = {
        .name = SLICE_LIT("t"), .partitions = committed, .partitions_n = 3};
    kgroup_view_offsets(&t, &g,
                        &(struct offset_fetch_response_group){.topics = &topic, .topics_n = 1});
    kgroup_view_assigned(&t, &g);
    assert_int_equal(g.positions_n, 4);
    for (int32_t i = 0; i < 4; i++) {
        assert_int_equal(g.positions[i].partition, i);
        assert_int_equal(g.positions[i].member, i % 2 ? -1 : 0);
        g.positions[i].end_offset = 10;
    }
    struct kmanage_group huge = g;
    kgroup_view_lag(&t, &g);
    assert_int_equal(g.lag, 7);
    assert_int_equal(g.members->lag, 6);
    assert_int_equal(g.positions[0].lag, -1);
    assert_int_equal(g.positions[3].failure.code, KERR_OFFSET_OUT_OF_RANGE);
    assert_true(g.is_lag_partial);

    huge.positions[1].lag = INT64_MAX;
    kgroup_view_lag(&t, &huge);
    assert_true(huge.lag == INT64_MAX);
    arena_fini(&t.mem);
}

static void tasks_read_only_partitions_that_exist(void **state)
{
    (void)state;
    struct ktask t = {0};
    struct slice sources[] = {SLICE_LIT("narrow"), SLICE_LIT("unknown"), SLICE_LIT("wide")};
    struct streams_group_describe_response_subtopology part = {
        .subtopology_id = SLICE_LIT("0"), .source_topics = sources, .source_topics_n = 3};
    struct streams_group_describe_response_topology topology = {0, &part, 1};
    struct streams_task_ids tasks[] = {{SLICE_LIT("0"), (int32_t[]){3, 0, 2}, 3},
                                       {SLICE_LIT("other"), (int32_t[]){0}, 1}};
    struct streams_group_describe_response_member member = {.assignment = {tasks, 2}};
    struct streams_group_describe_response_group r = {
        .topology = &topology, .members = &member, .members_n = 1};
    struct kmanage_group g = {0};
    kgroup_view_streams(&t, &g, &r);
    const struct kmanage_topology_topic counts[] = {{sources[0], .partitions = 2},
                                                    {sources[2], .partitions = 4}};
    kmanage_topology_count(g.topology, counts, 2);

    int64_t budget = 2;
    assert_false(kgroup_view_tasks(&t, &g, &budget));
    budget = 3;
    assert_true(kgroup_view_tasks(&t, &g, &budget));
    assert_int_equal(budget, 0);
    assert_int_equal(g.members->assigned_n, 3);
    assert_int_equal(g.members->assigned[0].partitions[0], 0);
    for (int32_t i = 0; i < 3; i++) {
        assert_int_equal(g.members->assigned[i].partitions_n, i == 0 ? 1 : 3);
    }
    arena_fini(&t.mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_damaged_assignment_is_unknown),
        cmocka_unit_test(the_lag_counts_only_what_is_known),
        cmocka_unit_test(tasks_read_only_partitions_that_exist),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
