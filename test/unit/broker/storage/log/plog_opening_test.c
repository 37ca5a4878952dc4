// SPDX-License-Identifier: Apache-2.0
//
// An opening keeps the batches around rot, and a crash inside of it changes nothing of its verdict.
// Rot misleads no search by time.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/salvage.h"
#include "test/support/plog_plant.h"

enum { BATCH = 70, EPOCH_AT = 12, END = 9 }; // a batch has one record like "1:a=x"

// Three segments of three batches. The first `synced` batches are below the recovery point.
static void setup(struct pkit *k, uint64_t seed, bool is_clean, int synced)
{
    pkit_init(k, seed);
    pplant_segment(k, 0, ".log", "0:a=x 1:b=x 2:c=x");
    pplant_segment(k, 3, ".log", "3:d=x 4:e=x 5:f=x");
    pplant_segment(k, 6, ".log", "6:g=x 7:h=x 8:i=x");
    pkit_must_open(k);
    plog_set_high_watermark(k->log, synced);
    assert_int_equal(pkit_close(k, true), ERR_OK);
    fake_env_reboot(k->f, false);
    if (!is_clean) {
        char text[32];
        snprintf(text, sizeof(text), "0\n1\nt 0 %d\n", synced);
        crashdisk_lose(k->f->disk, PKIT_DIR "/.kafka_cleanshutdown");
        crashdisk_place(k->f->disk, PKIT_DIR "/recovery-point-offset-checkpoint", slice_str(text));
    }
}

static void flip(struct pkit *k, int offset, size_t byte, int bit)
{
    const char *path = pplant_path(offset - offset % 3, ".log");
    size_t at = (size_t)(offset % 3) * BATCH + byte;
    crashdisk_poke(k->f->disk, path, at, fake_env_peek(k->f, path).p[at] ^ (uint8_t)(1 << bit), 1);
}

// As a power cut leaves it.
static void lose(struct pkit *k, int offset)
{
    crashdisk_poke(k->f->disk, pplant_path(offset - offset % 3, ".log"),
                   (size_t)(offset % 3) * BATCH, 0, BATCH);
}

static void cut(struct pkit *k, int64_t base, size_t size)
{
    const char *path = pplant_path(base, ".log");
    crashdisk_place(k->f->disk, path, slice_of(fake_env_peek(k->f, path).p, size));
}

static void assert_readable(struct pkit *k, int64_t offset)
{
    struct plog_range r;
    struct kbatch b;
    uint8_t bytes[2 * BATCH];
    size_t got = 0;
    assert_int_equal(plog_find(k->log, offset, INT64_MAX, 1, true, &r), KERR_NONE);
    assert_in_range(r.n, BATCH, sizeof(bytes));
    assert_int_equal(plog_range_read(&r, bytes, &got), ERR_OK);
    assert_int_equal(kbatch_peek(slice_of(bytes, got), &b), ERR_OK);
    assert_int_equal(b.base_offset, offset);
    plog_range_free(&r);
}

// An opening does not compare each checksum, so it may miss the rot. It must never make it worse.
static void check_rot(struct pkit *k, int offset)
{
    assert_int_equal(plog_state(k->log).end, END);
    assert_int_equal(plog_state(k->log).leader_epoch, 0);
    assert_false(plog_is_incomplete(k->log, true));
    assert_int_equal(plog_lost_tail(k->log).end, 0);
    assert_int_equal(plog_state(k->log).bytes, END * BATCH);
    assert_in_range(k->log->holes.n, 0, 1);
    if (k->log->holes.n) {
        assert_int_equal(k->log->holes.v->from, offset);
        assert_int_equal(k->log->holes.v->to, offset + 1);
    }
    for (int i = 0; i < END; i++) {
        if (i != offset) {
            assert_readable(k, i);
        }
    }
}

static void test_any_flipped_bit_in_a_synced_batch_costs_only_that_batch(void **state)
{
    (void)state;
    enum { SUMMED_END = 27 }; // later bytes are like those of the last offset delta
    for (int i = 0; i < 6 * SUMMED_END * 8; i++) {
        int offset = 3 + i % 6, bit = i / 6 % 8;
        size_t byte = (size_t)i / 48;
        struct pkit k;
        setup(&k, 1, (bit + offset) % 2, END);
        flip(&k, offset, byte, bit);
        pkit_must_open(&k);
        check_rot(&k, offset);
        assert_true(byte >= EPOCH_AT || k.log->holes.n);
        pkit_reopen(&k, bit & 2);
        check_rot(&k, offset);
        pkit_fini(&k);
    }
}

// Otherwise replicas that crash together would each lose what follows their own damage.
static void test_a_flipped_bit_before_an_unsynced_batch_is_no_power_cut(void **state)
{
    (void)state;
    for (size_t i = 0; i < 4 * BATCH * 2; i++) {
        int offset = (const int[]){3, 4, 6, 7}[i % 4];
        struct pkit k;
        setup(&k, 1, false, 2);
        flip(&k, offset, i / 8, i / 4 % 2 ? 6 : 0);
        pkit_must_open(&k);
        check_rot(&k, offset);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        check_rot(&k, offset);
        pkit_fini(&k);
    }
}

// The batch with offset 1 begins an epoch, and has three sectors. Its value holds two batches.
static void setup_unsynced(struct pkit *k, struct buf *file)
{
    struct buf value = {0};
    pkit_init(k, 1);
    pplant_records(file, KBATCH_MAGIC, KBATCH_PLAIN, "0:a=x");
    pplant_records(&value, KBATCH_MAGIC, KBATCH_PLAIN, "2:b=y");
    pplant_records(&value, KBATCH_MAGIC, KBATCH_PLAIN, "3:c=y");
    kbatch_assign_offset(value.p, 2, 5);
    memset(buf_reserve(&value, 1000), 'v', 1000);
    kbatch_encode(file, &(struct kbatch){.base_offset = 1, .leader_epoch = 5, .producer_id = -1},
                  buf_slice(&value));
    pplant_records(file, KBATCH_MAGIC, KBATCH_PLAIN, "2:d=x");
    kbatch_assign_offset(file->p + file->n - BATCH, 2, 5);
    buf_fini(&value);
}

static void test_only_zeros_or_a_cut_end_the_unsynced_batches(void **state)
{
    (void)state;
    const struct {
        size_t at, n, cut;
        uint8_t byte;
        int end, epoch;
    } cases[] = {{600, 300, 0, 0, 3, 5},   {512, 512, 0, 'g', 3, 5}, {512, 512, 0, 0, 1, 0},
                 {BATCH, 442, 0, 0, 1, 0}, {1024, 247, 0, 0, 1, 0},  {0, 0, 200, 0, 1, 0}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct pkit k;
        struct buf file = {0};
        setup_unsynced(&k, &file);
        memset(file.p + cases[i].at, cases[i].byte, cases[i].n);
        pplant_file(&k, 0, ".log", slice_of(file.p, file.n - cases[i].cut));
        for (int opening = 0; opening < 2; opening++) {
            pkit_must_open(&k);
            assert_int_equal(plog_state(k.log).end, cases[i].end);
            assert_int_equal(plog_epochs_at(&k.log->epochs, cases[i].end / 2), cases[i].epoch);
            pkit_reboot(&k, false);
        }
        buf_fini(&file);
        pkit_fini(&k);
    }
}

// A log that seems longer than it is would win an election.
static void test_a_wrong_offset_in_the_last_batch_makes_no_log_longer(void **state)
{
    (void)state;
    for (int is_clean = 0; is_clean < 2; is_clean++) {
        struct pkit k;
        setup(&k, 1, is_clean, is_clean ? END : 2);
        crashdisk_place(k.f->disk, PKIT_DIR "/replication-offset-checkpoint",
                        SLICE_LIT("0\n1\nt 0 9\n"));
        if (is_clean) {
            crashdisk_lose(k.f->disk, pplant_path(6, "."));
        }
        flip(&k, is_clean ? 5 : 8, 6, 4);
        pkit_must_open(&k);
        assert_in_range(plog_state(k.log).end, 5, END);
        pkit_fini(&k);
    }
}

static void test_the_zeros_of_a_base_offset_are_no_lost_sector(void **state)
{
    (void)state;
    enum { AT = 509 };
    struct pkit k;
    struct buf file = {0};
    uint8_t value[AT - KBATCH_HEADER];
    memset(value, 'v', sizeof(value));
    pkit_init(&k, 1);
    kbatch_encode(&file, &(struct kbatch){.producer_id = -1}, slice_of(value, sizeof(value)));
    pplant_records(&file, KBATCH_MAGIC, KBATCH_PLAIN, "1:a=x");
    pplant_records(&file, KBATCH_MAGIC, KBATCH_PLAIN, "2:b=x");
    file.p[AT + KBATCH_HEADER] ^= 1;
    pplant_file(&k, 0, ".log", buf_slice(&file));
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).end, 3);
    buf_fini(&file);
    pkit_fini(&k);
}

static void test_a_log_with_rot_goes_on(void **state)
{
    (void)state;
    for (int offset = 6; offset < END; offset++) {
        struct pkit k;
        setup(&k, 1, true, END);
        flip(&k, offset, 16, 6);
        pkit_must_open(&k);
        for (int64_t next = END; next < END + 3; next++) {
            assert_int_equal(pkit_put(&k, "x", 1), next);
            pkit_reopen(&k, false);
            assert_int_equal(plog_state(k.log).damaged, offset);
            assert_readable(&k, next);
        }
        assert_int_equal(plog_truncate(k.log, END + 1), ERR_OK);
        assert_int_equal(plog_state(k.log).end, END + 1);
        assert_int_equal(plog_state(k.log).damaged, offset);
        assert_readable(&k, END);
        pkit_fini(&k);
    }
}

static void test_a_power_cut_after_rot_ends_the_log(void **state)
{
    (void)state;
    struct pkit k;
    setup(&k, 1, false, 7);
    flip(&k, 6, 16, 6);
    flip(&k, 8, 30, 0);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).damaged, 6);
    assert_int_equal(plog_state(k.log).end, 8);
    assert_int_equal(pplant_size(&k, 6, ".log.aside"), BATCH);
    assert_readable(&k, 7);
    pkit_fini(&k);
}

// The repair of an earlier segment lowers the recovery point for a moment.
static void test_a_known_hole_is_no_power_cut(void **state)
{
    (void)state;
    for (int offset = 3; offset < END; offset++) {
        struct pkit k;
        setup(&k, 1, true, END);
        if (offset == END - 1) {
            cut(&k, 3, BATCH);
        } else {
            flip(&k, offset, 16, 6);
        }
        pkit_must_open(&k);
        int64_t damaged = plog_state(k.log).damaged;
        assert_int_equal(plog_lower_recovery(k.dir, k.log->entry, 0), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, END);
        assert_int_equal(plog_state(k.log).damaged, damaged);
        pkit_fini(&k);
    }
}

// A repair rolls the log, so its lost end may be fetched again into an empty segment.
static void test_a_refetch_from_an_empty_segment_keeps_what_it_fetches(void **state)
{
    (void)state;
    struct pkit k;
    setup(&k, 1, true, END);
    pkit_must_open(&k);
    assert_int_equal(plog_roll(k.log), ERR_OK);
    assert_int_equal(plog_salvage_damaged(k.log, END, END), ERR_OK);
    assert_int_equal(plog_salvage_damaged(k.log, END, END), ERR_EXISTS);
    assert_int_equal(pkit_put(&k, "x", 1), END);
    assert_int_equal(plog_salvage_drop(k.log, END), ERR_OK);
    pkit_reopen(&k, true);
    assert_int_equal(plog_state(k.log).end, END + 1);
    assert_readable(&k, END);
    pkit_fini(&k);
}

// ---- times

static int16_t find_time(struct pkit *k, int offset)
{
    struct plog_timestamp_offset spot;
    int16_t error = plog_find_time(k->log, PPLANT_MS + offset, END, &spot);
    assert_int_equal(spot.offset, error ? -1 : offset);
    return error;
}

// The rot comes before the opening, or after it.
static void test_a_search_by_time_skips_no_damaged_batch(void **state)
{
    (void)state;
    for (int i = 0; i < 6 * BATCH * 2; i++) {
        int offset = 3 + i % 6, is_open = i / 6 % 2;
        size_t byte = (size_t)i / 12;
        struct pkit k;
        setup(&k, 1, true, END);
        if (is_open) {
            pkit_must_open(&k);
        }
        flip(&k, offset, byte, 1);
        if (!is_open) {
            pkit_must_open(&k);
        }
        for (int wanted = END - 1; wanted >= 0; wanted--) {
            assert_true(!find_time(&k, wanted) || plog_state(k.log).damaged >= 0);
        }
        assert_int_equal(find_time(&k, 2), KERR_NONE);
        pkit_fini(&k);
    }
}

static void test_a_search_by_time_meets_a_lost_segment(void **state)
{
    (void)state;
    struct pkit k;
    setup(&k, 1, true, END);
    pkit_must_open(&k);
    assert_int_equal(find_time(&k, 8), KERR_NONE);
    crashdisk_lose(k.f->disk, pplant_path(3, ".log"));
    for (int i = 0; i < 2; i++) {
        assert_int_equal(find_time(&k, 4), KERR_KAFKA_STORAGE_ERROR);
        assert_int_equal(plog_state(k.log).damaged, 3);
        assert_int_equal(find_time(&k, 7), KERR_NONE);
        pkit_reopen(&k, true);
    }
    pkit_fini(&k);
}

static void test_a_search_by_time_checks_its_index_entry(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.index_interval_bytes = 0;
    pplant_segment(&k, 0, ".log", "0:a=x 1:b=x 2:c=x 3:d=x");
    pplant_segment(&k, 4, ".log", "4:e=x");
    pkit_must_open(&k);
    crashdisk_poke(k.f->disk, pplant_path(0, ".timeindex"), 12 + 7, 0, 1); // of offset 2
    assert_int_equal(find_time(&k, 1), KERR_NONE);
    pkit_fini(&k);
}

static void test_rot_makes_no_segment_older(void **state)
{
    (void)state;
    for (size_t byte = 0; byte < BATCH; byte++) {
        struct pkit k;
        setup(&k, 1, true, END);
        pkit_must_open(&k);
        flip(&k, 4 + byte % 2, byte, 2);
        k.conf.retention_ms = k.now.ms - (PPLANT_MS + 5);
        plog_configure(k.log, &k.conf);
        assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
        assert_int_equal(plog_state(k.log).start, 3);
        pkit_fini(&k);
    }
}

// ---- crashes inside of an opening

enum fault {
    LOST_END,
    BAD_END,
    GAP,
    LOST_START,
    LOST_ALL,
    ROT,
    UNSYNCED_ROT,
    OLD_ROT,
    ORPHAN,
    OLD_FOLDER,
    FAULTS
};

static void setup_fault(struct pkit *k, uint64_t seed, enum fault fault)
{
    bool is_synced = fault != BAD_END && fault != GAP && fault != UNSYNCED_ROT;
    setup(k, seed, fault == LOST_END, is_synced ? END : 4);
    k->conf.may_lose_unsynced = true;
    crashdisk_lose(k->f->disk, PKIT_DIR "/replication-offset-checkpoint"); // it would be evidence
    if (fault == LOST_END) {
        cut(k, 6, BATCH + 30);
    } else if (fault == BAD_END) {
        lose(k, 7);
    } else if (fault == ROT || fault == UNSYNCED_ROT) {
        flip(k, 7, 16, 6);
    } else if (fault == OLD_ROT) { // with a new index, the end of the segment looks sound
        flip(k, 0, 16, 6);
    } else if (fault == ORPHAN) {
        k->conf.cleanup_compact = true;
        crashdisk_lose(k->f->disk, pplant_path(3, ".log"));
    } else if (fault == GAP) {
        cut(k, 3, BATCH + 30);
    } else if (fault == OLD_FOLDER) {
        crashdisk_lose(k->f->disk, pplant_path(6, "."));
        crashdisk_place(k->f->disk, PKIT_DIR "/log-start-offset-checkpoint",
                        SLICE_LIT("0\n1\nt 0 7\n"));
    } else {
        crashdisk_lose(k->f->disk, fault == LOST_START ? pplant_path(0, ".") : PKIT_LOG "/0");
    }
}

static void fmt_verdict(struct pkit *k, char text[128])
{
    bool is_incomplete = plog_is_incomplete(k->log, true);
    struct plog_state s = plog_state(k->log);
    snprintf(text, 128, "%d-%d damaged:%d reached:%d incomplete:%d", (int)s.start, (int)s.end,
             (int)plog_next_damage(k->log, 0), (int)plog_lost_tail(k->log).end, is_incomplete);
}

static void test_a_crash_at_any_point_of_an_opening_leaves_its_verdict(void **state)
{
    (void)state;
    static const char *const verdicts[FAULTS] = {
        [LOST_END] = "0-7 damaged:-1 reached:9 incomplete:1",
        [BAD_END] = "0-7 damaged:-1 reached:8 incomplete:0",
        [GAP] = "0-4 damaged:-1 reached:9 incomplete:0",
        [LOST_START] = "0-9 damaged:0 reached:0 incomplete:0",
        [LOST_ALL] = "0-0 damaged:-1 reached:9 incomplete:1",
        [ROT] = "0-9 damaged:7 reached:0 incomplete:0",
        [UNSYNCED_ROT] = "0-9 damaged:7 reached:0 incomplete:0",
        [OLD_ROT] = "0-9 damaged:0 reached:0 incomplete:0",
        [ORPHAN] = "0-9 damaged:3 reached:0 incomplete:0",
        [OLD_FOLDER] = "7-7 damaged:-1 reached:9 incomplete:1"};
    for (int i = 0; i < 3 * FAULTS; i++) {
        enum err e = ERR_CRASHED;
        for (uint64_t calls = 1; e; calls++) {
            struct pkit k;
            char text[128];
            setup_fault(&k, calls + 1000 * (uint64_t)i, (enum fault)(i / 3));
            crashdisk_crash_after(k.f->disk, calls);
            e = pkit_open(&k);
            crashdisk_crash_after(k.f->disk, 0);
            pkit_reboot(&k, i % 3);
            pkit_must_open(&k);
            fmt_verdict(&k, text);
            assert_string_equal(text, verdicts[i / 3]);
            pkit_fini(&k);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_any_flipped_bit_in_a_synced_batch_costs_only_that_batch),
        cmocka_unit_test(test_a_flipped_bit_before_an_unsynced_batch_is_no_power_cut),
        cmocka_unit_test(test_only_zeros_or_a_cut_end_the_unsynced_batches),
        cmocka_unit_test(test_a_wrong_offset_in_the_last_batch_makes_no_log_longer),
        cmocka_unit_test(test_the_zeros_of_a_base_offset_are_no_lost_sector),
        cmocka_unit_test(test_a_log_with_rot_goes_on),
        cmocka_unit_test(test_a_power_cut_after_rot_ends_the_log),
        cmocka_unit_test(test_a_known_hole_is_no_power_cut),
        cmocka_unit_test(test_a_refetch_from_an_empty_segment_keeps_what_it_fetches),
        cmocka_unit_test(test_a_search_by_time_skips_no_damaged_batch),
        cmocka_unit_test(test_a_search_by_time_meets_a_lost_segment),
        cmocka_unit_test(test_a_search_by_time_checks_its_index_entry),
        cmocka_unit_test(test_rot_makes_no_segment_older),
        cmocka_unit_test(test_a_crash_at_any_point_of_an_opening_leaves_its_verdict)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
