// SPDX-License-Identifier: Apache-2.0
//
// Segments that are unusual: of old formats, behind wide gaps, without timestamps, cut or damaged.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/salvage.h"
#include "sim/crashdisk.h"
#include "test/support/plog_kit.h"

static const int64_t far = 5000000000;

static void assert_text(struct pkit *k, int64_t offset, const char *want)
{
    struct buf text = {0};
    pkit_text(k, offset, INT64_MAX, &text);
    assert_string_equal((char *)text.p, want);
    buf_fini(&text);
}

static void put_batch(struct buf *b, int64_t offset, int64_t ms)
{
    size_t at = b->n;
    pkit_make(b, &(struct pkit_batch){.tag = "b", .n = 1, .ms = ms, .producer = -1});
    kbatch_assign_offset(b->p + at, offset, 0);
}

static void follow(struct pkit *k, struct buf *batches)
{
    struct plog_appended r;
    plog_append_as_follower(k->log, buf_slice(batches), k->now, &r);
    assert_int_equal(r.error, KERR_NONE);
    buf_fini(batches);
}

static int64_t offset_at(struct pkit *k, int64_t ms)
{
    struct plog_timestamp_offset s;
    assert_int_equal(plog_find_time(k->log, ms, INT64_MAX, &s), KERR_NONE);
    return s.offset;
}

static int64_t start_after_tend(struct pkit *k, int64_t now_ms)
{
    plog_set_high_watermark(k->log, INT64_MAX);
    assert_int_equal(pkit_retain(k->log, (struct wall){now_ms}), ERR_OK);
    return plog_state(k->log).start;
}

// ---- old formats

static void test_a_log_of_all_formats(void **state)
{
    (void)state;
    for (int8_t codec = KBATCH_PLAIN; codec <= (int8_t)KBATCH_LZ4; codec++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.segment_bytes = 200;
        pkit_must_open(&k);
        struct buf b = {0};
        pkit_messages(&b, 0, codec, 0, 2);
        pkit_messages(&b, 1, codec, 2, 3);
        put_batch(&b, 5, 5);
        follow(&k, &b);
        for (int round = 0; round < 3; round++) {
            assert_text(&k, 1, "1:key=m 2:key=m 3:key=m 4:key=m 5:b 0 ");
            assert_int_equal(offset_at(&k, 0), 2);
            assert_int_equal(offset_at(&k, 3), 3);
            assert_int_equal(offset_at(&k, 5), 5);
            pkit_reopen(&k, round);
        }
        assert_int_equal(plog_truncate(k.log, 4), ERR_OK);
        assert_int_equal(plog_state(k.log).end, codec ? 2 : 4);
        assert_int_equal(plog_state(k.log).damaged, -1);
        pkit_fini(&k);
    }
}

// ---- gaps

static void test_a_follower_passes_gaps_of_any_width(void **state)
{
    (void)state;
    for (int with_first = 0; with_first < 2; with_first++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.index_interval_bytes = 0;
        pkit_must_open(&k);
        struct buf b = {0};
        if (with_first) {
            put_batch(&b, 0, 1);
        }
        pkit_messages(&b, 1, KBATCH_GZIP, far, 2);
        put_batch(&b, far + INT32_MAX, far + 2);
        put_batch(&b, far + INT32_MAX + 1, far + 3);
        put_batch(&b, 3 * far, far + 4);
        follow(&k, &b);
        for (int round = 0; round < 3; round++) {
            assert_text(
                &k, 1,
                "5000000000:key=m 5000000001:key=m 7147483647:b 0 7147483648:b 0 15000000000:b 0 ");
            assert_int_equal(plog_state(k.log).segments, 4);
            assert_int_equal(plog_state(k.log).start, 0);
            assert_int_equal(plog_state(k.log).damaged, -1);
            assert_int_equal(offset_at(&k, far + 4), 3 * far);
            pkit_reopen(&k, round);
        }
        assert_int_equal(plog_truncate(k.log, far - 1), ERR_OK); // far from the last base
        assert_int_equal(pkit_put(&k, "c", 1), far - 1);
        pkit_reopen(&k, false);
        assert_text(&k, 1, "4999999999:c 0 ");
        pkit_fini(&k);
    }
}

// Its batches are at 10, 20, 30, 40 and `far`, and are committed and synced.
static void open_sparse_log(struct pkit *k, uint64_t seed)
{
    pkit_init(k, seed);
    k->conf.cleanup_compact = true;
    k->conf.segment_bytes = 160;
    pkit_must_open(k);
    struct buf b = {0};
    for (int64_t offset = 10; offset <= 40; offset += 10) {
        put_batch(&b, offset, 1);
    }
    put_batch(&b, far, 1);
    follow(k, &b);
    plog_set_high_watermark(k->log, INT64_MAX);
    assert_int_equal(plog_flush(k->log), ERR_OK);
    assert_int_equal(plog_dir_checkpoint(k->dir), ERR_OK);
}

// A follower can reach that end.
static void assert_whole_to(struct pkit *k, int64_t end)
{
    struct plog_range last;
    assert_int_equal(plog_state(k->log).end, end);
    assert_int_equal(plog_state(k->log).damaged, -1);
    assert_int_equal(plog_find(k->log, end - 1, end, 1, true, &last), KERR_NONE);
    assert_true(last.n > 0);
    plog_range_free(&last);
}

static void test_a_cut_in_a_gap_ends_with_a_batch(void **state)
{
    (void)state;
    const int64_t offsets[] = {1, 10, 11, 15, 20, 21, 22, 30, 35, 50, far - 1, far};
    for (size_t i = 0; i < sizeof(offsets) / sizeof(*offsets); i++) {
        struct pkit k;
        open_sparse_log(&k, i + 1);
        assert_int_equal(plog_salvage_from(k.log, offsets[i], false), ERR_OK);
        assert_whole_to(&k, offsets[i]);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_whole_to(&k, offsets[i]);
        assert_false(plog_is_incomplete(k.log, true));
        pkit_fini(&k);
    }
}

static void test_a_cut_in_a_gap_on_a_full_disk(void **state)
{
    (void)state;
    struct pkit k;
    open_sparse_log(&k, 1);
    k.dir->refuses_appends = true;
    assert_int_equal(plog_truncate(k.log, 35), ERR_OK);
    assert_whole_to(&k, 35);
    struct pkit_batch next = {.tag = "c", .n = 1, .producer = -1, .key = "c"};
    assert_int_equal(pkit_append(&k, &next).error, KERR_KAFKA_STORAGE_ERROR);
    pkit_fini(&k);
}

static void test_the_power_fails_during_a_cut_in_a_gap(void **state)
{
    (void)state;
    for (uint64_t at = 1, cut = 1; cut; at++) {
        struct pkit k;
        open_sparse_log(&k, at);
        crashdisk_crash_after(k.f->disk, at);
        (void)!plog_salvage_from(k.log, 15, false);
        cut = crashdisk_is_down(k.f->disk);
        crashdisk_crash_after(k.f->disk, 0);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_true(plog_state(k.log).end >= 11);
        assert_whole_to(&k, cut ? plog_state(k.log).end : 15);
        assert_int_equal(plog_is_incomplete(k.log, true), plog_state(k.log).end < 15);
        pkit_fini(&k);
    }
}

// ---- rolls and retention

enum { LARGE_BATCHES = 100, LARGE_RECORDS = 600 };

// Appends batches of one idempotent producer in a row. The last one repeats the one before it.
static void append_large(struct pkit *k, struct plog_appended *results)
{
    struct plog_validator *v = plog_validator_new();
    struct buf batches[LARGE_BATCHES + 1] = {0};
    for (int i = 0; i <= LARGE_BATCHES; i++) {
        int32_t sequence = (i < LARGE_BATCHES ? i : i - 1) * LARGE_RECORDS;
        pkit_make(&batches[i], &(struct pkit_batch){.tag = "a large batch",
                                                    .n = LARGE_RECORDS,
                                                    .ms = k->now.ms,
                                                    .producer = 7,
                                                    .sequence = sequence});
        assert_true(batches[i].n > 8192);
        plog_append_later(k->log, v, batches[i].p, batches[i].n, 0, i > 0, k->now, &results[i]);
    }
    plog_append_end(k->log);
    for (int i = 0; i <= LARGE_BATCHES; i++) {
        buf_fini(&batches[i]);
    }
    plog_validator_free(&v);
}

static void test_large_batches_of_a_producer_leave_no_gap(void **state)
{
    (void)state;
    for (uint64_t capacity = 100000; capacity < 2000000; capacity += 370000) {
        struct pkit k;
        struct plog_appended results[LARGE_BATCHES + 1];
        pkit_init(&k, capacity);
        k.conf.segment_bytes = 300000;
        pkit_must_open(&k);
        crashdisk_set_capacity(k.f->disk, capacity > 1500000 ? UINT64_MAX : capacity);
        append_large(&k, results);
        int stored = 0;
        for (int i = 0; i < LARGE_BATCHES; i++) {
            stored += stored == i && !results[i].error;
            assert_true(i < stored ? results[i].base_offset == (int64_t)i * LARGE_RECORDS
                                   : results[i].error != 0);
        }
        assert_int_equal(results[LARGE_BATCHES].duplicate, capacity > 1500000);
        for (size_t i = 0; i < k.log->segments_n; i++) {
            assert_true(k.log->segments[i].size <= 300000);
        }
        crashdisk_set_capacity(k.f->disk, UINT64_MAX);
        pkit_reopen(&k, false);
        assert_int_equal(plog_state(k.log).end, stored * LARGE_RECORDS);
        pkit_fini(&k);
    }
}

static void test_small_batches_keep_to_the_size_of_a_segment(void **state)
{
    (void)state;
    enum { N = 40 };
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    struct plog_validator *v = plog_validator_new();
    struct plog_appended results[N];
    struct buf b = {0};
    for (int i = 0; i < N; i++) {
        put_batch(&b, 0, 1);
    }
    size_t n = b.n / N;
    for (size_t i = 0; i < N; i++) {
        plog_append_later(k.log, v, b.p + i * n, n, 0, false, k.now, &results[i]);
    }
    plog_append_end(k.log);
    for (int i = 0; i < N; i++) {
        assert_int_equal(results[i].error, KERR_NONE);
        assert_int_equal(results[i].base_offset, i);
    }
    assert_int_equal(k.log->segments_n, 3);
    for (size_t i = 0; i < 2; i++) {
        assert_in_range(k.log->segments[i].size, 1001 - n, 1000);
    }
    plog_validator_free(&v);
    buf_fini(&b);
    pkit_fini(&k);
}

static void test_records_without_timestamps_age(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.retention_ms = 5000;
    k.conf.segment_ms = 1000;
    k.now = k.f->env.wall;
    int64_t begun = k.now.ms;
    pkit_must_open(&k);
    for (int i = 0; i < 3; i++) {
        pkit_append(&k, &(struct pkit_batch){.tag = "a", .n = 1, .ms = -1, .producer = -1});
        fake_env_pass_ms(k.f, 600);
        k.now = k.f->env.wall;
    }
    assert_int_equal(plog_state(k.log).segments, 2);
    assert_int_equal(start_after_tend(&k, begun + 5600), 0);
    assert_int_equal(start_after_tend(&k, begun + 5601), 2);
    assert_int_equal(start_after_tend(&k, begun + 6201), 3);
    pkit_fini(&k);
}

// The first release stored the header of sarama's batches as it came.
static void test_stored_batches_without_a_greatest_timestamp(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.retention_ms = 1000;
    for (int64_t base = 0; base < 2; base++) {
        struct buf b = {0};
        put_batch(&b, base, 5000 + base);
        kbatch_stamp(b.p, b.n, 0, -1);
        const char *kinds[] = {"log", "index", "timeindex"};
        for (int i = 0; i < 3; i++) {
            char path[100];
            snprintf(path, sizeof(path), PKIT_LOG "/%020d.%s", (int)base, kinds[i]);
            fake_env_plant(k.f, path, i ? SLICE_LIT("") : buf_slice(&b));
        }
        buf_fini(&b);
    }
    pkit_must_open(&k);
    pkit_reopen(&k, true);
    assert_int_equal(offset_at(&k, 5001), 1);
    assert_int_equal(start_after_tend(&k, 6001), 1);
    assert_int_equal(start_after_tend(&k, 6002), 2);
    pkit_fini(&k);
}

// Whichever of the removed files a power cut brings back, the log begins before or behind them all.
static void test_the_power_fails_during_a_long_retention_pass(void **state)
{
    (void)state;
    for (uint64_t at = 1, cut = 1; cut; at++) {
        struct pkit k;
        pkit_init(&k, at);
        k.conf.segment_bytes = 100;
        k.conf.retention_bytes = 100;
        pkit_must_open(&k);
        for (int i = 0; i < 8; i++) {
            pkit_put(&k, "a", 1);
        }
        assert_int_equal(plog_flush(k.log), ERR_OK); // the checkpoint does not tell of it yet
        plog_set_high_watermark(k.log, 8);
        crashdisk_crash_after(k.f->disk, at);
        (void)!pkit_retain(k.log, k.now);
        cut = crashdisk_is_down(k.f->disk);
        crashdisk_crash_after(k.f->disk, 0);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        struct plog_state s = plog_state(k.log);
        assert_true(s.start == 6 || (cut && s.start == 0));
        assert_int_equal(s.damaged, -1);
        assert_text(&k, 6, "6:a 0 7:a 0 ");
        pkit_fini(&k);
    }
}

// Batches of two records, whose second is a millisecond later, in one segment or in several.
static void test_the_greatest_time_is_that_of_a_remaining_record(void **state)
{
    (void)state;
    const int64_t times[] = {10, 90, 30, 70, 20, 50};
    const int64_t wanted[] = {3, 3, 3, 3, 7, 7, 7, 7, 11, 11, 11, 11, -1};
    for (int64_t segment_bytes = 200; segment_bytes <= 2000; segment_bytes *= 10) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.segment_bytes = segment_bytes;
        pkit_must_open(&k);
        for (int i = 0; i < 6; i++) {
            pkit_append(&k,
                        &(struct pkit_batch){.tag = "a", .n = 2, .ms = times[i], .producer = -1});
        }
        plog_set_high_watermark(k.log, 12);
        for (int64_t start = 0; start <= 12; start++) {
            assert_int_equal(plog_delete_records(k.log, start), KERR_NONE);
            assert_int_equal(offset_at(&k, PLOG_MAX_TIMESTAMP), wanted[start]);
        }
        pkit_fini(&k);
    }
}

static void test_the_greatest_time_may_be_deleted_from_a_batch(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    struct kbatch_builder m;
    struct plog_appended out;
    const int64_t times[] = {90, 10, 40, 40, 20};
    pkit_init(&k, 1);
    pkit_must_open(&k);
    kbatch_begin(&m, &b, 0, times[0]);
    for (int i = 0; i < 5; i++) {
        kbatch_put(&m, SLICE_NULL, SLICE_LIT("a"), times[i]);
    }
    kbatch_end(&m);
    plog_append(k.log, b.p, b.n, k.leader_epoch, k.now, &out);
    plog_set_high_watermark(k.log, 5);
    assert_int_equal(plog_delete_records(k.log, 1), KERR_NONE);
    assert_int_equal(offset_at(&k, PLOG_MAX_TIMESTAMP), 2);
    buf_fini(&b);
    pkit_fini(&k);
}

static void test_searches_by_time_follow_changes(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.segment_bytes = 100;
    pkit_must_open(&k);
    const int64_t times[] = {10, 50, 20, 30, 60, 40};
    for (int i = 0; i < 6; i++) {
        pkit_append(&k, &(struct pkit_batch){.tag = "a", .n = 1, .ms = times[i], .producer = -1});
        assert_int_equal(offset_at(&k, 55), i < 4 ? -1 : 4);
    }
    assert_int_equal(offset_at(&k, 25), 1);
    assert_int_equal(offset_at(&k, PLOG_MAX_TIMESTAMP), 4);
    plog_set_high_watermark(k.log, 2);
    assert_int_equal(plog_delete_records(k.log, 2), KERR_NONE);
    assert_int_equal(offset_at(&k, 25), 3);
    assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
    assert_int_equal(offset_at(&k, 55), 4);
    assert_int_equal(plog_truncate(k.log, 4), ERR_OK);
    assert_int_equal(offset_at(&k, PLOG_MAX_TIMESTAMP), 3);
    plog_begin_epoch(k.log, 9); // the latest offset comes with the leader's epoch, as in Kafka
    struct plog_timestamp_offset stable;
    assert_int_equal(plog_find_time(k.log, PLOG_LATEST, 3, &stable), KERR_NONE);
    assert_int_equal(stable.leader_epoch, 9);
    pkit_fini(&k);
}

// ---- damage that no start has seen

static int64_t first_found(struct pkit *k, int64_t offset, int16_t *error)
{
    struct plog_range r;
    *error = plog_find(k->log, offset, INT64_MAX, 1, true, &r);
    uint8_t bytes[100];
    size_t got;
    assert_int_equal(plog_range_read(&r, bytes, &got), ERR_OK);
    plog_range_free(&r);
    return got ? (int64_t)be64_get(bytes) : -1;
}

static void test_a_read_never_passes_damage(void **state)
{
    (void)state;
    enum { BATCH = 71, PER_SEGMENT = 14 };
    const char *path = PKIT_LOG "/00000000000000000014.log";
    for (int is_cut = 0; is_cut < 2; is_cut++) {
        struct pkit k;
        pkit_init(&k, 1);
        pkit_must_open(&k);
        for (int i = 0; i < 3 * PER_SEGMENT; i++) {
            pkit_put(&k, "a", 1);
        }
        pkit_reopen(&k, true);
        struct buf head = {0};
        buf_put(&head, fake_env_peek(k.f, path).p, 4 * BATCH + 30);
        if (is_cut) {
            fake_env_plant(k.f, path, buf_slice(&head));
        } else {
            crashdisk_poke(k.f->disk, path, 4 * BATCH, 0, 30);
        }
        int16_t error;
        assert_int_equal(first_found(&k, 17, &error), 17);
        for (int attempt = 0; attempt < 2; attempt++) {
            assert_int_equal(first_found(&k, 18, &error), -1);
            assert_int_equal(error, KERR_KAFKA_STORAGE_ERROR);
        }
        assert_int_equal(first_found(&k, 28, &error), 28);
        // A truncation keeps the intact batches on both sides of the damage.
        assert_int_equal(plog_truncate(k.log, 25), ERR_OK);
        assert_int_equal(plog_state(k.log).end, is_cut ? 18 : 25);
        assert_int_equal(plog_state(k.log).damaged, 18);
        assert_int_equal(plog_truncate(k.log, plog_state(k.log).damaged), ERR_OK);
        assert_int_equal(plog_state(k.log).damaged, -1);
        buf_fini(&head);
        pkit_fini(&k);
    }
}

static void test_a_small_backlog_is_cold_and_is_not_read_without_room(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_put(&k, "old", 1);
    assert_int_equal(plog_flush(k.log), ERR_OK);
    pkit_put(&k, "new", 1);
    k.f->cold_one_in = 1;
    uint64_t calls = k.f->calls;
    for (int64_t offset = 0, next; offset < 2; offset++) {
        struct plog_seek s;
        struct plog_range r;
        assert_int_equal(plog_seek_begin(k.log, offset, INT64_MAX, &s), KERR_NONE);
        assert_int_equal(plog_seek_is_cold(&s, 1000), offset == 0);
        assert_int_equal(plog_seek_end(&s, 0, false, &r, &next), KERR_NONE);
        assert_int_equal(r.n, 0);
    }
    assert_int_equal(k.f->calls, calls);
    pkit_fini(&k);
}

static void test_a_follower_is_not_reset_beside_a_deletion(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_put(&k, "old", 1);
    plog_set_high_watermark(k.log, 1);
    k.now.ms += k.conf.retention_ms * 2;
    assert_int_equal(plog_apply_retention(k.log, k.now), ERR_OK);
    struct plog_sync *s = plog_sync_begin_deletion(k.log);

    struct buf overlapping = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &overlapping, 0, k.now.ms);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("a"), k.now.ms);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("b"), k.now.ms);
    kbatch_end(&m);
    struct plog_appended r;
    plog_append_as_follower(k.log, buf_slice(&overlapping), k.now, &r);
    assert_int_equal(r.error, KERR_REPLICA_NOT_AVAILABLE);
    plog_sync_run(s);
    assert_int_equal(plog_sync_end(&s), ERR_OK);
    plog_append_as_follower(k.log, buf_slice(&overlapping), k.now, &r);
    assert_int_equal(plog_state(k.log).end, 2);
    buf_fini(&overlapping);
    pkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_follower_is_not_reset_beside_a_deletion),
        cmocka_unit_test(test_a_small_backlog_is_cold_and_is_not_read_without_room),
        cmocka_unit_test(test_a_log_of_all_formats),
        cmocka_unit_test(test_a_follower_passes_gaps_of_any_width),
        cmocka_unit_test(test_a_cut_in_a_gap_ends_with_a_batch),
        cmocka_unit_test(test_a_cut_in_a_gap_on_a_full_disk),
        cmocka_unit_test(test_the_power_fails_during_a_cut_in_a_gap),
        cmocka_unit_test(test_large_batches_of_a_producer_leave_no_gap),
        cmocka_unit_test(test_small_batches_keep_to_the_size_of_a_segment),
        cmocka_unit_test(test_records_without_timestamps_age),
        cmocka_unit_test(test_stored_batches_without_a_greatest_timestamp),
        cmocka_unit_test(test_the_power_fails_during_a_long_retention_pass),
        cmocka_unit_test(test_the_greatest_time_is_that_of_a_remaining_record),
        cmocka_unit_test(test_the_greatest_time_may_be_deleted_from_a_batch),
        cmocka_unit_test(test_searches_by_time_follow_changes),
        cmocka_unit_test(test_a_read_never_passes_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
