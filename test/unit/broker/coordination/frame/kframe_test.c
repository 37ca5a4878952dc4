// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/coordination/frame/frame.h"

// With two partitions "a" belongs to the second one, and "b" to the first.
static void test_records_of_other_partitions_are_reported_once(void **state)
{
    (void)state;
    struct kframe f;
    kframe_init(&f, "state", "ids", 0);
    assert_true(kframe_resize(&f, &(struct kcoord_event){.partitions = 2}));
    assert_true(kframe_begin_load(&f, 0));
    assert_true(kframe_belongs(&f, 0, SLICE_LIT("b")));
    assert_false(kframe_belongs(&f, 0, SLICE_LIT("a")));
    assert_false(kframe_belongs(&f, 0, SLICE_LIT("c")));
    kframe_end_load(&f, 0, KERR_NONE);
    assert_int_equal(f.actions_n, 1);
    assert_false(f.other_hash);
    assert_non_null(strstr(f.actions[0].log.text, "2 records in partition 0 of state"));
    assert_non_null(strstr(f.actions[0].log.text, "\"a\""));
    assert_int_equal(kframe_status(&f, SLICE_LIT("b")), KERR_NONE);
    assert_int_equal(kframe_status(&f, SLICE_LIT("a")), KERR_NOT_COORDINATOR);
    kframe_fini(&f, NULL);
}

// With three partitions Kafka's hash puts "group0" into the last, and the former into the first.
static void test_records_of_the_other_hash_are_recognised(void **state)
{
    (void)state;
    for (int former = 0; former < 2; former++) {
        struct kframe f;
        kframe_init(&f, "state", "ids", 0);
        int32_t own = former ? 0 : 2, other = 2 - own;
        enum kcoord_hash hash = former ? KCOORD_HASH_FORMER : KCOORD_HASH_KAFKA;
        assert_true(kframe_resize(&f, &(struct kcoord_event){.partitions = 3, .hash = hash}));
        assert_true(kframe_begin_load(&f, own));
        assert_true(kframe_belongs(&f, own, SLICE_LIT("group0")));
        kframe_end_load(&f, own, KERR_NONE);
        assert_false(f.other_hash);
        assert_int_equal(kframe_status(&f, SLICE_LIT("group0")), KERR_NONE);

        assert_true(kframe_begin_load(&f, other));
        assert_false(kframe_belongs(&f, other, SLICE_LIT("group0")));
        kframe_end_load(&f, other, KERR_NONE);
        assert_true(f.other_hash);

        // A record that no hash explains: the topic has got more partitions.
        kframe_begin_step(&f, f.now, f.wall);
        kframe_unload(&f, other);
        assert_true(kframe_begin_load(&f, other));
        assert_false(kframe_belongs(&f, other, SLICE_LIT("group0")));
        assert_false(kframe_belongs(&f, other, SLICE_LIT("a")));
        kframe_end_load(&f, other, KERR_NONE);
        assert_false(f.other_hash);
        kframe_fini(&f, NULL);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_of_other_partitions_are_reported_once),
        cmocka_unit_test(test_records_of_the_other_hash_are_recognised),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
