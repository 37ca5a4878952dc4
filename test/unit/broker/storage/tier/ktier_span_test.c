// SPDX-License-Identifier: Apache-2.0
//
// Reads of a segment that has come from the bucket in pieces, and may be damaged.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/log/filler.h"
#include "broker/storage/tier/span.h"
#include "test/support/plog_kit.h"

enum { BASE = 100, BATCHES = 5, RECORDS = 3, END = BASE + BATCHES * RECORDS, PIECE = 50 };

static void make_segment(struct buf *b, int64_t stride)
{
    for (int i = 0; i < BATCHES; i++) {
        size_t at = b->n;
        pkit_make(b, &(struct pkit_batch){.tag = "a", .n = RECORDS, .producer = -1});
        kbatch_assign_offset(b->p + at, BASE + i * stride, i > 0);
    }
}

// It has only the n bytes from the cursor on.
static struct ktier_span span_of(const struct buf *segment, int64_t end, uint64_t at, size_t n)
{
    static const struct plog_epoch epochs[] = {{0, BASE}, {1, BASE + RECORDS}};
    struct ktier_span s = {.at = at,
                           .n = n,
                           .size = segment->n,
                           .end = end,
                           .epoch = INT32_MAX,
                           .epochs = epochs,
                           .epochs_n = 2,
                           .valid_end = end};
    size_t step = n / KTIER_PIECES_MAX + PIECE;
    for (size_t done = 0; done < n; done += step) {
        s.pieces[s.pieces_n++] =
            slice_of(segment->p + at + done, n - done < step ? n - done : step);
    }
    return s;
}

// Appends the batch that a consumer gets at this offset. Returns KTIER_FOUND, or why there is none.
static enum ktier_seek fetch(const struct buf *segment, int64_t end, int64_t offset, struct buf *to)
{
    struct ktier_cursor c = {.next = BASE, .mark = -1};
    struct ktier_wish wish = {.offset = offset, .limit = end};
    enum ktier_seek result = KTIER_NEEDS;
    struct ktier_span s;
    for (size_t need = 0; result == KTIER_NEEDS;) {
        assert_true(c.at + need <= segment->n);
        s = span_of(segment, end, c.at, need);
        result = ktier_span_seek(&s, &wish, &c, &need);
    }
    if (result != KTIER_FOUND) {
        return result;
    }
    uint64_t at = c.at;
    if (!ktier_span_check(&s, &wish, &c, 1, true)) {
        return KTIER_DAMAGED;
    }
    ktier_span_copy(&s, at, buf_reserve(to, c.at - at), c.at - at);
    return KTIER_FOUND;
}

static void test_a_read_in_a_gap_goes_on_behind_it(void **state)
{
    (void)state;
    struct buf segment = {0}, got = {0};
    struct kbatch b;
    make_segment(&segment, 10);
    assert_int_equal(fetch(&segment, 200, BASE + 15, &got), KTIER_FOUND);
    assert_int_equal(kbatch_peek(buf_slice(&got), &b), ERR_OK);
    assert_int_equal(b.base_offset, BASE + 20);
    assert_int_equal(b.bytes.n, got.n);
    assert_int_equal(fetch(&segment, 200, BASE + 45, &got), KTIER_ENDED);
    buf_fini(&got);
    buf_fini(&segment);
}

static void test_only_a_follower_gets_a_batch_without_records(void **state)
{
    (void)state;
    struct buf segment = {0}, got = {0};
    plog_put_filler(&segment, BASE, false);
    assert_int_equal(fetch(&segment, BASE + 1, BASE, &got), KTIER_ENDED);

    struct ktier_span s = span_of(&segment, BASE + 1, 0, segment.n);
    struct ktier_wish wish = {.offset = BASE, .limit = BASE + 1, .keeps_empty = true};
    struct ktier_cursor c = {.next = BASE, .mark = -1};
    size_t need = 0;
    assert_int_equal(ktier_span_seek(&s, &wish, &c, &need), KTIER_FOUND);
    assert_true(ktier_span_check(&s, &wish, &c, 1, true));
    assert_int_equal(c.at, segment.n);
    buf_fini(&segment);
}

static void test_a_consumer_reaches_the_end_of_a_log_that_ends_without_records(void **state)
{
    (void)state;
    struct buf segment = {0};
    plog_put_filler(&segment, BASE, false);
    plog_put_filler(&segment, BASE + 1, false);
    struct ktier_span s = span_of(&segment, BASE + 2, 0, segment.n);
    struct ktier_wish wish = {.offset = BASE, .limit = BASE + 2, .log_end = BASE + 2};
    struct ktier_cursor c = {.next = BASE, .mark = -1};
    size_t need = 0;
    assert_int_equal(ktier_span_seek(&s, &wish, &c, &need), KTIER_FOUND);
    assert_int_equal(c.at, KBATCH_HEADER);
    assert_true(ktier_span_check(&s, &wish, &c, SIZE_MAX, true));
    assert_int_equal(c.next, BASE + 2);
    buf_fini(&segment);
}

static void test_a_consumers_read_ends_before_a_batch_without_records(void **state)
{
    (void)state;
    struct buf segment = {0}, got = {0};
    pkit_make(&segment, &(struct pkit_batch){.tag = "a", .n = 1, .producer = -1});
    kbatch_assign_offset(segment.p, BASE, 0);
    size_t size = segment.n;
    plog_put_filler(&segment, BASE + 1, false);
    plog_put_filler(&segment, BASE + 2, false);
    pkit_make(&segment, &(struct pkit_batch){.tag = "a", .n = 1, .producer = -1});
    kbatch_assign_offset(segment.p + segment.n - size, BASE + 3, 1);

    struct ktier_span s = span_of(&segment, BASE + 4, 0, segment.n);
    for (int is_follower = 0; is_follower < 2; is_follower++) {
        struct ktier_wish wish = {.offset = BASE, .limit = BASE + 4, .keeps_empty = is_follower};
        struct ktier_cursor c = {.next = BASE, .mark = -1};
        assert_true(ktier_span_check(&s, &wish, &c, SIZE_MAX, true));
        assert_int_equal(c.at, is_follower ? segment.n : size);
    }
    assert_int_equal(fetch(&segment, BASE + 4, BASE + 1, &got), KTIER_FOUND);
    assert_int_equal(be64_get(got.p), BASE + 3);
    buf_fini(&got);
    buf_fini(&segment);
}

static void test_a_mark_may_have_the_offset_of_a_later_batch(void **state)
{
    (void)state;
    struct buf segment = {0};
    make_segment(&segment, RECORDS);
    size_t size = segment.n / BATCHES, need;
    struct ktier_span s = span_of(&segment, END, size, segment.n - size);
    struct ktier_wish wish = {.offset = END - 1, .limit = END};
    for (int64_t mark = BASE; mark < END; mark++) {
        struct ktier_cursor c = {.at = size, .next = BASE, .mark = mark};
        bool is_right = mark >= BASE + RECORDS && (mark + 1 - BASE) % RECORDS == 0;
        assert_int_equal(ktier_span_seek(&s, &wish, &c, &need),
                         is_right ? KTIER_FOUND : KTIER_MISPLACED);
        assert_true(!is_right || c.at == segment.n - size);
    }
    buf_fini(&segment);
}

static void test_no_flipped_bit_is_served(void **state)
{
    (void)state;
    struct buf good = {0}, bad = {0}, got = {0};
    make_segment(&good, RECORDS);
    make_segment(&bad, RECORDS);
    size_t size = good.n / BATCHES, served = 0, refused = 0;
    for (size_t bit = 0; bit < 8 * good.n; bit++) {
        bad.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
        for (int64_t offset = BASE; offset < END; offset += 2) {
            const uint8_t *want = good.p + (size_t)(offset - BASE) / RECORDS * size;
            got.n = 0;
            enum ktier_seek result = fetch(&bad, END, offset, &got);
            refused += result == KTIER_DAMAGED;
            if (result != KTIER_DAMAGED) {
                served++;
                assert_int_equal(got.n, size);
                assert_memory_equal(got.p, want, size);
            }
        }
        bad.p[bit / 8] = good.p[bit / 8];
    }
    assert_true(refused > 0 && served > refused);
    buf_fini(&got);
    buf_fini(&bad);
    buf_fini(&good);
}

// A reader keeps its cursor while the damaged bytes are downloaded again.
static void test_a_reader_goes_on_after_any_bit_was_flipped_in_transit(void **state)
{
    (void)state;
    struct buf segment = {0};
    make_segment(&segment, RECORDS);
    struct ktier_span s = span_of(&segment, END, 0, segment.n);
    size_t size = segment.n / BATCHES, need;
    for (size_t bit = 0; bit < 8 * segment.n; bit++) {
        for (int64_t offset = BASE; offset < END; offset++) {
            struct ktier_cursor c = {.next = BASE, .mark = -1};
            struct ktier_wish wish = {.offset = offset, .limit = END};
            segment.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
            (void)ktier_span_seek(&s, &wish, &c, &need);
            segment.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
            assert_int_equal(ktier_span_seek(&s, &wish, &c, &need), KTIER_FOUND);
            assert_int_equal(c.at, (size_t)(offset - BASE) / RECORDS * size);
        }
    }
    buf_fini(&segment);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_read_in_a_gap_goes_on_behind_it),
        cmocka_unit_test(test_only_a_follower_gets_a_batch_without_records),
        cmocka_unit_test(test_a_consumer_reaches_the_end_of_a_log_that_ends_without_records),
        cmocka_unit_test(test_a_consumers_read_ends_before_a_batch_without_records),
        cmocka_unit_test(test_a_mark_may_have_the_offset_of_a_later_batch),
        cmocka_unit_test(test_no_flipped_bit_is_served),
        cmocka_unit_test(test_a_reader_goes_on_after_any_bit_was_flipped_in_transit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
