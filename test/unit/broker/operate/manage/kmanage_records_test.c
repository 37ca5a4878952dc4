// SPDX-License-Identifier: Apache-2.0
//
// The pure parts of reading and writing records: batches, the search for the newest records, JSON.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/rng.h"
#include "broker/limits.h"
#include "broker/operate/manage/fetched.h"
#include "broker/operate/manage/newest.h"
#include "broker/storage/batch/codec.h"

// ---- batches

// A batch of `n` records with the offsets base, base + 2, ..., as compaction leaves it.
static void put_batch(struct buf *out, int64_t base, int32_t n, int attributes, int64_t producer)
{
    struct buf plain = {0}, packed = {0};
    for (int32_t i = 0; i < n; i++) {
        krecord_encode(&plain, &(struct krecord){.offset_delta = 2 * i, .value = SLICE_LIT("v")});
    }
    plog_pack((enum kbatch_codec)(attributes & KBATCH_CODEC_MASK), buf_slice(&plain), &packed);
    struct kbatch b = {.base_offset = base,
                       .attributes = (int16_t)attributes,
                       .last_delta = n ? 2 * n - 1 : 1,
                       .producer_id = producer,
                       .count = n};
    kbatch_encode(out, &b, buf_slice(&packed));
    buf_fini(&plain);
    buf_fini(&packed);
}

static void put_message(struct buf *out, int64_t offset, uint8_t format, enum kbatch_codec codec,
                        struct slice value)
{
    struct buf body = {0};
    buf_put_u8(&body, format);
    buf_put_u8(&body, (uint8_t)codec);
    if (format == 1) {
        buf_put_i64(&body, 1000);
    }
    kout_bytes(&body, SLICE_NULL);
    kout_bytes(&body, value);
    buf_put_i64(out, offset);
    buf_put_i32(out, (int32_t)body.n + 4);
    buf_put_i32(out, (int32_t)hash_crc32(HASH_CRC_INIT, buf_slice(&body)));
    buf_put_slice(out, buf_slice(&body));
    buf_fini(&body);
}

struct reading {
    int64_t next, end; // end 0: none
    size_t budget;     // 0: none
    struct fetch_response_aborted *aborted;
    int32_t aborted_n;
    enum err error;
};

// `expected` has the offsets of the records, and the position behind them.
static void expect(const struct buf *batches, struct reading how, const char *expected)
{
    struct fetch_response_partition p = {.records = buf_slice(batches),
                                         .aborted_transactions = how.aborted,
                                         .aborted_transactions_n = how.aborted_n};
    struct kfetched f;
    struct buf got = {0};
    size_t budget = how.budget ? how.budget : SIZE_MAX;
    kfetched_init(&f, &p, how.next, how.end ? how.end : INT64_MAX, true);
    for (; kfetched_peek(&f, &budget); kfetched_take(&f)) {
        assert_true(slice_eq_str(f.record.value, "v"));
        buf_fmt(&got, "%d ", (int)f.record.offset);
    }
    buf_fmt(&got, "> %d%c", (int)f.next, 0);
    assert_string_equal((char *)got.p, expected);
    assert_int_equal(f.error, how.error);
    kfetched_fini(&f);
    buf_fini(&got);
}

static void a_range_is_read_over_gaps_and_empty_batches(void **state)
{
    (void)state;
    struct buf b = {0};
    put_batch(&b, 0, 3, KBATCH_LZ4, -1);
    put_batch(&b, 10, 0, KBATCH_GZIP, -1);
    put_batch(&b, 20, 2, KBATCH_ZSTD, -1);
    expect(&b, (struct reading){0}, "0 2 4 20 22 > 24");
    expect(&b, (struct reading){.next = 1, .end = 4}, "2 > 4");
    expect(&b, (struct reading){.next = 5, .end = 15}, "> 15");
    expect(&b, (struct reading){.budget = 1}, "0 2 4 > 12");
    b.n--;
    expect(&b, (struct reading){0}, "0 2 4 > 12");
    buf_fini(&b);
}

static void aborted_transactions_and_markers_are_hidden(void **state)
{
    (void)state;
    enum { DATA = KBATCH_TRANSACTIONAL, MARKER = KBATCH_TRANSACTIONAL | KBATCH_CONTROL };
    static const int log[][2] = {{DATA, 7},   {DATA, 8}, {MARKER, 7}, {DATA, 7}, {MARKER, 8},
                                 {MARKER, 7}, {DATA, 7}, {0, 9},      {DATA, 7}, {MARKER, 7}};
    struct buf b = {0};
    for (int64_t i = 0; i < 10; i++) {
        put_batch(&b, 2 * i, 1, log[i][0], log[i][1]);
    }
    struct fetch_response_aborted aborted[] = {{7, 12}, {7, 0}};
    expect(&b, (struct reading){0}, "0 2 6 12 14 16 > 20");
    expect(&b, (struct reading){.aborted = aborted, .aborted_n = 2}, "2 6 14 > 20");
    expect(&b, (struct reading){.next = 5, .aborted = aborted, .aborted_n = 2}, "6 14 > 20");
    buf_fini(&b);
}

static void old_formats_are_read(void **state)
{
    (void)state;
    struct buf b = {0}, inner = {0}, packed = {0};
    put_message(&b, 3, 0, KBATCH_PLAIN, SLICE_LIT("v"));
    for (int i = 0; i < 3; i++) {
        put_message(&inner, i, 1, KBATCH_PLAIN, SLICE_LIT("v"));
    }
    plog_pack(KBATCH_GZIP, buf_slice(&inner), &packed);
    put_message(&b, 6, 1, KBATCH_GZIP, buf_slice(&packed));
    put_batch(&b, 7, 1, 0, -1);
    expect(&b, (struct reading){0}, "3 4 5 6 7 > 9");
    expect(&b, (struct reading){.next = 5}, "5 6 7 > 9");
    buf_fini(&b);
    buf_fini(&inner);
    buf_fini(&packed);
}

static void a_bad_batch_ends_the_records(void **state)
{
    (void)state;
    struct buf b = {0}, bomb = {0}, piece = {0};
    put_batch(&b, 0, 1, 0, -1);
    size_t good = b.n;
    put_batch(&b, 2, 1, 0, -1);
    b.p[b.n - 2] ^= 1;
    expect(&b, (struct reading){.error = ERR_CORRUPT}, "0 > 2");
    b.n = good;
    put_batch(&b, INT64_MAX - 1, 1, 0, -1);
    expect(&b, (struct reading){.error = ERR_MALFORMED}, "0 > 2");

    memset(buf_reserve(&bomb, 1 << 20), 0, 1 << 20);
    plog_pack(KBATCH_ZSTD, buf_slice(&bomb), &piece);
    buf_clear(&bomb);
    for (int i = 0; i <= KLIMIT_BATCH_PLAIN_BYTES >> 20; i++) {
        buf_put_slice(&bomb, buf_slice(&piece));
    }
    b.n = good;
    kbatch_encode(&b, &(struct kbatch){.base_offset = 2, .attributes = KBATCH_ZSTD, .count = 1},
                  buf_slice(&bomb));
    expect(&b, (struct reading){.error = ERR_LIMIT}, "0 > 2");
    buf_fini(&b);
    buf_fini(&bomb);
    buf_fini(&piece);
}

// ---- the newest records

enum { PARTITIONS = 5, RECORDS = 300 };

// The records are in the order of time, with gaps between their offsets. One partition may have
// nearly all of them, and another none.
static void the_newest_records_are_found(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct rng rng = {seed};
        struct arena mem = {0};
        struct knewest_partition v[PARTITIONS] = {0};
        int32_t partition[RECORDS];
        int64_t offset[RECORDS], wanted = (int64_t)rng_below(&rng, seed % 2 ? 20 : RECORDS + 50);
        for (int i = 0; i < RECORDS; i++) {
            partition[i] = (int32_t)rng_below(&rng, 1 + rng_below(&rng, 1 + seed % PARTITIONS));
            offset[i] = v[partition[i]].end;
            v[partition[i]].end += 1 + (rng_chance(&rng, 1, 9) ? (int64_t)rng_below(&rng, 999) : 0);
        }
        struct knewest s = {.mem = &mem, .wanted = wanted, .v = v, .n = PARTITIONS};
        for (int steps = 0; knewest_step(&s); steps++) {
            assert_true(steps < 20);
            for (int i = 0; i < RECORDS; i++) {
                if (offset[i] >= v[partition[i]].from && offset[i] < v[partition[i]].to) {
                    knewest_put(&s, partition[i], offset[i], i);
                }
            }
        }
        for (int i = 0; i < RECORDS; i++) {
            assert_int_equal(offset[i] >= v[partition[i]].first, i >= RECORDS - wanted);
        }
        arena_fini(&mem);
    }
}

// ---- JSON

static void expect_json(const char *given, size_t cut, const char *expected)
{
    struct arena mem = {0};
    struct buf text = {0};
    struct kmanage_record r;
    assert_null(kmanage_record_from_json(slice_str(given), &mem, &r));
    kmanage_record_json(&(struct json){.b = &text, .compact = true}, &r, cut);
    buf_put_u8(&text, 0);
    assert_string_equal(strstr((char *)text.p, "\"key\""), expected);
    buf_fini(&text);
    arena_fini(&mem);
}

static void json_is_exact_or_says_what_is_cut(void **state)
{
    (void)state;
    expect_json(
        "{\"value\":\"a\\u0000\",\"headers\":{\"h\":null}}", 0,
        "\"key\":null,\"value\":\"a\\u0000\",\"headers\":[{\"key\":\"h\",\"value\":null}]}");
    expect_json("{\"key\":\"\",\"value\":\"EDA080\",\"value_encoding\":\"hex\"}", 0,
                "\"key\":\"\",\"value\":\"7aCA\",\"value_encoding\":\"base64\",\"headers\":[]}");
    expect_json("{\"value\":\"ab\\u20ac\",\"headers\":{\"h\":\"12345\",\"i\":\"\"}}", 4,
                "\"key\":null,\"value\":\"ab\",\"value_size\":5,\"headers\":[{\"key\":\"h\","
                "\"value\":\"123\",\"value_size\":5}],\"header_count\":2}");
}

static void doubtful_json_is_refused(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"", "malformed"},
        {"[]", "must be an object"},
        {"{\"value\":\"a\",\"aborted\":\"true\"}", "true or false"},
        {"{\"value\":\"a\",\"payload\":\"b\"}", "no member \"payload\""},
        {"{\"payload\":null,\"payload_error\":\"x\"}", "no member \"payload_error\""},
        {"{\"payload\":\"a\",\"ts\":1,\"timestamp\":2}", "no member \"ts\""},
        {"{\"payload\":\"a\",\"headers\":[\"a\"]}", "a header must be"},
        {"{\"payload\":\"\xff\\u00ff\"}", "malformed"},
        {"{\"value\":\"\xff\"}", "malformed"},
        {"{\"key\":\"k\"}", "tombstone"},
        {"{\"Value\":\"v\"}", "no member \"Value\""},
        {"{\"value\":1.10}", "tojson"},
        {"{\"value\":\"a\",\"value\":\"b\"}", "duplicate"},
        {"{\"value\":\"a\",\"value_size\":9}", "shortened"},
        {"{\"value\":\"a\",\"value_encoding\":7}", "\"value_encoding\" must be"},
        {"{\"value\":\"abc\",\"value_encoding\":\"hex\"}", "not valid hex"},
        {"{\"value\":\"!\",\"value_encoding\":\"base64\"}", "not valid base64"},
        {"{\"value\":null,\"partition\":4294967296}", "\"partition\" must be"},
        {"{\"value\":null,\"timestamp\":\"now\"}", "\"timestamp\" must be"},
        {"{\"value\":null,\"headers\":[\"a\"]}", "a header must be"},
        {"{\"value\":null,\"headers\":{\"a\":1}}", "value of a header"}};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        const char *why =
            kmanage_record_from_json(slice_str(cases[i][0]), &mem, &(struct kmanage_record){0});
        if (!why || !strstr(why, cases[i][1])) {
            fail_msg("%s: %s", cases[i][0], why ? why : "it was accepted");
        }
    }
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_range_is_read_over_gaps_and_empty_batches),
        cmocka_unit_test(aborted_transactions_and_markers_are_hidden),
        cmocka_unit_test(old_formats_are_read),
        cmocka_unit_test(a_bad_batch_ends_the_records),
        cmocka_unit_test(the_newest_records_are_found),
        cmocka_unit_test(json_is_exact_or_says_what_is_cut),
        cmocka_unit_test(doubtful_json_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
