// SPDX-License-Identifier: Apache-2.0
//
// The addresses that a node learns, and the file that keeps them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/cluster/quorum/nodes.h"
#include "broker/config/settings.h"

#define ID "SurWGDQZREKoD2cnhL6DJQ"

static struct knodes all, other;

static int reset(void **state)
{
    (void)state;
    memset(&all, 0, sizeof(all));
    memset(&other, 0, sizeof(other));
    return 0;
}

// Returns whether the file must be written again.
static bool learn(int32_t id, const char *host, int32_t port, int64_t started_ms, bool is_own)
{
    struct hello_address a = {
        .node_id = id, .host = slice_str(host), .port = port, .started_ms = started_ms};
    all.has_changed = false;
    knodes_learn(&all, &a, is_own);
    return all.has_changed;
}

static void assert_target(struct knodes *nodes, int32_t id, const char *host, uint16_t port)
{
    assert_non_null(knodes_find(nodes, id));
    struct env_target to = knode_target(knodes_find(nodes, id));
    assert_true(slice_eq_str(to.host, host));
    assert_int_equal(to.port, port);
}

static void an_address_from_a_third_node_counts_if_it_is_newer(void **state)
{
    (void)state;
    assert_true(learn(0, "a", 1, 100, false));
    assert_false(learn(0, "b", 1, 100, false));
    assert_false(learn(0, "b", 1, 99, false));
    assert_target(&all, 0, "a", 1);
    assert_false(learn(0, "a", 1, 200, true));
    assert_false(learn(0, "b", 1, 150, false));
    assert_true(learn(0, "b", 2, 201, false));
    assert_target(&all, 0, "b", 2);
}

static void a_new_address_spreads_although_the_clock_has_gone_back(void **state)
{
    (void)state;
    learn(7, "old", 1, 100, true);
    struct hello_address a = knode_address(knodes_find(&all, 7));
    knodes_learn(&other, &a, false);
    assert_true(learn(7, "new", 1, 50, true));
    assert_false(learn(7, "old", 1, 100, false));
    a = knode_address(knodes_find(&all, 7));
    knodes_learn(&other, &a, false);
    assert_target(&other, 7, "new", 1);
}

static void invalid_addresses_are_ignored(void **state)
{
    (void)state;
    char long_host[KHOST_MAX + 2] = "";
    memset(long_host, 'a', KHOST_MAX + 1);
    learn(1, long_host, 1, 0, true);
    learn(1, "", 1, 0, true);
    learn(1, "a\nfounding.id=", 1, 0, true);
    learn(1, "a", 0, 0, true);
    learn(1, "a", 65536, 0, true);
    learn(1, "a", 1, -1, true);
    learn(1, "a", 1, INT64_MAX, true);
    learn(-1, "a", 1, 0, true);
    assert_int_equal(all.n, 0);
}

static void a_full_table_keeps_voters_and_pinned_nodes(void **state)
{
    (void)state;
    static const struct kcontroller named = {5, "named", 9093};
    for (int32_t id = 0; id < KNODES_MAX; id++) {
        assert_true(learn(id, "a", id + 1, 0, true));
    }
    assert_null(knodes_get(&all, KNODES_MAX));
    assert_false(learn(KNODES_MAX, "a", 1, 0, true));
    knodes_find(&all, 5)->pinned = &named;
    knodes_keep(&all, &(struct kvoters){.ids = {0, 100, 5000}, .n = 3});
    assert_true(all.has_changed);
    assert_int_equal(all.n, 3);
    assert_target(&all, 5, "named", 9093);
    assert_target(&all, 100, "a", 101);
    assert_true(learn(KNODES_MAX, "a", 1, 0, true));
}

static void the_file_keeps_all_that_is_known(void **state)
{
    (void)state;
    struct buf text = {0};
    learn(0, "::1", 65535, 1795213674310, true);
    learn(INT32_MAX, "kafka-0.kafka_headless", 9093, 0, true);
    knodes_find(&all, 0)->directory_id.bytes[15] = 9;
    knodes_get(&all, 4); // it has no address
    knodes_set_founding_id(&all, SLICE_LIT(ID));
    knodes_set_founding_id(&all, SLICE_LIT(""));
    knodes_set_was_voter(&all, true);
    knodes_fmt(&all, &text);
    assert_int_equal(knodes_parse(&other, buf_slice(&text)), ERR_OK);
    assert_false(other.has_changed);
    assert_true(other.was_voter);
    assert_string_equal(other.founding_id, ID);
    assert_int_equal(other.n, 2);
    assert_target(&other, 0, "::1", 65535);
    assert_target(&other, INT32_MAX, "kafka-0.kafka_headless", 9093);
    assert_int_equal(knodes_find(&other, 0)->started_ms, 1795213674310);
    assert_int_equal(knodes_find(&other, 0)->directory_id.bytes[15], 9);
    buf_fini(&text);
}

static void a_damaged_file_is_refused(void **state)
{
    static const char *const texts[] = {
        "",
        "node.1=0 " ID " 1 a\n",
        "founding.id=SurWGDQ",
        "founding.id=\nnode.=0 " ID " 1 a\n",
        "founding.id=\nnode.2147483648=0 " ID " 1 a\n",
        "founding.id=\nnode.1=-1 " ID " 1 a\n",
        "founding.id=\nnode.1=0 x 1 a\n",
        "founding.id=\nnode.1=0 " ID " 65536 a\n",
        "founding.id=\nnode.1=0 " ID " 1\n",
    };
    for (size_t i = 0; i < sizeof(texts) / sizeof(*texts); i++) {
        reset(state);
        assert_int_equal(knodes_parse(&all, slice_str(texts[i])), ERR_CORRUPT);
    }
}

static void a_file_from_an_editor_or_a_later_version_is_read(void **state)
{
    (void)state;
    struct slice text = SLICE_LIT("# x\r\nnode.1 = 0 " ID " 1 a \r\nlater=1\r\nfounding.id=");
    assert_int_equal(knodes_parse(&all, text), ERR_OK);
    assert_target(&all, 1, "a", 1);
    assert_false(all.was_voter);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(an_address_from_a_third_node_counts_if_it_is_newer, reset),
        cmocka_unit_test_setup(a_new_address_spreads_although_the_clock_has_gone_back, reset),
        cmocka_unit_test_setup(invalid_addresses_are_ignored, reset),
        cmocka_unit_test_setup(a_full_table_keeps_voters_and_pinned_nodes, reset),
        cmocka_unit_test_setup(the_file_keeps_all_that_is_known, reset),
        cmocka_unit_test_setup(a_damaged_file_is_refused, reset),
        cmocka_unit_test_setup(a_file_from_an_editor_or_a_later_version_is_read, reset),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
