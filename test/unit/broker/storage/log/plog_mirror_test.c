// SPDX-License-Identifier: Apache-2.0
//
// The log of a mirror's leader.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/log/filler.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/mirror.h"
#include "broker/storage/log/remove.h"
#include "broker/wire/batch.h"
#include "test/support/plog_kit.h"

enum { SOURCE_EPOCH = 40, EPOCH = 2, STAMP_MS = 5000, PRODUCER = 7 };

static int16_t append(struct pkit *k, struct buf *b)
{
    struct plog_validator *v = plog_validator_new();
    struct plog_appended r;
    plog_append_mirrored(k->log, v, b->p, b->n, EPOCH, k->now, &r);
    plog_validator_free(&v);
    buf_fini(b);
    return r.error;
}

static struct buf batch_at(const struct pkit *k, int64_t offset, struct pkit_batch what)
{
    struct buf b = {0};
    what.tag = "a";
    what.n = 2;
    what.ms = k->now.ms;
    pkit_make(&b, &what);
    kbatch_assign_offset(b.p, offset, SOURCE_EPOCH);
    return b;
}

static void copy(struct pkit *k, int64_t offset, struct pkit_batch what)
{
    struct buf b = batch_at(k, offset, what);
    assert_int_equal(append(k, &b), KERR_NONE);
}

static void begin(struct pkit *k)
{
    pkit_init(k, 1);
    k->conf.segment_bytes = 200;
    k->leader_epoch = EPOCH;
    pkit_must_open(k);
}

static void assert_ends(struct pkit *k, int64_t copied_end, int64_t end)
{
    struct plog_appended r;
    plog_end_mirror(k->log, STAMP_MS, EPOCH, &r);
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(r.base_offset, copied_end);
    assert_int_equal(r.last_offset, end - 1);
    assert_int_equal(plog_state(k->log).open_txn, -1);
}
static void reverse(struct pkit *k, int64_t offset, int32_t epoch)
{
    struct kremoval r = plog_removal(k->log, KREMOVAL_REVERSED, offset);
    assert_int_equal(plog_remove(k->log, &r), ERR_OK);
    plog_begin_epoch(k->log, epoch);
}

static void test_gaps_are_no_damage_and_the_epoch_is_the_own(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    for (int64_t offset = 10; offset < 100; offset += 10) {
        copy(&k, offset, (struct pkit_batch){.producer = -1});
    }
    for (int clean = 0; clean < 2; clean++) {
        pkit_reopen(&k, clean);
        assert_int_equal(plog_state(k.log).end, 92);
        assert_int_equal(plog_state(k.log).damaged, -1);
        assert_int_equal(plog_state(k.log).leader_epoch, EPOCH);
    }
    assert_ends(&k, 92, 92); // it knows no producer
    pkit_fini(&k);
}

static void test_the_end_aborts_forgets_and_can_be_repeated(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    copy(&k, 0, (struct pkit_batch){.producer = PRODUCER + 1});
    copy(&k, 2,
         (struct pkit_batch){.producer = PRODUCER, .epoch = 3, .attributes = KBATCH_TRANSACTIONAL});
    copy(&k, 4, (struct pkit_batch){.producer = PRODUCER + 2, .attributes = KBATCH_TRANSACTIONAL});
    assert_ends(&k, 6, 9);
    pkit_reopen(&k, false);
    assert_ends(&k, 6, 9);
    struct plog_appended r = pkit_append(
        &k, &(struct pkit_batch){.tag = "b", .n = 2, .ms = k.now.ms, .producer = PRODUCER});
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(r.base_offset, 9);
    pkit_fini(&k);
}

// Some clients show control batches as records, so a topic without transactions must have none.
static void test_without_transactions_the_end_takes_no_offset(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    struct pkit_batch own = {.tag = "b", .n = 2, .ms = k.now.ms, .producer = PRODUCER + 1};
    assert_int_equal(pkit_append(&k, &own).error, KERR_NONE); // before a reversal
    copy(&k, 2, (struct pkit_batch){.producer = PRODUCER});
    assert_ends(&k, 4, 4);
    pkit_reopen(&k, false);
    own.producer = PRODUCER;
    struct plog_appended r = pkit_append(&k, &own);
    assert_int_equal(r.error, KERR_NONE);
    assert_int_equal(r.base_offset, 4);
    pkit_fini(&k);
}

static void test_it_takes_the_batches_before_a_wrong_one(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    for (int64_t wrong = 0; wrong < 3; wrong++) {
        int64_t end = 2 * wrong + 2;
        struct buf b = batch_at(&k, end - 2, (struct pkit_batch){.producer = PRODUCER});
        struct buf next = batch_at(&k, end, (struct pkit_batch){.producer = PRODUCER});
        struct kbatch header;
        assert_int_equal(kbatch_peek(buf_slice(&next), &header), ERR_OK);
        header.count -= wrong == 0;
        header.attributes |= wrong == 1 ? KBATCH_LZ4 : 0;
        kbatch_encode(&b, &header, header.records);
        b.p[b.n - 2] ^= wrong == 2; // a new checksum must not hide this
        assert_int_equal(append(&k, &b), wrong == 2 ? KERR_CORRUPT_MESSAGE : KERR_INVALID_RECORD);
        assert_int_equal(plog_state(k.log).end, end);
        buf_fini(&next);
    }
    pkit_fini(&k);
}

// A new leader may have only the first batches of the end.
static void test_a_part_of_the_end_is_completed(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    copy(&k, 0, (struct pkit_batch){.producer = PRODUCER, .attributes = KBATCH_TRANSACTIONAL});
    copy(&k, 2, (struct pkit_batch){.producer = PRODUCER + 1, .attributes = KBATCH_TRANSACTIONAL});
    assert_ends(&k, 4, 7);
    for (int64_t cut = 6; cut >= 4; cut--) {
        assert_int_equal(plog_truncate(k.log, cut), ERR_OK);
        assert_ends(&k, 4, 7);
    }
    pkit_fini(&k);
}

static void test_an_epoch_begins_without_a_gap(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    struct buf b = batch_at(&k, 0, (struct pkit_batch){.producer = -1});
    struct plog_appended r;
    kbatch_assign_offset(b.p, 0, EPOCH - 1);
    plog_append_as_follower(k.log, buf_slice(&b), k.now, &r);
    buf_fini(&b);
    copy(&k, 10, (struct pkit_batch){.producer = -1}); // only the batches tell of its epoch
    assert_int_equal(plog_epoch_end(k.log, EPOCH - 1).end_offset, 2);
    assert_int_equal(plog_state(k.log).end, 12);
    pkit_fini(&k);
}

static void test_the_epoch_begins_again_at_a_cut(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    copy(&k, 0, (struct pkit_batch){.producer = -1});
    copy(&k, 2, (struct pkit_batch){.producer = -1});
    plog_begin_epoch(k.log, EPOCH + 1);
    reverse(&k, 2, EPOCH + 1);
    assert_int_equal(plog_epoch_end(k.log, EPOCH).end_offset, 2);
    assert_int_equal(plog_state(k.log).leader_epoch, EPOCH + 1);
    pkit_fini(&k);
}

static void test_an_epoch_without_records_outlasts_a_deletion(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    for (int64_t offset = 0; offset < 8; offset += 2) {
        copy(&k, offset, (struct pkit_batch){.producer = -1});
    }
    plog_set_high_watermark(k.log, 8);
    plog_begin_epoch(k.log, EPOCH + 2);
    assert_int_equal(plog_delete_records(k.log, 6), KERR_NONE);
    assert_int_equal(plog_epoch_end(k.log, EPOCH + 1).end_offset, 8);
    int64_t segments = plog_state(k.log).segments;
    assert_int_equal(plog_apply_retention(k.log, k.now), ERR_OK);
    assert_true(plog_state(k.log).segments < segments);
    assert_int_equal(plog_epoch_end(k.log, EPOCH + 1).end_offset, 8);
    pkit_fini(&k);
}

// The checkpoint must make the cut records no loss, and the new ones not committed.
static void test_a_crash_does_not_bring_back_the_watermark_of_cut_records(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    for (int64_t offset = 0; offset < 8; offset += 2) {
        copy(&k, offset, (struct pkit_batch){.producer = -1});
    }
    plog_set_high_watermark(k.log, 8);
    pkit_reopen(&k, true);
    assert_int_equal(plog_state(k.log).high_watermark, 8);
    reverse(&k, 2, EPOCH);
    copy(&k, 2, (struct pkit_batch){.producer = -1});
    pkit_reboot(&k, false);
    pkit_must_open(&k);
    assert_false(plog_is_incomplete(k.log, true));
    assert_int_equal(plog_state(k.log).end, 4);
    assert_int_equal(plog_state(k.log).high_watermark, 2);
    pkit_fini(&k);
}

static void assert_start_outlasts_a_crash(struct pkit *k, int64_t start)
{
    assert_int_equal(plog_state(k->log).open_txn, -1);
    pkit_reboot(k, false);
    pkit_must_open(k);
    assert_int_equal(plog_state(k->log).start, start);
}

static void test_a_leader_forgets_only_a_transaction_that_is_deleted(void **state)
{
    (void)state;
    struct pkit k;
    begin(&k);
    copy(&k, 0, (struct pkit_batch){.producer = PRODUCER, .attributes = KBATCH_TRANSACTIONAL});
    copy(&k, 2, (struct pkit_batch){.producer = -1});
    plog_set_high_watermark(k.log, 4);
    for (int64_t start = 0; start <= 2; start++) {
        struct buf b = {0};
        plog_put_filler(&b, 9, true);
        assert_int_equal(plog_delete_records(k.log, start), KERR_NONE);
        assert_int_equal(append(&k, &b), start < 2 ? KERR_CONCURRENT_TRANSACTIONS : KERR_NONE);
        assert_int_equal(plog_state(k.log).end, start < 2 ? 4 : 10);
    }
    assert_start_outlasts_a_crash(&k, 2);
    pkit_fini(&k);
}

// The second transaction ends in the same response, so its records stay.
static void follow(struct plog_origin from, int16_t error, int64_t start)
{
    struct pkit k;
    struct plog_appended r;
    struct buf b = {0};
    struct kbatch_builder m;
    const uint8_t commit[4] = {0, 0, 0, 1}, value[6] = {0};
    begin(&k);
    copy(&k, 0, (struct pkit_batch){.producer = PRODUCER, .attributes = KBATCH_TRANSACTIONAL});
    copy(&k, 2, (struct pkit_batch){.producer = PRODUCER + 1, .attributes = KBATCH_TRANSACTIONAL});
    kbatch_begin(&m, &b, KBATCH_CONTROL | KBATCH_TRANSACTIONAL, k.now.ms);
    kbatch_set_producer(&m, PRODUCER + 1, 0, -1);
    kbatch_put(&m, slice_of(commit, sizeof(commit)), slice_of(value, sizeof(value)), k.now.ms);
    kbatch_end(&m);
    kbatch_assign_offset(b.p, 4, EPOCH);
    size_t at = b.n;
    plog_put_filler(&b, 9, true);
    kbatch_assign_offset(b.p + at, 9, EPOCH);
    plog_append_copied(k.log, buf_slice(&b), from, k.now, &r);
    assert_int_equal(r.error, error);
    assert_int_equal(plog_state(k.log).end, error ? 5 : 10);
    assert_int_equal(plog_state(k.log).start, start);
    if (!error) {
        assert_start_outlasts_a_crash(&k, start);
    }
    buf_fini(&b);
    pkit_fini(&k);
}

static void test_a_follower_deletes_the_transaction_that_it_forgets(void **state)
{
    (void)state;
    follow((struct plog_origin){.start = 2}, KERR_NONE, 2);
    follow((struct plog_origin){.start = 9}, KERR_NONE, 2);
}

static void test_a_follower_deletes_no_more_than_its_leader(void **state)
{
    (void)state;
    follow((struct plog_origin){.start = 1}, KERR_CONCURRENT_TRANSACTIONS, 0);
    follow((struct plog_origin){.start = 1, .may_forget = true}, KERR_NONE, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_gaps_are_no_damage_and_the_epoch_is_the_own),
        cmocka_unit_test(test_the_end_aborts_forgets_and_can_be_repeated),
        cmocka_unit_test(test_without_transactions_the_end_takes_no_offset),
        cmocka_unit_test(test_it_takes_the_batches_before_a_wrong_one),
        cmocka_unit_test(test_a_part_of_the_end_is_completed),
        cmocka_unit_test(test_an_epoch_begins_without_a_gap),
        cmocka_unit_test(test_an_epoch_without_records_outlasts_a_deletion),
        cmocka_unit_test(test_the_epoch_begins_again_at_a_cut),
        cmocka_unit_test(test_a_crash_does_not_bring_back_the_watermark_of_cut_records),
        cmocka_unit_test(test_a_leader_forgets_only_a_transaction_that_is_deleted),
        cmocka_unit_test(test_a_follower_deletes_the_transaction_that_it_forgets),
        cmocka_unit_test(test_a_follower_deletes_no_more_than_its_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
