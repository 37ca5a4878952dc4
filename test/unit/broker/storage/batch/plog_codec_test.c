// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/give_way.h"
#include "base/rng.h"
#include "broker/limits.h"
#include "broker/storage/batch/codec.h"

static void fill(struct buf *b, size_t n)
{
    struct rng rng = {.state = n + 1};
    for (size_t i = 0; i < n; i++) { // half of it compresses
        buf_put_u8(b, i % 200 < 100 ? 'x' : (uint8_t)rng_below(&rng, 256));
    }
}

static void test_there_and_back(void **state)
{
    (void)state;
    for (int codec = KBATCH_PLAIN; codec <= KBATCH_ZSTD; codec++) {
        for (size_t n = 0; n <= 300000; n = n * 7 + 1) {
            struct buf plain = {0}, packed = {0}, again = {0};
            fill(&plain, n);
            buf_put(&again, "before", 6);
            plog_pack((enum kbatch_codec)codec, buf_slice(&plain), &packed);
            assert_int_equal(plog_unpack((enum kbatch_codec)codec, buf_slice(&packed), &again),
                             ERR_OK);
            assert_int_equal(again.n, n + 6);
            assert_memory_equal(again.p + 6, buf_slice(&plain).p, n);
            buf_fini(&plain);
            buf_fini(&packed);
            buf_fini(&again);
        }
    }
}

static void count(void *calls)
{
    ++*(size_t *)calls;
}

// Random bytes need all the room that is reserved for the result.
static void test_large_input_is_done_in_pieces(void **state)
{
    (void)state;
    enum { PIECE = 128 * 1024, PIECES = 8 };
    struct rng rng = {.state = 1};
    struct buf plain = {0}, packed = {0}, again = {0};
    while (plain.n <= (size_t)PIECES * PIECE) {
        buf_put_u8(&plain, (uint8_t)rng_below(&rng, 256));
    }
    for (int codec = KBATCH_GZIP; codec <= KBATCH_ZSTD; codec++) {
        for (size_t n = plain.n - 2; n <= plain.n; n++) {
            size_t packing = 0, unpacking = 0;
            buf_clear(&packed);
            buf_clear(&again);
            give_way_with(count, &packing);
            plog_pack((enum kbatch_codec)codec, slice_of(plain.p, n), &packed);
            give_way_with(count, &unpacking);
            enum err e = plog_unpack((enum kbatch_codec)codec, buf_slice(&packed), &again);
            give_way_with(NULL, NULL);
            assert_int_equal(e, ERR_OK);
            assert_true(packing >= PIECES && unpacking >= PIECES);
            assert_true(slice_eq(buf_slice(&again), slice_of(plain.p, n)));
        }
    }
    buf_fini(&plain);
    buf_fini(&packed);
    buf_fini(&again);
}

static void test_damage(void **state)
{
    (void)state;
    struct buf plain = {0}, packed = {0}, again = {0};
    fill(&plain, 3000);
    for (int codec = KBATCH_GZIP; codec <= KBATCH_ZSTD; codec++) {
        buf_clear(&packed);
        plog_pack((enum kbatch_codec)codec, buf_slice(&plain), &packed);
        for (size_t n = 0; n < packed.n; n += 13) {
            struct slice cut = slice_head(buf_slice(&packed), n);
            if (codec == KBATCH_SNAPPY && n == 16) {
                continue; // a frame without blocks is whole
            }
            assert_int_equal(plog_unpack((enum kbatch_codec)codec, cut, &again), ERR_MALFORMED);
            assert_int_equal(again.n, 0);
        }
    }
    buf_fini(&plain);
    buf_fini(&packed);
    buf_fini(&again);
}

static void test_what_would_fill_the_memory(void **state)
{
    (void)state;
    struct buf plain = {0}, packed = {0}, again = {0};
    memset(buf_reserve(&plain, KLIMIT_BATCH_PLAIN_BYTES + 1), 0, KLIMIT_BATCH_PLAIN_BYTES + 1);
    for (int codec = KBATCH_GZIP; codec <= KBATCH_ZSTD; codec++) {
        buf_clear(&packed);
        plog_pack((enum kbatch_codec)codec, buf_slice(&plain), &packed);
        assert_int_equal(plog_unpack((enum kbatch_codec)codec, buf_slice(&packed), &again),
                         ERR_LIMIT);
        assert_true(again.cap <= 4 * (size_t)KLIMIT_BATCH_PLAIN_BYTES);
    }
    buf_fini(&plain);
    buf_fini(&packed);
    buf_fini(&again);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_large_input_is_done_in_pieces),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_what_would_fill_the_memory),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
