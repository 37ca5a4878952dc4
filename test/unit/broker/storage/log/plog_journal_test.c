// SPDX-License-Identifier: Apache-2.0
//
// The entries of the journal: when a start writes them into a log again, and when they are void.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/storage/log/log.h"
#include "broker/storage/log/salvage.h"
#include "test/support/plog_kit.h"

#define JOURNAL PKIT_DIR "/reeve-journal"
#define SEGMENT PKIT_LOG "/00000000000000000000.log"

enum { JOURNAL_BYTES = 8192, ENTRY_MAX = 1000 };

struct rig {
    struct pkit k;
    struct buf entry;
    uint64_t at;
    size_t synced; // bytes of the segment
};

static void put_durably(struct rig *r, const char *tag)
{
    pkit_put(&r->k, tag, 1);
    if (plog_journal_copy(r->k.log, ENTRY_MAX, &r->entry)) {
        assert_int_equal(plog_journal_write(r->k.dir, r->at, buf_slice(&r->entry)), ERR_OK);
        r->at += r->entry.n;
    } else {
        assert_int_equal(plog_flush(r->k.log), ERR_OK);
    }
}

// The record "a" is synced, and "b" and "c" are in the journal.
static void begin(struct rig *r, uint64_t seed)
{
    *r = (struct rig){0};
    pkit_init(&r->k, seed);
    r->k.conf.segment_bytes = 1 << 20;
    pkit_must_open(&r->k);
    assert_int_equal(plog_journal_create(r->k.dir, JOURNAL_BYTES), ERR_OK);
    put_durably(r, "a");
    r->synced = fake_env_peek(r->k.f, SEGMENT).n;
    put_durably(r, "b");
    put_durably(r, "c");
    assert_int_equal(plog_state(r->k.log).recovery_point, 1);
}

static void end_with(struct rig *r, const char *records)
{
    struct buf text = {0};
    pkit_must_open(&r->k);
    pkit_text(&r->k, 0, INT64_MAX, &text);
    buf_put_u8(&text, 0);
    assert_string_equal((const char *)text.p, records);
    assert_null(fake_env_peek(r->k.f, JOURNAL).p);
    buf_fini(&text);
    buf_fini(&r->entry);
    pkit_fini(&r->k);
}

static void lose_all_but_the_first_record(struct rig *r)
{
    struct buf first = {0};
    pkit_reboot(&r->k, false);
    buf_put_slice(&first, slice_head(fake_env_peek(r->k.f, SEGMENT), r->synced));
    crashdisk_place(r->k.f->disk, SEGMENT, buf_slice(&first));
    buf_fini(&first);
}

static void a_start_restores_what_a_power_cut_has_taken(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    lose_all_but_the_first_record(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void a_start_may_be_cut_short_at_any_call(void **state)
{
    (void)state;
    for (uint64_t calls = 1; calls < 60; calls++) {
        struct rig r;
        begin(&r, calls);
        lose_all_but_the_first_record(&r);
        crashdisk_crash_after(r.k.f->disk, calls);
        (void)pkit_open(&r.k);
        crashdisk_crash_after(r.k.f->disk, 1);
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:c 0 ");
    }
}

static void entries_are_void_after_a_truncation(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct rig r;
        begin(&r, seed);
        put_durably(&r, "d");
        assert_int_equal(
            seed % 2 ? plog_truncate(r.k.log, 2) : plog_salvage_from(r.k.log, 2, false), ERR_OK);
        put_durably(&r, "x");
        pkit_reboot(&r.k, true);
        end_with(&r, "0:a 0 1:b 0 2:x 0 ");
    }
}

// Such a program removes the mark, and may write other records.
static void entries_are_void_after_a_program_without_the_journal(void **state)
{
    (void)state;
    struct rig r;
    struct buf journal = {0};
    begin(&r, 1);
    lose_all_but_the_first_record(&r);
    buf_put_slice(&journal, fake_env_peek(r.k.f, JOURNAL));
    crashdisk_lose(r.k.f->disk, JOURNAL);
    pkit_must_open(&r.k);
    pkit_put(&r.k, "x", 1);
    pkit_reboot(&r.k, false);
    crashdisk_place(r.k.f->disk, JOURNAL, buf_slice(&journal));
    buf_fini(&journal);
    end_with(&r, "0:a 0 1:x 0 ");
}

static void a_torn_entry_is_not_used(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    lose_all_but_the_first_record(&r);
    crashdisk_poke(r.k.f->disk, JOURNAL, r.at - 3, 0xff, 1);
    end_with(&r, "0:a 0 1:b 0 ");
}

static void a_damaged_entry_hides_no_later_one(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    assert_int_equal(plog_flush(r.k.log), ERR_OK);
    r.synced = fake_env_peek(r.k.f, SEGMENT).n;
    put_durably(&r, "d");
    lose_all_but_the_first_record(&r);
    crashdisk_poke(r.k.f->disk, JOURNAL, 50, fake_env_peek(r.k.f, JOURNAL).p[50] ^ 1, 1);
    end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 ");
}

static void a_log_needs_a_sync_after_a_gap_or_for_many_bytes(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    pkit_put(&r.k, "d", 1);
    assert_false(plog_journal_copy(r.k.log, 10, &r.entry));
    assert_true(plog_journal_copy(r.k.log, ENTRY_MAX, &r.entry));
    plog_journal_retract(r.k.log);
    put_durably(&r, "e");
    assert_int_equal(plog_state(r.k.log).recovery_point, 5);
    put_durably(&r, "f");
    assert_int_equal(plog_state(r.k.log).recovery_point, 5);
    pkit_reboot(&r.k, true);
    end_with(&r, "0:a 0 1:b 0 2:c 0 3:d 0 4:e 0 5:f 0 ");
}

// The kernel reports a failed write once, so the sync that comes second succeeds.
static void a_sync_does_not_count_if_another_one_has_failed(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 1);
    struct plog_sync *sync = plog_sync_begin(r.k.log);
    r.k.f->lose_next_sync = true;
    assert_int_equal(plog_journal_leave(r.k.log), ERR_IO);
    plog_sync_run(sync);
    assert_int_equal(plog_sync_end(&sync), ERR_IO);
    assert_int_equal(plog_state(r.k.log).recovery_point, 1);
    lose_all_but_the_first_record(&r);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

static void a_clean_stop_leaves_neither_journal_nor_mark(void **state)
{
    (void)state;
    struct rig r;
    char mark[PLOG_PATH_MAX];
    begin(&r, 1);
    plog_name_path(mark, PKIT_LOG, r.k.log->covered.mark, PLOG_KIND_INDEX, PLOG_STAGE_DELETED);
    assert_non_null(fake_env_peek(r.k.f, mark).p);
    assert_int_equal(pkit_close(&r.k, true), ERR_OK);
    pkit_reboot(&r.k, true);
    assert_null(fake_env_peek(r.k.f, mark).p);
    assert_null(fake_env_peek(r.k.f, JOURNAL).p);
    end_with(&r, "0:a 0 1:b 0 2:c 0 ");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_restores_what_a_power_cut_has_taken),
        cmocka_unit_test(a_start_may_be_cut_short_at_any_call),
        cmocka_unit_test(entries_are_void_after_a_truncation),
        cmocka_unit_test(entries_are_void_after_a_program_without_the_journal),
        cmocka_unit_test(a_torn_entry_is_not_used),
        cmocka_unit_test(a_damaged_entry_hides_no_later_one),
        cmocka_unit_test(a_log_needs_a_sync_after_a_gap_or_for_many_bytes),
        cmocka_unit_test(a_sync_does_not_count_if_another_one_has_failed),
        cmocka_unit_test(a_clean_stop_leaves_neither_journal_nor_mark),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
