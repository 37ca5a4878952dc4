// SPDX-License-Identifier: Apache-2.0
//
// Which value a cluster takes from the files of its nodes, and how it names those that disagree.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/common.h"
#include "broker/config/settings.h"

enum { B = KCOMMON_BROKER, C = KCOMMON_CONTROLLER, NO = KCOMMON_UNSET, NODES = 3 };

static const struct example {
    enum kcommon_key key;
    int32_t roles[NODES];
    int64_t values[NODES], result;
    const char *conflict;
} examples[] = {
    {KCOMMON_MIN_INSYNC, {C, B, B}, {NO, NO, NO}, NO, ""},
    {KCOMMON_MIN_INSYNC, {C, B, B}, {2, NO, NO}, 2, ""},
    {KCOMMON_MIN_INSYNC, {C, B, B}, {NO, 2, 2}, 2, ""},
    {KCOMMON_MIN_INSYNC, {C, B, B}, {NO, 1, NO}, 1, ""},
    {KCOMMON_MIN_INSYNC,
     {C, B, B},
     {2, 3, 3},
     2,
     ": 2 (node 0), 3 (nodes 1, 2); of these the cluster takes 2"},
    {KCOMMON_MIN_INSYNC, {C, B, B}, {1, 2, 2}, 2, ": 1 (node 0), 2 (nodes 1, 2)"},
    {KCOMMON_PARTITIONS, {C, C, C}, {3, NO, 6}, 6, ": 1 (node 1), 3 (node 0), 6 (node 2)"},
    {KCOMMON_DELETES, {C, B, B}, {0, 1, 1}, 0, ": false (node 0), true (nodes 1, 2)"},
    {KCOMMON_DELETES, {C, B, B}, {1, 0, NO}, 0, ": false (node 1), true (nodes 0, 2)"},
    {KCOMMON_UNCLEAN, {C, B, B}, {1, 0, 0}, 1, ": false (nodes 1, 2), true (node 0)"},
    {KCOMMON_UNCLEAN, {C, B, B}, {0, 1, 1}, 0, ": false (node 0), true (nodes 1, 2)"},
    {KCOMMON_UNCLEAN, {B, B, B}, {1, NO, 1}, 0, ": false (node 1), true (nodes 0, 2)"},
    {KCOMMON_UNCLEAN, {B | C, B | C, C}, {1, 1, NO}, 1, ""},
    {KCOMMON_UNCLEAN, {B | C, B | C, B}, {NO, NO, 1}, 0, ": false (nodes 0, 1), true (node 2)"},
    {KCOMMON_UNCLEAN, {C, B | C, B}, {1, NO, 1}, 1, ""},
    {KCOMMON_AUTHORIZER, {C, B, B}, {1, 0, 0}, NO, ": not set (nodes 1, 2), set (node 0)"},
    {KCOMMON_TOKEN_LIFETIME, {C, B, B}, {31536000000, NO, NO}, 31536000000, ""},
    {KCOMMON_TOKEN_LIFETIME, {B, B, B}, {9, NO, 5}, 5, "of these the cluster takes 5"},
    {KCOMMON_TOKEN_KEY, {C, B, B}, {NO, 7, 7}, NO, ""},
    {KCOMMON_TOKEN_KEY, {B, B, B}, {NO, 0, 0}, NO, ""}, // an earlier release
    {KCOMMON_TOKEN_KEY,
     {B, B | C, C},
     {NO, 7, 7},
     NO,
     "that ignores it (node 0), one with the hash"},
    {KCOMMON_OFFSETS_MINUTES, {B, B, B}, {5, 5, 9}, NO, ": 5 (nodes 0, 1), 9 (node 2)"},
    {KCOMMON_OFFSETS_MINUTES, {B, B, B}, {NO, 5, 5}, NO, ""}, // an earlier release
    {KCOMMON_RETENTION_MS, {C, B, B}, {NO, 5, 5}, NO, ""},
    {KCOMMON_RETENTION_MS, {B, B, B}, {NO, 5, 5}, NO, ""}, // an earlier release
    {KCOMMON_RETENTION_MS,
     {B | C, B | C, B},
     {604800000, 604800000, 31536000000},
     31536000000,
     ": 604800000 (nodes 0, 1), 31536000000 (node 2); of these the cluster takes 31536000000"},
    {KCOMMON_RETENTION_BYTES,
     {B, B, B},
     {9, KCOMMON_NO_LIMIT, NO},
     KCOMMON_NO_LIMIT,
     ": 9 (node 0), -1 (node 1); of these the cluster takes -1"},
    {KCOMMON_CLEANUP,
     {B, B, B},
     {KCLEANUP_COMPACT, KCLEANUP_COMPACT, KCLEANUP_DELETE},
     0,
     ": delete (node 2), compact (nodes 0, 1); until they agree"},
    {KCOMMON_CLEANUP,
     {B, B, C},
     {KCLEANUP_COMPACT, KCLEANUP_COMPACT | KCLEANUP_DELETE, NO},
     KCLEANUP_COMPACT,
     "compact,delete (node 1); of these the cluster takes compact"},
};

static void the_files_give_one_value_in_any_order(void **state)
{
    (void)state;
    for (const struct example *x = examples; x < examples + sizeof(examples) / sizeof(*x); x++) {
        struct kcommon_file files[2 * NODES];
        for (int32_t i = 0; i < 2 * NODES; i++) {
            files[i] = (struct kcommon_file){.id = i % NODES, .roles = x->roles[i % NODES]};
            files[i].values[x->key] = x->values[i % NODES];
        }
        for (size_t first = 0; first < NODES; first++) {
            assert_int_equal(kcommon_decide(files + first, NODES, x->key), x->result);
        }
        struct buf text = {0};
        kcommon_fmt_conflict(&text, files, NODES, x->key);
        assert_int_equal(text.n > 0, *x->conflict != 0);
        buf_put_u8(&text, 0);
        assert_non_null(strstr((const char *)text.p, x->conflict));
        buf_fini(&text);
    }
}

static void a_line_keeps_what_is_known_and_valid(void **state)
{
    (void)state;
    struct slice lines =
        SLICE_LIT("node=7,later=x,roles=2,num.partitions=99999999999999999999,"
                  "log.retention.ms=31536000000,log.retention.bytes=99999999999999999999,"
                  "min.insync.replicas=-2,,=,delete.topic.enable=0\nroles=1\n");
    struct kcommon_file f = kcommon_decode(&lines);
    struct buf text = {0};
    kcommon_encode(&text, &f);
    assert_true(slice_eq_str(
        buf_slice(&text), "node=7,roles=2,num.partitions=2147483647,delete.topic.enable=0,"
                          "log.retention.ms=31536000000,log.retention.bytes=9223372036854775807"));
    assert_int_equal(kcommon_decode(&lines).roles, 0);
    assert_int_equal(lines.n, 0);
    buf_fini(&text);
}

static void the_defaults_are_those_of_the_settings(void **state)
{
    (void)state;
    struct ksettings s;
    ksettings_init(&s);
#define COMMON(name, key, field, def, kind)         \
    assert_non_null(ksetting_find(slice_str(key))); \
    assert_int_equal(s.field, def);
#include "broker/base/common.def"
    ksettings_fini(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_files_give_one_value_in_any_order),
        cmocka_unit_test(a_line_keeps_what_is_known_and_valid),
        cmocka_unit_test(the_defaults_are_those_of_the_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
