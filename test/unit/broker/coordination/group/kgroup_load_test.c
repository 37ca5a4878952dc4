// SPDX-License-Identifier: Apache-2.0
//
// What a coordinator makes of a log that others wrote. test/golden/kgroup_records_test.c has one of
// Kafka's.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/base/text.h"
#include "broker/wire/batch.h"
#include "test/support/kgroup_rig.h"

// A rig with one empty partition, of which the test writes the log.
static void open_empty(struct kgroup_rig *r, const struct kgroup_settings *set)
{
    kgroup_rig_open(r, set);
    for (int32_t i = 0; i < r->parts; i++) {
        kgroup_rig_unload(r, i);
    }
    r->parts = 1;
}

enum { PRODUCER = 7 };

static void put(struct kgroup_rig *r, int16_t attributes, struct slice key, struct slice value)
{
    struct kbatch_builder m;
    size_t at = r->logs[0].n;
    kbatch_begin(&m, &r->logs[0], attributes, r->wall.ms);
    kbatch_set_producer(&m, PRODUCER, 0, 0);
    kbatch_put(&m, key, value, r->wall.ms);
    kbatch_end(&m);
    kbatch_assign_offset(r->logs[0].p + at, r->ends[0]++, 0);
}

static struct slice encode(struct buf *b, const struct kmsg_struct *type, int16_t version,
                           bool flexible, const void *msg)
{
    kout_i16(b, version);
    kmsg_encode(b, (struct kmsg_form){type, version, flexible}, msg);
    return buf_slice(b);
}

// version: of the value; -1: a tombstone.
static void put_offset(struct kgroup_rig *r, int16_t attributes, const char *group, int64_t offset,
                       int16_t version)
{
    struct offset_commit_key k = {slice_str(group), SLICE_LIT("t"), 0};
    struct offset_commit_value v = {.offset = offset,
                                    .leader_epoch = 3,
                                    .metadata = SLICE_LIT("m"),
                                    .commit_timestamp = r->wall.ms,
                                    .expire_timestamp = -1};
    struct buf key = {0}, value = {0};
    encode(&key, &kmsg_offset_commit_key, 1, false, &k);
    if (version >= 0) {
        encode(&value, &kmsg_offset_commit_value, version, version >= 4, &v);
    }
    put(r, attributes, buf_slice(&key), version >= 0 ? buf_slice(&value) : SLICE_NULL);
    buf_fini(&key);
    buf_fini(&value);
}

static void put_marker(struct kgroup_rig *r, bool commit)
{
    uint8_t key[] = {0, 0, 0, commit}, value[] = {0, 0, 0, 0, 0, 0};
    put(r, KBATCH_TRANSACTIONAL | KBATCH_CONTROL, slice_of(key, 4), slice_of(value, 6));
}

static int64_t fetch(struct kgroup_rig *r, const char *group)
{
    struct offset_fetch_request q = {.group_id = slice_str(group)};
    const struct offset_fetch_response *a =
        kgroup_rig_ask(r, KAPI_offset_fetch, 7, &q, NULL)->answer;
    return a->error_code ? -a->error_code
           : a->topics_n ? a->topics[0].partitions[0].committed_offset
                         : -1;
}

static void test_all_versions_of_an_offset_are_read(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    for (int16_t v = 0; v <= 4; v++) {
        put_offset(&r, 0, "g", 100 + v, v);
        kgroup_rig_load(&r, 0);
        assert_int_equal(fetch(&r, "g"), 100 + v);
        kgroup_rig_unload(&r, 0);
    }
    put_offset(&r, 0, "g", 200, 5);
    kgroup_rig_load(&r, 0);
    assert_int_equal(fetch(&r, "g"), 104);
    assert_non_null(strstr(r.said, "1 records that cannot be read"));
    kgroup_rig_unload(&r, 0);
    put_offset(&r, 0, "g", 0, -1);
    kgroup_rig_load(&r, 0);
    assert_int_equal(fetch(&r, "g"), -1);
    kgroup_rig_close(&r);
}

static void test_a_commit_replaces_what_was_loaded(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    r.ends[0] = 1000000; // the log is old
    put_offset(&r, 0, "g", 5, 3);
    kgroup_rig_load(&r, 0);
    struct offset_commit_request_partition p = {0, 6, -1, -1, SLICE_NULL};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .retention_time_ms = -1,
                                      .topics = &t,
                                      .topics_n = 1};
    kgroup_rig_ask(&r, KAPI_offset_commit, 7, &q, NULL);
    assert_int_equal(fetch(&r, "g"), 6);
    kgroup_rig_close(&r);
}

static void test_offsets_of_a_transaction_count_with_its_marker(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    put_offset(&r, 0, "a", 1, 3);
    put_offset(&r, KBATCH_TRANSACTIONAL, "a", 2, 3);
    put_offset(&r, KBATCH_TRANSACTIONAL, "b", 2, 3);
    put_offset(&r, 0, "b", 3, 3); // later than the transaction's
    put_marker(&r, true);
    put_offset(&r, KBATCH_TRANSACTIONAL, "a", 4, 3);
    put_marker(&r, false);
    put_offset(&r, KBATCH_TRANSACTIONAL, "a", 5, 3);
    kgroup_rig_load(&r, 0);
    assert_int_equal(fetch(&r, "a"), 2);
    assert_int_equal(fetch(&r, "b"), 3);
    kgroup_rig_step(
        &r, (struct kcoord_event){KCOORD_TXN_ENDED, .producer_id = PRODUCER + 1, .commit = true});
    assert_int_equal(fetch(&r, "a"), 2); // it was another one
    kgroup_rig_step(
        &r, (struct kcoord_event){KCOORD_TXN_ENDED, .producer_id = PRODUCER, .commit = true});
    assert_int_equal(fetch(&r, "a"), 5);
    kgroup_rig_close(&r);
}

static void test_what_is_not_ours_is_left_alone(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    put(&r, 0, SLICE_LIT("\0\77\0\1g"), SLICE_LIT("\0\0")); // of a later release
    put_offset(&r, 0, "g1", 5, 3);
    kgroup_rig_load(&r, 0);
    assert_int_equal(r.says, 0);
    assert_int_equal(fetch(&r, "g1"), 5);
    // The topic has three partitions now, and the group is in another one.
    kgroup_rig_unload(&r, 0);
    r.parts = 3;
    assert_int_not_equal(ktext_partition(SLICE_LIT("g1"), 3), 0);
    kgroup_rig_load(&r, 0);
    kgroup_rig_load(&r, ktext_partition(SLICE_LIT("g1"), 3));
    assert_int_equal(fetch(&r, "g1"), -1);
    kgroup_rig_close(&r);
}

static void test_more_partitions_count_after_all_are_unloaded(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    put_offset(&r, 0, "g1", 5, 3);
    kgroup_rig_load(&r, 0);
    r.parts = 3;
    kgroup_rig_load(&r, 2);
    assert_int_equal(fetch(&r, "g1"), 5);
    kgroup_rig_unload(&r, 2);
    kgroup_rig_close(&r);
}

static void test_a_damaged_batch_is_skipped_and_named(void **state)
{
    (void)state;
    static const struct {
        size_t at;
        uint8_t byte;
    } cases[] = {{22, KBATCH_GZIP}, // the low byte of the attributes
                 {16, 1},           // the format
                 {KBATCH_HEADER, 0x7f},
                 {KBATCH_HEADER + 10, 'x'}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct kgroup_rig r;
        open_empty(&r, NULL);
        put_offset(&r, 0, "g", 5, 3);
        size_t second = r.logs[0].n;
        put_offset(&r, 0, "g", 6, 3);
        put_offset(&r, 0, "other", 7, 3);
        r.logs[0].p[second + cases[i].at] = cases[i].byte;
        kgroup_rig_load(&r, 0);
        assert_int_equal(fetch(&r, "g"), 5);
        assert_int_equal(fetch(&r, "other"), 7);
        assert_non_null(strstr(r.said, "cannot be read, the first at offset 1"));
        kgroup_rig_close(&r);
    }
}

static void test_bytes_that_are_no_batches_are_not_served(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    put_offset(&r, 0, "g", 5, 3);
    put_offset(&r, 0, "g", 6, 3);
    r.logs[0].p[11] = 0xff; // the length
    kgroup_rig_load(&r, 0);
    assert_int_equal(fetch(&r, "g"), -KERR_COORDINATOR_NOT_AVAILABLE);
    assert_non_null(strstr(r.said, "a batch is damaged"));
    kgroup_rig_unload(&r, 0);
    assert_int_equal(fetch(&r, "g"), -KERR_NOT_COORDINATOR);
    kgroup_rig_close(&r);
}

static void put_group(struct kgroup_rig *r, int16_t version, int32_t members)
{
    struct group_metadata_key k = {SLICE_LIT("g")};
    struct group_metadata_value_member m[] = {
        {SLICE_LIT("m1"), SLICE_LIT("one"), SLICE_LIT("c"), SLICE_LIT("/h"), 60000, 10000,
         SLICE_LIT("s1"), SLICE_LIT("a1")},
        {SLICE_LIT("m2"), SLICE_NULL, SLICE_LIT("c"), SLICE_LIT("/h"), 60000, 10000,
         SLICE_LIT("s2"), SLICE_LIT("a2")}};
    struct group_metadata_value v = {
        SLICE_LIT("consumer"), 5, SLICE_LIT("range"), SLICE_LIT("m2"), r->wall.ms, m, members};
    struct buf key = {0}, value = {0};
    encode(&key, &kmsg_group_metadata_key, 2, false, &k);
    encode(&value, &kmsg_group_metadata_value, version, version >= 4, &v);
    put(r, 0, buf_slice(&key), buf_slice(&value));
    buf_fini(&key);
    buf_fini(&value);
}

static const struct describe_groups_response_group *describe(struct kgroup_rig *r)
{
    struct slice g = SLICE_LIT("g");
    struct describe_groups_request q = {&g, 1, true};
    const struct describe_groups_response *a =
        kgroup_rig_ask(r, KAPI_describe_groups, 5, &q, NULL)->answer;
    return a->groups;
}

static void test_all_versions_of_a_group_are_read(void **state)
{
    (void)state;
    for (int16_t v = 0; v <= 4; v++) {
        struct kgroup_rig r;
        open_empty(&r, NULL);
        put_group(&r, v, 2);
        kgroup_rig_load(&r, 0);
        const struct describe_groups_response_group *g = describe(&r);
        assert_true(slice_eq_str(g->group_state, "Stable"));
        assert_int_equal(g->authorized_operations, 0x148); // read, delete, describe
        assert_int_equal(g->members_n, 2);
        assert_true(slice_eq_str(g->members[1].member_assignment, "a2"));
        assert_int_equal(g->members[0].group_instance_id.p != NULL, v >= 3);
        struct heartbeat_request beat = {SLICE_LIT("g"), 5, SLICE_LIT("m2"), SLICE_NULL};
        struct kask *a = kgroup_rig_ask(&r, KAPI_heartbeat, 4, &beat, NULL);
        assert_int_equal(((const struct heartbeat_response *)a->answer)->error_code, 0);
        kgroup_rig_pass(&r, 10000); // their sessions begin when the group is loaded
        assert_true(slice_eq_str(describe(&r)->group_state, "Empty"));
        kgroup_rig_close(&r);
    }
}

static void test_a_group_above_the_allowed_size_joins_again(void **state)
{
    (void)state;
    struct kgroup_settings s = kgroup_settings_default();
    s.members_max = 1;
    struct kgroup_rig r;
    open_empty(&r, &s);
    put_group(&r, 3, 2);
    kgroup_rig_load(&r, 0);
    assert_true(slice_eq_str(describe(&r)->group_state, "PreparingRebalance"));
    kgroup_rig_close(&r);
}

static void test_a_broken_group_does_not_stop_the_others(void **state)
{
    (void)state;
    struct kgroup_rig r;
    open_empty(&r, NULL);
    put(&r, 0, SLICE_LIT("\0\2\0\1g"), SLICE_LIT("\0\3\0\7cut"));
    put(&r, 0, SLICE_LIT("\0\2\0\7g"), SLICE_LIT("\0\3"));
    put(&r, 0, SLICE_LIT("\0"), SLICE_NULL);
    put_offset(&r, 0, "h", 5, 3);
    kgroup_rig_load(&r, 0);
    assert_non_null(strstr(r.said, "3 records that cannot be read"));
    assert_int_equal(fetch(&r, "h"), 5);
    assert_true(slice_eq_str(describe(&r)->group_state, "Dead"));
    kgroup_rig_close(&r);
}

// A log takes batches of one megabyte, and a group can have more offsets than fit there.
static void test_many_offsets_are_deleted_in_several_batches(void **state)
{
    (void)state;
    enum { PARTITIONS = 5000 };
    static struct offset_commit_request_partition of[PARTITIONS];
    static char name[240];
    memset(name, 'n', sizeof(name) - 1);
    struct kgroup_rig r;
    open_empty(&r, NULL);
    kgroup_rig_load(&r, 0);
    for (int32_t i = 0; i < PARTITIONS; i++) {
        of[i] = (struct offset_commit_request_partition){i, i, -1, -1, SLICE_NULL};
    }
    struct offset_commit_request_topic t = {
        .name = slice_str(name), .partitions = of, .partitions_n = PARTITIONS};
    struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .retention_time_ms = -1,
                                      .topics = &t,
                                      .topics_n = 1};
    kgroup_rig_ask(&r, KAPI_offset_commit, 7, &q, NULL);
    r.hold_writes = true;
    struct slice g = SLICE_LIT("g");
    struct delete_groups_request d = {&g, 1};
    struct kask *a = kgroup_rig_ask(&r, KAPI_delete_groups, 1, &d, NULL);
    assert_int_equal(r.writes_n, 3);
    assert_true(r.writes[0].batch.n < 600 * 1024);
    kgroup_rig_written(&r, 0);
    kgroup_rig_written(&r, KERR_NOT_ENOUGH_REPLICAS);
    assert_null(a->answer);
    kgroup_rig_written(&r, 0);
    assert_int_equal(((const struct delete_groups_response *)a->answer)->results[0].error_code,
                     KERR_COORDINATOR_NOT_AVAILABLE);
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_versions_of_an_offset_are_read),
        cmocka_unit_test(test_a_commit_replaces_what_was_loaded),
        cmocka_unit_test(test_offsets_of_a_transaction_count_with_its_marker),
        cmocka_unit_test(test_what_is_not_ours_is_left_alone),
        cmocka_unit_test(test_more_partitions_count_after_all_are_unloaded),
        cmocka_unit_test(test_a_damaged_batch_is_skipped_and_named),
        cmocka_unit_test(test_bytes_that_are_no_batches_are_not_served),
        cmocka_unit_test(test_all_versions_of_a_group_are_read),
        cmocka_unit_test(test_a_group_above_the_allowed_size_joins_again),
        cmocka_unit_test(test_a_broken_group_does_not_stop_the_others),
        cmocka_unit_test(test_many_offsets_are_deleted_in_several_batches),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
