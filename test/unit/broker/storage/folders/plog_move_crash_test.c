// SPDX-License-Identifier: Apache-2.0
//
// A log moves to another directory and back while it is appended to, truncated, trimmed and
// compacted. A fault strikes at a file call of the move. After the next start exactly one directory
// has the log, with all its records, offsets and producers, and it does not count as incomplete.
//
// Each call of the last step is tried, and a sample of the others. REEVE_SEEDS=n tries every call,
// with 1 + n / 250 outcomes of each power cut.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/storage/compact/compact.h"
#include "broker/storage/folders/duplicates.h"
#include "broker/storage/folders/move.h"
#include "broker/storage/log/incomplete.h"
#include "broker/storage/log/log.h"
#include "test/support/plog_kit.h"

enum fault { POWER, KILL, ERROR, FULL, SOURCE_DIES, TARGET_DIES, FAULTS };
enum { CALLS_MAX = 2000, SAMPLE = 13 };

static const char *const paths[] = {"/one", "/two"};
static const struct plog_id id = {.topic = SLICE_LIT("t"), .topic_id = {1, 2, 3}};

static struct world {
    struct pkit k;
    struct env_ops ops; // the original ones
    struct plog_dir *dirs[2];
    struct plog_move *move;
    size_t from;
    int32_t sequence;
    struct buf expected;
    enum fault fault;
    uint64_t at, calls, first; // the fault's call; those of the move so far; env's before a step
    const char *dead;          // the directory in which no name changes or is synced any more
    bool is_last_step[CALLS_MAX];
} w;

// ---- faults

static bool is_dead(const char *path)
{
    return w.dead && w.k.f->fail_at && w.k.f->calls >= w.k.f->fail_at &&
           strncmp(path, w.dead, strlen(w.dead)) == 0;
}

static enum err rename_unless_dead(struct env *env, const char *from, const char *to)
{
    return is_dead(from) ? ERR_IO : w.ops.rename(env, from, to);
}

static enum err sync_unless_dead(struct env *env, const char *path)
{
    return is_dead(path) ? ERR_IO : w.ops.sync_dir(env, path);
}

static bool has_struck(void)
{
    return w.at && w.calls >= w.at;
}

static void begin_step(void)
{
    w.first = w.k.f->calls;
    if (!w.at || has_struck()) {
        return;
    }
    if (w.fault == POWER || w.fault == KILL) {
        crashdisk_crash_after(w.k.f->disk, w.at - w.calls);
    } else {
        fake_env_fail(w.k.f, w.at - w.calls, w.fault == FULL ? ERR_NOSPACE : ERR_IO);
        w.dead = w.fault < SOURCE_DIES ? NULL : paths[w.fault == SOURCE_DIES ? w.from : !w.from];
    }
}

static enum err end_step(enum err e, bool is_last)
{
    for (uint64_t i = w.first; i < w.k.f->calls; i++) {
        assert_true(++w.calls < CALLS_MAX);
        w.is_last_step[w.calls] = is_last;
    }
    if (!has_struck()) {
        crashdisk_crash_after(w.k.f->disk, 0);
        w.k.f->fail_at = 0;
    }
    return e;
}

// ---- the log

static void describe(struct buf *to)
{
    struct plog *log = w.k.log;
    struct plog_state s = plog_state(log);
    const struct plog_producer *p = log->producers.v;
    buf_clear(to);
    buf_fmt(to, "%lld to %lld, committed %lld, damaged %lld, epoch %d, clean %lld, sequence %d: ",
            (long long)s.start, (long long)s.end, (long long)s.high_watermark, (long long)s.damaged,
            plog_epochs_at(&log->epochs, s.end - 1),
            (long long)log->entry->offsets[PLOG_FIRST_DIRTY], p->sent[p->sent_n - 1].last_sequence);
    pkit_text(&w.k, s.start, s.end, to);
    buf_put(to, "", 1);
}

static void make_durable(void)
{
    plog_set_high_watermark(w.k.log, plog_state(w.k.log).end);
    assert_int_equal(plog_flush(w.k.log), ERR_OK);
    assert_int_equal(plog_dir_checkpoint(w.k.log->dir), ERR_OK);
    describe(&w.expected);
}

static void append(const char *tag, int batches)
{
    for (int i = 0; i < batches; i++) {
        struct pkit_batch b = {.tag = tag,
                               .n = 1,
                               .ms = w.k.now.ms,
                               .producer = 5,
                               .sequence = w.sequence++,
                               .key = i % 2 ? "a" : tag};
        assert_int_equal(pkit_append(&w.k, &b).error, KERR_NONE);
    }
}

static void truncate_and_append(void)
{
    assert_int_equal(plog_truncate(w.k.log, plog_state(w.k.log).end - 6), ERR_OK);
    w.sequence -= 6;
    plog_begin_epoch(w.k.log, ++w.k.leader_epoch);
    append("new", 7); // the files have their former sizes
}

static void compact_and_trim(void)
{
    struct plog_compaction *c = plog_compact_begin(w.k.log, INT64_MAX, w.k.now);
    assert_non_null(c);
    assert_false(plog_compact_run(c, SIZE_MAX));
    assert_int_equal(plog_compact_end(&c), ERR_OK);
    assert_int_equal(plog_delete_records(w.k.log, 5), KERR_NONE);
    assert_int_equal(pkit_retain(w.k.log, w.k.now), ERR_OK);
}

static void append_and_begin_epoch(void)
{
    append("end", 2);
    plog_begin_epoch(w.k.log, ++w.k.leader_epoch);
}

// ---- the move

static enum err copy(uint64_t bytes, struct plog_move_progress *p)
{
    begin_step();
    return end_step(plog_move_copy(w.move, bytes, p), false);
}

// The log changes after the first part.
static enum err pass(bool is_first, void (*change)(void))
{
    struct plog_move_progress p;
    plog_move_plan(w.move, w.k.log, is_first);
    enum err e = copy(200, &p);
    if (!e && change && !has_struck()) {
        change();
        make_durable();
    }
    while (!e && !p.is_pass_done) {
        e = copy(1 << 20, &p);
    }
    return e;
}

static enum err finish(void)
{
    struct plog_move_progress p;
    begin_step();
    return end_step(plog_move_finish(w.move, w.k.log, 1 << 20, &p), true);
}

static enum err move(bool changes)
{
    w.from = w.k.log->dir == w.dirs[1];
    w.move = plog_move_new(w.dirs[!w.from], id.topic, 0, w.k.now);
    begin_step();
    enum err e = end_step(plog_move_prepare(w.move), false);
    e = e ? e : pass(true, changes ? append_and_begin_epoch : NULL);
    if (!e && changes && !has_struck()) {
        truncate_and_append();
        make_durable();
        assert_int_equal(finish(), ERR_BUSY);
        e = pass(false, compact_and_trim);
        e = e ? e : pass(false, append_and_begin_epoch);
    }
    e = e ? e : finish();
    assert_true(e || w.k.log->dir == w.dirs[!w.from]);
    assert_true(!e || has_struck());
    for (bool more = true; more;) {
        begin_step();
        more = plog_move_clean(w.move);
        end_step(ERR_OK, false);
    }
    plog_move_free(&w.move);
    return e;
}

// ---- runs

static void start(enum plog_open_mode mode)
{
    for (size_t i = 0; i < 2; i++) {
        assert_int_equal(plog_dir_open(&w.k.f->env, paths[i], &w.dirs[i]), ERR_OK);
    }
    assert_int_equal(plog_resolve_duplicates(w.dirs, 2), ERR_OK);
    for (size_t i = 0; i < 2; i++) {
        struct plog *log;
        enum err e =
            plog_open(w.dirs[i], &id, &w.k.conf, i ? PLOG_OPEN_EXISTING : mode, w.k.now, &log);
        assert_int_equal(e, e || w.k.log ? ERR_NOTFOUND : ERR_OK);
        w.k.log = e ? w.k.log : log;
    }
    assert_non_null(w.k.log);
}

static void crash(bool power)
{
    crashdisk_down(w.k.f->disk, power);
    plog_close(&w.k.log, false);
    plog_dir_close(&w.dirs[0], false, -1);
    plog_dir_close(&w.dirs[1], false, -1);
    assert_int_equal(fake_env_open_fds(w.k.f), 0);
    fake_env_reboot(w.k.f, false);
    w.k.f->fail_at = 0;
}

static void crash_and_check(bool power)
{
    struct buf found = {0};
    crash(power);
    start(PLOG_OPEN_EXISTING);
    assert_false(plog_is_incomplete(w.k.log, true));
    describe(&found);
    assert_string_equal((char *)found.p, (char *)w.expected.p);
    assert_non_null(fake_env_peek(w.k.f, w.k.log->dir == w.dirs[0] ? "/one/t-0/kept.aside"
                                                                   : "/two/t-0/kept.aside")
                        .p);
    buf_fini(&found);
}

// Returns the number of file calls of the moves.
static uint64_t run(enum fault fault, uint64_t at, uint64_t seed)
{
    w = (struct world){.fault = fault, .at = at};
    pkit_init(&w.k, seed * CALLS_MAX + at);
    w.k.conf.segment_bytes = 400;
    w.k.conf.cleanup_compact = true;
    w.k.conf.min_cleanable_dirty_ratio = 0;
    w.ops = w.k.f->ops;
    w.k.f->ops.rename = rename_unless_dead;
    w.k.f->ops.sync_dir = sync_unless_dead;
    start(PLOG_OPEN_OR_CREATE);
    fake_env_plant(w.k.f, "/one/t-0/kept.aside", SLICE_LIT("records"));
    append("old", 9);
    make_durable();
    if (move(true) == ERR_OK && !has_struck()) {
        move(false);
    }
    bool is_up = !crashdisk_is_down(w.k.f->disk);
    if (is_up && !w.k.log->failed && !is_dead(w.k.log->path)) { // the loser must be the other one
        append("later", 1);
        make_durable();
    }
    crash_and_check(fault != KILL);
    crash_and_check(true);
    crash(false);
    buf_fini(&w.expected);
    pkit_fini(&w.k);
    return w.calls;
}

static int say_where(void **state)
{
    (void)state;
    print_message("the last fault was %d, at call %llu\n", w.fault, (unsigned long long)w.at);
    return 0;
}

static void test_a_fault_at_any_call(void **state)
{
    (void)state;
    static bool is_last_step[CALLS_MAX];
    const char *seeds = getenv("REEVE_SEEDS");
    uint64_t calls = run(POWER, 0, 0);
    memcpy(is_last_step, w.is_last_step, sizeof(is_last_step));
    for (uint64_t seed = 0; seed <= (seeds ? strtoull(seeds, NULL, 10) / 250 : 0); seed++) {
        for (uint64_t at = 1; at <= calls; at++) {
            for (enum fault f = 0; f < FAULTS; f++) {
                if (seeds || is_last_step[at] || (at + f) % SAMPLE == 0) {
                    run(f, at, seed);
                }
            }
        }
    }
}

static void test_a_pass_leaves_the_copy_of_a_failed_log_alone(void **state)
{
    (void)state;
    w = (struct world){0};
    pkit_init(&w.k, 1);
    start(PLOG_OPEN_OR_CREATE);
    append("old", 9);
    w.move = plog_move_new(w.dirs[1], id.topic, 0, w.k.now);
    assert_int_equal(plog_move_prepare(w.move), ERR_OK);
    assert_int_equal(pass(true, NULL), ERR_OK);
    plog_fail(w.k.log, ERR_IO, "a write");
    uint64_t used = crashdisk_used(w.k.f->disk);
    enum err e = pass(false, NULL);
    assert_int_equal(crashdisk_used(w.k.f->disk), used);
    assert_int_equal(e, ERR_IO);
    assert_true(plog_move_original_has_failed(w.move));
    plog_move_free(&w.move);
    crash(false);
    pkit_fini(&w.k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_a_fault_at_any_call, say_where),
        cmocka_unit_test(test_a_pass_leaves_the_copy_of_a_failed_log_alone)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
