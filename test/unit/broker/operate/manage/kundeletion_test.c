// SPDX-License-Identifier: Apache-2.0
//
// broker/operate/manage/undeletion: which copy leads, and when records may be missing.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/operate/manage/undeletion.h"

enum state { DOWN, SAW, MISSED, INCOMPLETE, ERASED };
enum { BROKERS = 3 };

// The partition had the replicas 1, 2 and 3, of which the first two were in sync.
static const struct row {
    enum state states[BROKERS];
    int64_t ends[BROKERS];
    int32_t leader;
    bool is_sure;
} rows[] = {
    {{SAW, SAW, SAW}, {5, 5, 5}, 1, true},
    {{SAW, SAW, SAW}, {5, 6, 5}, 2, true},
    {{SAW, SAW, SAW}, {5, 5, 9}, 1, true}, // the longer log may have diverged
    {{DOWN, SAW, DOWN}, {0, 5, 0}, 2, true},
    {{ERASED, SAW, SAW}, {0, 5, 5}, 2, true},
    {{INCOMPLETE, SAW, SAW}, {6, 5, 5}, 2, true},
    {{MISSED, MISSED, ERASED}, {4, 5, 0}, 2, true},
    {{MISSED, DOWN, ERASED}, {4, 0, 0}, 1, false},
    {{DOWN, DOWN, SAW}, {0, 0, 3}, 3, false},
    {{INCOMPLETE, INCOMPLETE, SAW}, {2, 2, 3}, 3, false},
    {{MISSED, MISSED, MISSED}, {5, 5, 5}, 1, false}, // the settings are gone
    {{ERASED, ERASED, ERASED}, {0, 0, 0}, 1, false},
};

static void check(const struct row *row, bool is_forced)
{
    int32_t ids[] = {1, 2, 3};
    struct trash_assignment old = {.replicas = ids, .replicas_n = 3, .isr = ids, .isr_n = 2};
    struct trash_note note = {.partitions = &old, .partitions_n = 1};
    struct trash_replica logs[BROKERS];
    struct list_trash_response has[BROKERS];
    struct kundeletion_answer answers[BROKERS];
    struct arena mem = {0};
    struct kundeletion u = {
        .mem = &mem, .answers = answers, .members = ids, .members_n = 3, .is_forced = is_forced};
    for (int32_t i = 0; i < BROKERS; i++) {
        enum state s = row->states[i];
        logs[i] = (struct trash_replica){.end = row->ends[i], .is_incomplete = s == INCOMPLETE};
        has[i] = (struct list_trash_response){
            .note = s == MISSED ? NULL : &note, .replicas = &logs[i], .replicas_n = s != ERASED};
        if (s != DOWN) {
            answers[u.answers_n++] = (struct kundeletion_answer){ids[i], &has[i]};
        }
    }
    kundeletion_plan(&u);
    assert_int_equal(!u.obstacle, row->is_sure || is_forced);
    if (!u.obstacle) {
        assert_int_equal(u.unsure_n, !row->is_sure);
        assert_int_equal(u.request.partitions[0].replicas[0], row->leader);
        assert_int_equal(u.request.partitions[0].replicas_n, BROKERS);
    }
    arena_fini(&mem);
}

static void test_leaders(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        check(&rows[i], false);
        check(&rows[i], true);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_leaders)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
