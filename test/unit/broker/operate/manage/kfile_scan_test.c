// SPDX-License-Identifier: Apache-2.0
//
// broker/operate/manage/file_scan: damage costs only the batches that it hits.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/operate/manage/file_scan.h"

static void put_batch(struct buf *file, int16_t attributes, int64_t producer, struct slice key)
{
    struct kbatch_builder m;
    kbatch_begin(&m, file, attributes, 1000);
    kbatch_put(&m, key, SLICE_LIT("value"), 1000);
    kbatch_set_producer(&m, producer, 0, 0);
    kbatch_end(&m);
}

static bool next(struct kfile_scan *s, struct slice file, size_t piece, struct kbatch *b)
{
    enum kfile_step step;
    while ((step = kfile_scan_next(s, b)) == KFILE_NEEDS_BYTES) {
        struct slice rest = slice_skip(file, (size_t)kfile_scan_wanted(s));
        kfile_scan_put(s, slice_head(rest, rest.n < piece ? rest.n : piece));
    }
    return step == KFILE_BATCH;
}

// Returns a bit for the producer of each batch.
static unsigned scan(struct slice file, size_t size, size_t piece)
{
    struct kfile_scan s = {.size = (int64_t)size};
    struct kbatch b;
    unsigned found = 0;
    while (next(&s, file, piece, &b)) {
        found |= 1U << b.producer_id;
    }
    kfile_scan_fini(&s);
    return found;
}

static void test_each_byte_is_damaged_or_is_the_last(void **state)
{
    (void)state;
    struct buf file = {0};
    for (int i = 0; i < 4; i++) {
        put_batch(&file, 0, i, SLICE_LIT("key"));
    }
    size_t each = file.n / 4;
    for (size_t at = 0; at < file.n; at++) {
        assert_int_equal(scan(slice_of(file.p, at), file.n, 7), (1U << at / each) - 1);
        for (int bit = 0; bit < 8; bit++) {
            file.p[at] ^= (uint8_t)(1 << bit);
            assert_int_equal(scan(buf_slice(&file), file.n, 1 + at) | 1U << at / each, 15);
            file.p[at] ^= (uint8_t)(1 << bit);
        }
    }
    buf_fini(&file);
}

static void test_a_batch_in_a_damaged_one_is_no_record(void **state)
{
    (void)state;
    struct buf inner = {0}, file = {0};
    put_batch(&inner, 0, 2, SLICE_NULL);
    put_batch(&file, 0, 0, buf_slice(&inner));
    size_t second = file.n;
    put_batch(&file, 0, 1, SLICE_NULL);
    kbatch_assign_offset(file.p + second, 1, 0);
    file.p[second - 2] ^= 1;
    for (size_t piece = 1; piece < file.n; piece++) {
        assert_int_equal(scan(buf_slice(&file), file.n, piece), 1U << 1);
    }
    buf_fini(&inner);
    buf_fini(&file);
}

// Each fourth position has the header of a message of 60 KB. Their checksums would cover 60 GB.
static void test_small_numbers_are_scanned_quickly(void **state)
{
    (void)state;
    struct buf file = {0};
    while (file.n < 4 << 20) {
        buf_put_i32(&file, 60000);
    }
    put_batch(&file, 0, 1, SLICE_NULL);
    assert_int_equal(scan(buf_slice(&file), file.n, 1 << 20), 1U << 1);
    buf_fini(&file);
}

static void test_outcomes(void **state)
{
    (void)state;
    enum { DATA = KBATCH_TRANSACTIONAL, MARKER = DATA | KBATCH_CONTROL };
    static const struct slice aborts = SLICE_LIT("\0\0\0\0"), commits = SLICE_LIT("\0\0\0\1");
    static const enum kfile_outcome expected[] = {KFILE_ABORTED, KFILE_COMMITTED, KFILE_COMMITTED,
                                                  KFILE_UNKNOWN, KFILE_UNKNOWN};
    struct buf file = {0};
    put_batch(&file, DATA, 1, SLICE_NULL);
    put_batch(&file, DATA, 2, SLICE_NULL);
    put_batch(&file, MARKER, 1, aborts);
    put_batch(&file, DATA, 1, SLICE_NULL);
    put_batch(&file, MARKER, 2, commits);
    put_batch(&file, MARKER, 1, commits);
    put_batch(&file, DATA, 1, SLICE_NULL);
    put_batch(&file, MARKER, 1, aborts);
    file.p[file.n - 2] ^= 1; // so the next marker is not that of the batch before
    put_batch(&file, MARKER, 1, commits);
    put_batch(&file, DATA, 2, SLICE_NULL);

    struct kfile_markers markers = {0};
    struct kfile_scan first = {.size = (int64_t)file.n}, second = first;
    struct kbatch b;
    while (next(&first, buf_slice(&file), 50, &b)) {
        kfile_markers_add(&markers, &first, &b);
    }
    size_t n = 0;
    while (next(&second, buf_slice(&file), 50, &b)) {
        if (!(b.attributes & KBATCH_CONTROL)) {
            assert_int_equal(kfile_markers_judge(&markers, &second, &b), expected[n++]);
        }
    }
    assert_int_equal(n, 5);
    kfile_markers_fini(&markers);
    kfile_scan_fini(&first);
    kfile_scan_fini(&second);
    buf_fini(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_each_byte_is_damaged_or_is_the_last),
                                       cmocka_unit_test(test_a_batch_in_a_damaged_one_is_no_record),
                                       cmocka_unit_test(test_small_numbers_are_scanned_quickly),
                                       cmocka_unit_test(test_outcomes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
