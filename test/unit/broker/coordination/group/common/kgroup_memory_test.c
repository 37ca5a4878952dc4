// SPDX-License-Identifier: Apache-2.0
//
// The limits on the members and offsets of groups.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/coordination/group/coord.h"
#include "broker/limits.h"
#include "test/support/kgroup_rig.h"

enum { MB = 1 << 20 };

static uint8_t zeros[10 * MB];

// Returns the error; 0 also if the member waits.
static int16_t join(struct kgroup_rig *r, int16_t version, int32_t protocols_n, size_t bytes)
{
    struct join_group_request_protocol protocols[KLIMIT_MEMBER_PROTOCOLS + 1];
    for (int32_t i = 0; i < protocols_n; i++) {
        protocols[i] =
            (struct join_group_request_protocol){SLICE_LIT("range"), slice_of(zeros, bytes)};
    }
    struct join_group_request q = {.group_id = SLICE_LIT("g"),
                                   .session_timeout_ms = 6000,
                                   .protocol_type = SLICE_LIT("consumer"),
                                   .protocols = protocols,
                                   .protocols_n = protocols_n};
    const struct join_group_response *a =
        kgroup_rig_ask(r, KAPI_join_group, version, &q, NULL)->answer;
    return a ? a->error_code : KERR_NONE;
}

static void test_members_of_one_group(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(join(&r, 3, KLIMIT_MEMBER_PROTOCOLS + 1, 0), KERR_INCONSISTENT_GROUP_PROTOCOL);
    assert_int_equal(join(&r, 3, KLIMIT_MEMBER_PROTOCOLS, 0), 0);
    assert_int_equal(join(&r, 3, 1, 10 * MB), 0);
    assert_int_equal(join(&r, 3, 1, 10 * MB), 0);
    assert_int_equal(join(&r, 3, 1, 10 * MB), KERR_GROUP_MAX_SIZE_REACHED);
    assert_non_null(strstr(r.said, "limit GROUP_MEMBERS_BYTES"));
    assert_int_equal(join(&r, 3, 1, 100), 0);
    kgroup_rig_close(&r);
}

// As if the group "other" had so many more offsets.
static void inflate(struct kgroup_rig *r, size_t offsets_bytes)
{
    struct kgroup *g = kgroup_find(r->c, SLICE_LIT("other"));
    g->offsets_bytes += offsets_bytes;
    r->c->offsets_bytes += offsets_bytes;
}

// Commits the first n partitions, and returns the error of the first.
static int16_t commit(struct kgroup_rig *r, struct slice group, int32_t n)
{
    struct arena mem = {0};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"),
        .partitions = kmsg_make(&mem, &kmsg_offset_commit_request_partition, n),
        .partitions_n = n};
    for (int32_t i = 0; i < n; i++) {
        t.partitions[i].partition_index = i;
    }
    struct offset_commit_request q = {
        .group_id = group, .generation_id_or_member_epoch = -1, .topics = &t, .topics_n = 1};
    const struct offset_commit_response *a =
        kgroup_rig_ask(r, KAPI_offset_commit, 7, &q, NULL)->answer;
    arena_fini(&mem);
    return a->topics[0].partitions[0].error_code;
}

static void test_pending_members_of_all_groups(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(join(&r, 5, 1, 0), KERR_MEMBER_ID_REQUIRED);
    size_t of_one = r.c->members_bytes;
    assert_true(of_one > 0);
    struct kgroup *g = kgroup_find(r.c, SLICE_LIT("g"));
    r.c->members_bytes = KLIMIT_MEMBERS_BYTES;
    struct kcoord_request q = {.msg = &(struct join_group_request){.protocols_n = 0}};
    assert_int_equal(kmemory_admit_join(g, &q), KERR_COORDINATOR_NOT_AVAILABLE);
    r.c->members_bytes = of_one;
    kgroup_rig_pass(&r, 6000);
    assert_int_equal(r.c->members_bytes + r.c->offsets_bytes, 0);
    kgroup_rig_close(&r);
}

static void test_offsets_of_one_group(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    struct slice id = slice_of(zeros, KLIMIT_STRING_BYTES);
    assert_int_equal(commit(&r, id, 2), 0);
    assert_int_equal(commit(&r, id, 1100), KERR_INVALID_COMMIT_OFFSET_SIZE);
    assert_int_equal(r.c->groups.n, 1);
    kgroup_rig_close(&r);
}

static void test_offsets_of_all_groups(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(commit(&r, SLICE_LIT("other"), 1), 0);
    inflate(&r, KLIMIT_OFFSETS_BYTES);
    assert_int_equal(commit(&r, SLICE_LIT("g"), 1), KERR_INVALID_COMMIT_OFFSET_SIZE);
    assert_non_null(strstr(r.said, "limit OFFSETS_BYTES"));
    assert_int_equal(join(&r, 5, 1, 0), KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(commit(&r, SLICE_LIT("other"), 1), 0); // it needs no more memory
    inflate(&r, -(size_t)(KLIMIT_OFFSETS_BYTES / 8 * 7));
    assert_int_equal(commit(&r, SLICE_LIT("g"), 1), 0);
    r.c->set.memory_limit = 512 << 20; // an eighth of KLIMIT_FULL_MEMORY_MB
    assert_int_equal(commit(&r, SLICE_LIT("h"), 1), KERR_INVALID_COMMIT_OFFSET_SIZE);
    inflate(&r, -(size_t)(KLIMIT_OFFSETS_BYTES / 8));
    kgroup_rig_close(&r);
}

static void test_offsets_of_an_open_transaction(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    struct slice id = slice_of(zeros, KLIMIT_STRING_BYTES);
    r.in_txn = true;
    assert_int_equal(commit(&r, id, 300), 0);
    assert_int_equal(commit(&r, id, 300), KERR_COORDINATOR_NOT_AVAILABLE);
    kgroup_rig_close(&r);
}

static void test_deleting_many_offsets(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    struct slice groups[] = {SLICE_LIT("large"), SLICE_LIT("small")};
    assert_int_equal(commit(&r, groups[0], KLIMIT_DELETED_OFFSETS), 0);
    assert_int_equal(commit(&r, groups[1], 1), 0);
    const struct delete_groups_response *a =
        kgroup_rig_ask(&r, KAPI_delete_groups, 1, &(struct delete_groups_request){groups, 2}, NULL)
            ->answer;
    assert_int_equal(a->results[0].error_code, 0);
    assert_int_equal(a->results[1].error_code, KERR_COORDINATOR_LOAD_IN_PROGRESS);
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_of_one_group),
        cmocka_unit_test(test_pending_members_of_all_groups),
        cmocka_unit_test(test_offsets_of_one_group),
        cmocka_unit_test(test_offsets_of_all_groups),
        cmocka_unit_test(test_offsets_of_an_open_transaction),
        cmocka_unit_test(test_deleting_many_offsets),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
