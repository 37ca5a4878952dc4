// SPDX-License-Identifier: Apache-2.0
//
// The entries of the journal: when a start writes them into a log again, when they are void, and
// when a loss is noticed.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/crc32c.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "broker/storage/log/salvage.h"
#include "test/support/plog_kit.h"

#define JOURNAL PKIT_DIR "/reeve-journal"
#define SEGMENT PKIT_LOG "/00000000000000000000.log"

enum {
    FILE_BYTES = 16 * ENV_BLOCK,
    ENTRIES_MAX = 1000,
    // Within a write of one entry.
    AT_WRITE_HEAD = 15,
    AT_ENTRY_HEAD = 32 + 20,
    AT_RECORDS = 32 + 43 + 30
};

struct rig {
    struct pkit k;
    struct buf entries;
    struct plog_journal_place place;
    size_t synced; // bytes of the first segment
};

static void write_entries(struct rig *r)
{
    r->place.number++;
    assert_int_equal(plog_journal_write(r->k.dir, &r->place, buf_slice(&r->entries)), ERR_OK);
    r->place.at += plog_journal_write_bytes(r->entries.n);
}

static void put_entry(struct rig *r, const char *tag, bool follows_unsynced)
{
    plog_entries_begin(r->k.log, &r->entries, ENTRIES_MAX, follows_unsynced);
    pkit_put(&r->k, tag, 1);
    assert_true(plog_entries_end(r->k.log));
    write_entries(r);
}

static void put_durably(struct rig *r, const char *tag)
{
    put_entry(r, tag, false);
}

static void begin_empty(struct rig *r, uint64_t seed)
{
    *r = (struct rig){.place = {.first_needed = 1, .at = ENV_BLOCK}};
    pkit_init(&r->k, seed);
    crashdisk_set_drops_files(r->k.f->disk, true);
    r->k.conf.segment_bytes = 1 << 20;
    r->k.conf.syncs = true;
    pkit_must_open(&r->k);
    assert_false(plog_mark_adopt(r->k.log));
    assert_int_equal(plog_flush(r->k.log), ERR_OK);
    assert_int_equal(plog_journal_create(r->k.dir, FILE_BYTES), ERR_OK);
}

// The record "a" is synced, and "b" and "c" are in the first two writes of the journal.
static void begin(struct rig *r, uint64_t seed)
{
    begin_empty(r, seed);
    pkit_put(&r->k, "a", 1);
    assert_int_equal(plog_flush(r->k.log), ERR_OK);
    r->synced = fake_env_peek(r->k.f, SEGMENT).n;
    put_durably(r, "b");
    put_durably(r, "c");
    assert_int_equal(plog_state(r->k.log).recovery_point, 1);
}

static void finish(struct rig *r, const char *records, bool is_incomplete)
{
    struct buf text = {0};
    pkit_must_open(&r->k);
    pkit_text(&r->k, plog_state(r->k.log).start, INT64_MAX, &text);
    buf_put_u8(&text, 0);
    assert_string_equal((const char *)text.p, records);
    assert_int_equal(plog_is_incomplete(r->k.log, true), is_incomplete);
    assert_null(fake_env_peek(r->k.f, JOURNAL).p);
    assert_null(fake_env_peek(r->k.f, JOURNAL ".1").p);
    buf_fini(&text);
    buf_fini(&r->entries);
    pkit_fini(&r->k);
}

static void end_with(struct rig *r, const char *records)
{
    finish(r, records, false);
}

static void lose_unsynced_records(struct rig *r)
{
    struct buf first = {0};
    pkit_reboot(&r->k, false);
    buf_put_slice(&first, slice_head(fake_env_peek(r->k.f, SEGMENT), r->synced));
    crashdisk_place(r->k.f->disk, SEGMENT, buf_slice(&first));
    buf_fini(&first);
}

// `block` counts from the head of the file, so it is the number of a write.
static void flip(struct rig *r, const char *file, size_t block, size_t at)
{
    at += block * ENV_BLOCK;
    crashdisk_poke(r->k.f->disk, file, at, fake_env_peek(r->k.f, file).p[at] ^ 1, 1);
}

static void change_file(struct rig *r, int index)
{
    assert_int_equal(plog_journal_add_file(r->k.dir, index, true), ERR_OK);
    r->place.file = index;
    r->place.at = ENV_BLOCK;
}

// ---- what a start restores

static void a_start_restores_what_a_power_cut_has_taken(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void a_start_may_be_cut_short_at_any_call(void **state)
{
    (void)state;
    for (uint64_t calls = 1; calls < 120; calls++) {
        struct rig r;
        begin(&r, calls);
        change_file(&r, 1);
        put_durably(&r, "d");
        lose_unsynced_records(&r);
        crashdisk_crash_after(r.k.f->disk, calls);
        (void)pkit_open(&r.k);
        crashdisk_crash_after(r.k.f->disk, 1);
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
    }
}

static void the_first_appends_of_a_log_and_of_its_segments_need_no_sync(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct rig r;
        begin_empty(&r, seed);
        r.k.conf.segment_bytes = 100;
        plog_configure(r.k.log, &r.k.conf);
        put_durably(&r, "a");
        put_durably(&r, "b");
        put_durably(&r, "c");
        assert_int_equal(plog_state(r.k.log).segments, 3);
        assert_int_equal(plog_state(r.k.log).recovery_point, 0);
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:c 0 ");
    }
}

static struct env_ops real;

static enum err open_few(struct env *e, const char *path, unsigned flags, int *fd)
{
    return fake_env_open_fds((struct fake_env *)e) < 40 ? real.file_open(e, path, flags, fd)
                                                        : ERR_NOFILES;
}

// Like the real one, it needs a descriptor.
static enum err open_and_sync_disk(struct env *e, const char *dir, const int *fds, size_t n)
{
    int fd;
    enum err err = e->ops->file_open(e, SEGMENT, ENV_OPEN_READ, &fd);
    if (!err) {
        e->ops->file_close(e, fd);
    }
    return err ? err : real.sync_disk(e, dir, fds, n);
}

static void a_start_restores_more_segments_than_it_can_open(void **state)
{
    (void)state;
    enum { SEGMENTS = 100 };
    struct rig r;
    begin_empty(&r, 1);
    assert_int_equal(plog_journal_create(r.k.dir, (uint64_t)2 * SEGMENTS * ENV_BLOCK), ERR_OK);
    r.k.conf.segment_bytes = 100;
    plog_configure(r.k.log, &r.k.conf);
    for (int i = 0; i < SEGMENTS; i++) {
        put_durably(&r, "a");
    }
    pkit_reboot(&r.k, true);
    real = r.k.f->ops;
    r.k.f->ops.file_open = open_few;
    r.k.f->ops.sync_disk = open_and_sync_disk;
    struct plog_dir *d;
    assert_int_equal(plog_dir_open(&r.k.f->env, PKIT_DIR, &d), ERR_OK);
    assert_true(fake_env_logged(r.k.f, "100 entries are in their logs"));
    assert_int_equal(plog_dir_close(&d, false, -1), ERR_OK);
    buf_fini(&r.entries);
    pkit_fini(&r.k);
}

static void a_segment_that_retention_has_deleted_does_not_return(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 30; seed++) {
        struct rig r;
        begin_empty(&r, seed);
        r.k.conf.segment_bytes = 100;
        r.k.conf.retention_bytes = 1;
        plog_configure(r.k.log, &r.k.conf);
        put_durably(&r, "a");
        put_durably(&r, "b");
        put_durably(&r, "c");
        plog_set_high_watermark(r.k.log, 3);
        assert_int_equal(pkit_retain(r.k.log, r.k.now), ERR_OK);
        pkit_reboot(&r.k, true);
        end_with(&r, "2:c 0 ");
    }
}

static void a_mark_stays_so_that_a_start_needs_no_sync(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    pkit_reopen(&r.k, true);
    assert_null(fake_env_peek(r.k.f, JOURNAL).p);
    assert_true(plog_mark_adopt(r.k.log));
    assert_int_equal(plog_journal_create(r.k.dir, FILE_BYTES), ERR_OK);
    r.place = (struct plog_journal_place){.first_needed = 1, .at = ENV_BLOCK};
    r.synced = fake_env_peek(r.k.f, SEGMENT).n;
    put_durably(&r, "d");
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
}

static void the_journal_of_an_earlier_release_is_applied(void **state)
{
    (void)state;
    struct rig r;
    struct buf file = {0};
    begin(&r, 1);
    struct slice records = slice_skip(fake_env_peek(r.k.f, SEGMENT), r.synced);
    buf_put_i64(&file, 0);
    buf_put_u8(&file, 1);
    buf_put_i64(&file, r.k.log->mark.number);
    buf_put_i64(&file, 0);
    buf_put_i64(&file, (int64_t)r.synced);
    buf_put_i32(&file, 0);
    buf_put_slice(&file, SLICE_LIT("\1t"));
    buf_put_slice(&file, records);
    be32_put(file.p + 4, (uint32_t)file.n - 8);
    be32_put(file.p, crc32c(0, slice_skip(buf_slice(&file), 4)));
    size_t rest = (size_t)4 * ENV_BLOCK - file.n;
    memset(buf_reserve(&file, rest), 0, rest);
    lose_unsynced_records(&r);
    crashdisk_place(r.k.f->disk, JOURNAL, buf_slice(&file));
    buf_fini(&file);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

// ---- void entries

static void entries_are_void_after_a_truncation(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct rig r;
        begin(&r, seed);
        put_durably(&r, "d");
        assert_int_equal(
            seed % 2 ? plog_truncate(r.k.log, 2) : plog_salvage_from(r.k.log, 2, false), ERR_OK);
        pkit_put(&r.k, "x", 1);
        assert_int_equal(plog_flush(r.k.log), ERR_OK);
        put_durably(&r, "y");
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:x 0 3:y 0 ");
    }
}

// Such a program removes the mark, and may write other records.
static void entries_are_void_after_a_program_without_the_journal(void **state)
{
    (void)state;
    struct rig r;
    char mark[PLOG_PATH_MAX];
    begin(&r, 1);
    plog_name_path(mark, PKIT_LOG, r.k.log->mark.number, PLOG_KIND_INDEX, PLOG_STAGE_DELETED);
    lose_unsynced_records(&r);
    crashdisk_lose(r.k.f->disk, mark);
    pkit_must_open(&r.k);
    assert_true(fake_env_logged(r.k.f, "records that continue this log, but are void"));
    assert_true(fake_env_logged(r.k.f, "0 entries are in their logs, and 2 are void"));
    pkit_reboot(&r.k, false);
    end_with(&r, "0:a 0 ");
}

static void a_sync_notices_that_the_mark_was_removed(void **state)
{
    (void)state;
    struct rig r;
    char mark[PLOG_PATH_MAX];
    begin(&r, 1);
    plog_name_path(mark, PKIT_LOG, r.k.log->mark.number, PLOG_KIND_INDEX, PLOG_STAGE_DELETED);
    crashdisk_lose(r.k.f->disk, mark);
    assert_int_equal(plog_flush(r.k.log), ERR_OK);
    assert_true(fake_env_logged(r.k.f, "was removed, and is made again"));
    assert_true(plog_state(r.k.log).needs_sync);
    assert_int_equal(plog_flush(r.k.log), ERR_OK);
    r.synced = fake_env_peek(r.k.f, SEGMENT).n;
    put_durably(&r, "d");
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
}

static void a_small_journal_is_too_long_for_the_last_release(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    assert_true(fake_env_peek(r.k.f, JOURNAL).n > 64 << 20);
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void an_append_that_does_not_continue_what_is_covered_gets_no_entry(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    plog_entries_begin(r.k.log, &r.entries, 10, false);
    pkit_put(&r.k, "d", 1);
    assert_false(plog_entries_end(r.k.log));
    plog_entries_begin(r.k.log, &r.entries, ENTRIES_MAX, false);
    pkit_put(&r.k, "e", 1);
    assert_false(plog_entries_end(r.k.log));
    assert_int_equal(plog_covered(r.k.log), 3);
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

// The kernel reports a failed write once, so the sync that comes second succeeds.
static void a_sync_does_not_count_if_another_one_has_failed(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    struct plog_sync *sync = plog_sync_begin(r.k.log);
    r.k.f->lose_next_sync = true;
    assert_int_equal(plog_leave_journal(r.k.log), ERR_IO);
    plog_sync_run(sync);
    assert_int_equal(plog_sync_end(&sync), ERR_IO);
    assert_int_equal(plog_state(r.k.log).recovery_point, 1);
    lose_unsynced_records(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

// ---- the tail and damage

static void a_torn_last_write_is_no_loss(void **state)
{
    (void)state;
    static const size_t places[] = {AT_WRITE_HEAD, AT_ENTRY_HEAD, AT_RECORDS};
    for (size_t i = 0; i < 3; i++) {
        struct rig r;
        begin(&r, 1);
        lose_unsynced_records(&r);
        flip(&r, JOURNAL, 2, places[i]);
        end_with(&r, "0:a 0 1:b 0 ");
    }
}

static void damage_before_a_later_write_is_a_loss(void **state)
{
    (void)state;
    static const size_t places[] = {AT_WRITE_HEAD, AT_ENTRY_HEAD, AT_RECORDS};
    for (size_t i = 0; i < 3; i++) {
        struct rig r;
        begin(&r, 1);
        lose_unsynced_records(&r);
        flip(&r, JOURNAL, 1, places[i]);
        finish(&r, "0:a 0 ", true);
    }
}

static void damage_is_no_loss_if_the_segment_has_the_records(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    pkit_reboot(&r.k, false);
    flip(&r, JOURNAL, 1, AT_RECORDS);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void damage_is_no_loss_in_a_write_that_is_not_needed_or_in_the_files_head(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    assert_int_equal(plog_flush(r.k.log), ERR_OK);
    r.synced = fake_env_peek(r.k.f, SEGMENT).n;
    r.place.first_needed = 3;
    put_durably(&r, "d");
    lose_unsynced_records(&r);
    flip(&r, JOURNAL, 0, 5);
    flip(&r, JOURNAL, 2, AT_WRITE_HEAD);
    end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
}

static void a_lost_file_is_a_loss(void **state)
{
    (void)state;
    static const char *const files[] = {JOURNAL, JOURNAL ".1", JOURNAL ".2"};
    for (size_t i = 0; i < 3; i++) {
        for (uint64_t calls = 0; calls < 60; calls++) {
            struct rig r;
            begin(&r, 1);
            change_file(&r, 1);
            put_durably(&r, "d");
            change_file(&r, 2);
            put_durably(&r, "e");
            pkit_reboot(&r.k, false);
            crashdisk_lose(r.k.f->disk, files[i]);
            if (calls) {
                crashdisk_crash_after(r.k.f->disk, calls);
                (void)pkit_open(&r.k);
                pkit_reboot(&r.k, false);
            }
            finish(&r, "0:a 0 1:b 0 2:c 0 3:d 0 4:e 0 ", true);
        }
    }
}

static void a_lost_file_is_noticed_after_an_error(void **state)
{
    (void)state;
    for (uint64_t calls = 1; calls < 80; calls++) {
        struct rig r;
        begin(&r, 1);
        change_file(&r, 1);
        put_durably(&r, "d");
        pkit_reboot(&r.k, false);
        crashdisk_lose(r.k.f->disk, JOURNAL ".1");
        r.k.f->fail_at = r.k.f->calls + calls;
        r.k.f->fail_with = ERR_IO;
        (void)pkit_open(&r.k);
        r.k.f->fail_at = 0;
        pkit_reboot(&r.k, false);
        finish(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ", true);
    }
}

static void a_removal_that_is_cut_short_is_no_loss(void **state)
{
    (void)state;
    for (uint64_t calls = 1; calls < 100; calls++) {
        struct rig r;
        begin(&r, calls);
        change_file(&r, 1);
        assert_int_equal(plog_flush(r.k.log), ERR_OK);
        crashdisk_crash_after(r.k.f->disk, 1 + calls % 33);
        (void)!plog_journal_create(r.k.dir, FILE_BYTES);
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:c 0 ");
    }
}

static void an_entry_behind_records_that_waited_for_a_sync_is_no_loss(void **state)
{
    (void)state;
    for (int is_flagged = 0; is_flagged < 2; is_flagged++) {
        struct rig r;
        begin(&r, 1);
        pkit_put(&r.k, "large", 1);
        r.k.log->mark.covered = r.k.log->end; // as if a sync had begun
        put_entry(&r, "d", is_flagged);
        lose_unsynced_records(&r);
        finish(&r, "0:a 0 1:b 0 2:c 0 ", !is_flagged);
    }
}

// ---- a full disk

static void fill_disk(struct rig *r)
{
    crashdisk_set_capacity(r->k.f->disk, crashdisk_used(r->k.f->disk));
}

static void a_start_on_a_full_disk_uses_the_reserve(void **state)
{
    (void)state;
    static const uint8_t reserve[4 * ENV_BLOCK] = {1};
    struct rig r;
    begin(&r, 1);
    lose_unsynced_records(&r);
    crashdisk_place(r.k.f->disk, PKIT_DIR "/" PLOG_RESERVE_FILE,
                    slice_of(reserve, sizeof(reserve)));
    fill_disk(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void a_start_on_a_full_disk_uses_the_files_that_it_does_not_need(void **state)
{
    (void)state;
    for (uint64_t calls = 0; calls < 120; calls++) {
        struct rig r;
        begin(&r, calls);
        r.synced = fake_env_peek(r.k.f, SEGMENT).n;
        change_file(&r, 1);
        put_durably(&r, "d");
        lose_unsynced_records(&r);
        fill_disk(&r);
        if (calls) {
            crashdisk_crash_after(r.k.f->disk, calls);
            (void)pkit_open(&r.k);
            crashdisk_crash_after(r.k.f->disk, 1);
            pkit_reboot(&r.k, true);
        }
        end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_restores_what_a_power_cut_has_taken),
        cmocka_unit_test(a_start_may_be_cut_short_at_any_call),
        cmocka_unit_test(the_first_appends_of_a_log_and_of_its_segments_need_no_sync),
        cmocka_unit_test(a_start_restores_more_segments_than_it_can_open),
        cmocka_unit_test(a_segment_that_retention_has_deleted_does_not_return),
        cmocka_unit_test(a_mark_stays_so_that_a_start_needs_no_sync),
        cmocka_unit_test(the_journal_of_an_earlier_release_is_applied),
        cmocka_unit_test(entries_are_void_after_a_truncation),
        cmocka_unit_test(entries_are_void_after_a_program_without_the_journal),
        cmocka_unit_test(a_sync_notices_that_the_mark_was_removed),
        cmocka_unit_test(a_small_journal_is_too_long_for_the_last_release),
        cmocka_unit_test(an_append_that_does_not_continue_what_is_covered_gets_no_entry),
        cmocka_unit_test(a_sync_does_not_count_if_another_one_has_failed),
        cmocka_unit_test(a_torn_last_write_is_no_loss),
        cmocka_unit_test(damage_before_a_later_write_is_a_loss),
        cmocka_unit_test(damage_is_no_loss_if_the_segment_has_the_records),
        cmocka_unit_test(damage_is_no_loss_in_a_write_that_is_not_needed_or_in_the_files_head),
        cmocka_unit_test(a_lost_file_is_a_loss),
        cmocka_unit_test(a_lost_file_is_noticed_after_an_error),
        cmocka_unit_test(a_removal_that_is_cut_short_is_no_loss),
        cmocka_unit_test(an_entry_behind_records_that_waited_for_a_sync_is_no_loss),
        cmocka_unit_test(a_start_on_a_full_disk_uses_the_reserve),
        cmocka_unit_test(a_start_on_a_full_disk_uses_the_files_that_it_does_not_need),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
