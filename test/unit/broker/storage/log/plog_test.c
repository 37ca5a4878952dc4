// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "broker/wire/batch.h"
#include "test/support/plog_kit.h"

static void assert_text(struct pkit *k, int64_t offset, int64_t limit, const char *want)
{
    struct buf text = {0};
    pkit_text(k, offset, limit, &text);
    assert_string_equal((char *)text.p, want);
    buf_fini(&text);
}

static bool has(struct pkit *k, const char *name)
{
    char path[128];
    snprintf(path, sizeof(path), PKIT_LOG "/%s", name);
    return !slice_is_null(fake_env_peek(k->f, path));
}

static void test_append_and_read(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    assert_text(&k, 0, INT64_MAX, "");
    assert_int_equal(pkit_put(&k, "a", 2), 0);
    assert_int_equal(pkit_put(&k, "b", 1), 2);
    assert_int_equal(pkit_put(&k, "c", 3), 3);
    assert_text(&k, 0, INT64_MAX, "0:a 0 1:a 1 2:b 0 3:c 0 4:c 1 5:c 2 ");
    assert_text(&k, 4, INT64_MAX, "4:c 1 5:c 2 ");
    assert_text(&k, 0, 3, "0:a 0 1:a 1 2:b 0 ");

    struct plog_range r;
    assert_int_equal(plog_find(k.log, 7, 7, 100, true, &r), KERR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(plog_find(k.log, -1, 7, 100, true, &r), KERR_OFFSET_OUT_OF_RANGE);
    assert_int_equal(plog_find(k.log, 6, 6, 100, true, &r), KERR_NONE);
    assert_int_equal(r.n, 0);
    // A limit below the first batch gives nothing, unless one whole batch is asked for.
    assert_int_equal(plog_find(k.log, 0, 6, 10, false, &r), KERR_NONE);
    assert_int_equal(r.n, 0);
    assert_int_equal(plog_find(k.log, 0, 6, 10, true, &r), KERR_NONE);
    assert_true(r.n > 10);
    plog_range_free(&r);
    pkit_fini(&k);
}

static void test_segments_and_their_files(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    struct buf want = {0};
    for (int i = 0; i < 40; i++) {
        char tag[16];
        snprintf(tag, sizeof(tag), "r%d", i);
        assert_int_equal(pkit_put(&k, tag, 1), i);
        buf_fmt(&want, "%d:%s 0 ", i, tag);
    }
    buf_put_u8(&want, '\0');
    assert_text(&k, 0, INT64_MAX, (char *)want.p);
    struct plog_state s = plog_state(k.log);
    assert_true(s.segments > 2);
    assert_int_equal(s.end, 40);
    for (int clean = 0; clean < 2; clean++) {
        pkit_reopen(&k, clean);
        assert_int_equal(plog_dir_was_clean(k.dir), clean);
        struct plog_state again = plog_state(k.log);
        assert_int_equal(again.end, 40);
        assert_int_equal(again.segments, s.segments);
        assert_int_equal(again.bytes, s.bytes);
        assert_text(&k, 0, INT64_MAX, (char *)want.p);
        for (int i = 0; i < 40; i++) { // through the indexes
            char first[32];
            snprintf(first, sizeof(first), "%d:r%d 0 ", i, i);
            assert_text(&k, i, i + 1, first);
        }
    }
    buf_fini(&want);
    pkit_fini(&k);
}

static void test_a_missing_index(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    for (int i = 0; i < 40; i++) {
        pkit_put(&k, "x", 1);
    }
    assert_int_equal(pkit_close(&k, true), ERR_OK);
    fake_env_reboot(k.f, false);
    crashdisk_lose(k.f->disk, PKIT_LOG "/00000000000000000000.index");
    pkit_must_open(&k);
    assert_true(plog_dir_was_clean(k.dir));
    assert_true(has(&k, "00000000000000000000.index"));
    assert_text(&k, 3, 4, "3:x 0 ");
    pkit_fini(&k);
}

static void test_repeated_batches(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    struct pkit_batch b = {.tag = "p", .n = 2, .ms = 5000, .producer = 7};
    for (int i = 0; i < 6; i++) {
        b.sequence = i * 2;
        assert_int_equal(pkit_append(&k, &b).base_offset, i * 2);
    }
    for (int clean = 2; clean-- > 0;) {
        struct plog_appended r = pkit_append(&k, &b);
        assert_int_equal(r.error, KERR_NONE);
        assert_true(r.duplicate);
        assert_int_equal(r.base_offset, 10);
        assert_int_equal(r.last_offset, 11);
        assert_int_equal(r.append_time_ms, 5001);
        k.now.ms = 6000; // or the producer would be forgotten
        pkit_reopen(&k, clean);
    }
    b.sequence = 0; // the sixth from the end
    assert_int_equal(pkit_append(&k, &b).error, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    b.sequence = 14;
    assert_int_equal(pkit_append(&k, &b).error, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    b.sequence = 12;
    assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    b.epoch = 1;
    assert_int_equal(pkit_append(&k, &b).error, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
    b.sequence = 0;
    assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    b.epoch = 0;
    assert_int_equal(pkit_append(&k, &b).error, KERR_INVALID_PRODUCER_EPOCH);
    b.producer = 8; // unknown: any sequence
    b.sequence = INT32_MAX;
    assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    b.sequence = 1; // 2^31 - 1, 0
    assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    assert_int_equal(plog_state(k.log).end, 20);
    pkit_fini(&k);
}

static void test_what_is_refused(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.max_message_bytes = 300;
    k.conf.segment_bytes = 200;
    k.conf.timestamp_after_max_ms = 1000;
    pkit_must_open(&k);
    struct pkit_batch good = {.tag = "x", .n = 1, .ms = k.now.ms, .producer = -1};
    struct pkit_batch b = good;
    b.n = 15;
    assert_int_equal(pkit_append(&k, &b).error, KERR_RECORD_LIST_TOO_LARGE);
    b.n = 30;
    assert_int_equal(pkit_append(&k, &b).error, KERR_MESSAGE_TOO_LARGE);
    b = good;
    b.ms += 2000;
    assert_int_equal(pkit_append(&k, &b).error, KERR_INVALID_TIMESTAMP);
    b = good;
    b.attributes = KBATCH_CONTROL;
    assert_int_equal(pkit_append(&k, &b).error, KERR_INVALID_RECORD);

    struct buf bytes = {0};
    struct plog_appended r;
    pkit_make(&bytes, &good);
    plog_append(k.log, bytes.p, bytes.n - 1, 0, k.now, &r);
    assert_int_equal(r.error, KERR_CORRUPT_MESSAGE);
    bytes.p[bytes.n - 1] ^= 1;
    plog_append(k.log, bytes.p, bytes.n, 0, k.now, &r);
    assert_int_equal(r.error, KERR_CORRUPT_MESSAGE);
    bytes.p[bytes.n - 1] ^= 1;
    pkit_make(&bytes, &good);
    plog_append(k.log, bytes.p, bytes.n, 0, k.now, &r);
    assert_int_equal(r.error, KERR_INVALID_RECORD); // two batches
    plog_append(k.log, bytes.p, bytes.n / 2, 0, k.now, &r);
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(plog_state(k.log).end, 1);
    buf_fini(&bytes);
    pkit_fini(&k);
}

static void test_the_brokers_time(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.log_append_time = true;
    pkit_must_open(&k);
    struct pkit_batch b = {.tag = "x", .n = 2, .ms = 5, .producer = -1};
    assert_int_equal(pkit_append(&k, &b).append_time_ms, k.now.ms);
    struct plog_timestamp_offset spot;
    assert_int_equal(plog_find_time(k.log, 6, 2, &spot), KERR_NONE);
    assert_int_equal(spot.offset, 0);
    assert_int_equal(spot.timestamp_ms, k.now.ms);
    pkit_fini(&k);
}

static void test_a_codec_of_the_topic(void **state)
{
    (void)state;
    for (int8_t codec = KBATCH_PLAIN; codec <= KBATCH_ZSTD; codec++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.codec = codec;
        pkit_must_open(&k);
        struct pkit_batch b = {.tag = "x", .n = 3, .ms = k.now.ms, .producer = 4};
        assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
        assert_true(pkit_append(&k, &b).duplicate);
        assert_int_equal(pkit_put(&k, "y", 1), 3);
        assert_text(&k, 0, INT64_MAX, "0:x 0 1:x 1 2:x 2 3:y 0 ");
        struct slice file = fake_env_peek(k.f, PKIT_LOG "/00000000000000000000.log");
        assert_int_equal(file.p[22] & KBATCH_CODEC_MASK, codec);
        pkit_fini(&k);
    }
}

static int64_t at_time(struct pkit *k, int64_t ms)
{
    struct plog_timestamp_offset spot;
    assert_int_equal(plog_find_time(k->log, ms, plog_state(k->log).end, &spot), KERR_NONE);
    return spot.offset;
}

static void test_offsets_by_time(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    assert_int_equal(at_time(&k, PLOG_MAX_TIMESTAMP), -1);
    for (int i = 0; i < 30; i++) { // offset 2i has the time 100i, the next one 100i + 1
        struct pkit_batch b = {.tag = "x", .n = 2, .ms = i * 100, .producer = -1};
        assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    }
    for (int clean = 2; clean-- > 0;) {
        for (int i = 0; i < 30; i++) {
            assert_int_equal(at_time(&k, i * 100), i * 2);
            assert_int_equal(at_time(&k, i * 100 + 1), i * 2 + 1);
            assert_int_equal(at_time(&k, i * 100 + 2), i < 29 ? i * 2 + 2 : -1);
        }
        assert_int_equal(at_time(&k, PLOG_MAX_TIMESTAMP), 59);
        assert_int_equal(at_time(&k, PLOG_EARLIEST), 0);
        assert_int_equal(at_time(&k, PLOG_LATEST), 60);
        pkit_reopen(&k, clean);
    }
    pkit_fini(&k);
}

static void test_truncation(void **state)
{
    (void)state;
    for (int64_t to = 0; to < 40; to++) {
        struct pkit k;
        pkit_init(&k, 1);
        pkit_must_open(&k);
        for (int i = 0; i < 20; i++) {
            pkit_put(&k, "old", 2);
        }
        assert_int_equal(plog_flush(k.log), ERR_OK);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        assert_int_equal(plog_truncate(k.log, to), ERR_OK);
        int64_t end = to - to % 2; // batches go whole
        assert_int_equal(plog_state(k.log).end, end);
        assert_int_equal(pkit_put(&k, "new", 1), end);
        assert_int_equal(plog_state(k.log).recovery_point, end);
        struct buf text = {0}, again = {0};
        pkit_text(&k, 0, INT64_MAX, &text);
        pkit_reopen(&k, to % 3 == 0);
        pkit_text(&k, 0, INT64_MAX, &again);
        assert_string_equal((char *)text.p, (char *)again.p);
        assert_int_equal(plog_state(k.log).end, end + 1);
        buf_fini(&text);
        buf_fini(&again);
        pkit_fini(&k);
    }
}

// The deleted batches are still in the segment. With one of their epochs the log would claim a
// history that its leader does not have, and be cut below its start.
static void test_a_cut_at_the_start_leaves_no_epoch(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    k.leader_epoch = 3;
    pkit_put(&k, "a", 1);
    k.leader_epoch = 6;
    pkit_put(&k, "b", 1);
    pkit_put(&k, "c", 1);
    plog_set_high_watermark(k.log, 2);
    assert_int_equal(plog_delete_records(k.log, 2), KERR_NONE);
    assert_int_equal(plog_truncate_uncommitted(k.log, 2), ERR_OK);
    assert_int_equal(plog_state(k.log).end, 2);
    assert_int_equal(plog_state(k.log).leader_epoch, -1);
    pkit_fini(&k);
}

static void test_deleted_records_and_retention(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    for (int i = 0; i < 40; i++) {
        pkit_put(&k, "x", 1);
    }
    assert_int_equal(plog_delete_records(k.log, 25), KERR_OFFSET_OUT_OF_RANGE);
    plog_set_high_watermark(k.log, 30);
    assert_int_equal(plog_delete_records(k.log, 25), KERR_NONE);
    struct plog_range r;
    assert_int_equal(plog_find(k.log, 24, 40, 100, true, &r), KERR_OFFSET_OUT_OF_RANGE);
    int64_t segments = plog_state(k.log).segments;
    assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
    assert_true(plog_state(k.log).segments < segments);
    assert_false(has(&k, "00000000000000000000.log"));
    assert_false(has(&k, "00000000000000000000.timeindex"));
    assert_int_equal(plog_state(k.log).start, 25);
    pkit_reopen(&k, true);
    assert_int_equal(plog_state(k.log).start, 25);
    assert_int_equal(plog_state(k.log).high_watermark, 30);

    k.conf.retention_bytes = 500;
    plog_configure(k.log, &k.conf);
    plog_set_high_watermark(k.log, 40);
    assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
    int64_t start = plog_state(k.log).start;
    assert_true(start > 25 && start < 40);
    k.now.ms += k.conf.retention_ms + 1000;
    assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
    assert_int_equal(plog_state(k.log).start, 40); // the active segment, too
    assert_int_equal(plog_state(k.log).bytes, 0);
    assert_int_equal(pkit_put(&k, "y", 1), 40);
    pkit_reopen(&k, false);
    assert_text(&k, 40, INT64_MAX, "40:y 0 ");
    pkit_fini(&k);
}

static void test_leader_epochs(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    plog_begin_epoch(k.log, 0);
    pkit_put(&k, "a", 3);
    plog_begin_epoch(k.log, 4);
    struct buf b = {0};
    struct pkit_batch what = {.tag = "b", .n = 2, .ms = 1, .producer = -1};
    pkit_make(&b, &what);
    struct plog_appended r;
    plog_append(k.log, b.p, b.n, 4, k.now, &r);
    buf_fini(&b);
    for (int clean = 2; clean-- > 0;) {
        struct plog_epoch_end end = plog_epoch_end(k.log, 2);
        assert_int_equal(end.epoch, 0);
        assert_int_equal(end.end_offset, 3);
        assert_int_equal(plog_epoch_end(k.log, 4).end_offset, 5);
        assert_int_equal(plog_epoch_end(k.log, 5).end_offset, -1);
        assert_int_equal(plog_state(k.log).leader_epoch, 4);
        pkit_reopen(&k, clean);
    }
    assert_int_equal(plog_truncate(k.log, 3), ERR_OK);
    assert_int_equal(plog_state(k.log).leader_epoch, 0);
    struct slice file = fake_env_peek(k.f, PKIT_DIR "/t-0/leader-epoch-checkpoint");
    assert_true(slice_eq_str(slice_trim(file), "0\n1\n0 0")); // for Kafka, if a crash follows
    pkit_fini(&k);
}

static void test_a_follower_copies(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    for (int i = 0; i < 10; i++) {
        pkit_put(&k, "x", 2);
    }
    struct plog_range range;
    assert_int_equal(plog_find(k.log, 0, 20, 480, true, &range), KERR_NONE);
    struct buf bytes = {0};
    size_t got;
    assert_int_equal(plog_range_read(&range, buf_reserve(&bytes, range.n), &got), ERR_OK);
    assert_true(got < range.n);
    assert_int_equal(plog_reset(k.log, 0), ERR_OK);
    assert_text(&k, 0, INT64_MAX, "");
    struct plog_appended r;
    plog_append_as_follower(k.log, buf_slice(&bytes), k.now, &r); // with a cut batch at the end
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(plog_state(k.log).bytes, got);
    int64_t end = plog_state(k.log).end;
    assert_int_equal(end, r.last_offset + 1);
    plog_append_as_follower(k.log, buf_slice(&bytes), k.now, &r); // again: below the end
    assert_int_equal(r.error, KERR_CORRUPT_MESSAGE);
    assert_int_equal(plog_state(k.log).end, end);
    plog_range_free(&range);
    buf_fini(&bytes);
    pkit_fini(&k);
}

static void test_a_follower_begins_inside_a_batch(void **state)
{
    (void)state;
    struct pkit k;
    struct buf batch = {0};
    struct plog_appended r;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_make(&batch, &(struct pkit_batch){.tag = "a", .n = 3, .ms = k.now.ms, .producer = -1});
    kbatch_assign_offset(batch.p, 10, 0);
    assert_int_equal(plog_reset(k.log, 11), ERR_OK);
    plog_append_as_follower(k.log, buf_slice(&batch), k.now, &r);
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(plog_state(k.log).end, 13);
    buf_fini(&batch);
    pkit_fini(&k);
}

static void count_aborted(void *ctx, int64_t producer_id, int64_t first_offset)
{
    assert_int_equal(producer_id, 5);
    assert_int_equal(first_offset, 0);
    ++*(int *)ctx;
}

static void test_an_abort_whose_index_finds_no_space(void **state)
{
    (void)state;
    enum { MARKER_BYTES = 78 };
    struct pkit k;
    struct plog_appended r;
    int n = 0;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    struct pkit_batch b = {
        .tag = "a", .n = 1, .ms = k.now.ms, .producer = 5, .attributes = KBATCH_TRANSACTIONAL};
    assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk) + MARKER_BYTES + 10);
    plog_end_txn(k.log, &(struct plog_txn){.producer_id = 5}, 0, k.now, &r);
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(plog_each_aborted(k.log, 0, 2, count_aborted, &n), ERR_OK);
    assert_int_equal(n, 1);
    crashdisk_set_capacity(k.f->disk, UINT64_MAX);
    pkit_put(&k, "b", 1);
    pkit_reopen(&k, true);
    assert_int_equal(plog_each_aborted(k.log, 0, 3, count_aborted, &n), ERR_OK);
    assert_int_equal(n, 2);
    pkit_fini(&k);
}

// A start after a crash writes the list of aborted transactions anew. Its segment gets no more
// records here, and many others follow before the next sync.
static void test_a_rebuilt_list_of_aborted_transactions_is_synced(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct pkit k;
        struct plog_appended r;
        int n = 0;
        pkit_init(&k, seed);
        k.conf.segment_ms = 1;
        pkit_must_open(&k);
        struct pkit_batch b = {
            .tag = "a", .n = 1, .ms = k.now.ms, .producer = 5, .attributes = KBATCH_TRANSACTIONAL};
        assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
        plog_end_txn(k.log, &(struct plog_txn){.producer_id = 5}, 0, k.now, &r);
        pkit_reopen(&k, true);
        pkit_reboot(&k, false);
        pkit_must_open(&k);
        while (plog_state(k.log).segments < 12) {
            k.now.ms += 2;
            pkit_put(&k, "b", 1);
        }
        assert_int_equal(pkit_close(&k, true), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_int_equal(plog_each_aborted(k.log, 1, 2, count_aborted, &n), ERR_OK);
        assert_int_equal(n, 1);
        pkit_fini(&k);
    }
}

// Retention makes space, although the active segment cannot end.
static void test_retention_on_a_full_disk(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    while (plog_state(k.log).segments < 4) {
        pkit_put(&k, "old", 1);
    }
    plog_set_high_watermark(k.log, plog_state(k.log).end);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk));
    k.now.ms += k.conf.retention_ms * 2;
    assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
    assert_int_equal(plog_state(k.log).segments, 1);
    pkit_put(&k, "new", 1);
    pkit_fini(&k);
}

// Returns whether the deletion has ended before the power cut.
static bool free_only_segment(uint64_t ops)
{
    struct pkit k;
    struct pkit_batch old = {.tag = "old", .n = 20, .producer = 7};
    pkit_init(&k, ops);
    pkit_must_open(&k);
    old.ms = k.now.ms;
    assert_int_equal(pkit_append(&k, &old).error, 0);
    assert_int_equal(plog_flush(k.log), ERR_OK);
    plog_set_high_watermark(k.log, old.n);
    assert_int_equal(plog_delete_records(k.log, old.n), KERR_NONE);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk));
    crashdisk_crash_after(k.f->disk, ops);
    bool has_ended = plog_make_room(k.log, k.now) == ERR_OK;
    crashdisk_set_capacity(k.f->disk, UINT64_MAX);
    pkit_reboot(&k, !has_ended);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).damaged, -1);
    assert_int_equal(plog_state(k.log).end, old.n);
    if (has_ended) {
        assert_int_equal(plog_state(k.log).bytes, 0);
        assert_true(pkit_append(&k, &old).duplicate);
    }
    pkit_fini(&k);
    return has_ended;
}

static void test_a_full_disk_frees_its_only_segment(void **state)
{
    (void)state;
    for (uint64_t ops = 1; !free_only_segment(ops); ops++) {
        assert_true(ops < 100);
    }
}

static void test_a_reset_waits_for_space(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_put(&k, "old", 1);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk));
    assert_int_equal(plog_reset(k.log, 10), ERR_NOSPACE);
    assert_false(plog_state(k.log).failed);
    assert_int_equal(plog_state(k.log).end, 1);
    crashdisk_set_capacity(k.f->disk, UINT64_MAX);
    assert_int_equal(plog_reset(k.log, 10), ERR_OK);
    assert_int_equal(pkit_put(&k, "new", 1), 10);
    pkit_fini(&k);
}

static void test_a_full_disk(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_put(&k, "a", 1);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk) + 20);
    struct pkit_batch b = {.tag = "b", .n = 1, .ms = 1, .producer = 3};
    assert_int_equal(pkit_append(&k, &b).error, KERR_KAFKA_STORAGE_ERROR);
    assert_false(plog_state(k.log).failed);
    assert_text(&k, 0, INT64_MAX, "0:a 0 ");
    crashdisk_set_capacity(k.f->disk, UINT64_MAX);
    assert_false(pkit_append(&k, &b).duplicate);
    assert_text(&k, 0, INT64_MAX, "0:a 0 1:b 0 ");

    fake_env_fail(k.f, 1, ERR_IO);
    b.sequence = 1;
    assert_int_equal(pkit_append(&k, &b).error, KERR_KAFKA_STORAGE_ERROR);
    assert_true(plog_state(k.log).failed);
    assert_int_equal(pkit_append(&k, &b).error, KERR_KAFKA_STORAGE_ERROR);
    pkit_reopen(&k, true);
    assert_false(plog_dir_was_clean(k.dir));
    assert_text(&k, 0, INT64_MAX, "0:a 0 1:b 0 ");
    pkit_fini(&k);
}

static void test_whose_directory_it_is(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    assert_int_equal(plog_dir_owner(k.dir)->broker_id, -1);
    struct plog_owner me = {7, "SurWGDQZREKoD2cnhL6DJQ"}, other = {8, "SurWGDQZREKoD2cnhL6DJQ"};
    assert_int_equal(plog_dir_claim(k.dir, &me), ERR_OK);
    struct plog_dir *second;
    assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &second), ERR_BUSY);
    pkit_reopen(&k, true);
    assert_int_equal(plog_dir_owner(k.dir)->broker_id, 7);
    assert_int_equal(plog_dir_claim(k.dir, &me), ERR_OK);
    assert_int_equal(plog_dir_claim(k.dir, &other), ERR_INVALID);
    pkit_fini(&k);
}

static void test_a_topic_made_again(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    pkit_put(&k, "old", 1);
    assert_int_equal(plog_flush(k.log), ERR_OK);
    assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
    assert_int_equal(plog_close(&k.log, true), ERR_OK);
    struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {9}};
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log),
                     ERR_EXISTS);
    memset(id.topic_id, 0, sizeof(id.topic_id));
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_EXISTING, k.now, &k.log), ERR_OK);
    assert_int_equal(plog_state(k.log).topic_id[2], 3);
    assert_int_equal(plog_delete(&k.log), ERR_OK);
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_EXISTING, k.now, &k.log),
                     ERR_NOTFOUND);
    id.topic_id[0] = 9;
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log), ERR_OK);
    assert_int_equal(plog_state(k.log).end, 0);
    pkit_fini(&k);
}

// The power fails at each file call in turn.
static void test_a_former_topic_is_set_aside(void **state)
{
    (void)state;
    const struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {9}};
    const char *kept =
        PKIT_DIR "/t-0.09000000000000000000000000000000-stray/00000000000000000000.log";
    enum err whole = ERR_CRASHED;
    for (uint64_t calls = 1; whole; calls++) {
        struct pkit k;
        pkit_init(&k, calls);
        pkit_must_open(&k);
        pkit_put(&k, "old", 1);
        assert_int_equal(plog_flush(k.log), ERR_OK);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        while (plog_state(k.log).segments < 3) { // whose names are not synced
            pkit_put(&k, "old", 1);
        }
        assert_int_equal(plog_close(&k.log, false), ERR_OK);
        crashdisk_crash_after(k.f->disk, calls);
        whole = plog_set_aside(k.dir, &id);
        pkit_reboot(&k, true);
        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
        enum err e = plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log);
        if (whole && e == ERR_EXISTS) {
            assert_int_equal(plog_set_aside(k.dir, &id), ERR_OK);
            e = plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log);
        }
        assert_int_equal(e, ERR_OK);
        assert_int_equal(plog_state(k.log).end, 0);
        assert_true(crashdisk_peek(k.f->disk, kept).n > 0);
        pkit_fini(&k);
    }
}

// What the checkpoint files say of the former topic does not hold for the new one.
static void test_a_name_used_again(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    for (int i = 0; i < 30; i++) {
        pkit_put(&k, "old", 1);
    }
    plog_set_high_watermark(k.log, 30);
    assert_int_equal(plog_delete_records(k.log, 20), KERR_NONE);
    assert_int_equal(plog_flush(k.log), ERR_OK);
    assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
    assert_int_equal(plog_delete(&k.log), ERR_OK);
    struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {1, 2, 3}};
    assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log), ERR_OK);
    for (int i = 0; i < 30; i++) {
        pkit_put(&k, "new", 1);
    }
    pkit_reboot(&k, false);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).start, 0);
    assert_int_equal(plog_state(k.log).end, 30);
    pkit_fini(&k);
}

static void tell_name(void *ctx, const char *name, uint64_t size)
{
    (void)size;
    buf_fmt(ctx, "%s ", name);
}

static void tell(void *ctx, struct slice topic, int32_t partition)
{
    buf_fmt(ctx, "%.*s/%d ", SLICE_ARG(topic), partition);
}

// A start finds logs that no checkpoint names, and removes what deletions have left.
static void test_folders_at_a_start(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    static const char *const files[] = {
        "a-b-12/00000000000000000000.log",
        "a-0/00000000000000000000.log",
        "a-0/00000000000000000000.index",
        "a-01/x",
        "lost+found/x",
        "half-3/.deleted",
        "half-3/00000000000000000000.index",
        "old-0.0123456789abcdef0123456789abcdef-delete/00000000000000000000.log",
        "x-delete/y"};
    for (size_t i = 0; i < sizeof(files) / sizeof(files[0]); i++) {
        char path[200];
        snprintf(path, sizeof(path), PKIT_DIR "/%s", files[i]);
        fake_env_plant(k.f, path, SLICE_LIT(""));
    }
    struct buf text = {0};
    assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
    plog_dir_each(k.dir, tell, &text);
    buf_put_u8(&text, 0);
    assert_string_equal((char *)text.p, "a/0 a-b/12 ");
    buf_clear(&text);
    assert_int_equal(crashdisk_list_dirs(k.f->disk, PKIT_DIR, tell_name, &text), ERR_OK);
    buf_put_u8(&text, 0);
    for (const char *const *gone = (const char *const[]){"half-3", "old-0", NULL}; *gone; gone++) {
        assert_null(strstr((char *)text.p, *gone));
    }
    for (const char *const *left = (const char *const[]){"a-0 ", "a-01 ", "x-delete ", NULL}; *left;
         left++) {
        assert_non_null(strstr((char *)text.p, *left));
    }
    buf_fini(&text);
    // These logs were not checked, so the next start must not trust them.
    assert_int_equal(plog_dir_close(&k.dir, true, -1), ERR_OK);
    fake_env_reboot(k.f, false);
    assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
    assert_false(plog_dir_was_clean(k.dir));
    pkit_fini(&k);
}

// Power fails at each file call of a deletion: what is left is the whole log, or none.
static void test_a_deletion_cut_short(void **state)
{
    (void)state;
    struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {9}};
    bool deleted = false;
    for (uint64_t calls = 1; !deleted; calls++) {
        struct pkit k;
        pkit_init(&k, calls);
        pkit_must_open(&k);
        for (int i = 0; i < 30; i++) {
            pkit_put(&k, "x", 1);
        }
        plog_set_high_watermark(k.log, 30);
        assert_int_equal(plog_delete_records(k.log, 5), KERR_NONE);
        assert_int_equal(plog_flush(k.log), ERR_OK);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        crashdisk_crash_after(k.f->disk, calls);
        deleted = plog_delete(&k.log) == ERR_OK;
        pkit_reboot(&k, true);
        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
        enum err e = plog_open(k.dir, &id, &k.conf, PLOG_OPEN_OR_CREATE, k.now, &k.log);
        if (e) {
            assert_false(deleted);
            assert_int_equal(e, ERR_EXISTS);
            struct plog_id any = {.topic = SLICE_LIT("t")};
            assert_int_equal(plog_open(k.dir, &any, &k.conf, PLOG_OPEN_EXISTING, k.now, &k.log),
                             ERR_OK);
            assert_int_equal(plog_state(k.log).start, 5);
            assert_int_equal(plog_state(k.log).end, 30);
        } else {
            assert_int_equal(plog_state(k.log).start, 0);
            assert_int_equal(plog_state(k.log).end, 0);
        }
        pkit_fini(&k);
    }
}

static void append_file(void *ctx, const char *name, uint64_t size)
{
    struct pkit *k = ctx;
    char path[128];
    snprintf(path, sizeof(path), PKIT_LOG "/%s", name);
    buf_fmt(&k->f->log, "%s %d ", name, (int)size);
    buf_put_slice(&k->f->log, fake_env_peek(k->f, path));
}

// Names, sizes and contents of the log's files.
static struct buf take_files(struct pkit *k)
{
    buf_clear(&k->f->log);
    crashdisk_each(k->f->disk, PKIT_LOG, append_file, k);
    struct buf b = k->f->log;
    k->f->log = (struct buf){0};
    return b;
}

// Kafka trusts every file behind the mark of a clean stop, so all of them must be on the disk.
static void test_power_fails_after_a_clean_stop(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct pkit k;
        pkit_init(&k, seed);
        pkit_must_open(&k);
        for (int i = 0; i < 25; i++) {
            struct pkit_batch b = {.tag = "x", .n = 1, .ms = i, .producer = 4, .sequence = i};
            assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
        }
        assert_int_equal(pkit_close(&k, true), ERR_OK);
        for (int i = 0; i < 2; i++) { // the second time nothing is written
            struct buf before = take_files(&k);
            fake_env_reboot(k.f, true);
            struct buf after = take_files(&k);
            assert_int_equal(after.n, before.n);
            pkit_must_open(&k);
            assert_true(plog_dir_was_clean(k.dir));
            assert_int_equal(plog_state(k.log).recovery_point, 25);
            assert_int_equal(pkit_close(&k, true), ERR_OK);
            buf_fini(&before);
            buf_fini(&after);
        }
        pkit_fini(&k);
    }
}

// Its files are not synced. What is left of them must not stop the next start, nor what it appends.
static void test_power_fails_after_an_empty_log_was_closed(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 60; seed++) {
        struct pkit k;
        pkit_init(&k, seed);
        pkit_must_open(&k);
        assert_int_equal(pkit_close(&k, true), ERR_OK);
        fake_env_reboot(k.f, true);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, 0);
        struct pkit_batch b = {.tag = "x", .n = 1, .ms = 1};
        assert_int_equal(pkit_append(&k, &b).error, KERR_NONE);
        assert_int_equal(pkit_close(&k, true), ERR_OK);
        fake_env_reboot(k.f, true);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, 1);
        assert_int_equal(pkit_close(&k, true), ERR_OK);
        pkit_fini(&k);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_an_abort_whose_index_finds_no_space),
        cmocka_unit_test(test_a_follower_begins_inside_a_batch),
        cmocka_unit_test(test_append_and_read),
        cmocka_unit_test(test_segments_and_their_files),
        cmocka_unit_test(test_a_missing_index),
        cmocka_unit_test(test_repeated_batches),
        cmocka_unit_test(test_what_is_refused),
        cmocka_unit_test(test_the_brokers_time),
        cmocka_unit_test(test_a_codec_of_the_topic),
        cmocka_unit_test(test_offsets_by_time),
        cmocka_unit_test(test_truncation),
        cmocka_unit_test(test_a_cut_at_the_start_leaves_no_epoch),
        cmocka_unit_test(test_deleted_records_and_retention),
        cmocka_unit_test(test_leader_epochs),
        cmocka_unit_test(test_a_follower_copies),
        cmocka_unit_test(test_a_full_disk),
        cmocka_unit_test(test_a_full_disk_frees_its_only_segment),
        cmocka_unit_test(test_a_reset_waits_for_space),
        cmocka_unit_test(test_a_rebuilt_list_of_aborted_transactions_is_synced),
        cmocka_unit_test(test_retention_on_a_full_disk),
        cmocka_unit_test(test_whose_directory_it_is),
        cmocka_unit_test(test_a_topic_made_again),
        cmocka_unit_test(test_a_former_topic_is_set_aside),
        cmocka_unit_test(test_a_name_used_again),
        cmocka_unit_test(test_folders_at_a_start),
        cmocka_unit_test(test_a_deletion_cut_short),
        cmocka_unit_test(test_power_fails_after_a_clean_stop),
        cmocka_unit_test(test_power_fails_after_an_empty_log_was_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
