// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/wire/batch.h"

// One record with value "i", as a Java producer sent it and Kafka 3.9.1 stored it at offset 3.
static const uint8_t stored[] = {
    0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x03, 0x00, 0x00, 0x00, 0x39, 0x00, 0x00,
    0x00, 0x00, 0x02, 0x1b, 0xd2, 0x36, 0xc7, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x01, 0xa2, 0x89, 0xce, 0xa6, 0x67, 0x00, 0x00, 0x01, 0xa2, 0x89, 0xce, 0xa6,
    0x67, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x12, 0x67, 0x00, 0x00, 0x00, 0x00, 0x00,
    0x00, 0x00, 0x00, 0x00, 0x01, 0x0e, 0x00, 0x00, 0x00, 0x01, 0x02, 0x69, 0x00};

static void test_a_batch_of_kafka(void **state)
{
    (void)state;
    struct slice in = slice_of(stored, sizeof(stored));
    struct kbatch b;
    assert_int_equal(kbatch_next(&in, &b), ERR_OK);
    assert_int_equal(in.n, 0);
    assert_int_equal(b.base_offset, 3);
    assert_int_equal(b.producer_id, 4711);
    assert_int_equal(b.base_sequence, 0);
    assert_int_equal(b.count, 1);
    assert_int_equal(kbatch_codec(&b), KBATCH_PLAIN);
    assert_true(kbatch_crc_is_valid(&b));

    struct kin records = kin_of(b.records);
    struct krecord r;
    krecord_next(&records, &r);
    assert_int_equal(records.err, ERR_OK);
    assert_int_equal(kin_left(&records), 0);
    assert_null(r.key.p);
    assert_true(slice_eq_str(r.value, "i"));
}

static void test_made_as_kafka_makes_it(void **state)
{
    (void)state;
    struct buf made = {0};
    struct kbatch_builder m;
    int64_t then = 0x1a289cea667;
    kbatch_begin(&m, &made, 0, then);
    kbatch_set_producer(&m, 4711, 0, 0);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("i"), then);
    kbatch_end(&m);
    kbatch_assign_offset(made.p, 3, 0);
    assert_int_equal(made.n, sizeof(stored));
    assert_memory_equal(made.p, stored, sizeof(stored));
    buf_fini(&made);
}

static void test_place_keeps_the_sum_and_stamp_renews_it(void **state)
{
    (void)state;
    uint8_t copy[sizeof(stored)];
    memcpy(copy, stored, sizeof(stored));
    kbatch_assign_offset(copy, 77, 5);
    struct slice in = slice_of(copy, sizeof(copy));
    struct kbatch b;
    assert_int_equal(kbatch_next(&in, &b), ERR_OK);
    assert_int_equal(b.base_offset, 77);
    assert_int_equal(b.leader_epoch, 5);
    assert_true(kbatch_crc_is_valid(&b));

    kbatch_stamp(copy, sizeof(copy), KBATCH_APPEND_TIME, 99);
    in = slice_of(copy, sizeof(copy));
    assert_int_equal(kbatch_next(&in, &b), ERR_OK);
    assert_int_equal(b.max_timestamp, 99);
    assert_true(b.attributes & KBATCH_APPEND_TIME);
    assert_true(kbatch_crc_is_valid(&b));
}

static void test_damage_is_seen(void **state)
{
    (void)state;
    struct kbatch b;
    for (size_t n = 0; n < sizeof(stored); n++) {
        struct slice in = slice_of(stored, n);
        assert_int_equal(kbatch_next(&in, &b), ERR_CUT);
        assert_int_equal(in.n, n);
    }
    for (size_t at = KBATCH_SUMMED_AT; at < sizeof(stored); at++) {
        uint8_t copy[sizeof(stored)];
        memcpy(copy, stored, sizeof(stored));
        copy[at] ^= 0x10;
        struct slice in = slice_of(copy, sizeof(copy));
        assert_int_equal(kbatch_next(&in, &b), ERR_OK);
        assert_false(kbatch_crc_is_valid(&b));
    }
    uint8_t copy[sizeof(stored)];
    memcpy(copy, stored, sizeof(stored));
    copy[16] = 3; // a format that does not exist
    struct slice in = slice_of(copy, sizeof(copy));
    assert_int_equal(kbatch_next(&in, &b), ERR_MALFORMED);
    memcpy(copy, stored, sizeof(stored));
    copy[8] = 0x80; // a negative length
    in = slice_of(copy, sizeof(copy));
    assert_int_equal(kbatch_next(&in, &b), ERR_MALFORMED);
}

static void test_a_header_without_its_records(void **state)
{
    (void)state;
    struct kbatch b;
    assert_int_equal(kbatch_peek(slice_of(stored, KBATCH_HEADER - 1), &b), ERR_CUT);
    assert_int_equal(kbatch_peek(slice_of(stored, KBATCH_HEADER), &b), ERR_OK);
    assert_int_equal(b.bytes.n, sizeof(stored));
    assert_int_equal(b.producer_id, 4711);

    // Offset 7, length 22, format 1 with a timestamp of 500, no key and no value.
    static const uint8_t old[] = {0,    0,    0,    0,    0,    0,    0,    7,    0,    0,   0, 22,
                                  0xe8, 0xf7, 0x80, 0x71, 1,    0,    0,    0,    0,    0,   0, 0,
                                  0x01, 0xf4, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff};
    assert_int_equal(kbatch_peek(slice_of(old, sizeof(old)), &b), ERR_OK);
    assert_int_equal(b.base_offset, 7);
    assert_int_equal(b.max_timestamp, 500);
    assert_int_equal(b.bytes.n, sizeof(old));
    assert_true(kbatch_crc_is_valid(&b));
}

static void test_records_with_keys_and_nulls(void **state)
{
    (void)state;
    struct buf made = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &made, 0, 1000);
    kbatch_put(&m, SLICE_LIT("a"), SLICE_NULL, 1000);
    kbatch_put(&m, SLICE_LIT("b"), SLICE_LIT(""), 1500);
    kbatch_end(&m);
    struct slice in = buf_slice(&made);
    struct kbatch b;
    assert_int_equal(kbatch_next(&in, &b), ERR_OK);
    assert_int_equal(b.count, 2);
    assert_int_equal(b.last_delta, 1);
    assert_int_equal(b.max_timestamp, 1500);
    struct kin records = kin_of(b.records);
    struct krecord r;
    krecord_next(&records, &r);
    assert_null(r.value.p);
    krecord_next(&records, &r);
    assert_int_equal(r.offset_delta, 1);
    assert_int_equal(r.timestamp_delta, 500);
    assert_non_null(r.value.p);
    assert_int_equal(r.value.n, 0);
    assert_int_equal(records.err, ERR_OK);
    krecord_next(&records, &r);
    assert_int_equal(records.err, ERR_CUT);
    buf_fini(&made);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_batch_of_kafka),
        cmocka_unit_test(test_made_as_kafka_makes_it),
        cmocka_unit_test(test_place_keeps_the_sum_and_stamp_renews_it),
        cmocka_unit_test(test_damage_is_seen),
        cmocka_unit_test(test_a_header_without_its_records),
        cmocka_unit_test(test_records_with_keys_and_nulls),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
