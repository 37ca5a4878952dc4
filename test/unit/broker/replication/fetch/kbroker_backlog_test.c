// SPDX-License-Identifier: Apache-2.0
//
// What a consumer gets of a backlog: no batches without records, and no wait for fetch.min.bytes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "broker/storage/log/filler.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"
#include "test/support/plog_kit.h"

enum { SMALL = 10, LARGE = 20000, ALL = 1 << 20, WAIT_MS = 3000 };

static struct krig *r;
static uint32_t conn;
static const uint8_t zeros[LARGE];

struct wish {
    int16_t version; // 0: a recent one
    int64_t offset;
    int32_t min_bytes, max_bytes, partition_max_bytes; // a maximum of 0 stands for ALL
};

static int16_t version_of(struct wish w)
{
    return w.version ? w.version : 11;
}

// Returns whether the response has come at once.
static bool ask(struct wish w)
{
    struct fetch_request_partition p = {.current_leader_epoch = -1,
                                        .fetch_offset = w.offset,
                                        .log_start_offset = -1,
                                        .partition_max_bytes =
                                            w.partition_max_bytes ? w.partition_max_bytes : ALL};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_wait_ms = WAIT_MS,
                              .min_bytes = w.min_bytes,
                              .max_bytes = w.max_bytes ? w.max_bytes : ALL,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .rack_id = SLICE_LIT("")};
    krig_ask(r, conn, KAPI_fetch, version_of(w), 5, &q);
    return krig_has_answer(r, conn);
}

static struct slice records_of(struct wish w)
{
    const struct fetch_response *a = krig_answer(r, conn, KAPI_fetch, version_of(w), 5);
    assert_int_equal(a->responses->partitions->error_code, KERR_NONE);
    return a->responses->partitions->records;
}

// The offsets of the batches in the response. One without records is in brackets.
static const char *answer(struct wish w)
{
    struct slice in = records_of(w);
    const char *text = "";
    for (struct kbatch b; kbatch_next(&in, &b) == ERR_OK;) {
        text =
            arena_fmt(&r->mem, kbatch_is_empty(&b) ? "%s[%d] " : "%s%d ", text, (int)b.base_offset);
    }
    return text;
}

static const char *at_once(struct wish w)
{
    assert_true(ask(w));
    return answer(w);
}

static const char *after_the_wait(struct wish w)
{
    assert_false(ask(w));
    krig_pass_ms(r, WAIT_MS);
    return answer(w);
}

static void put_record(struct buf *b, size_t size)
{
    struct kbatch_builder m;
    kbatch_begin(&m, b, 0, r->f->env.wall.ms);
    kbatch_put(&m, SLICE_LIT("k"), slice_of(zeros, size), r->f->env.wall.ms);
    kbatch_end(&m);
}

// Each letter of the plan takes an offset: r is a record, and e a batch without one. A capital
// letter begins a leader epoch.
static void plant(int64_t base, const char *plan, size_t size)
{
    struct buf b = {0};
    for (int64_t offset = base; *plan; plan++, offset++) {
        size_t at = b.n;
        r->leader_epoch += *plan == 'E' || *plan == 'R';
        if (*plan == 'e' || *plan == 'E') {
            plog_put_filler(&b, offset, false);
        } else {
            put_record(&b, size);
        }
        kbatch_assign_offset(b.p + at, offset, r->leader_epoch);
    }
    fake_env_plant(r->f, arena_fmt(&r->mem, PKIT_LOG "/%020d.log", (int)base), buf_slice(&b));
    buf_fini(&b);
}

static void lead(void)
{
    r->leader_epoch++;
    krig_topic(r, "t", 1);
    conn = krig_connect(r);
}

static void produce(struct buf *batch)
{
    uint32_t producer = krig_connect(r);
    krig_send_batch(r, producer, "t", buf_slice(batch));
    krig_turn(r);
    assert_int_equal(krig_produced(r, producer)->error_code, KERR_NONE);
    krig_disconnect(r, producer);
    buf_fini(batch);
}

static void produce_records(int n, size_t size)
{
    for (struct buf b = {0}; n--;) {
        put_record(&b, size);
        produce(&b);
    }
}

static int tear_down(void **state)
{
    (void)state;
    krig_free(&r);
    return 0;
}

// ---- batches without records

static void test_the_marks_of_epochs_are_left_out_of_copies_and_of_files(void **state)
{
    for (size_t size = SMALL; size <= LARGE; size += LARGE - SMALL) {
        r = krig_new("");
        plant(0, "rrrEErRrEEEr", size);
        lead();
        assert_string_equal(at_once((struct wish){.offset = 0}), "0 1 2 5 6 7 11 ");
        assert_string_equal(at_once((struct wish){.offset = 2}), "2 5 6 7 11 ");
        assert_string_equal(at_once((struct wish){.offset = 3}), "5 6 7 11 ");
        assert_string_equal(at_once((struct wish){.offset = 8, .partition_max_bytes = 1}), "11 ");
        tear_down(state);
    }
}

static void test_only_the_last_batch_of_a_log_may_have_no_records(void **state)
{
    (void)state;
    r = krig_new("");
    plant(0, "rEE", LARGE);
    plant(3, "EEE", LARGE);
    lead();
    assert_string_equal(at_once((struct wish){.offset = 0}), "0 ");
    assert_string_equal(at_once((struct wish){.offset = 1}), "[5] ");
    produce_records(1, SMALL);
    assert_string_equal(at_once((struct wish){.offset = 1}), "6 ");
}

static void test_the_last_batches_of_idempotent_producers_are_left_out(void **state)
{
    (void)state;
    r = krig_new("log.cleanup.policy=compact\nlog.segment.bytes=50000\n");
    lead();
    produce_records(1, LARGE);
    for (int64_t producer = 1; producer <= 3; producer++) {
        struct buf b = {0};
        pkit_make(
            &b,
            &(struct pkit_batch){
                .tag = "a", .n = 1, .ms = r->f->env.wall.ms, .producer = producer, .key = "same"});
        produce(&b);
    }
    static char value[2 * LARGE];
    memset(value, 'x', sizeof(value) - 1);
    krig_produce_keyed(r, conn, "t", "other", value);
    krig_pass_ms(r, 60000);
    assert_string_equal(at_once((struct wish){.offset = 0}), "0 3 ");
}

// kafka-go would fetch the first batch for ever if a part of the next one came with it.
static void test_compacted_records_are_not_followed_by_a_cut_batch(void **state)
{
    for (size_t size = SMALL; size <= LARGE; size += LARGE - SMALL) {
        r = krig_new("log.cleanup.policy=compact\nlog.roll.ms=1000\n");
        lead();
        struct buf b = {0};
        struct kbatch_builder m;
        kbatch_begin(&m, &b, 0, r->f->env.wall.ms);
        kbatch_put(&m, SLICE_LIT("stays"), slice_of(zeros, size), r->f->env.wall.ms);
        kbatch_put(&m, SLICE_LIT("k"), slice_of(zeros, size), r->f->env.wall.ms);
        kbatch_end(&m);
        produce(&b);
        produce_records(1, LARGE);
        krig_pass_ms(r, 2000);
        produce_records(1, SMALL);
        krig_pass_ms(r, 60000);

        struct wish w = {.offset = 1, .partition_max_bytes = (int32_t)size + 1000};
        assert_true(ask(w));
        struct slice records = records_of(w);
        struct kbatch first;
        assert_int_equal(kbatch_next(&records, &first), ERR_OK);
        assert_int_equal(first.count, 1);
        assert_int_equal(kbatch_last_offset(&first), 1);
        assert_int_equal(records.n, 0);
        tear_down(state);
    }
}

static void test_a_count_that_damage_has_cleared_is_not_hidden(void **state)
{
    (void)state;
    r = krig_new("log.scrub.interval.ms=0\n");
    lead();
    produce_records(3, SMALL);
    struct buf b = {0};
    for (int64_t offset = 0; offset < 3; offset++) {
        size_t at = b.n;
        put_record(&b, SMALL);
        kbatch_assign_offset(b.p + at, offset, r->leader_epoch);
        b.p[at + KBATCH_HEADER - 1] = offset != 1;
    }
    fake_env_plant(r->f, PKIT_LOG "/00000000000000000000.log", buf_slice(&b));
    buf_fini(&b);
    assert_string_equal(at_once((struct wish){.offset = 0}), "0 [1] 2 ");
}

// ---- fetch.min.bytes

static void test_a_closed_segment_is_not_waited_for(void **state)
{
    (void)state;
    r = krig_new("log.segment.bytes=50000\n");
    lead();
    produce_records(3, LARGE);
    assert_string_equal(at_once((struct wish){.offset = 0, .min_bytes = ALL}), "0 1 ");
    assert_string_equal(after_the_wait((struct wish){.offset = 2, .min_bytes = ALL}), "2 ");
}

// The first fetch makes the cache take the later records.
static void test_a_response_that_cannot_grow_is_not_held(void **state)
{
    for (int i = 0; i < 4; i++) {
        size_t size = i & 1 ? LARGE : SMALL;
        int32_t max = (int32_t)(size + KBATCH_HEADER) * 5 / 2;
        r = krig_new("");
        lead();
        produce_records(1, size);
        if (i & 2) {
            at_once((struct wish){.offset = 0});
        }
        produce_records(3, size);
        struct wish w = {.offset = 1, .min_bytes = ALL, .partition_max_bytes = max};
        assert_string_equal(at_once(w), "1 2 ");
        assert_int_equal(r->b->store.tails.hits > 0, i > 1);
        w = (struct wish){.offset = 1, .min_bytes = ALL, .max_bytes = max};
        assert_string_equal(at_once(w), "1 2 ");
        w.offset = 2;
        assert_string_equal(after_the_wait(w), "2 3 ");
        tear_down(state);
    }
}

static void test_a_wait_ends_when_the_response_is_full(void **state)
{
    (void)state;
    r = krig_new("");
    lead();
    struct wish w = {.min_bytes = ALL, .max_bytes = LARGE * 3 / 2};
    assert_false(ask(w));
    produce_records(1, LARGE);
    assert_false(krig_has_answer(r, conn));
    produce_records(1, LARGE);
    assert_string_equal(answer(w), "0 ");
}

// Ten records fit as a batch, but not as ten messages.
static void test_a_conversion_that_cannot_grow_is_not_held(void **state)
{
    (void)state;
    r = krig_new("");
    lead();
    struct buf b = {0};
    pkit_make(&b,
              &(struct pkit_batch){.tag = "a", .n = 10, .ms = r->f->env.wall.ms, .producer = -1});
    struct wish w = {.version = 3, .min_bytes = ALL, .partition_max_bytes = (int32_t)b.n};
    produce(&b);
    assert_string_equal(at_once(w), "0 1 2 3 ");
    w.offset = 8;
    assert_string_equal(after_the_wait(w), "8 9 ");
}

int main(void)
{
#define TEST(f) cmocka_unit_test_teardown(f, tear_down)
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_marks_of_epochs_are_left_out_of_copies_and_of_files),
        TEST(test_only_the_last_batch_of_a_log_may_have_no_records),
        TEST(test_the_last_batches_of_idempotent_producers_are_left_out),
        cmocka_unit_test(test_compacted_records_are_not_followed_by_a_cut_batch),
        TEST(test_a_count_that_damage_has_cleared_is_not_hidden),
        TEST(test_a_closed_segment_is_not_waited_for),
        cmocka_unit_test(test_a_response_that_cannot_grow_is_not_held),
        TEST(test_a_wait_ends_when_the_response_is_full),
        TEST(test_a_conversion_that_cannot_grow_is_not_held),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
