// SPDX-License-Identifier: Apache-2.0
//
// The records that a streams group of Kafka has left. test_broker_kraft_streams.py lets Kafka load
// what follows them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/coordination/group/coord.h"
#include "broker/wire/batch.h"
#include "test/support/kgroup_rig.h"

#define G          SLICE_LIT("g")
#define T          SLICE_LIT("t")
#define TOMBSTONES "-22a -22b -21a -21b -20 -19a -19b -23 -17"

static struct buf *log_of(struct kgroup_rig *r)
{
    return &r->logs[ktext_partition(G, KGROUP_RIG_PARTS)];
}

// `member` is NULL in a record of the whole group.
static void put(struct kgroup_rig *r, int16_t number, const char *member, bool has_value)
{
    struct buf key = {0};
    kout_i16(&key, number);
    kout_str(&key, G);
    if (member) {
        kout_str(&key, slice_str(member));
    }
    struct kbatch_builder m;
    kbatch_begin(&m, log_of(r), 0, 0);
    kbatch_put(&m, buf_slice(&key), has_value ? SLICE_LIT("\0\0") : SLICE_NULL, 0);
    kbatch_end(&m);
    buf_fini(&key);
}

// The numbers of the keys, with the member of a streams group. A tombstone has a minus.
static const char *keys_since(struct kgroup_rig *r, size_t at)
{
    static char text[256];
    size_t n = 0;
    text[1] = 0;
    struct slice rest = slice_of(log_of(r)->p + at, log_of(r)->n - at);
    for (struct kbatch b; kbatch_next(&rest, &b) == ERR_OK;) {
        for (struct kin in = kin_of(b.records); kin_left(&in);) {
            struct krecord record;
            krecord_next(&in, &record);
            struct kin key = kin_of(record.key);
            int16_t number = kin_i16(&key);
            assert_true(slice_eq(kin_str(&key), G));
            struct slice member = number >= 17 && kin_left(&key) ? kin_str(&key) : SLICE_LIT("");
            n += (size_t)snprintf(text + n, sizeof(text) - n, " %s%d%.*s",
                                  record.value.p ? "" : "-", number, SLICE_ARG(member));
            assert_true(n < sizeof(text));
        }
    }
    return text + 1;
}

// The member "a" has all its records, "b" has only one, and "c" has left.
static size_t take_over(struct kgroup_rig *r)
{
    put(r, 23, NULL, true);
    put(r, 17, NULL, true);
    put(r, 19, "b", true);
    for (int16_t number = 19; number <= 22; number++) {
        put(r, number, number == 20 ? NULL : "a", true);
        if (number != 20) {
            put(r, number, "c", true);
            put(r, number, "c", false);
        }
    }
    size_t at = log_of(r)->n;
    kgroup_rig_reload(r);
    return at;
}

static void commit(struct kgroup_rig *r)
{
    struct offset_commit_request_partition p = {.committed_offset = 7};
    struct offset_commit_request_topic t = {T, {{1}}, &p, 1};
    struct offset_commit_request q = {G, -1, SLICE_LIT(""), SLICE_NULL, -1, &t, 1};
    kgroup_rig_ask(r, KAPI_offset_commit, 9, &q, NULL);
}

static void beat(struct kgroup_rig *r, int32_t epoch)
{
    struct consumer_group_heartbeat_request_topic_partition none;
    struct consumer_group_heartbeat_request q = {.group_id = G,
                                                 .member_id = SLICE_LIT("m"),
                                                 .member_epoch = epoch,
                                                 .rebalance_timeout_ms = 20000,
                                                 .subscribed_topic_names = &T,
                                                 .subscribed_topic_names_n = 1,
                                                 .topic_partitions = &none};
    const struct consumer_group_heartbeat_response *a =
        kgroup_rig_ask(r, KAPI_consumer_group_heartbeat, 1, &q, NULL)->answer;
    assert_int_equal(a->error_code, KERR_NONE);
}

static void delete_group(struct kgroup_rig *r)
{
    kgroup_rig_ask(r, KAPI_delete_groups, 2, &(struct delete_groups_request){&G, 1}, NULL);
}

static int setup(void **state)
{
    struct kgroup_rig *r = *state = mem_alloc(sizeof(*r));
    kgroup_rig_open(r, NULL);
    r->config.consumer.assignment_ms = 0;
    kgroup_rig_topic(r, "t", 1, 1);
    return 0;
}

static int teardown(void **state)
{
    kgroup_rig_close(*state);
    mem_free(*state);
    return 0;
}

static void test_a_group_without_offsets_ends_at_the_load(void **state)
{
    struct kgroup_rig *r = *state;
    size_t at = take_over(r);
    kgroup_rig_reload(r);
    assert_string_equal(keys_since(r, at), "-2 " TOMBSTONES);
    assert_int_equal(r->c->groups.n + r->c->offsets_bytes, 0);
}

static void test_a_group_ends_when_its_offsets_expire(void **state)
{
    struct kgroup_rig *r = *state;
    commit(r);
    size_t at = take_over(r);
    kgroup_rig_pass(r, r->set.retention_ms - 1);
    assert_string_equal(keys_since(r, at), "");
    kgroup_rig_pass(r, 2 * r->set.retention_check_ms);
    assert_string_equal(keys_since(r, at), "-1 -2 " TOMBSTONES);
}

static void test_a_deleted_group_leaves_nothing(void **state)
{
    struct kgroup_rig *r = *state;
    commit(r);
    size_t at = take_over(r);
    delete_group(r);
    assert_string_equal(keys_since(r, at), "-1 -2 " TOMBSTONES);
}

static void test_the_tombstones_precede_a_consumer_group(void **state)
{
    struct kgroup_rig *r = *state;
    commit(r);
    size_t at = take_over(r);
    beat(r, 0);
    assert_string_equal(keys_since(r, at), "-2 " TOMBSTONES " 5 3 7 6 8");
}

// Kafka's loader refuses the tombstones while the id belongs to a consumer group.
static void test_records_beside_a_consumer_group_end_with_it(void **state)
{
    struct kgroup_rig *r = *state;
    beat(r, 0);
    beat(r, -1);
    size_t at = take_over(r);
    delete_group(r);
    assert_string_equal(keys_since(r, at), "-6 -4 -3 " TOMBSTONES);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_group_without_offsets_ends_at_the_load),
        TEST(test_a_group_ends_when_its_offsets_expire),
        TEST(test_a_deleted_group_leaves_nothing),
        TEST(test_the_tombstones_precede_a_consumer_group),
        TEST(test_records_beside_a_consumer_group_end_with_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
