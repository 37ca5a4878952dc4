// SPDX-License-Identifier: Apache-2.0
//
// Messages of clients before Kafka 0.11, to batches and back.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "broker/log/codec.h"
#include "broker/log/old_format.h"
#include "broker/wire/api.h"

static void put_message(struct buf *b, int8_t format, int64_t offset, int8_t attributes,
                        int64_t time_ms, struct slice value)
{
    struct buf body = {0};
    buf_put_u8(&body, (uint8_t)format);
    buf_put_u8(&body, (uint8_t)attributes);
    if (format) {
        buf_put_i64(&body, time_ms);
    }
    kout_bytes(&body, SLICE_LIT("key"));
    kout_bytes(&body, value);
    buf_put_i64(b, offset);
    buf_put_i32(b, (int32_t)body.n + 4);
    buf_put_i32(b, (int32_t)hash_crc32(HASH_CRC_INIT, buf_slice(&body)));
    buf_put_slice(b, buf_slice(&body));
    buf_fini(&body);
}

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
            put_message(&set, format, 0, 0, 1000, SLICE_LIT("one"));
            put_message(&set, format, 1, 0, 900, SLICE_NULL);
            put_message(&want, format, 70, 0, 1000, SLICE_LIT("one"));
            put_message(&want, format, 71, 0, 900, SLICE_NULL);
            if (codec) {
                struct buf packed = {0};
                plog_pack((enum kbatch_codec)codec, buf_slice(&set), &packed);
                put_message(&sent, format, 1, codec, 1000, buf_slice(&packed));
                buf_fini(&packed);
            } else {
                buf_put_slice(&sent, buf_slice(&set));
            }
            assert_int_equal(from_old(buf_slice(&sent), &batch), KERR_NONE);
            kbatch_place(batch.p, 70, 0);
            struct slice in = buf_slice(&batch);
            struct kbatch b;
            assert_int_equal(kbatch_next(&in, &b), ERR_OK);
            assert_true(kbatch_sum_is_right(&b));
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
    put_message(&set, 1, 0, 0, 5, SLICE_LIT("a"));
    put_message(&set, 1, 1, 0, 6, SLICE_LIT("b"));
    plog_pack(KBATCH_GZIP, buf_slice(&set), &packed);
    put_message(&stored, 1, 41, KBATCH_GZIP, 6, buf_slice(&packed));
    put_message(&want, 0, 40, 0, 0, SLICE_LIT("a"));
    put_message(&want, 0, 41, 0, 0, SLICE_LIT("b"));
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
    put_message(&sent, 1, 0, 0, 5, SLICE_LIT("value"));
    for (size_t n = 1; n < sent.n; n++) {
        assert_int_equal(from_old(slice_head(buf_slice(&sent), n), &out), KERR_INVALID_RECORD);
    }
    for (size_t i = 17; i < sent.n; i++) {
        sent.p[i] ^= 1;
        assert_int_equal(from_old(buf_slice(&sent), &out), KERR_CORRUPT_MESSAGE);
        sent.p[i] ^= 1;
    }
    buf_clear(&sent);
    put_message(&sent, 1, 0, KBATCH_ZSTD, 5, SLICE_LIT("no codec of that time"));
    assert_int_equal(from_old(buf_slice(&sent), &out), KERR_CORRUPT_MESSAGE);
    assert_int_equal(out.n, 0);
    buf_fini(&sent);
    buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_there_and_back),
        cmocka_unit_test(test_stored_messages),
        cmocka_unit_test(test_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
