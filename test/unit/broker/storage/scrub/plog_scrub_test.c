// SPDX-License-Identifier: Apache-2.0
//
// Two logs with the same batches. One is damaged, and is repaired from the other.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "broker/storage/log/txnindex.h"
#include "broker/storage/scrub/excerpt.h"
#include "broker/storage/scrub/scrub.h"
#include "test/support/plog_kit.h"

static const char *const suffixes[] = {".log", ".index", ".timeindex", ".txnindex"};

// Each segment has two leader epochs, and transactions that begin in the segment before it.
static void fill(struct pkit *k)
{
    pkit_init(k, 1);
    pkit_must_open(k);
    for (int i = 0; i < 16; i++) {
        struct plog_appended out;
        k->leader_epoch = 2 + i / 2;
        struct pkit_batch b = {.tag = "t", .n = 2, .ms = 1000 + 10 * i, .producer = 7 + i};
        b.attributes = KBATCH_TRANSACTIONAL;
        assert_int_equal(pkit_append(k, &b).error, 0);
        pkit_put(k, "p", 1);
        plog_end_txn(k->log, &(struct plog_txn){.producer_id = 6 + i, .commit = i % 2},
                     k->leader_epoch, k->now, &out);
    }
    plog_set_high_watermark(k->log, k->log->end);
    assert_int_equal(plog_flush(k->log), ERR_OK);
    assert_true(k->log->segments_n > 3);
}

static const char *path_of(int64_t base, const char *suffix)
{
    static char path[64];
    snprintf(path, sizeof(path), PKIT_LOG "/%020lld%s", (long long)base, suffix);
    return path;
}

static void flip(struct pkit *k, const char *path, size_t at, int bit)
{
    crashdisk_poke(k->f->disk, path, at, (uint8_t)(fake_env_peek(k->f, path).p[at] ^ 1 << bit), 1);
}

static bool offer(struct plog_scrub *s, struct pkit *from, int64_t *resumes_at)
{
    struct plog_excerpt x = {.from = s->wanted.from, .to = s->wanted.to};
    plog_excerpt_begin(from->log, &x);
    plog_excerpt_read(&x);
    bool helps = plog_scrub_offer(s, buf_slice(&x.batches), x.until, x.last_epoch);
    *resumes_at = x.resumes_at < s->wanted.to ? x.resumes_at : s->wanted.to;
    plog_excerpt_fini(&x);
    return helps;
}

static void copy(struct pkit *k, int64_t offset, struct pkit *from, bool gives_up,
                 struct plog_scrub *s)
{
    assert_true(plog_scrub_begin(k->log, offset, s));
    while (plog_scrub_verify(s, 100, false)) {
    }
    plog_scrub_report(k->log, s, k->now);
    while (s->repairs && !s->err && !s->is_done) {
        int64_t resumes_at;
        if (s->wanted.from >= s->wanted.to || offer(s, from, &resumes_at)) {
            plog_scrub_copy(s, 100);
        } else if (gives_up) {
            plog_scrub_give_up(s, resumes_at);
        } else {
            plog_scrub_skip(s, resumes_at);
        }
    }
}

// Returns whether the segment was replaced.
static bool scrub(struct pkit *k, int64_t offset, struct pkit *from, bool gives_up)
{
    struct plog_scrub s;
    copy(k, offset, from, gives_up, &s);
    return plog_scrub_end(k->log, &s, k->now);
}

static bool are_equal(struct pkit *a, struct pkit *b, const char *path)
{
    return slice_eq(fake_env_peek(a->f, path), fake_env_peek(b->f, path));
}

static void expect_equal(struct pkit *a, struct pkit *b, int64_t base)
{
    for (size_t i = 0; i < sizeof(suffixes) / sizeof(*suffixes); i++) {
        assert_true(are_equal(a, b, path_of(base, suffixes[i])));
    }
    assert_int_equal(plog_next_damage(a->log, 0), -1);
}

static struct pkit a, b;
static int64_t base; // of the second segment

static int setup(void **state)
{
    (void)state;
    fill(&a);
    fill(&b);
    base = a.log->segments[1].base;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    pkit_fini(&a);
    pkit_fini(&b);
    return 0;
}

static void test_a_whole_log_stays_as_it_is(void **state)
{
    (void)state;
    for (size_t i = 0; i < a.log->segments_n; i++) {
        assert_false(scrub(&a, a.log->segments[i].base, &b, false));
    }
}

// Only a comparison of replicas finds an epoch that has become that of a neighbour.
static void test_a_bit_in_any_byte_of_a_segment_is_repaired(void **state)
{
    (void)state;
    const char *path = path_of(base, ".log");
    for (size_t at = 0; at < fake_env_peek(b.f, path).n; at++) {
        flip(&a, path, at, 2 + (int)(at % 6));
        if (!scrub(&a, base, &b, false) || !are_equal(&a, &b, path)) {
            fail_msg("byte %zu is not repaired", at);
        }
    }
    expect_equal(&a, &b, base);
}

// An offset in an index may point further into its batch, or beyond, without harm.
static void test_damaged_indexes_are_built_again(void **state)
{
    (void)state;
    const struct {
        const char *suffix;
        size_t entry, from, to;
    } cases[] = {{".index", 8, 4, 8}, {".timeindex", 12, 0, 8}, {".txnindex", 34, 0, 34}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        size_t n = fake_env_peek(a.f, path_of(base, cases[i].suffix)).n;
        assert_true(n > 0);
        for (size_t at = 0; at < n; at++) {
            if (at % cases[i].entry >= cases[i].from && at % cases[i].entry < cases[i].to) {
                flip(&a, path_of(base, cases[i].suffix), at, (int)(at % 8));
                assert_true(scrub(&a, base, &b, false));
                expect_equal(&a, &b, base);
            }
        }
        crashdisk_lose(a.f->disk, path_of(base, cases[i].suffix));
        assert_true(scrub(&a, base, &b, false));
        expect_equal(&a, &b, base);
    }
}

static void test_a_missing_or_cut_file_is_fetched(void **state)
{
    (void)state;
    const char *path = path_of(base, ".log");
    for (size_t n = 0; n < fake_env_peek(b.f, path).n; n += 13) {
        crashdisk_place(a.f->disk, path, slice_head(fake_env_peek(b.f, path), n));
        if (n % 2) {
            pkit_reopen(&a, true);
        }
        assert_true(scrub(&a, base, &b, false));
        expect_equal(&a, &b, base);
        path = path_of(base, ".log");
    }
    crashdisk_lose(a.f->disk, path);
    assert_true(scrub(&a, base, &b, false));
    expect_equal(&a, &b, base);
}

static void test_two_damaged_copies_repair_each_other(void **state)
{
    (void)state;
    struct buf whole = {0};
    buf_put_slice(&whole, fake_env_peek(a.f, path_of(base, ".log")));
    crashdisk_poke(a.f->disk, path_of(base, ".log"), 0, 0, 200);
    crashdisk_poke(b.f->disk, path_of(base, ".log"), 500, 0xff, 200);
    assert_true(scrub(&a, base, &b, false));
    assert_true(scrub(&b, base, &a, false));
    assert_true(slice_eq(buf_slice(&whole), fake_env_peek(b.f, path_of(base, ".log"))));
    expect_equal(&a, &b, base);
    buf_fini(&whole);
}

// Each replica has every other batch. The fields are the base offset, the length and the format.
static void test_a_batch_between_two_damaged_headers_is_kept(void **state)
{
    (void)state;
    const size_t fields[] = {0, 8, 16};
    struct buf whole = {0};
    buf_put_slice(&whole, fake_env_peek(a.f, path_of(base, ".log")));
    for (size_t i = 0; i < 9; i++) {
        const char *path = path_of(base, ".log");
        struct slice rest = buf_slice(&whole);
        struct kbatch x;
        for (size_t k = 0; k < 3 && !kbatch_next(&rest, &x); k++) {
            size_t field = fields[k ? i % 3 : i / 3];
            flip(k == 1 ? &b : &a, path, (size_t)(x.bytes.p - whole.p) + field, 7);
        }
        assert_true(scrub(&b, base, &a, false));
        assert_true(scrub(&a, base, &b, false));
        assert_true(slice_eq(buf_slice(&whole), fake_env_peek(a.f, path)));
        expect_equal(&a, &b, base);
    }
    buf_fini(&whole);
}

static void test_the_active_segment_is_closed_for_its_repair(void **state)
{
    (void)state;
    int64_t last = plog_active(a.log)->base, end = a.log->end;
    flip(&a, path_of(last, ".log"), 65, 0);
    assert_true(scrub(&a, last, &b, false));
    assert_true(are_equal(&a, &b, path_of(last, ".log")));
    assert_int_equal(pkit_put(&a, "later", 1), end);
    pkit_reopen(&a, false);
    assert_int_equal(plog_state(a.log).damaged, -1);
    assert_int_equal(a.log->end, end + 1);
}

static void test_a_hole_stays_until_it_is_given_up(void **state)
{
    (void)state;
    int64_t limit = INT64_MAX;
    crashdisk_lose(a.f->disk, path_of(base, ".log"));
    flip(&b, path_of(base, ".log"), 65, 0);
    assert_true(scrub(&a, base, &b, false));
    assert_false(scrub(&a, base, &b, false)); // it has all that it can get
    assert_int_equal(plog_dir_checkpoint(a.dir), ERR_OK);
    pkit_reopen(&a, false);
    assert_false(plog_limit_to_hole(a.log, base, &limit));
    assert_true(plog_limit_to_hole(a.log, base + 2, &limit));
    limit = INT64_MAX;
    assert_true(plog_limit_to_hole(a.log, 0, &limit));
    assert_int_equal(limit, base);

    struct plog_scrub s;
    copy(&a, base, &b, true, &s);
    assert_true(plog_scrub_end(a.log, &s, a.now));
    assert_in_range(s.given_up, 1, 2); // only the batch that both lack
    assert_true(scrub(&b, base, &a, false));
    assert_true(are_equal(&a, &b, path_of(base, ".log")));
    assert_null(fake_env_peek(a.f, PKIT_LOG "/" PLOG_HOLES_FILE).p);
    pkit_reopen(&a, true);
    assert_int_equal(plog_next_damage(a.log, 0), -1);
    assert_false(scrub(&a, base, &b, false));
}

static void test_a_lost_batch_keeps_no_neighbour_from_its_repair(void **state)
{
    (void)state;
    const char *path = path_of(base, ".log");
    size_t n = fake_env_peek(a.f, path).n;
    flip(&a, path, 65, 0);
    flip(&a, path, n - 1, 0);
    flip(&b, path, 65, 1);
    assert_true(scrub(&a, base, &b, false));
    assert_int_equal(a.log->holes.n, 1);
    assert_int_equal(a.log->holes.v[0].from, base);

    flip(&b, path, 65, 1); // as if a replica with that batch had returned
    assert_true(scrub(&a, base, &b, false));
    expect_equal(&a, &b, base);
}

static void test_a_copy_without_all_intact_batches_is_refused(void **state)
{
    (void)state;
    struct plog_scrub s;
    flip(&a, path_of(base, ".log"), 65, 0);
    copy(&a, base, &b, false, &s);
    s.kept_bytes--;
    assert_false(plog_scrub_end(a.log, &s, a.now));
    assert_false(plog_state(a.log).failed);
    assert_true(scrub(&a, base, &b, false));
}

// Returns the offset after the batches that a checked read gets, or -1 after an error.
static int64_t read_at(int64_t offset)
{
    struct plog_seek s;
    struct plog_range r;
    int64_t next;
    assert_int_equal(plog_seek_begin(a.log, offset, INT64_MAX, &s), KERR_NONE);
    assert_int_equal(plog_seek_end(&s, 1000, true, &r, &next), KERR_NONE);
    bool is_refused = s.damaged || plog_range_check(&r, s.end);
    struct slice in = slice_of(fake_env_peek(a.f, path_of(base, ".log")).p + r.at, r.n);
    for (struct kbatch x; !is_refused && in.n && !kbatch_next(&in, &x);) {
        assert_int_equal(x.base_offset, offset);
        offset = kbatch_last_offset(&x) + 1;
    }
    plog_range_free(&r);
    return is_refused ? -1 : offset;
}

static void test_no_read_passes_a_bit_in_any_byte_but_the_epoch(void **state)
{
    (void)state;
    const char *path = path_of(base, ".log");
    struct slice rest = fake_env_peek(b.f, path);
    for (struct kbatch x; rest.n && !kbatch_next(&rest, &x);) {
        size_t at = (size_t)(x.bytes.p - fake_env_peek(b.f, path).p);
        for (size_t bit = 0; bit < 8 * x.bytes.n; bit += bit == 8 * 12 - 1 ? 33 : 1) {
            flip(&a, path, at + bit / 8, (int)(bit % 8));
            int64_t offset = base;
            while (offset >= 0 && offset <= x.base_offset) {
                offset = read_at(offset);
            }
            assert_int_equal(offset, -1);
            flip(&a, path, at + bit / 8, (int)(bit % 8));
        }
    }
}

static void test_a_start_takes_no_damaged_epoch_from_unsynced_batches(void **state)
{
    (void)state;
    a.conf.segment_bytes = 1 << 20;
    a.conf.epochs_below = a.leader_epoch + 1;
    pkit_reopen(&a, true);
    for (int later = 0; later < 2; later++) {
        const char *path = path_of(plog_active(a.log)->base, ".log");
        size_t at = fake_env_peek(a.f, path).n;
        for (int i = 0; i <= later; i++) {
            pkit_put(&a, "unsynced", 1);
        }
        flip(&a, path, at + 15, 6 - later);
        pkit_reboot(&a, false);
        pkit_must_open(&a);
        assert_int_equal(plog_state(a.log).leader_epoch, a.leader_epoch);
    }
}

static void test_aborts_are_right_if_a_later_hole_is_repaired_first(void **state)
{
    (void)state;
    int64_t later = a.log->segments[2].base, end = a.log->end;
    pkit_reopen(&a, true);
    crashdisk_lose(a.f->disk, path_of(base, ".log"));
    flip(&a, path_of(later, ".log"), 65, 0);
    for (size_t i = 2; i < a.log->segments_n; i++) {
        crashdisk_lose(a.f->disk, path_of(a.log->segments[i].base, ".snapshot"));
    }
    crashdisk_lose(a.f->disk, path_of(end, ".snapshot"));
    pkit_reopen(&a, true);
    assert_true(scrub(&a, later, &b, false));
    assert_true(scrub(&a, base, &b, false));
    assert_true(are_equal(&a, &b, path_of(later, ".txnindex")));
    assert_true(are_equal(&a, &b, path_of(later, ".snapshot")));
}

static void test_a_repair_that_meets_a_missing_segment_stops_no_log(void **state)
{
    (void)state;
    int64_t later = a.log->segments[2].base, end = a.log->end;
    pkit_reopen(&a, true);
    flip(&a, path_of(base, ".log"), 65, 0);
    for (size_t i = 2; i < a.log->segments_n; i++) {
        crashdisk_lose(a.f->disk, path_of(a.log->segments[i].base, ".snapshot"));
    }
    crashdisk_lose(a.f->disk, path_of(end, ".snapshot"));
    pkit_reopen(&a, true);
    crashdisk_lose(a.f->disk, path_of(later, ".log"));
    assert_true(scrub(&a, base, &b, false));
    assert_int_equal(plog_next_damage(a.log, 0), later);
    assert_true(scrub(&a, later, &b, false));
    for (size_t i = 0; i + 1 < a.log->segments_n; i++) {
        expect_equal(&a, &b, a.log->segments[i].base);
    }
}

static void test_an_upload_or_a_compaction_derives_the_aborts(void **state)
{
    (void)state;
    struct buf aborts = {0};
    flip(&a, path_of(base, ".txnindex"), 9, 0);
    buf_put_slice(&aborts, fake_env_peek(a.f, path_of(base, ".txnindex")));
    plog_indexes_derive_aborts(a.log->env, a.log->path, base, a.log->segments[1].size, &aborts);
    assert_true(slice_eq(buf_slice(&aborts), fake_env_peek(b.f, path_of(base, ".txnindex"))));
    buf_fini(&aborts);
}

// The first segment on the disk of a tiered log can get no new snapshot.
static void test_markers_correct_the_aborts_without_a_snapshot(void **state)
{
    (void)state;
    struct buf aborts = {0};
    flip(&a, path_of(base, ".snapshot"), 20, 0);
    flip(&a, path_of(base, ".txnindex"), 9, 0);
    buf_put_slice(&aborts, fake_env_peek(a.f, path_of(base, ".txnindex")));
    plog_indexes_derive_aborts(a.log->env, a.log->path, base, a.log->segments[1].size, &aborts);
    assert_true(slice_eq(buf_slice(&aborts), fake_env_peek(b.f, path_of(base, ".txnindex"))));
    assert_true(scrub(&a, base, &b, false));
    expect_equal(&a, &b, base);
    buf_fini(&aborts);
}

static void test_a_marker_corrects_an_abort_of_the_active_segment(void **state)
{
    (void)state;
    struct plog_appended out;
    assert_int_equal(plog_roll(a.log), ERR_OK);
    int64_t last = a.log->end;
    plog_end_txn(a.log, &(struct plog_txn){.producer_id = 22}, a.leader_epoch, a.now, &out);
    crashdisk_lose(a.f->disk, path_of(last, ".snapshot"));
    flip(&a, path_of(last, ".txnindex"), 9, 0);
    assert_true(scrub(&a, last, &b, false));
    struct slice entry = fake_env_peek(a.f, path_of(last, ".txnindex"));
    assert_int_equal(plog_txnindex_entry(entry.p).producer_id, 22);
}

static void test_batches_bound_the_offsets_of_aborts_without_a_snapshot(void **state)
{
    (void)state;
    enum { ENTRY = 34, FIRST_AT = 10, STABLE_AT = 26 };
    const char *path = path_of(base, ".txnindex");
    size_t at = fake_env_peek(a.f, path).n - ENTRY;
    struct plog_aborted was = plog_txnindex_entry(fake_env_peek(a.f, path).p + at);
    assert_true(was.first >= base);
    flip(&a, path, at + FIRST_AT + 5, 0);
    flip(&a, path, at + STABLE_AT + 5, 0);
    flip(&a, path_of(base, ".snapshot"), 20, 0);
    struct buf aborts = {0};
    buf_put_slice(&aborts, fake_env_peek(a.f, path_of(base, ".txnindex")));
    plog_indexes_derive_aborts(a.log->env, a.log->path, base, a.log->segments[1].size, &aborts);
    assert_int_equal(plog_txnindex_entry(aborts.p + at).first, was.first);
    assert_in_range(plog_txnindex_entry(aborts.p + at).stable, 0, was.stable);
    buf_fini(&aborts);
}

static void test_a_wrong_end_of_an_abort_is_repaired_after_a_compaction(void **state)
{
    (void)state;
    enum { ENTRY = 34, LAST_AT = 18 };
    const char *path = path_of(base, ".txnindex");
    a.log->entry->offsets[PLOG_FIRST_DIRTY] = a.log->end;
    for (size_t entry = 0; entry < fake_env_peek(b.f, path).n; entry += ENTRY) {
        for (size_t bit = 0; bit < 64; bit++) {
            flip(&a, path, entry + LAST_AT + bit / 8, (int)(bit % 8));
            if (!scrub(&a, base, &b, false) || !are_equal(&a, &b, path)) {
                fail_msg("bit %zu of the entry at %zu is not repaired", bit, entry);
            }
        }
    }
    assert_false(scrub(&a, base, &b, false));
}

static void test_a_damaged_snapshot_is_made_again(void **state)
{
    (void)state;
    flip(&a, path_of(base, ".snapshot"), 20, 0);
    assert_false(scrub(&a, base, &b, false));
    assert_true(are_equal(&a, &b, path_of(base, ".snapshot")));
    crashdisk_lose(a.f->disk, path_of(base, ".snapshot"));
    assert_false(scrub(&a, base, &b, false));
    assert_true(are_equal(&a, &b, path_of(base, ".snapshot")));
}

// The hole has the marker of a transaction, which the snapshot therefore shows as open.
static void make_snapshot_across_hole(void)
{
    const char *path = path_of(0, ".log");
    flip(&a, path, fake_env_peek(a.f, path).n - 1, 0);
    assert_false(scrub(&a, 0, &a, false));
    flip(&a, path_of(base, ".snapshot"), 20, 0);
    flip(&a, path_of(base, ".log"), 65, 0);
    assert_false(scrub(&a, base, &a, false));
    assert_false(are_equal(&a, &b, path_of(base, ".snapshot")));
}

static void expect_right_snapshot_after_repairs(void)
{
    assert_true(scrub(&a, 0, &b, false));
    assert_true(scrub(&a, base, &b, false));
    assert_true(are_equal(&a, &b, path_of(base, ".snapshot")));
    expect_equal(&a, &b, base);
}

static void test_a_snapshot_across_a_hole_is_made_again_after_a_truncation(void **state)
{
    (void)state;
    make_snapshot_across_hole();
    assert_int_equal(plog_truncate(a.log, a.log->end - 1), ERR_OK);
    expect_right_snapshot_after_repairs();
}

static void test_a_snapshot_across_a_hole_is_made_again_after_a_restart(void **state)
{
    (void)state;
    make_snapshot_across_hole();
    pkit_reopen(&a, true);
    expect_right_snapshot_after_repairs();
}

static void test_any_byte_of_a_small_file_is_corrected_by_a_start(void **state)
{
    (void)state;
    static const char *const paths[] = {PKIT_DIR "/log-start-offset-checkpoint",
                                        PKIT_LOG "/leader-epoch-checkpoint"};
    assert_int_equal(plog_delete_records(a.log, 1), KERR_NONE);
    pkit_reopen(&a, true);
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        struct buf whole = {0};
        buf_put_slice(&whole, fake_env_peek(a.f, paths[i]));
        for (size_t at = 0; at < 2 * whole.n; at++) {
            int flip = at % 2 ? '\t' ^ ' ' : 1 << at / 2 % 8;
            uint8_t wrong = (uint8_t)(whole.p[at / 2] ^ flip);
            crashdisk_poke(a.f->disk, paths[i], at / 2, wrong, 1);
            pkit_reopen(&a, true);
            assert_true(slice_eq(fake_env_peek(a.f, paths[i]), buf_slice(&whole)));
            assert_int_equal(a.log->start, 1);
        }
        buf_fini(&whole);
    }
}

static void test_batches_of_another_history_are_refused(void **state)
{
    (void)state;
    assert_int_equal(plog_truncate(b.log, base), ERR_OK);
    b.leader_epoch = 100;
    while (b.log->end < a.log->end) {
        pkit_put(&b, "other", 1);
    }
    flip(&a, path_of(base, ".log"), 65, 0);
    assert_false(scrub(&a, base, &b, false));
}

static void test_a_truncation_makes_a_repair_stale(void **state)
{
    (void)state;
    struct plog_scrub s;
    flip(&a, path_of(base, ".log"), 65, 0);
    copy(&a, base, &b, false, &s);
    assert_true(s.is_complete);
    assert_int_equal(plog_truncate(a.log, base + 5), ERR_OK);
    assert_false(plog_scrub_end(a.log, &s, a.now));
    assert_null(fake_env_peek(a.f, path_of(base, ".log.cleaned")).p);
    assert_true(scrub(&a, base, &b, false));
    assert_int_equal(plog_next_damage(a.log, 0), -1);
}

static void test_a_hole_is_repaired_after_a_truncation_in_it_and_an_append(void **state)
{
    (void)state;
    int64_t first = a.log->segments[0].base, end = base + 2;
    pkit_reopen(&a, true);
    crashdisk_lose(a.f->disk, path_of(base, ".log"));
    pkit_reopen(&a, true);
    assert_int_equal(plog_truncate(a.log, end), ERR_OK);
    assert_int_equal(pkit_put(&a, "next", 1), end);
    pkit_reopen(&a, true);
    assert_int_equal(plog_next_damage(a.log, 0), base);
    assert_true(scrub(&a, first, &b, false));
    assert_int_equal(plog_next_damage(a.log, 0), -1);
}

static void test_holes_join_and_split(void **state)
{
    (void)state;
    struct plog_holes h = {0};
    plog_holes_add(&h, 10, 20);
    plog_holes_add(&h, 30, 40);
    plog_holes_add(&h, 20, 30);
    assert_int_equal(h.n, 1);
    plog_holes_remove(&h, 15, 35);
    assert_int_equal(plog_holes_find(&h, 0)->to, 15);
    assert_int_equal(plog_holes_find(&h, 15)->from, 35);
    assert_null(plog_holes_find(&h, 40));
    for (int64_t i = 0; i < 2 * PLOG_HOLES_MAX; i++) {
        plog_holes_add(&h, 100 + 2 * i, 101 + 2 * i);
        assert_true(plog_holes_find(&h, 100 + 2 * i)->from <= 100 + 2 * i);
    }
    assert_int_equal(h.n, PLOG_HOLES_MAX);
    mem_free(h.v);
}

#define WITH_LOGS(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LOGS(test_a_whole_log_stays_as_it_is),
        WITH_LOGS(test_a_bit_in_any_byte_of_a_segment_is_repaired),
        WITH_LOGS(test_damaged_indexes_are_built_again),
        WITH_LOGS(test_a_missing_or_cut_file_is_fetched),
        WITH_LOGS(test_two_damaged_copies_repair_each_other),
        WITH_LOGS(test_a_batch_between_two_damaged_headers_is_kept),
        WITH_LOGS(test_the_active_segment_is_closed_for_its_repair),
        WITH_LOGS(test_a_hole_stays_until_it_is_given_up),
        WITH_LOGS(test_a_lost_batch_keeps_no_neighbour_from_its_repair),
        WITH_LOGS(test_a_copy_without_all_intact_batches_is_refused),
        WITH_LOGS(test_no_read_passes_a_bit_in_any_byte_but_the_epoch),
        WITH_LOGS(test_a_start_takes_no_damaged_epoch_from_unsynced_batches),
        WITH_LOGS(test_aborts_are_right_if_a_later_hole_is_repaired_first),
        WITH_LOGS(test_a_repair_that_meets_a_missing_segment_stops_no_log),
        WITH_LOGS(test_an_upload_or_a_compaction_derives_the_aborts),
        WITH_LOGS(test_markers_correct_the_aborts_without_a_snapshot),
        WITH_LOGS(test_a_marker_corrects_an_abort_of_the_active_segment),
        WITH_LOGS(test_batches_bound_the_offsets_of_aborts_without_a_snapshot),
        WITH_LOGS(test_a_wrong_end_of_an_abort_is_repaired_after_a_compaction),
        WITH_LOGS(test_a_damaged_snapshot_is_made_again),
        WITH_LOGS(test_a_snapshot_across_a_hole_is_made_again_after_a_truncation),
        WITH_LOGS(test_a_snapshot_across_a_hole_is_made_again_after_a_restart),
        WITH_LOGS(test_any_byte_of_a_small_file_is_corrected_by_a_start),
        WITH_LOGS(test_batches_of_another_history_are_refused),
        WITH_LOGS(test_a_truncation_makes_a_repair_stale),
        WITH_LOGS(test_a_hole_is_repaired_after_a_truncation_in_it_and_an_append),
        cmocka_unit_test(test_holes_join_and_split),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
