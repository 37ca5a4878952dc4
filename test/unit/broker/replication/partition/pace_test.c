// SPDX-License-Identifier: Apache-2.0
//
// The pace of a recovery on models of links.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/partition/pace.h"

enum { US = 1000, MS = 1000 * US, MB = 1000000, RECORD = 1000, SECONDS = 20 };

struct link {
    int64_t round_trip_ns, bytes_per_s;
    int64_t produced_per_s, sharers;
};

struct outcome {
    int64_t bytes_per_s;
    int64_t burst_ns; // the longest time for which a response has filled the link
};

// The first half is a warm-up.
static struct outcome recover(struct link l)
{
    const int64_t end_ns = (int64_t)SECONDS * 1000 * MS;
    struct kpace p = KPACE_BEGIN;
    struct outcome o = {0};
    for (int64_t now_ns = 0, last_ns = 0; now_ns < end_ns;) {
        int64_t began_ns = p.next.ns > now_ns ? (p.next.ns / MS + 1) * MS : now_ns;
        int64_t burst_ns = (int64_t)p.room * 1000 * MS / l.bytes_per_s;
        now_ns = began_ns + l.round_trip_ns + burst_ns;
        p.fetched += (double)p.room / RECORD;
        p.produced += (double)l.produced_per_s * (double)(now_ns - last_ns) / 1e9 / RECORD;
        last_ns = now_ns;
        if (now_ns > end_ns / 2) {
            o.bytes_per_s += (int64_t)p.room / (SECONDS / 2);
            o.burst_ns = burst_ns > o.burst_ns ? burst_ns : o.burst_ns;
        }
        kpace_on_fetch(&p, &(struct kpace_fetch){.began = {began_ns},
                                                 .ended = {now_ns},
                                                 .bytes = p.room,
                                                 .room_max = 10 * MB,
                                                 .percent = 25,
                                                 .sharers = l.sharers ? l.sharers : 1});
    }
    return o;
}

static void test_a_fast_link_is_used_in_short_bursts(void **state)
{
    (void)state;
    struct outcome o = recover((struct link){.round_trip_ns = 200 * US, .bytes_per_s = 1250 * MB});
    assert_in_range(o.bytes_per_s, 80 * MB, 313 * MB);
    assert_in_range(o.burst_ns, 0, 200 * US);
}

static void test_a_thin_link_stays_mostly_free(void **state)
{
    (void)state;
    struct outcome o = recover((struct link){.round_trip_ns = MS, .bytes_per_s = 2500000});
    assert_in_range(o.bytes_per_s, 500000, 625000);
    assert_in_range(o.burst_ns, 0, 15 * MS);
}

static void test_a_long_link_gets_large_responses(void **state)
{
    (void)state;
    struct outcome o = recover((struct link){.round_trip_ns = 30 * MS, .bytes_per_s = 125 * MB});
    assert_in_range(o.bytes_per_s, 8 * MB, 32 * MB);
    assert_in_range(o.burst_ns, 0, 20 * MS);
}

static void test_several_leaders_share_the_time(void **state)
{
    (void)state;
    struct outcome o =
        recover((struct link){.round_trip_ns = 200 * US, .bytes_per_s = 125 * MB, .sharers = 4});
    assert_in_range(4 * o.bytes_per_s, 12 * MB, 32 * MB);
}

static void test_a_recovery_outruns_its_producers(void **state)
{
    (void)state;
    struct outcome o = recover(
        (struct link){.round_trip_ns = 2 * MS, .bytes_per_s = 125 * MB, .produced_per_s = 40 * MB});
    assert_in_range(o.bytes_per_s, 75 * MB, 100 * MB);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_fast_link_is_used_in_short_bursts),
        cmocka_unit_test(test_a_thin_link_stays_mostly_free),
        cmocka_unit_test(test_a_long_link_gets_large_responses),
        cmocka_unit_test(test_several_leaders_share_the_time),
        cmocka_unit_test(test_a_recovery_outruns_its_producers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
