// SPDX-License-Identifier: Apache-2.0
//
// Whether a log has missed the reversal of its link or the end of its mirror.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/partition/missed_cut.h"

#define LOG .high_watermark = 20, .end = 30, .last_epoch = 3

static void test_each_class_of_log(void **state)
{
    (void)state;
    static const struct {
        const char *name;
        struct kmissed_cut_case c;
        enum kmissed_cut want;
    } rows[] = {
        {"no cut", {LOG}, KMISSED_NONE},
        {"a reversal", {LOG, .reversal = {4, 10}}, KMISSED_REVERSAL},
        {"it has followed", {LOG, .reversal = {3, 10}}, KMISSED_NONE},
        {"it ends there", {LOG, .reversal = {4, 30}}, KMISSED_NONE},
        {"it is empty", {LOG, .start = 30, .reversal = {4, 10}}, KMISSED_NONE},
        {"old formats", {.end = 30, .last_epoch = -1, .reversal = {4, 10}}, KMISSED_NONE},
        {"uncommitted copies", {LOG, .mirror_end = {4, 20}}, KMISSED_MIRROR_END},
        {"committed copies", {LOG, .mirror_end = {4, 19}}, KMISSED_NONE},
        {"transactions",
         {LOG, .is_transactional = true, .mirror_end = {4, 19}},
         KMISSED_MIRROR_END},
        {"both", {LOG, .reversal = {4, 10}, .mirror_end = {5, 20}}, KMISSED_REVERSAL},
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        if (kmissed_cut_find(&rows[i].c) != rows[i].want) {
            fail_msg("%s", rows[i].name);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_class_of_log)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
