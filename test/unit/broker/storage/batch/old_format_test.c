// SPDX-License-Identifier: Apache-2.0
//
// Messages of clients before Kafka 0.11, to batches and back.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"
#include "broker/wire/api.h"
#include "test/support/plog_kit.h"

static enum kbatch_codec sent_codec;

static int16_t from_old(struct slice messages, struct buf *out)
{
    size_t unpacked;
    return plog_from_old(messages, out, &sent_codec, &unpacked);
}

static enum err to_old(struct slice batches, int8_t format, int64_t from, struct buf *out)
{
    size_t unpacked;
    return plog_to_old(batches, format, from, SIZE_MAX, out, &unpacked);
}

// Plain or compressed, a producer's messages come back as they were, with the offsets that the log
// gives them.
static void test_there_and_back(void **state)
{
    (void)state;
    for (int8_t format = 0; format <= 1; format++) {
        for (int8_t codec = KBATCH_PLAIN; codec <= KBATCH_LZ4; codec++) {
            struct buf sent = {0}, want = {0}, set = {0}, batch = {0}, got = {0};
            pkit_message(&set, format, 0, 0, 1000, SLICE_LIT("one"));
            pkit_message(&set, format, 1, 0, 900, SLICE_NULL);
            pkit_message(&want, format, 70, 0, 1000, SLICE_LIT("one"));
            pkit_message(&want, format, 71, 0, 900, SLICE_NULL);
            if (codec) {
                struct buf packed = {0};
                plog_pack((enum kbatch_codec)codec, buf_slice(&set), &packed);
                pkit_message(&sent, format, 1, codec, 1000, buf_slice(&packed));
                buf_fini(&packed);
            } else {
                buf_put_slice(&sent, buf_slice(&set));
            }
            assert_int_equal(from_old(buf_slice(&sent), &batch), KERR_NONE);
            kbatch_assign_offset(batch.p, 70, 0);
            struct slice in = buf_slice(&batch);
            struct kbatch b;
            assert_int_equal(kbatch_next(&in, &b), ERR_OK);
            assert_true(kbatch_crc_is_valid(&b));
            assert_int_equal(sent_codec, codec);
            assert_int_equal(b.max_timestamp, format ? 1000 : -1);
            assert_int_equal(to_old(buf_slice(&batch), format, 0, &got), ERR_OK);
            assert_int_equal(got.n, want.n);
            assert_memory_equal(got.p, want.p, want.n);
            buf_clear(&got);
            assert_int_equal(to_old(buf_slice(&batch), format, 71, &got), ERR_OK);
            assert_int_equal(be64_get(got.p), 71);
            buf_fini(&sent);
            buf_fini(&want);
            buf_fini(&set);
            buf_fini(&batch);
            buf_fini(&got);
        }
    }
}

// Old logs hold compressed messages. Their inner offsets count from the first.
static void test_stored_messages(void **state)
{
    (void)state;
    struct buf set = {0}, packed = {0}, stored = {0}, got = {0}, want = {0};
    pkit_message(&set, 1, 0, 0, 5, SLICE_LIT("a"));
    pkit_message(&set, 1, 1, 0, 6, SLICE_LIT("b"));
    plog_pack(KBATCH_GZIP, buf_slice(&set), &packed);
    pkit_message(&stored, 1, 41, KBATCH_GZIP, 6, buf_slice(&packed));
    pkit_message(&want, 0, 40, 0, 0, SLICE_LIT("a"));
    pkit_message(&want, 0, 41, 0, 0, SLICE_LIT("b"));
    assert_int_equal(to_old(buf_slice(&stored), 0, 0, &got), ERR_OK);
    assert_int_equal(got.n, want.n);
    assert_memory_equal(got.p, want.p, want.n);
    buf_fini(&set);
    buf_fini(&packed);
    buf_fini(&stored);
    buf_fini(&got);
    buf_fini(&want);
}

static void test_damage(void **state)
{
    (void)state;
    struct buf sent = {0}, out = {0};
    assert_int_equal(from_old(SLICE_LIT(""), &out), KERR_INVALID_RECORD);
    pkit_message(&sent, 1, 0, 0, 5, SLICE_LIT("value"));
    for (size_t n = 1; n < sent.n; n++) {
        assert_int_equal(from_old(slice_head(buf_slice(&sent), n), &out), KERR_INVALID_RECORD);
    }
    for (size_t i = 17; i < sent.n; i++) {
        sent.p[i] ^= 1;
        assert_int_equal(from_old(buf_slice(&sent), &out), KERR_CORRUPT_MESSAGE);
        sent.p[i] ^= 1;
    }
    buf_clear(&sent);
    pkit_message(&sent, 1, 0, KBATCH_ZSTD, 5, SLICE_LIT("no codec of that time"));
    assert_int_equal(from_old(buf_slice(&sent), &out), KERR_CORRUPT_MESSAGE);
    assert_int_equal(out.n, 0);
    buf_fini(&sent);
    buf_fini(&out);
}

static int16_t send_wrapped(struct slice inner, struct buf *sent)
{
    struct buf packed = {0}, out = {0};
    plog_pack(KBATCH_GZIP, inner, &packed);
    pkit_message(sent, 1, 0, KBATCH_GZIP, 5, buf_slice(&packed));
    int16_t error = from_old(buf_slice(sent), &out);
    buf_clear(sent);
    buf_fini(&packed);
    buf_fini(&out);
    return error;
}

static void test_what_is_inside_is_checked(void **state)
{
    (void)state;
    struct buf inner = {0}, sent = {0};
    assert_int_equal(send_wrapped(SLICE_LIT(""), &sent), KERR_CORRUPT_MESSAGE);
    pkit_messages(&inner, 1, KBATCH_PLAIN, 0, 2);
    assert_int_equal(send_wrapped(buf_slice(&inner), &sent), KERR_NONE);
    pkit_messages(&sent, 1, KBATCH_PLAIN, 0, 1); // a compressed message must be alone
    assert_int_equal(send_wrapped(buf_slice(&inner), &sent), KERR_INVALID_RECORD);
    inner.p[inner.n - 1] ^= 1;
    assert_int_equal(send_wrapped(buf_slice(&inner), &sent), KERR_CORRUPT_MESSAGE);
    buf_clear(&inner);
    pkit_messages(&inner, 0, KBATCH_PLAIN, 0, 1);
    assert_int_equal(send_wrapped(buf_slice(&inner), &sent), KERR_INVALID_RECORD);
    pkit_messages(&inner, 1, KBATCH_PLAIN, 0, 1);
    assert_int_equal(from_old(buf_slice(&inner), &sent), KERR_INVALID_RECORD);
    buf_clear(&inner);
    pkit_messages(&inner, 1, KBATCH_GZIP, 0, 1);
    assert_int_equal(send_wrapped(buf_slice(&inner), &sent), KERR_INVALID_RECORD);
    buf_fini(&inner);
    buf_fini(&sent);
}

static void test_a_consumer_gets_no_more_than_it_asks_for(void **state)
{
    (void)state;
    struct buf stored = {0}, got = {0};
    pkit_messages(&stored, 1, KBATCH_GZIP, 0, 1000);
    size_t unpacked, each = 30;
    for (size_t max = 0; max < 200; max += 7) {
        buf_clear(&got);
        assert_int_equal(plog_to_old(buf_slice(&stored), 0, 500, max, &got, &unpacked), ERR_OK);
        assert_int_equal(got.n, max < each ? each : max / each * each);
        assert_int_equal(be64_get(got.p), 500);
    }
    buf_clear(&got); // what it can read stays compressed
    assert_int_equal(plog_to_old(buf_slice(&stored), 1, 500, 0, &got, &unpacked), ERR_OK);
    assert_true(slice_eq(buf_slice(&got), buf_slice(&stored)));
    assert_int_equal(unpacked, 0);
    buf_fini(&stored);
    buf_fini(&got);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_stored_messages),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_what_is_inside_is_checked),
        cmocka_unit_test(test_a_consumer_gets_no_more_than_it_asks_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
