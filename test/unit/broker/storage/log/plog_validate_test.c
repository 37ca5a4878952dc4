// SPDX-License-Identifier: Apache-2.0
//
// What a leader refuses and corrects in the batches of producers, in every codec.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/limits.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/unpack.h"
#include "broker/storage/log/validate.h"
#include "test/support/plog_kit.h"

enum { NOW_MS = 1000000, CODECS = KBATCH_ZSTD + 1 };

struct rig {
    struct plog_validator *v;
    struct plog_budget budget;
    struct plog_conf conf;
    struct kbatch header; // of the next batch
    struct buf records, sent, remade;
    struct kbatch stored;
    struct plog_appended result;
};

static void rig_init(struct rig *r)
{
    *r = (struct rig){.v = plog_validator_new(),
                      .conf = plog_conf_default(),
                      .header = {.base_timestamp = NOW_MS, .max_timestamp = -1, .producer_id = -1}};
}

static void rig_fini(struct rig *r)
{
    plog_validator_free(&r->v);
    buf_fini(&r->records);
    buf_fini(&r->sent);
    buf_fini(&r->remade);
    mem_free(r->result.blamed);
}

static void begin_request(struct rig *r)
{
    r->budget = (struct plog_budget){0};
    plog_validator_use(r->v, &r->budget);
}

static void add(struct rig *r, struct krecord record)
{
    krecord_encode(&r->records, &record);
    r->header.last_delta = r->header.count++;
}

static int16_t send_again(struct rig *r)
{
    mem_free(r->result.blamed);
    r->result = (struct plog_appended){0};
    buf_clear(&r->remade);
    return plog_validate(r->v, &r->conf, r->sent.p, r->sent.n, (struct wall){NOW_MS}, &r->stored,
                         &r->remade, &r->result);
}

static int16_t send_packed(struct rig *r, int codec, struct slice packed)
{
    struct kbatch header = r->header;
    header.attributes |= (int16_t)codec;
    buf_clear(&r->sent);
    kbatch_encode(&r->sent, &header, packed);
    return send_again(r);
}

static int16_t send_as(struct rig *r, int codec)
{
    struct buf packed = {0};
    plog_pack((enum kbatch_codec)codec, buf_slice(&r->records), &packed);
    int16_t error = send_packed(r, codec, buf_slice(&packed));
    buf_fini(&packed);
    return error;
}

static void test_the_greatest_timestamp_comes_from_the_records(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    add(&r, (struct krecord){.timestamp_delta = 0});
    add(&r, (struct krecord){.timestamp_delta = 7, .offset_delta = 1});
    add(&r, (struct krecord){.timestamp_delta = -9, .offset_delta = 2});
    const int64_t claims[] = {-1, NOW_MS, NOW_MS + 7, INT64_MAX};
    const int16_t flags[] = {0, KBATCH_APPEND_TIME, KBATCH_DELETE_HORIZON};
    for (int i = 0; i < CODECS * 4 * 3; i++) {
        r.header.max_timestamp = claims[i % 4];
        r.header.attributes = flags[i % 3];
        assert_int_equal(send_as(&r, i % CODECS), KERR_NONE);
        assert_int_equal(r.stored.max_timestamp, NOW_MS + 7);
        assert_int_equal(r.stored.attributes, i % CODECS);
        assert_true(kbatch_crc_is_valid(&r.stored));
        assert_ptr_equal(r.stored.bytes.p, r.sent.p); // no copy was made
    }
    r.conf.log_append_time = true;
    r.header.attributes = KBATCH_APPEND_TIME;
    assert_int_equal(send_as(&r, KBATCH_PLAIN), KERR_INVALID_TIMESTAMP);
    rig_fini(&r);
}

static void test_records_are_blamed(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    const int64_t deltas[] = {-10, -11, 20, 21, -NOW_MS - 1, INT64_MAX};
    for (int i = 0; i < 6; i++) {
        add(&r, (struct krecord){deltas[i], i, .key = i ? SLICE_LIT("") : SLICE_NULL});
    }
    for (int codec = 0; codec < CODECS; codec++) {
        r.conf = plog_conf_default();
        assert_int_equal(send_as(&r, codec), KERR_NONE);
        r.conf.cleanup_compact = true;
        assert_int_equal(send_as(&r, codec), KERR_INVALID_RECORD);
        assert_int_equal(r.result.blamed_n, 1);
        r.conf.timestamp_before_max_ms = 10;
        r.conf.timestamp_after_max_ms = 20;
        assert_int_equal(send_as(&r, codec), KERR_INVALID_TIMESTAMP);
        const int32_t blamed[] = {0, 1, 3, 5};
        assert_int_equal(r.result.blamed_n, 4);
        for (int i = 0; i < 4; i++) {
            assert_int_equal(r.result.blamed[i].index, blamed[i]);
        }
    }
    while (r.header.count < 2 * KLIMIT_BLAMED_RECORDS) {
        add(&r, (struct krecord){.offset_delta = r.header.count});
    }
    begin_request(&r);
    assert_int_equal(send_as(&r, KBATCH_LZ4), KERR_INVALID_TIMESTAMP);
    assert_int_equal(r.result.blamed_n, KLIMIT_BLAMED_RECORDS);
    assert_int_equal(send_again(&r), KERR_INVALID_TIMESTAMP);
    assert_int_equal(r.result.blamed_n, 0);
    rig_fini(&r);
}

static void test_wrong_offsets_are_numbered_anew(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    const int32_t deltas[] = {INT32_MAX, 0, -5};
    for (int i = 0; i < 3; i++) {
        add(&r, (struct krecord){.offset_delta = deltas[i], .value = slice_of(&"abc"[i], 1)});
    }
    for (int codec = 0; codec < CODECS; codec++) {
        assert_int_equal(send_as(&r, codec), KERR_NONE);
        assert_int_equal(kbatch_codec(&r.stored), codec);
        assert_true(kbatch_crc_is_valid(&r.stored));
        struct buf memory = {0};
        struct slice plain;
        assert_int_equal(plog_records_of(&r.stored, &memory, &plain), ERR_OK);
        struct kin in = kin_of(plain);
        for (int i = 0; i < 3; i++) {
            struct krecord record;
            krecord_next(&in, &record);
            assert_int_equal(record.offset_delta, i);
            assert_int_equal(record.value.p[0], "abc"[i]);
        }
        buf_fini(&memory);
    }
    rig_fini(&r);
}

static void test_broken_records(void **state)
{
    (void)state;
    const struct {
        struct slice records;
        int32_t count;
        int16_t error;
    } cases[] = {
        {SLICE_LIT("\x0c\0\0\0\1\1\0"), 1, KERR_NONE},
        {SLICE_LIT("\x0c\0\0\0\1\1\0"), 2, KERR_INVALID_RECORD},
        {SLICE_LIT("\x0c\0\0\0\1\1\0"), INT32_MAX, KERR_INVALID_RECORD},
        {SLICE_LIT("\x0c\0\0\0\1\1\0\0"), 1, KERR_INVALID_RECORD}, // a byte behind it
        {SLICE_LIT("\x0e\0\0\0\1\1\0\0"), 1, KERR_INVALID_RECORD}, // the same within its length
        {SLICE_LIT("\x0a\0\0\0\1\1\0"), 1, KERR_INVALID_RECORD},   // longer than it says
        {SLICE_LIT("\x0c\0\0\0\3\1\0"), 1, KERR_INVALID_RECORD},   // a key of -2 bytes
        {SLICE_LIT("\x0c\0\0\0\1\4\0"), 1, KERR_INVALID_RECORD},   // a cut value
        {SLICE_LIT("\x0c\0\0\0\1\1\1"), 1, KERR_INVALID_RECORD},   // -1 headers
        {SLICE_LIT("\x10\0\0\0\1\1\2\0\1"), 1, KERR_NONE},
        {SLICE_LIT("\x10\0\0\0\1\1\2\1\1"), 1, KERR_INVALID_RECORD}, // a header without a key
        {SLICE_LIT("\x8c\x80\x80\x80\0\0\0\0\1\1\0"), 1, KERR_NONE},
        {SLICE_LIT("\x8c\x80\x80\x80\x80\0\0\0\0\1\1\0"), 1, KERR_INVALID_RECORD}, // 6 bytes
        {SLICE_LIT(""), 1, KERR_INVALID_RECORD},
    };
    struct rig r;
    rig_init(&r);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        buf_clear(&r.records);
        buf_put_slice(&r.records, cases[i].records);
        r.header.count = cases[i].count;
        r.header.last_delta = cases[i].count - 1;
        for (int codec = 0; codec < CODECS; codec++) {
            assert_int_equal(send_as(&r, codec), cases[i].error);
        }
    }
    rig_fini(&r);
}

// A broken stream must not spoil the context for the next batch.
static void test_broken_compression(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    add(&r, (struct krecord){.value = SLICE_LIT("one two three four five")});
    struct buf packed = {0};
    for (int codec = KBATCH_GZIP; codec < CODECS; codec++) {
        assert_int_equal(send_packed(&r, codec, buf_slice(&r.records)), KERR_INVALID_RECORD);
        buf_clear(&packed);
        plog_pack((enum kbatch_codec)codec, buf_slice(&r.records), &packed);
        size_t whole = packed.n;
        buf_put_u8(&packed, 0);
        for (size_t n = 0; n <= packed.n; n++) {
            assert_int_equal(send_packed(&r, codec, slice_of(packed.p, n)),
                             n == whole ? KERR_NONE : KERR_INVALID_RECORD);
            assert_int_equal(send_packed(&r, codec, slice_of(packed.p, whole)), KERR_NONE);
        }
    }
    // Java cannot read blocks that depend on each other, which is the default of liblz4.
    buf_clear(&packed);
    plog_pack(KBATCH_LZ4, buf_slice(&r.records), &packed);
    packed.p[4] &= (uint8_t)~0x20;
    plog_fix_lz4_header(packed.p, packed.n);
    assert_int_equal(send_packed(&r, KBATCH_LZ4, buf_slice(&packed)), KERR_INVALID_RECORD);
    buf_fini(&packed);
    rig_fini(&r);
}

// Every field of a record comes to lie across two pieces of the stream.
static void test_records_across_pieces(void **state)
{
    (void)state;
    static const uint8_t zeros[64 * 1024];
    for (size_t before = 0; before < 50; before++) {
        struct rig r;
        rig_init(&r);
        add(&r, (struct krecord){.value = slice_of(zeros, sizeof(zeros) - before)});
        add(&r, (struct krecord){INT64_C(1) << 40, 1, SLICE_LIT("key"), SLICE_LIT("value"),
                                 SLICE_LIT("\2h\2v"), 1});
        for (int codec = KBATCH_GZIP; codec < CODECS; codec++) {
            assert_int_equal(send_as(&r, codec), KERR_NONE);
            assert_int_equal(r.stored.max_timestamp, NOW_MS + (INT64_C(1) << 40));
        }
        rig_fini(&r);
    }
}

static void test_a_request_has_a_budget(void **state)
{
    (void)state;
    struct rig r;
    rig_init(&r);
    size_t n = KLIMIT_BATCH_PLAIN_BYTES + 1024 * 1024;
    uint8_t *zeros = mem_zalloc(n);
    add(&r, (struct krecord){.key = slice_of(zeros, n)});
    assert_int_equal(send_as(&r, KBATCH_ZSTD), KERR_NONE);
    assert_int_equal(send_again(&r), KERR_MESSAGE_TOO_LARGE);
    assert_non_null(r.result.why);
    begin_request(&r);
    assert_int_equal(send_again(&r), KERR_NONE);
    begin_request(&r);
    r.conf.cleanup_compact = true;
    assert_int_equal(send_again(&r), KERR_MESSAGE_TOO_LARGE);
    begin_request(&r);
    r.conf.cleanup_compact = false;
    buf_clear(&r.records);
    r.header.count = 0;
    add(&r, (struct krecord){.offset_delta = 1, .key = slice_of(zeros, n / 4)});
    assert_int_equal(send_as(&r, KBATCH_ZSTD), KERR_MESSAGE_TOO_LARGE); // to be compressed again
    mem_free(zeros);
    rig_fini(&r);
}

// They are decompressed as a whole, so one can overdraw the budget. The next ones must pay for it.
static void test_old_messages_share_the_budget(void **state)
{
    (void)state;
    enum { PLAIN = 24 * 1024 * 1024 };
    struct rig r;
    rig_init(&r);
    struct buf packed = {0};
    memset(buf_reserve(&r.records, PLAIN), 0, PLAIN); // these are no messages
    plog_pack(KBATCH_LZ4, buf_slice(&r.records), &packed);
    pkit_message(&r.sent, 1, 0, KBATCH_LZ4, 0, buf_slice(&packed));
    size_t unpacked = 0, sent = 0;
    for (; sent < 30; sent++) {
        unpacked += send_again(&r) == KERR_MESSAGE_TOO_LARGE ? 0 : PLAIN;
    }
    assert_in_range(unpacked, PLAIN,
                    KLIMIT_REQUEST_PLAIN_BYTES + sent * r.sent.n * KLIMIT_PLAIN_RATIO + PLAIN);
    buf_fini(&packed);
    rig_fini(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_greatest_timestamp_comes_from_the_records),
        cmocka_unit_test(test_records_are_blamed),
        cmocka_unit_test(test_wrong_offsets_are_numbered_anew),
        cmocka_unit_test(test_broken_records),
        cmocka_unit_test(test_broken_compression),
        cmocka_unit_test(test_records_across_pieces),
        cmocka_unit_test(test_a_request_has_a_budget),
        cmocka_unit_test(test_old_messages_share_the_budget),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
