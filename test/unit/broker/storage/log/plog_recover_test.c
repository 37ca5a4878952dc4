// SPDX-License-Identifier: Apache-2.0
//
// What a start makes of a folder that Kafka has left, that was moved, or that is damaged.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "broker/storage/folders/duplicates.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/remove.h"
#include "test/support/plog_plant.h"

enum { BATCH = 70 }; // bytes of a batch with one record like "1:a=x"

static void plant_checkpoint(struct pkit *k, const char *kind, int offset)
{
    char path[128], text[64];
    snprintf(path, sizeof(path), PKIT_DIR "/%s-checkpoint", kind);
    snprintf(text, sizeof(text), "0\n1\nt 0 %d\n", offset);
    fake_env_plant(k->f, path, slice_str(text));
}

// recovery -1: no checkpoint file names the log.
static void plant_stop(struct pkit *k, bool clean, int recovery)
{
    if (clean) {
        fake_env_plant(k->f, PKIT_DIR "/.kafka_cleanshutdown", SLICE_LIT(""));
    }
    if (recovery >= 0) {
        plant_checkpoint(k, "recovery-point-offset", recovery);
    }
}

static void stop(struct pkit *k)
{
    assert_int_equal(pkit_close(k, true), ERR_OK);
    fake_env_reboot(k->f, false);
}

// Three segments with all their files, after a clean stop.
static void setup_stopped(struct pkit *k)
{
    pkit_init(k, 1);
    k->conf.index_interval_bytes = 0;
    pplant_segment(k, 0, ".log", "0:a=x 1:b=x 2:c=x");
    pplant_segment(k, 3, ".log", "3:d=x 4:e=x 5:f=x");
    pplant_segment(k, 6, ".log", "6:g=x 7:h=x 8:i=x");
    pkit_must_open(k);
    assert_int_equal(plog_state(k->log).damaged, -1);
    stop(k);
    assert_int_equal(pplant_size(k, 3, ".log"), 3 * BATCH);
}

static void resize(struct pkit *k, int64_t base, const char *suffix, size_t n)
{
    struct buf b = {0};
    buf_put_slice(&b, fake_env_peek(k->f, pplant_path(base, suffix)));
    while (b.n < n) {
        buf_put_u8(&b, 0);
    }
    crashdisk_lose(k->f->disk, pplant_path(base, suffix));
    pplant_file(k, base, suffix, slice_of(b.p, n));
    buf_fini(&b);
}

// ---- gaps

static void test_gaps_survive_whatever_the_checkpoints_say(void **state)
{
    (void)state;
    for (int i = 0; i < 8; i++) {
        bool compacted = i & 1, clean = i & 2, named = i & 4;
        if (named && !clean && !compacted) {
            continue; // that is a power cut
        }
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.cleanup_compact = compacted;
        pplant_segment(&k, 0, ".log", "7:a=x");
        pplant_segment(&k, 100, ".log", "");
        pplant_segment(&k, 200, ".log", "200:b=x");
        plant_stop(&k, clean, named ? 0 : -1);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).damaged, compacted && (clean || !named) ? -1 : 8);
        k.conf.segment_bytes = 100;
        plog_configure(k.log, &k.conf);
        struct pkit_batch b = {.tag = "x", .n = 1, .producer = -1, .key = "c"};
        assert_int_equal(pkit_append(&k, &b).base_offset, 201);
        assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
        pkit_reopen(&k, false); // nor does the next crash take them
        pplant_assert_records(&k, 201, "7:a=x 200:b=x");
        pkit_fini(&k);
    }
}

// After a crash, nothing tells a raised base offset in the last batch from a gap of compaction.
static void test_a_follower_fetches_the_gap_before_uncommitted_records_again(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.cleanup_compact = true;
    pplant_segment(&k, 0, ".log", "0:a=x 65:b=x");
    plant_stop(&k, false, 0);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).end, 66);
    struct kremoval r = plog_removal(k.log, KREMOVAL_DIVERGED, 2);
    assert_int_equal(plog_remove(k.log, &r), ERR_OK);
    assert_int_equal(plog_state(k.log).end, 1);
    pkit_fini(&k);
}

static void test_gaps_of_a_formerly_compacted_topic_are_no_damage(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pplant_segment(&k, 0, ".log", "7:a=x");
    pplant_segment(&k, 100, ".log", "100:b=x");
    plant_stop(&k, false, 0);
    plant_checkpoint(&k, "cleaner-offset", 100);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).damaged, -1);
    pplant_assert_records(&k, INT64_MAX, "7:a=x 100:b=x");
    pkit_fini(&k);
}

static void test_a_compaction_of_removed_records_explains_no_later_gap(void **state)
{
    (void)state;
    enum { TRUNCATED, RESET, LOST };
    for (int how = TRUNCATED; how <= LOST; how++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.segment_bytes = 100;
        pplant_segment(&k, 0, ".log", "0:a=x");
        if (how != LOST) {
            pplant_segment(&k, 100, ".log", "100:b=x");
        }
        plant_stop(&k, false, 1);
        plant_checkpoint(&k, "cleaner-offset", 100);
        pkit_must_open(&k);
        assert_int_equal((how == RESET ? plog_reset : plog_truncate)(k.log, 1), ERR_OK);
        for (int offset = 1; offset <= 3; offset++) {
            assert_int_equal(pkit_put(&k, "x", 1), offset);
        }
        assert_int_equal(pkit_close(&k, false), ERR_OK);
        fake_env_reboot(k.f, false);
        resize(&k, 2, ".log", 0);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, 2);
        pkit_fini(&k);
    }
}

// The first gap comes from this log's compaction, or from that of its leader. An earlier release
// has cut the log at 50 without a filler, and a power cut has taken the next record.
static void test_a_loss_right_behind_a_gap_is_reported(void **state)
{
    (void)state;
    for (int first_dirty = 0; first_dirty <= 50; first_dirty += 50) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.cleanup_compact = true;
        pplant_segment(&k, 0, ".log", "0:a=x");
        pplant_segment(&k, 51, ".log", "51:c=x");
        crashdisk_place(k.f->disk, PKIT_LOG "/.rolled", SLICE_LIT(""));
        plant_stop(&k, false, 50);
        plant_checkpoint(&k, "cleaner-offset", first_dirty);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).damaged, 1);
        pkit_fini(&k);
    }
}

static void test_a_missing_folder_counts_as_lost_after_its_checkpoints_have_gone(void **state)
{
    (void)state;
    for (int was_synced = 0; was_synced < 2; was_synced++) {
        struct pkit k;
        struct plog_id id = {.topic = SLICE_LIT("t")};
        pkit_init(&k, 1);
        plant_checkpoint(&k, was_synced ? "recovery-point-offset" : "replication-offset", 5);
        for (int start = 0; start < 2; start++) {
            assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
            assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_EXPECTED, k.now, &k.log),
                             ERR_NOTFOUND);
            assert_int_equal(plog_dir_checkpoint(k.dir), ERR_OK);
            assert_true(plog_may_be_lost(&k.dir, 1, &id));
            pkit_reboot(&k, true);
        }
        pkit_fini(&k);
    }
}

static void test_a_folder_without_segments_is_blank_only_if_it_lacks_the_topic_id(void **state)
{
    (void)state;
    for (int has_id = 0; has_id < 2; has_id++) {
        struct pkit k;
        struct plog_id id = {.topic = SLICE_LIT("t")};
        pkit_init(&k, 1);
        fake_env_plant(k.f, PKIT_DIR "/reeve-doubted", SLICE_LIT(""));
        fake_env_plant(k.f, PKIT_DIR "/t-0/reeve-incomplete", SLICE_LIT(""));
        if (has_id) {
            fake_env_plant(k.f, PKIT_DIR "/t-0/partition.metadata",
                           SLICE_LIT("version: 0\ntopic_id: NVELjaZht3rNVzgh3ze8mg"));
        }
        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
        assert_int_equal(plog_open(k.dir, &id, &k.conf, PLOG_OPEN_EXPECTED, k.now, &k.log), ERR_OK);
        assert_int_equal(plog_is_blank(k.log), !has_id);
        pkit_fini(&k);
    }
}

static void test_the_marks_of_a_lost_log_outlast_a_power_cut(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct pkit k;
        struct plog_id id = {.topic = SLICE_LIT("t")};
        pkit_init(&k, seed);
        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &k.dir), ERR_OK);
        assert_int_equal(plog_mark_missing(k.dir, &id, true, true), ERR_OK);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        assert_true(plog_is_blank(k.log));
        assert_true(plog_may_be_lost(&k.dir, 1, &id)); // which plog_finish_marks() would need
        pkit_fini(&k);
    }
}

static void test_a_checkpoint_is_emptied_also_after_a_failed_write(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pplant_segment(&k, 0, ".log", "0:a=x");
    plant_checkpoint(&k, "cleaner-offset", 1);
    pkit_must_open(&k);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk));
    assert_int_equal(plog_lower_first_dirty(k.dir, k.log->entry, -1), ERR_NOSPACE);
    crashdisk_set_capacity(k.f->disk, UINT64_MAX);
    assert_int_equal(plog_lower_first_dirty(k.dir, k.log->entry, -1), ERR_OK);
    assert_true(slice_eq_str(fake_env_peek(k.f, PKIT_DIR "/cleaner-offset-checkpoint"), "0\n0\n"));
    pkit_fini(&k);
}

static void test_segments_behind_a_power_cut_are_kept_aside(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pplant_segment(&k, 0, ".log", "0:a=x");
    pplant_segment(&k, 2, ".log", "2:c=x");
    pplant_file(&k, 2, ".log.aside", SLICE_LIT("earlier"));
    plant_stop(&k, false, 1);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).end, 1);
    assert_int_equal(plog_state(k.log).damaged, -1);
    assert_int_equal(pplant_size(&k, 2, ".log.aside"), strlen("earlier"));
    assert_int_equal(pplant_size(&k, 2, ".log.2.aside"), BATCH);
    assert_true(fake_env_logged(k.f, "2.log.2.aside"));
    pkit_fini(&k);
}

static void test_offsets_may_be_too_far_from_the_base_for_an_index(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.index_interval_bytes = 0;
    pplant_segment(&k, 0, ".log", "1:a=x 2:b=x 5000000000:c=x 5000000001:d=x");
    pplant_segment(&k, 5000000002, ".log", "9000000000:e=x 9000000001:f=x");
    pkit_must_open(&k);
    for (int clean = 0; clean < 2; clean++) {
        pplant_assert_records(&k, INT64_MAX,
                              "1:a=x 2:b=x 5000000000:c=x 5000000001:d=x 9000000000:e=x "
                              "9000000001:f=x");
        struct plog_timestamp_offset spot;
        assert_int_equal(plog_find_time(k.log, PPLANT_MS + 5000000001, INT64_MAX, &spot), 0);
        assert_int_equal(spot.offset, 5000000001);
        assert_int_equal(plog_state(k.log).damaged, -1);
        pkit_reopen(&k, true);
    }
    assert_int_equal(pkit_put(&k, "x", 1), 9000000002);
    pkit_fini(&k);
}

static void test_a_moved_folder_may_have_more_segments_than_files_can_be_open(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    for (int i = 0; i < 100; i++) {
        char record[16];
        snprintf(record, sizeof(record), "%d:a=x", i);
        pplant_segment(&k, i, ".log", record);
    }
    pkit_must_open(&k);
    assert_int_equal(plog_flush(k.log), ERR_OK);
    assert_int_equal(plog_state(k.log).recovery_point, 100);
    pkit_fini(&k);
}

// ---- damage

static void test_a_cut_or_removed_segment_is_reported_until_it_is_repaired(void **state)
{
    (void)state;
    static const struct {
        int size, damaged;
        const char *left;
    } cases[] = {{BATCH + 30, 4, "0:a=x 1:b=x 2:c=x 3:d=x 6:g=x"},
                 {2 * BATCH, 5, "0:a=x 1:b=x 2:c=x 3:d=x 4:e=x 6:g=x"},
                 {0, 3, "0:a=x 1:b=x 2:c=x 6:g=x"},
                 {-1, 3, "0:a=x 1:b=x 2:c=x 6:g=x"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct pkit k;
        setup_stopped(&k);
        if (cases[i].size < 0) {
            crashdisk_lose(k.f->disk, pplant_path(3, "."));
        } else {
            resize(&k, 3, ".log", (size_t)cases[i].size);
        }
        pkit_must_open(&k);
        assert_true(fake_env_logged(k.f, "to 5 are missing"));
        for (int clean = 0; clean < 2; clean++) {
            pkit_reopen(&k, clean);
            assert_int_equal(plog_state(k.log).damaged, cases[i].damaged);
            pplant_assert_records(&k, 7, cases[i].left);
        }
        assert_int_equal(plog_truncate(k.log, cases[i].damaged), ERR_OK);
        assert_int_equal(plog_state(k.log).damaged, -1);
        assert_int_equal(pkit_put(&k, "again", 6), cases[i].damaged);
        pkit_reopen(&k, true);
        assert_int_equal(plog_state(k.log).damaged, -1);
        pkit_fini(&k);
    }
}

// A filler would make the lost records look as if compaction had removed them.
static void test_a_cut_among_lost_records_does_not_hide_them(void **state)
{
    (void)state;
    for (int64_t end = 4; end <= 6; end++) {
        struct pkit k;
        setup_stopped(&k);
        crashdisk_lose(k.f->disk, pplant_path(3, "."));
        pkit_must_open(&k);
        assert_int_equal(plog_truncate(k.log, end), ERR_OK);
        assert_int_equal(plog_state(k.log).damaged, 3);
        pkit_reopen(&k, true);
        assert_int_equal(plog_state(k.log).damaged, 3);
        assert_int_equal(pplant_size(&k, 0, ".log"), 3 * BATCH);
        pkit_fini(&k);
    }
}

static void test_an_index_shows_that_a_compacted_log_has_lost_a_segment(void **state)
{
    (void)state;
    struct pkit k;
    setup_stopped(&k);
    k.conf.cleanup_compact = true;
    crashdisk_lose(k.f->disk, pplant_path(3, ".log"));
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).damaged, 3);
    plog_set_high_watermark(k.log, 9);
    assert_int_equal(plog_delete_records(k.log, 6), KERR_NONE);
    assert_int_equal(plog_state(k.log).damaged, -1);
    pkit_fini(&k);
}

static void test_lost_first_segments_are_a_hole(void **state)
{
    (void)state;
    for (int i = 0; i < 8; i++) {
        struct pkit k;
        setup_stopped(&k);
        int start = i & 1;
        k.conf.cleanup_compact = i & 2;
        if (start) {
            plant_checkpoint(&k, "log-start-offset", start);
        }
        crashdisk_lose(k.f->disk, pplant_path(0, i & 4 ? "." : ".log"));
        crashdisk_lose(k.f->disk, pplant_path(3, "."));
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).damaged, start);
        pkit_reopen(&k, false);
        assert_int_equal(plog_state(k.log).start, start);
        assert_true(k.conf.cleanup_compact || plog_state(k.log).damaged == start);
        pplant_assert_records(&k, INT64_MAX, "6:g=x 7:h=x 8:i=x");
        pkit_fini(&k);
    }
}

// Retention takes the segments whose records all lie below the offset.
static void expire_below(struct pkit *k, int64_t offset)
{
    k->conf.retention_ms = 0;
    plog_configure(k->log, &k->conf);
    plog_set_high_watermark(k->log, 9);
    assert_int_equal(pkit_retain(k->log, (struct wall){PPLANT_MS + offset}), ERR_OK);
}

static void test_a_lost_first_segment_expires_with_the_next(void **state)
{
    (void)state;
    struct pkit k;
    setup_stopped(&k);
    crashdisk_lose(k.f->disk, pplant_path(0, "."));
    pkit_must_open(&k);
    expire_below(&k, 5);
    assert_int_equal(plog_state(k.log).start, 0);
    expire_below(&k, 6);
    assert_int_equal(plog_state(k.log).start, 6);
    assert_int_equal(plog_state(k.log).damaged, -1);
    pkit_fini(&k);
}

static void test_deleted_first_segments_are_no_hole(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        struct pkit k;
        setup_stopped(&k);
        pkit_must_open(&k);
        if (i & 1) {
            plog_set_high_watermark(k.log, 9);
            assert_int_equal(plog_delete_records(k.log, 3), KERR_NONE);
            pkit_reopen(&k, true);
        }
        expire_below(&k, i & 1 ? 0 : 3);
        for (int again = 0; again < 2; again++) {
            pkit_reopen(&k, again || (i & 2));
            assert_int_equal(plog_state(k.log).start, 3);
            assert_int_equal(plog_state(k.log).damaged, -1);
        }
        pkit_fini(&k);
    }
}

static void test_a_first_segment_that_is_lost_in_a_crash_is_a_hole(void **state)
{
    (void)state;
    for (int start = 0; start <= 3; start += 3) {
        struct pkit k;
        setup_stopped(&k);
        pkit_must_open(&k);
        expire_below(&k, start);
        assert_int_equal(pkit_close(&k, false), ERR_OK);
        fake_env_reboot(k.f, false);
        crashdisk_lose(k.f->disk, pplant_path(start, "."));
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).start, start);
        assert_int_equal(plog_state(k.log).damaged, start);
        assert_int_equal(plog_state(k.log).end, 9);
        pkit_fini(&k);
    }
}

static void test_a_first_segment_that_kafka_has_deleted_meanwhile_is_no_hole(void **state)
{
    (void)state;
    struct pkit k;
    setup_stopped(&k);
    crashdisk_lose(k.f->disk, pplant_path(0, "."));
    crashdisk_lose(k.f->disk, PKIT_DIR "/.kafka_cleanshutdown");
    fake_env_plant(k.f, PKIT_DIR "/t-0/leader-epoch-checkpoint", SLICE_LIT("0\n1\n0 3\n"));
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).start, 3);
    assert_int_equal(plog_state(k.log).damaged, -1);
    pkit_fini(&k);
}

static void test_a_lost_end_is_reported(void **state)
{
    (void)state;
    for (int removed = 0; removed < 2; removed++) {
        struct pkit k;
        setup_stopped(&k);
        resize(&k, 6, ".log", 30);
        if (removed) {
            crashdisk_lose(k.f->disk, pplant_path(6, "."));
        }
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, 6);
        assert_int_equal(plog_state(k.log).damaged, 6);
        assert_int_equal(plog_truncate(k.log, 6), ERR_OK);
        assert_int_equal(plog_state(k.log).damaged, -1);
        pkit_fini(&k);
    }
}

static void test_only_a_torn_end_is_deleted(void **state)
{
    (void)state;
    static const struct {
        size_t size, poke; // 0: no byte is changed
        int end, aside;
    } cases[] = {{2 * BATCH + 5, 0, 2, -1},
                 {3 * BATCH - 1, 0, 2, -1},
                 {3000000, 0, 3, -1},                   // preallocated
                 {3 * BATCH, 2 * BATCH + 9, 2, BATCH},  // a length
                 {3 * BATCH, 2 * BATCH + 16, 2, BATCH}, // a format
                 {3 * BATCH, 3 * BATCH - 2, 2, BATCH},  // a value
                 {3000000, 2999999, 3, 3000000 - 3 * BATCH}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct pkit k;
        pkit_init(&k, 1);
        pplant_segment(&k, 0, ".log", "0:a=x 1:b=x 2:c=x");
        resize(&k, 0, ".log", cases[i].size);
        if (cases[i].poke) {
            crashdisk_poke(k.f->disk, pplant_path(0, ".log"), cases[i].poke, 0x55, 1);
        }
        plant_stop(&k, false, 0);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).end, cases[i].end);
        assert_int_equal(plog_state(k.log).damaged, -1);
        assert_int_equal(pplant_size(&k, 0, ".log"), cases[i].end * BATCH);
        assert_int_equal(pplant_size(&k, 0, ".log.aside"), cases[i].aside);
        pkit_fini(&k);
    }
}

static void test_damage_without_checkpoints_leaves_later_segments(void **state)
{
    (void)state;
    struct pkit k;
    setup_stopped(&k);
    crashdisk_lose(k.f->disk, PKIT_DIR "/recovery-point");
    crashdisk_lose(k.f->disk, PKIT_DIR "/.kafka_cleanshutdown");
    crashdisk_poke(k.f->disk, pplant_path(3, ".log"), 2 * BATCH - 2, 'y', 1);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).damaged, 4);
    assert_int_equal(plog_next_damage(k.log, 5), -1);
    assert_int_equal(plog_state(k.log).bytes, 9 * BATCH);
    assert_int_equal(plog_state(k.log).end, 9);
    assert_int_equal(pplant_size(&k, 3, ".log.aside"), -1);
    pkit_fini(&k);
}

static void test_a_folder_older_than_the_log_start_is_kept_aside(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    pplant_segment(&k, 0, ".log", "0:a=x");
    plant_stop(&k, false, 200);
    plant_checkpoint(&k, "log-start-offset", 100);
    pkit_must_open(&k);
    assert_int_equal(plog_state(k.log).end, 100);
    assert_int_equal(plog_state(k.log).damaged, 100);
    assert_int_equal(pplant_size(&k, 0, ".log.aside"), BATCH);
    pkit_fini(&k);
}

// ---- the files beside the segments

static void damage_index(struct pkit *k, int64_t base, const char *suffix, int how)
{
    size_t n = (size_t)pplant_size(k, base, suffix), entry = suffix[1] == 'i' ? 8 : 12;
    if (how == 0) {
        crashdisk_lose(k->f->disk, pplant_path(base, suffix));
    } else if (how <= 4) {
        const size_t sizes[] = {0, n - 3, n - entry, n + 100 * entry};
        resize(k, base, suffix, sizes[how - 1]);
    } else { // a plausible time, or a position that is one batch too far
        crashdisk_poke(k->f->disk, pplant_path(base, suffix), entry == 8 ? 7 : n - 6,
                       entry == 8 ? 2 * BATCH : 0, 1);
    }
}

static void test_damaged_indexes_change_no_answer(void **state)
{
    (void)state;
    for (int i = 0; i < 24; i++) {
        struct pkit k;
        setup_stopped(&k);
        damage_index(&k, i & 1 ? 3 : 6, i & 2 ? ".index" : ".timeindex", i / 4);
        pkit_must_open(&k);
        assert_int_equal(plog_state(k.log).damaged, -1);
        pplant_assert_records(&k, INT64_MAX,
                              "0:a=x 1:b=x 2:c=x 3:d=x 4:e=x 5:f=x 6:g=x 7:h=x 8:i=x");
        for (int64_t offset = 0; offset < 9; offset++) {
            struct plog_timestamp_offset spot;
            assert_int_equal(plog_find_time(k.log, PPLANT_MS + offset, 9, &spot), KERR_NONE);
            assert_int_equal(spot.offset, offset);
        }
        k.conf.retention_ms = k.now.ms - (PPLANT_MS + 5);
        plog_configure(k.log, &k.conf);
        plog_set_high_watermark(k.log, 9);
        assert_int_equal(pkit_retain(k.log, k.now), ERR_OK);
        assert_int_equal(plog_state(k.log).start, 3);
        pkit_fini(&k);
    }
}

static void note_first(void *first, int64_t producer_id, int64_t first_offset)
{
    (void)producer_id;
    *(int64_t *)first = first_offset;
}

static void test_lost_indexes_of_aborted_transactions_come_back(void **state)
{
    (void)state;
    for (int cut = 0; cut < 2; cut++) {
        struct pkit k;
        pkit_init(&k, 1);
        k.conf.segment_bytes = 100; // a segment for each batch
        pkit_must_open(&k);
        pkit_put(&k, "a", 1);
        struct pkit_batch b = {.tag = "t", .n = 1, .attributes = KBATCH_TRANSACTIONAL};
        assert_int_equal(pkit_append(&k, &b).base_offset, 1);
        struct plog_appended r;
        plog_end_txn(k.log, &(struct plog_txn){.commit = false}, 0, k.now, &r);
        pkit_put(&k, "b", 1);
        stop(&k);
        resize(&k, 2, ".txnindex", 20);
        if (!cut) {
            crashdisk_lose(k.f->disk, pplant_path(2, ".txnindex"));
            crashdisk_lose(k.f->disk, pplant_path(2, ".index"));
        }
        pkit_must_open(&k);
        pkit_reboot(&k, true);
        pkit_must_open(&k);
        int64_t first = -1;
        assert_int_equal(plog_each_aborted(k.log, 0, 4, note_first, &first), ERR_OK);
        assert_int_equal(first, 1);
        pkit_fini(&k);
    }
}

static void test_lost_leader_epochs_come_back(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.segment_bytes = 250;
    pkit_must_open(&k);
    for (int32_t i = 0; i < 12; i++) {
        struct buf b = {0};
        struct plog_appended r;
        pkit_make(&b, &(struct pkit_batch){.tag = "x", .n = 1, .producer = -1});
        plog_append(k.log, b.p, b.n, i / 5, k.now, &r);
        buf_fini(&b);
    }
    stop(&k);
    crashdisk_lose(k.f->disk, PKIT_LOG "/leader-epoch-checkpoint");
    pkit_must_open(&k);
    assert_int_equal(plog_epoch_end(k.log, 0).end_offset, 5);
    assert_int_equal(plog_epoch_end(k.log, 1).end_offset, 10);
    assert_int_equal(plog_epoch_end(k.log, 2).end_offset, 12);
    pkit_fini(&k);
}

static void test_what_an_interrupted_compaction_has_left(void **state)
{
    (void)state;
    enum { WHOLE, UNFINISHED, DAMAGED };
    for (int how = WHOLE; how <= DAMAGED; how++) {
        struct pkit k;
        setup_stopped(&k);
        k.conf.cleanup_compact = true;
        pplant_segment(&k, 0, ".log.swap", "1:b=x 4:e=x");
        pplant_segment(&k, 0, ".log.deleted", "0:z=x");
        pplant_file(&k, 0, how == UNFINISHED ? ".index.cleaned" : ".index.swap", SLICE_LIT(""));
        pplant_file(&k, 0, ".unknown", SLICE_LIT("?"));
        if (how == DAMAGED) {
            resize(&k, 0, ".log.swap", BATCH + 30);
        }
        pkit_must_open(&k);
        pplant_assert_records(&k, 7,
                              how == WHOLE ? "1:b=x 4:e=x 6:g=x"
                                           : "0:a=x 1:b=x 2:c=x 3:d=x 4:e=x 5:f=x 6:g=x");
        assert_int_equal(plog_state(k.log).damaged, -1);
        assert_int_equal(pplant_size(&k, 0, ".log.swap.aside"), how == DAMAGED ? BATCH + 30 : -1);
        assert_int_equal(pplant_size(&k, 0, ".log.swap"), -1);
        assert_int_equal(pplant_size(&k, 0, ".log.deleted"), -1);
        assert_int_equal(pplant_size(&k, 0, ".unknown"), 1);
        pkit_fini(&k);
    }
}

// ---- directories

static void test_a_directory_gets_the_id_of_its_cluster(void **state)
{
    (void)state;
    struct pkit k;
    pkit_init(&k, 1);
    fake_env_plant(k.f, PKIT_DIR "/meta.properties", SLICE_LIT("#\nversion=0\nbroker.id=7"));
    pkit_must_open(&k);
    assert_int_equal(plog_dir_claim(k.dir, &(struct plog_owner){7, "one"}), ERR_OK);
    pkit_reopen(&k, true);
    assert_int_equal(plog_dir_owner(k.dir)->broker_id, 7);
    assert_int_equal(plog_dir_claim(k.dir, &(struct plog_owner){7, "other"}), ERR_INVALID);
    pkit_fini(&k);
}

static void test_a_partition_in_two_directories_is_refused_unless_one_is_empty(void **state)
{
    (void)state;
    static const struct {
        const char *path, *content;
        enum err result;
        bool is_removed;
    } cases[] = {{"/two/t-0/00000000000000000000.log", "x", ERR_INVALID, false},
                 {"/two/t-0/00000000000000000007.log", "", ERR_INVALID, false},
                 {"/two/t-0/" PLOG_BLANK_FILE, "", ERR_INVALID, false},
                 {"/two/t-0/00000000000000000000.log", "", ERR_OK, true},
                 {"/two/t-0/partition.metadata", "topic_id: AQIDAAAAAAAAAAAAAAAAAA", ERR_OK, true},
                 {"/two/t-0/partition.metadata", "topic_id: BQIDAAAAAAAAAAAAAAAAAA", ERR_OK, false},
                 {"/two/recovery-point-offset-checkpoint", "0\n1\nt 0 5\n", ERR_OK, false}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct pkit k;
        setup_stopped(&k);
        fake_env_plant(k.f, cases[i].path, slice_str(cases[i].content));
        struct plog_dir *dirs[2];
        assert_int_equal(plog_dir_open(&k.f->env, PKIT_DIR, &dirs[0]), ERR_OK);
        assert_int_equal(plog_dir_open(&k.f->env, "/two", &dirs[1]), ERR_OK);
        assert_int_equal(plog_resolve_duplicates(dirs, 2), cases[i].result);
        assert_int_equal(fake_env_logged(k.f, PKIT_LOG " and /two/t-0"),
                         cases[i].result != ERR_OK || cases[i].is_removed);
        assert_int_equal(!fake_env_peek(k.f, cases[i].path).p, cases[i].is_removed);
        plog_dir_close(&dirs[0], false, -1);
        plog_dir_close(&dirs[1], false, -1);
        pkit_fini(&k);
    }
}

// This broker has led in epoch 5 without a record. The next leader has more of epoch 4.
static void test_kafka_finds_no_stale_epoch_after_a_crash(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    struct plog_appended r;
    pkit_init(&k, 1);
    pkit_must_open(&k);
    plog_begin_epoch(k.log, 0);
    pkit_put(&k, "a", 1);
    plog_begin_epoch(k.log, 5);
    struct plog_sync *sync = plog_sync_begin(k.log);
    plog_sync_run(sync);
    assert_int_equal(plog_sync_end(&sync), ERR_OK);
    assert_int_equal(plog_truncate(k.log, 1), ERR_OK);
    assert_true(slice_eq_str(slice_trim(fake_env_peek(k.f, PKIT_LOG "/leader-epoch-checkpoint")),
                             "0\n2\n0 0\n5 1"));
    pkit_make(&b, &(struct pkit_batch){.tag = "a", .n = 1, .ms = 1, .producer = -1});
    be64_put(b.p, 1);
    be32_put(b.p + 12, 4); // its leader epoch
    plog_append_as_follower(k.log, buf_slice(&b), k.now, &r);
    assert_int_equal(r.error, KERR_NONE);
    assert_true(slice_eq_str(slice_trim(fake_env_peek(k.f, PKIT_LOG "/leader-epoch-checkpoint")),
                             "0\n1\n0 0"));
    buf_fini(&b);
    pkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_gaps_survive_whatever_the_checkpoints_say),
        cmocka_unit_test(test_a_follower_fetches_the_gap_before_uncommitted_records_again),
        cmocka_unit_test(test_gaps_of_a_formerly_compacted_topic_are_no_damage),
        cmocka_unit_test(test_a_compaction_of_removed_records_explains_no_later_gap),
        cmocka_unit_test(test_a_loss_right_behind_a_gap_is_reported),
        cmocka_unit_test(test_a_missing_folder_counts_as_lost_after_its_checkpoints_have_gone),
        cmocka_unit_test(test_a_folder_without_segments_is_blank_only_if_it_lacks_the_topic_id),
        cmocka_unit_test(test_the_marks_of_a_lost_log_outlast_a_power_cut),
        cmocka_unit_test(test_a_checkpoint_is_emptied_also_after_a_failed_write),
        cmocka_unit_test(test_segments_behind_a_power_cut_are_kept_aside),
        cmocka_unit_test(test_offsets_may_be_too_far_from_the_base_for_an_index),
        cmocka_unit_test(test_a_moved_folder_may_have_more_segments_than_files_can_be_open),
        cmocka_unit_test(test_a_cut_or_removed_segment_is_reported_until_it_is_repaired),
        cmocka_unit_test(test_a_cut_among_lost_records_does_not_hide_them),
        cmocka_unit_test(test_an_index_shows_that_a_compacted_log_has_lost_a_segment),
        cmocka_unit_test(test_lost_first_segments_are_a_hole),
        cmocka_unit_test(test_a_lost_first_segment_expires_with_the_next),
        cmocka_unit_test(test_deleted_first_segments_are_no_hole),
        cmocka_unit_test(test_a_first_segment_that_is_lost_in_a_crash_is_a_hole),
        cmocka_unit_test(test_a_first_segment_that_kafka_has_deleted_meanwhile_is_no_hole),
        cmocka_unit_test(test_a_lost_end_is_reported),
        cmocka_unit_test(test_only_a_torn_end_is_deleted),
        cmocka_unit_test(test_damage_without_checkpoints_leaves_later_segments),
        cmocka_unit_test(test_a_folder_older_than_the_log_start_is_kept_aside),
        cmocka_unit_test(test_damaged_indexes_change_no_answer),
        cmocka_unit_test(test_lost_indexes_of_aborted_transactions_come_back),
        cmocka_unit_test(test_lost_leader_epochs_come_back),
        cmocka_unit_test(test_what_an_interrupted_compaction_has_left),
        cmocka_unit_test(test_a_directory_gets_the_id_of_its_cluster),
        cmocka_unit_test(test_a_partition_in_two_directories_is_refused_unless_one_is_empty),
        cmocka_unit_test(test_kafka_finds_no_stale_epoch_after_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
