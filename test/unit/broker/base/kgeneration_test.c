// SPDX-License-Identifier: Apache-2.0
//
// Which directories count as current, as old copies, and as replaced.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/base/generation.h"

#define OF(lineage, count) ((int64_t)(lineage) << 32 | (count))

enum { PLACE = 4, HERE = (PLACE + 1) << 16, THERE = 9 << 16 };

static const struct example {
    int64_t found, stored;
    enum kgeneration_verdict verdict;
    bool replaces; // its start fences the directories of `stored`
} examples[] = {
    {0, 0, KGENERATION_CURRENT, false},
    {OF(3, 4), 0, KGENERATION_CURRENT, false},
    {7, 7, KGENERATION_CURRENT, false},
    {OF(3, 6), OF(3, 4), KGENERATION_CURRENT, false}, // its last start did not register
    {OF(3, HERE + 4), OF(3, HERE + 4), KGENERATION_CURRENT, false},
    {OF(3, THERE + 4), OF(3, THERE + 4), KGENERATION_CURRENT, true}, // it has moved, or is a copy
    {OF(4, HERE + 6), OF(3, THERE + 4), KGENERATION_CURRENT, true},  // and has not registered yet
    {OF(4, HERE + 6), OF(3, THERE + 8), KGENERATION_DOUBTED, true},  // and the original went on
    {OF(3, THERE + 6), OF(3, HERE + 8), KGENERATION_DOUBTED, true},
    {KGENERATION_OUSTED, 7, KGENERATION_REPLACED, true},
    {KGENERATION_OUSTED, OF(0, HERE + 4), KGENERATION_REPLACED, true},
    {0, 7, KGENERATION_DOUBTED, true},
    {0, OF(3, 4), KGENERATION_DOUBTED, true},
    {6, 7, KGENERATION_DOUBTED, true},
    {OF(3, 2), OF(3, 4), KGENERATION_DOUBTED, true},
    {OF(5, 2), OF(3, 4), KGENERATION_DOUBTED, true}, // it has never registered, or a restore
    {7, OF(1, 2), KGENERATION_REPLACED, true},
    {OF(2, 900), OF(3, 2), KGENERATION_REPLACED, true},
};

static void a_start_continues_a_lineage_or_begins_one(void **state)
{
    (void)state;
    static const uint64_t randoms[] = {0, 1, 1023, UINT64_MAX};
    for (const struct example *x = examples; x < examples + sizeof(examples) / sizeof(*x); x++) {
        assert_int_equal(kgeneration_judge(x->found, x->stored), x->verdict);
        for (size_t i = 0; i < sizeof(randoms) / sizeof(*randoms); i++) {
            int64_t next = kgeneration_next(x->found, x->stored, PLACE, randoms[i]);
            assert_true(next > x->found);
            assert_true(next > x->stored + 1); // also after a clean stop of the former process
            assert_int_equal(kgeneration_judge(next, x->stored) == KGENERATION_CURRENT,
                             x->verdict == KGENERATION_CURRENT); // if it does not register
            assert_int_equal(kgeneration_judge(x->stored, next) == KGENERATION_REPLACED,
                             x->replaces);
        }
    }
}

static void a_retired_id_takes_only_a_new_directory(void **state)
{
    (void)state;
    assert_int_equal(kgeneration_judge(OF(3, 9), kgeneration_retire(OF(3, 4))),
                     KGENERATION_REPLACED);
    assert_int_equal(kgeneration_judge(0, kgeneration_retire(OF(3, 4))), KGENERATION_DOUBTED);
}

static void generations_stay_readable(void **state)
{
    (void)state;
    int64_t stored = OF((1 << 30) - 5000, 2);
    for (int i = 0; i < 100; i++) {
        int64_t next = kgeneration_next(0, stored, PLACE, 1023);
        assert_true(next > stored);
        assert_true(next < INT64_MAX / 2);
        stored = next;
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_continues_a_lineage_or_begins_one),
        cmocka_unit_test(a_retired_id_takes_only_a_new_directory),
        cmocka_unit_test(generations_stay_readable),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
