// SPDX-License-Identifier: Apache-2.0
//
// What a link does with one offset of a group.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/link_rules/position.h"

#define NONE   (-1)
#define PLAIN  KORIGIN_UNMARKED
#define COPY   KORIGIN_LINK
#define HERE   KORIGIN_HERE
#define UNTOLD KORIGIN_UNTOLD

static void test_follow(void **state)
{
    static const struct {
        const char *name;
        struct klink_position p; // ours, origin, theirs, earlier, safe, end, source_end
        int64_t commits;
        enum klink_standing then;
    } rows[] = {
        {"a new group", {NONE, PLAIN, 40, NONE, 40, 100, 100}, 40, KLINK_LEVEL},
        {"a new group at 0", {NONE, PLAIN, 0, NONE, 0, 0, 0}, 0, KLINK_LEVEL},
        {"a copy goes on", {40, COPY, 80, 40, 80, 100, 100}, 80, KLINK_LEVEL},
        {"a copy stands", {80, COPY, 80, 80, 80, 100, 100}, NONE, KLINK_LEVEL},
        {"a reset at the source", {80, COPY, 10, 80, 10, 100, 100}, 10, KLINK_LEVEL},
        {"that, after a restart", {80, COPY, 10, NONE, 10, 100, 100}, 10, KLINK_LEVEL},
        {"that, while mirrors lag", {80, COPY, 10, 80, NONE, NONE, 100}, 10, KLINK_LEVEL},
        {"a reset here", {10, HERE, 80, 80, 80, 100, 100}, NONE, KLINK_BEHIND},
        {"that, as the source goes on", {10, HERE, 90, 10, 90, 100, 100}, NONE, KLINK_BEHIND},
        {"a group that has moved", {90, HERE, 80, 90, 80, 100, 100}, NONE, KLINK_AHEAD},
        {"the same at both sites", {80, HERE, 80, 80, 80, 100, 100}, NONE, KLINK_LEVEL},
        {"an old copy gets its mark", {80, PLAIN, 80, NONE, 80, 100, 100}, 80, KLINK_LEVEL},
        {"an old copy goes on", {40, PLAIN, 80, NONE, 80, 100, 100}, 80, KLINK_LEVEL},
        {"an old offset is ahead", {90, PLAIN, 80, 80, 80, 100, 100}, NONE, KLINK_AHEAD},
        {"an old coordinator", {80, UNTOLD, 80, 80, 80, 100, 100}, NONE, KLINK_LEVEL},
        {"it gets a reset", {80, UNTOLD, 10, 80, 10, 100, 100}, 10, KLINK_LEVEL},
        {"it keeps a moved group", {90, UNTOLD, 10, 80, 10, 100, 100}, NONE, KLINK_AHEAD},
        {"output is missing", {NONE, PLAIN, 100, 50, NONE, 100, 100}, NONE, KLINK_BEHIND},
        {"earlier output is there", {20, COPY, 100, 50, 50, 100, 100}, 50, KLINK_BEHIND},
        {"a promotion was faster", {70, COPY, 100, 50, 50, 100, 100}, NONE, KLINK_BEHIND},
        {"a reset since then", {5, COPY, 10, 50, 50, 100, 100}, 10, KLINK_LEVEL},
        {"beyond the source's end", {NONE, PLAIN, 5, NONE, 5, 3, 3}, 3, KLINK_LEVEL},
        {"that, a round later", {3, COPY, 5, 5, 5, 3, 3}, NONE, KLINK_LEVEL},
        {"a mirror without a leader", {40, COPY, 80, 80, 80, NONE, 100}, NONE, KLINK_BEHIND},
        {"a source without a leader", {40, COPY, 80, 40, 40, 100, NONE}, NONE, KLINK_BEHIND}};
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        int64_t got = klink_position_follow(&rows[i].p);
        enum klink_standing is =
            klink_position_standing(&rows[i].p, got < 0 ? rows[i].p.ours : got);
        if (got != rows[i].commits || is != rows[i].then) {
            fail_msg("%s: it commits %lld, and has the standing %d", rows[i].name, (long long)got,
                     is);
        }
    }
}

static void test_rewind(void **state)
{
    static const struct {
        int64_t ours;
        enum korigin origin;
        int64_t end, if_wanted, otherwise;
    } rows[] = {{8, HERE, 3, 3, 3},         {8, COPY, 3, 3, 3},         {8, UNTOLD, 0, 0, 0},
                {3, HERE, 3, 3, NONE},      {2, PLAIN, 3, 2, NONE},     {2, COPY, 3, NONE, NONE},
                {2, UNTOLD, 3, NONE, NONE}, {8, HERE, NONE, NONE, NONE}};
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct klink_position p = {
            .ours = rows[i].ours, .origin = rows[i].origin, .end = rows[i].end};
        assert_int_equal(klink_position_rewind(&p, true), rows[i].if_wanted);
        assert_int_equal(klink_position_rewind(&p, false), rows[i].otherwise);
    }
}

static void test_no_leader_epoch_is_an_origin(void **state)
{
    (void)state;
    for (enum korigin origin = KORIGIN_UNMARKED; origin < KORIGIN_UNTOLD; origin++) {
        assert_int_equal(korigin_of_epoch(korigin_as_epoch(origin)), origin);
    }
    const int32_t epochs[] = {INT32_MIN, -1, 0, 7, INT32_MAX};
    for (size_t i = 0; i < sizeof(epochs) / sizeof(*epochs); i++) {
        assert_int_equal(korigin_of_epoch(epochs[i]), KORIGIN_UNTOLD);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_follow), cmocka_unit_test(test_rewind),
                                       cmocka_unit_test(test_no_leader_epoch_is_an_origin)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
