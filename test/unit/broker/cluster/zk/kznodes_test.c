// SPDX-License-Identifier: Apache-2.0
//
// broker/cluster/znodes and base/topic_copy: znodes in each form that they can have.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/topic_copy.h"
#include "broker/cluster/znodes/acl_name.h"
#include "broker/cluster/znodes/znodes.h"

// A space in front of the text makes the general parser read it.
static void assert_parsers_agree(struct slice text)
{
    struct arena a = {0};
    struct kcluster_partition quick = {0}, general = {0};
    struct slice spaced = slice_str(arena_fmt(&a, " %.*s", SLICE_ARG(text)));
    assert_int_equal(kznode_get_state(text, &a, &quick), kznode_get_state(spaced, &a, &general));
    assert_int_equal(quick.leader, general.leader);
    assert_int_equal(quick.leader_epoch, general.leader_epoch);
    assert_int_equal(quick.isr_n, general.isr_n);
    assert_memory_equal(quick.isr, general.isr, (size_t)quick.isr_n * sizeof(int32_t));
    assert_int_equal(quick.elr_n, general.elr_n);
    assert_memory_equal(quick.elr, general.elr, (size_t)quick.elr_n * sizeof(int32_t));
    assert_int_equal(quick.elr_since, general.elr_since);
    assert_int_equal(quick.written, general.written);
    assert_int_equal(quick.lossy_epoch, general.lossy_epoch);
    assert_int_equal(quick.forced, general.forced);
    arena_fini(&a);
}

static void both_parsers_read_the_same_state(void **state)
{
    (void)state;
    static const int32_t ids[18] = {1001, 2, 999999999}, leaders[] = {-1, 0, 1001, INT32_MAX};
    for (int32_t n = 0; n <= 18; n++) {
        struct buf b = {0};
        struct kcluster_partition p = {.leader = leaders[n % 4],
                                       .leader_epoch = n,
                                       .isr = ids,
                                       .isr_n = n,
                                       .elr = ids,
                                       .elr_n = n % 3,
                                       .elr_since = 0x200000005,
                                       .written = 0x300000007,
                                       .keeps_written = n % 2,
                                       .lossy_epoch = n % 5,
                                       .forced = n % 7 == 1};
        kznode_put_state(&b, &p, 7);
        assert_parsers_agree(buf_slice(&b));
        for (size_t i = 0; i < b.n; i++) {
            assert_parsers_agree(slice_of(b.p, i));
            uint8_t was = b.p[i];
            for (const char *c = "09,-]."; *c; c++) {
                b.p[i] = (uint8_t)*c;
                assert_parsers_agree(buf_slice(&b));
            }
            b.p[i] = was;
        }
        buf_fini(&b);
    }
}

static void only_a_state_without_a_leader_keeps_its_age(void **state)
{
    (void)state;
    static const int32_t isr[] = {1, 2};
    for (int32_t leader = -1; leader <= 1; leader++) {
        struct arena a = {0};
        struct buf b = {0};
        struct kcluster_partition p = {
            .leader = leader, .isr = isr, .isr_n = 2, .written = 0x300000007};
        kznode_put_state(&b, &p, 7);
        p.written = 0x400000001;
        assert_true(kznode_get_state(buf_slice(&b), &a, &p));
        assert_int_equal(p.written, leader < 0 ? 0x300000007 : 0x400000001);
        buf_fini(&b);
        arena_fini(&a);
    }
}

static void only_the_path_of_a_state_has_an_index(void **state)
{
    (void)state;
    assert_int_equal(kznode_state_index("/partitions/0/state"), 0);
    assert_int_equal(kznode_state_index("/partitions/120/state"), 120);
    assert_int_equal(kznode_state_index("/partitions/1"), -1);
    assert_int_equal(kznode_state_index("/partitions/01/state"), -1);
    assert_int_equal(kznode_state_index("/partitions/1/state/x"), -1);
    assert_int_equal(kznode_state_index("/partitions/4294967297/state"), -1);
}

static void a_copy_outlives_the_parsed_topic(void **state)
{
    (void)state;
    struct arena a = {0};
    struct kcluster_topic t = {0};
    struct ktopic_copy parsed = {0};
    const char *text = "{\"partitions\":{\"0\":[1,2]},\"removing_replicas\":{\"0\":[2]}}";
    assert_true(kznode_get_topic(slice_str(text), &a, &t));
    ktopic_copy_init(&parsed, &t);
    arena_fini(&a);
    struct kcluster_partition p = parsed.partitions[0];
    p.isr = p.replicas;
    p.isr_n = 1;
    ktopic_copy_put(&parsed, 0, &p);
    p = *ktopic_copy_all(&parsed, &a);
    ktopic_copy_fini(&parsed);
    assert_int_equal(p.replicas[1], 2);
    assert_int_equal(p.isr[0], 1);
    assert_int_equal(p.removing[0], 2);
    arena_fini(&a);
}

static void znodes_of_old_releases_are_read(void **state)
{
    (void)state;
    static const uint8_t no_id[16];
    struct arena a = {0};
    struct kcluster_topic t;
    assert_true(kznode_get_topic(
        SLICE_LIT("{\"version\":1,\"partitions\":{\"1\":[2,1],\"0\":[1001]}}"), &a, &t));
    assert_int_equal(t.partitions_n, 2);
    assert_int_equal(t.partitions[0].replicas[0], 1001);
    assert_int_equal(t.partitions[1].adding_n, 0);
    assert_memory_equal(t.id, no_id, sizeof(no_id));
    struct kcluster_partition p = {0};
    assert_true(kznode_get_state(SLICE_LIT("{\"controller_epoch\":3,\"leader\":-1,\"version\":1,"
                                           "\"leader_epoch\":4,\"isr\":[]}"),
                                 &a, &p));
    assert_int_equal(p.leader_epoch, 4);
    assert_int_equal(p.isr_n, 0);
    assert_int_equal(
        kznode_get_producer_ids(
            SLICE_LIT("{\"version\":1,\"broker\":0,\"block_start\":\"0\",\"block_end\":\"999\"}")),
        1000);
    arena_fini(&a);
}

static void each_resource_has_a_znode_of_its_own(void **state)
{
    (void)state;
    static const char *const pairs[][2] = {
        {"orders", "orders"},
        {"a%2Fb", "a%2Fb"},
        {"a/b", "reeve-hex:612f62"},
        {"/", "reeve-hex:2f"},
        {"..", "reeve-hex:2e2e"},
        {"\xf0\x9f\x90\x9d", "reeve-hex:f09f909d"},
        {"reeve-hex:", "reeve-hex:"},
        {"reeve-hex:61", "reeve-hex:61"},
        {"reeve-hex:2F", "reeve-hex:2F"},
        {"reeve-hex:2", "reeve-hex:2"},
        {"reeve-hex:2f", "reeve-hex:72656576652d6865783a3266"},
    };
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(pairs) / sizeof(*pairs); i++) {
        assert_true(slice_eq_str(kznode_acl_name(slice_str(pairs[i][0]), &mem), pairs[i][1]));
        assert_true(slice_eq_str(kznode_acl_resource(slice_str(pairs[i][1]), &mem), pairs[i][0]));
    }
    arena_fini(&mem);
}

static void a_backslash_in_an_acl_may_be_escaped_or_not(void **state)
{
    (void)state;
    static const char *const names[] = {"a\\, b", "a\\\\, b"};
    for (size_t i = 0; i < 2; i++) {
        struct arena a = {0};
        struct kcluster_topic t;
        const char *text = arena_fmt(&a,
                                     "{\"version\":1,\"acls\":[{\"principal\":\"User:CN=%s\","
                                     "\"permissionType\":\"Allow\",\"operation\":\"Read\","
                                     "\"host\":\"*\"}]}",
                                     names[i]);
        assert_true(kznode_get_acls(slice_str(text), &a, &t));
        assert_true(slice_eq_str(t.settings[0].key, "User:CN=a\\, b"));
        arena_fini(&a);
    }
}

static void a_setting_may_be_a_number(void **state)
{
    (void)state;
    struct arena a = {0};
    struct kcluster_topic t;
    assert_true(kznode_get_settings(
        SLICE_LIT("{\"config\":{\"retention.ms\":-2,\"x\":null,\"preallocate\":true}}"), &a, &t));
    assert_int_equal(t.settings_n, 2);
    assert_true(slice_eq_str(t.settings[0].value, "-1"));
    assert_true(slice_eq_str(t.settings[1].value, "true"));
    arena_fini(&a);
}

static void a_controller_of_kraft_is_recognized(void **state)
{
    (void)state;
    struct buf ours = {0};
    kznode_put_controller(&ours, 1, false, 0);
    assert_false(kznode_is_kraft(buf_slice(&ours)));
    assert_false(kznode_is_kraft(SLICE_LIT("{\"version\":1,\"brokerid\":1,\"timestamp\":\"0\"}")));
    assert_true(kznode_is_kraft(SLICE_LIT("{\"brokerid\":3000,\"kraftControllerEpoch\":0}")));
    buf_fini(&ours);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_parsers_read_the_same_state),
        cmocka_unit_test(only_a_state_without_a_leader_keeps_its_age),
        cmocka_unit_test(only_the_path_of_a_state_has_an_index),
        cmocka_unit_test(a_copy_outlives_the_parsed_topic),
        cmocka_unit_test(znodes_of_old_releases_are_read),
        cmocka_unit_test(each_resource_has_a_znode_of_its_own),
        cmocka_unit_test(a_backslash_in_an_acl_may_be_escaped_or_not),
        cmocka_unit_test(a_setting_may_be_a_number),
        cmocka_unit_test(a_controller_of_kraft_is_recognized),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
