// SPDX-License-Identifier: Apache-2.0
//
// Large requests that come in slowly, on many connections, and others that must not suffer. The rig
// takes half of the offers of memory, so both ways of reading are tested.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum { MB = 1024 * 1024, EARLY = 128 * 1024, SLOW = 40, PIECE = 1000, SIZE = 900 * 1024 };

static const char *const properties = "message.max.bytes=2000000\n";
static char value[SIZE + 1];

static bool is_paused(const struct krig *r, uint32_t conn)
{
    return r->f->net.conns[conn].paused;
}

// Sends a request of 900 KB in pieces, without a pause.
static void produce(struct krig *r, uint32_t conn)
{
    struct buf batch = {0}, frame = {0};
    struct kbatch_builder m;
    memset(value, 'v', SIZE);
    kbatch_begin(&m, &batch, 0, r->f->env.wall.ms);
    kbatch_put(&m, SLICE_NULL, slice_str(value), r->f->env.wall.ms);
    kbatch_end(&m);
    struct produce_request_partition p = {.records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {.acks = 1, .topic_data = &t, .topic_data_n = 1};
    krig_put_request(&frame, KAPI_produce, 7, 1, &q);
    for (struct slice left = buf_slice(&frame); left.n;) {
        size_t n = left.n < 50 * PIECE ? left.n : 50 * PIECE;
        assert_false(is_paused(r, conn));
        krig_bytes(r, conn, slice_head(left, n));
        left = slice_skip(left, n);
    }
    krig_turn(r);
    const struct produce_response *a = krig_answer(r, conn, KAPI_produce, 7, 1);
    assert_int_equal(a->responses[0].partition_responses[0].error_code, 0);
    buf_fini(&batch);
    buf_fini(&frame);
}

// Sends the first n bytes of a request that is announced with `length` bytes.
static void begin_request(struct krig *r, uint32_t conn, uint32_t length, size_t n)
{
    static uint8_t bytes[50 * PIECE];
    be32_put(bytes, length);
    krig_bytes(r, conn, slice_of(bytes, 4));
    memset(bytes, 0, 4);
    for (size_t sent = 0; sent < n && !is_paused(r, conn); sent += sizeof(bytes)) {
        krig_bytes(r, conn, slice_of(bytes, sizeof(bytes)));
    }
}

static void test_pieces(void **state)
{
    (void)state;
    struct krig *r = krig_new(properties);
    krig_topic(r, "t", 1);
    uint32_t conn = krig_connect(r);
    struct buf batch = {0}, frame = {0};
    struct kbatch_builder m;
    memset(value, 'p', SIZE);
    kbatch_begin(&m, &batch, 0, r->f->env.wall.ms);
    kbatch_put(&m, SLICE_NULL, slice_str(value), r->f->env.wall.ms);
    kbatch_end(&m);
    struct produce_request_partition p = {.records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {.acks = 1, .topic_data = &t, .topic_data_n = 1};
    krig_put_request(&frame, KAPI_produce, 7, 1, &q);
    krig_put_request(&frame, KAPI_produce, 7, 2, &q);
    static const size_t pieces[] = {700, 4096, 70000, 131072, 500000, 2 * SIZE};
    for (size_t i = 0; i < sizeof(pieces) / sizeof(*pieces); i++) {
        struct slice left = buf_slice(&frame);
        while (left.n) {
            size_t n = left.n < pieces[i] ? left.n : pieces[i];
            krig_bytes(r, conn, slice_head(left, n));
            left = slice_skip(left, n);
        }
        krig_turn(r);
        for (int32_t id = 1; id <= 2; id++) {
            const struct produce_response *a = krig_answer(r, conn, KAPI_produce, 7, id);
            assert_int_equal(a->responses[0].partition_responses[0].error_code, 0);
            assert_int_equal(a->responses[0].partition_responses[0].base_offset,
                             (int64_t)i * 2 + id - 1);
        }
    }
    buf_fini(&batch);
    buf_fini(&frame);
    krig_free(&r);
}

// Requests of which little has come hold none of the budget.
static void test_many_that_only_announce(void **state)
{
    (void)state;
    struct krig *r = krig_new(properties);
    krig_topic(r, "t", 1);
    uint32_t conn = krig_connect(r);
    for (int i = 0; i < SLOW; i++) {
        begin_request(r, krig_connect(r), 90 * MB, EARLY / 2);
    }
    assert_int_equal(r->b->net.receiver.pool.taken, 0);
    produce(r, conn);
    krig_free(&r);
}

// The pool gives little more than what has come, so such clients cannot empty it.
static void test_many_that_stop_early(void **state)
{
    (void)state;
    struct krig *r = krig_new(properties);
    krig_topic(r, "t", 1);
    uint32_t conn = krig_connect(r);
    for (int i = 0; i < SLOW; i++) {
        uint32_t slow = krig_connect(r);
        begin_request(r, slow, 50 * MB, 2 * EARLY);
        assert_false(is_paused(r, slow));
    }
    assert_in_range(r->b->net.receiver.pool.taken, 50 * MB, 60 * MB);
    produce(r, conn);
    krig_free(&r);
}

static void test_an_empty_pool(void **state)
{
    (void)state;
    struct krig *r = krig_new(properties);
    krig_topic(r, "t", 1);
    struct kpool *pool = &r->b->net.receiver.pool;
    pool->max = 2 * MB;
    uint32_t silent = krig_connect(r), slow = krig_connect(r), waiting = krig_connect(r);
    begin_request(r, silent, 50 * MB, MB);
    begin_request(r, slow, 50 * MB, 3 * MB); // it may finish
    begin_request(r, waiting, 50 * MB, MB);
    assert_false(is_paused(r, slow));
    assert_true(is_paused(r, waiting));
    for (int ms = 0; ms < KLIMIT_RECEIVE_MS; ms += 500) {
        assert_int_equal(krig_is_closed(r, silent), ms >= KLIMIT_RECEIVE_PAUSE_MS);
        krig_bytes(r, slow, SLICE_LIT("x"));
        krig_pass_ms(r, 500);
    }
    assert_true(krig_is_closed(r, slow));
    assert_false(is_paused(r, waiting));
    assert_true(fake_env_logged(r->f, "limit RECEIVE_PAUSE_MS"));
    assert_true(fake_env_logged(r->f, "limit RECEIVE_MS"));
    produce(r, krig_connect(r));
    krig_free(&r);
}

static void test_strangers_have_their_own_pool(void **state)
{
    (void)state;
    struct krig *r =
        krig_new_listening("PLAINTEXT://127.0.0.1:9092,SASL_PLAINTEXT://127.0.0.1:9093",
                           "sasl.enabled.mechanisms=SCRAM-SHA-256\n");
    krig_topic(r, "t", 1);
    uint32_t last = 0;
    for (int i = 0; i < SLOW; i++) {
        last = krig_connect_to(r, 9093);
        begin_request(r, last, 500000, 440000);
    }
    assert_true(is_paused(r, last));
    assert_int_equal(r->b->net.receiver.pool.taken, 0);
    produce(r, krig_connect(r));
    krig_free(&r);
}

// Nobody waits, so a slow client is as welcome as any other.
static void test_a_slow_one_alone(void **state)
{
    (void)state;
    struct krig *r = krig_new(properties);
    uint32_t conn = krig_connect(r);
    begin_request(r, conn, 90 * MB, 2 * EARLY);
    for (int i = 0; i < 20; i++) {
        krig_pass_ms(r, 1000);
    }
    assert_false(krig_is_closed(r, conn));
    assert_false(is_paused(r, conn));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_many_that_only_announce),
        cmocka_unit_test(test_many_that_stop_early),
        cmocka_unit_test(test_an_empty_pool),
        cmocka_unit_test(test_strangers_have_their_own_pool),
        cmocka_unit_test(test_a_slow_one_alone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
