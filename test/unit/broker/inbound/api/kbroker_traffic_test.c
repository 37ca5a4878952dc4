// SPDX-License-Identifier: Apache-2.0
//
// DescribeTraffic: its windows of time, and its counts of more names than it has rows.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/hash.h"
#include "broker/inbound/api/tally.h"
#include "broker/limits.h"
#include "test/support/kbroker_rig.h"

static void add(struct ktally *t, const char *prefix, int number, int64_t bytes)
{
    char name[32];
    snprintf(name, sizeof(name), "%s%d", prefix, number);
    struct traffic_row x = {slice_str(name), SLICE_LIT(""), SLICE_LIT(""), .bytes_in = bytes};
    ktally_add(t, hash_bytes(1, x.topic), &x);
    assert_true(t->n <= KLIMIT_TRAFFIC_ROWS);
}

static int64_t bytes_of(const struct ktally *t, const char *name)
{
    for (size_t i = 0; i < t->n; i++) {
        if (slice_eq_str(t->rows[i]->row.topic, name)) {
            return t->rows[i]->row.bytes_in;
        }
    }
    return 0;
}

static void counts_are_exact_while_the_names_fit(void **state)
{
    (void)state;
    struct ktally t = {0};
    for (int i = 0; i < 3 * KLIMIT_TRAFFIC_ROWS; i++) {
        add(&t, "t", i % KLIMIT_TRAFFIC_ROWS, i % KLIMIT_TRAFFIC_ROWS);
    }
    assert_int_equal(t.n, KLIMIT_TRAFFIC_ROWS);
    assert_int_equal(bytes_of(&t, "t1"), 3);
    assert_int_equal(bytes_of(&t, "t1000"), 3000);
    ktally_fini(&t);
}

// Between two halvings the steady name is lighter than each of the first ones, which have ended.
static void a_steady_name_is_found_in_a_crowd(void **state)
{
    (void)state;
    enum { CROWD = 1000000, FIRST_BYTES = 1000 };
    struct ktally t = {0};
    for (int i = 0; i < KLIMIT_TRAFFIC_ROWS / 2; i++) {
        add(&t, "first", i, FIRST_BYTES);
    }
    for (int i = 0; i < CROWD; i++) {
        add(&t, "crowd", i, 10);
        add(&t, "steady", 0, 1);
    }
    assert_in_range(bytes_of(&t, "steady0"), CROWD / 10 * 9, CROWD);
    ktally_fini(&t);
}

static const struct describe_traffic_response *ask(struct krig *r, uint32_t conn, const char *topic)
{
    krig_ask(r, conn, KAPI_describe_traffic, 0, 1,
             &(struct describe_traffic_request){slice_str(topic)});
    return krig_answer(r, conn, KAPI_describe_traffic, 0, 1);
}

static void traffic_counts_for_two_windows(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t conn = krig_connect(r);
    krig_topic(r, "a", 1);
    krig_topic(r, "b", 1);
    krig_produce(r, conn, "a", "value");
    krig_produce(r, conn, "unknown", "value");
    krig_pass_ms(r, 6000);
    krig_produce(r, conn, "b", "value");
    const struct describe_traffic_response *a = ask(r, conn, NULL);
    assert_int_equal(a->period_ms, 6000);
    assert_int_equal(a->total.records_in, 2);
    assert_int_equal(a->total.requests, 3);
    assert_int_equal(a->topics_n, 2);
    assert_int_equal(a->topics[0].bytes_in + a->topics[1].bytes_in, a->total.bytes_in);
    a = ask(r, conn, "b");
    assert_int_equal(a->total.records_in, 1);
    assert_int_equal(a->clients_n, 1);
    assert_true(slice_eq_str(a->clients->user, "ANONYMOUS"));
    krig_pass_ms(r, 4500);
    a = ask(r, conn, NULL);
    assert_int_equal(a->period_ms, 5500);
    assert_int_equal(a->total.records_in, 1);
    krig_produce(r, conn, "b", "value");
    krig_pass_ms(r, 10000);
    assert_int_equal(ask(r, conn, NULL)->total.requests, 0);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(counts_are_exact_while_the_names_fit),
        cmocka_unit_test(a_steady_name_is_found_in_a_crowd),
        cmocka_unit_test(traffic_counts_for_two_windows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
