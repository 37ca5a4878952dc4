// SPDX-License-Identifier: Apache-2.0
//
// The chains of one partition against a model of its log, in which each record is a batch.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/replication/backup/chains.h"

enum { OFFSETS = 3000, PACKS = 20000, KEYS = 12, RECORD_BYTES = 100, ROUND_MS = 1000 };

struct record {
    int key;
    bool is_tombstone, is_removed;
    int64_t horizon_ms; // of a tombstone; the first compaction that meets it sets this
};

static struct world {
    struct arena mem;
    struct rng rng;
    struct record log[OFFSETS];
    struct backup_epoch epochs[OFFSETS];
    struct backup_fact fact;
    struct backup_partition saved;
    int64_t now_ms, copied_records;
    // Each extent has a pack of its own, whose nonce is its index.
    struct backup_pack packs[PACKS];
    uint8_t flags[PACKS];
    bool *contents[PACKS]; // for each offset of the extent: it has the record
    struct backup_point last;
} w;

static void begin(uint64_t seed, int64_t tombstone_ms)
{
    arena_fini(&w.mem);
    memset(&w, 0, sizeof(w));
    w.rng.state = seed;
    w.fact = (struct backup_fact){.log = {.epochs = w.epochs, .epochs_n = 1},
                                  .tombstone_ms = tombstone_ms};
    w.last.packs = w.packs;
    kmsg_init(&kmsg_backup_partition, &w.saved);
}

static void append(int n)
{
    for (; n > 0 && w.fact.end < OFFSETS; n--) {
        w.log[w.fact.end++] =
            (struct record){(int)rng_below(&w.rng, KEYS), rng_chance(&w.rng, 1, 4), false, 0};
    }
}

static void compact(void)
{
    bool is_seen[KEYS] = {0};
    w.fact.active_base = w.fact.end;
    for (int64_t i = w.fact.end; i-- > 0;) {
        struct record *r = &w.log[i];
        r->horizon_ms = r->horizon_ms ? r->horizon_ms : w.now_ms + w.fact.tombstone_ms;
        r->is_removed |= is_seen[r->key] || (r->is_tombstone && r->horizon_ms <= w.now_ms);
        is_seen[r->key] = true;
    }
}

static void elect(int64_t end)
{
    w.fact.end = end;
    w.epochs[w.fact.log.epochs_n++] = (struct backup_epoch){++w.fact.log.leader_epoch, end};
}

static struct backup_copy copy_log(const struct backup_want *want, int64_t most)
{
    int64_t end = want->to - want->from > most ? want->from + most : want->to;
    int32_t id = w.last.packs_n++;
    assert_true(id < PACKS);
    struct backup_extent *e = arena_alloc(&w.mem, sizeof(*e));
    *e = (struct backup_extent){.start = want->from, .end = end, .nonce = id};
    w.packs[id] = (struct backup_pack){.nonce = id, .written_ms = w.now_ms};
    w.contents[id] = arena_alloc(&w.mem, (size_t)(end - e->start) + 1);
    for (int64_t i = e->start; i < end; i++) {
        w.contents[id][i - e->start] = !w.log[i].is_removed;
        e->size += w.log[i].is_removed ? 0 : RECORD_BYTES;
        e->is_sparse |= w.log[i].is_removed;
    }
    w.copied_records += e->size / RECORD_BYTES;
    return (struct backup_copy){e, end > e->start};
}

// The leader copies at most so many offsets of each want. Returns what kchains_observe() does.
static int64_t run_round(int64_t most)
{
    struct backup_want wants[KCHAINS_WANTS_MAX];
    struct kchains pl = {&w.mem, &w.last, w.flags, w.now_ms, w.now_ms};
    w.fact.bytes = 0;
    for (int64_t i = w.fact.log.floor; i < w.fact.end; i++) {
        w.fact.bytes += w.log[i].is_removed ? 0 : RECORD_BYTES;
    }
    assert_true(kchains_is_possible(&w.fact));
    int64_t cut = kchains_observe(&pl, &w.saved, &w.fact);
    int32_t n = kchains_want(&pl, &w.saved, &w.fact, wants);
    for (int32_t i = 0; i < n; i++) {
        struct backup_copy copy = copy_log(&wants[i], most);
        kchains_take(&pl, &w.saved, &w.fact, &wants[i], &copy);
    }
    kchains_finish(&pl, &w.saved, &w.fact);
    w.last.time_ms = w.now_ms;
    w.now_ms += ROUND_MS;
    return cut;
}

static bool is_saved(int64_t offset)
{
    for (int32_t i = 0; i < w.saved.saved.extents_n; i++) {
        const struct backup_extent *e = &w.saved.saved.extents[i];
        if (e->start <= offset && offset < e->end) {
            return w.contents[e->nonce][offset - e->start];
        }
    }
    return false;
}

static void set_flags(uint8_t flags)
{
    memset(w.flags, flags, (size_t)w.last.packs_n);
}

// ---- tests

static void test_a_slow_partition_has_few_extents_and_copies(void **state)
{
    (void)state;
    begin(1, -1);
    for (int i = 0; i < OFFSETS; i++) {
        append(1);
        run_round(OFFSETS);
        assert_int_equal(w.saved.gap, KPOINT_WHOLE);
        assert_int_equal(kpoint_chain_bytes(&w.saved.saved), (i + 1) * RECORD_BYTES);
        assert_in_range(w.saved.saved.extents_n, 1, 24);
    }
    assert_in_range(w.copied_records, OFFSETS, 8 * OFFSETS);
}

static void test_an_idle_partition_comes_to_rest(void **state)
{
    (void)state;
    begin(1, 5000);
    append(100);
    compact();
    run_round(OFFSETS);
    set_flags(KCHAINS_OLD);
    int32_t packs = w.last.packs_n;
    run_round(OFFSETS);
    run_round(OFFSETS);
    assert_int_equal(w.last.packs_n, packs);
}

static void test_a_backlog_is_a_gap_with_the_time_of_the_last_whole_copy(void **state)
{
    (void)state;
    begin(1, -1);
    w.now_ms = 7000;
    append(10);
    run_round(10);
    append(25);
    run_round(10);
    run_round(10);
    assert_int_equal(w.saved.gap, KPOINT_BEHIND);
    assert_int_equal(w.saved.saved.end, 30);
    assert_int_equal(w.saved.saved.as_of_ms, 7000);
    run_round(10);
    assert_int_equal(w.saved.gap, KPOINT_WHOLE);
    assert_int_equal(w.saved.saved.as_of_ms, -1);
}

// A restore takes the groups' offsets from that time.
static void test_the_first_records_of_a_partition_are_such_a_backlog(void **state)
{
    (void)state;
    for (int64_t most = 0; most < 2; most++) {
        begin(1, -1);
        w.now_ms = 7000;
        run_round(OFFSETS);
        append(5);
        for (int i = 0; i < 3; i++) {
            run_round(most);
            assert_int_equal(w.saved.gap, KPOINT_BEHIND);
            assert_int_equal(w.saved.saved.as_of_ms, 7000);
        }
    }
}

static void test_a_new_leader_keeps_the_common_history(void **state)
{
    (void)state;
    for (int is_compacted = 0; is_compacted < 2; is_compacted++) {
        begin(1, is_compacted ? 100000 : -1);
        append(20);
        run_round(OFFSETS);
        elect(20);
        append(10);
        assert_int_equal(run_round(OFFSETS), -1);
        assert_int_equal(w.copied_records, 30);
        elect(25);
        append(10);
        assert_int_equal(run_round(OFFSETS), 25);
        assert_int_equal(w.copied_records, 30 + (is_compacted ? 35 : 15));
        assert_int_equal(w.saved.gap, KPOINT_WHOLE);
    }
}

static void test_records_below_the_floor_leave_the_chain(void **state)
{
    (void)state;
    begin(1, -1);
    for (int i = 0; i < 2; i++) {
        append(20);
        run_round(OFFSETS);
    }
    w.fact.log.floor = 25; // in tiered segments
    set_flags(KCHAINS_OLD);
    run_round(OFFSETS);
    assert_false(is_saved(19));
    assert_true(is_saved(20));
    w.fact.log.start = 25; // deleted
    run_round(OFFSETS);
    assert_false(is_saved(24));
    assert_true(is_saved(25));
    w.fact.log.start = w.fact.log.floor = 10; // as after a restore of an earlier point
    run_round(OFFSETS);
    assert_true(is_saved(10));
}

static void test_extents_leave_packs_that_are_lost_or_old_and_dirty(void **state)
{
    (void)state;
    static const struct {
        uint8_t flags;
        bool is_renewed;
    } cases[] = {{KCHAINS_OLD, false},
                 {KCHAINS_DIRTY, false},
                 {KCHAINS_OLD | KCHAINS_DIRTY, true},
                 {KCHAINS_LOST, true}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        begin(1, -1);
        append(20);
        run_round(OFFSETS);
        set_flags(cases[i].flags);
        run_round(10); // a part replaces nothing
        assert_int_equal(w.saved.saved.extents[0].nonce, 0);
        assert_int_equal(w.saved.gap,
                         cases[i].flags == KCHAINS_LOST ? KPOINT_BEHIND : KPOINT_WHOLE);
        run_round(OFFSETS);
        assert_int_equal(w.saved.saved.extents[0].nonce != 0, cases[i].is_renewed);
        assert_int_equal(w.saved.gap, KPOINT_WHOLE);
    }
}

static void test_a_damaged_log_replaces_nothing(void **state)
{
    (void)state;
    begin(1, 5000);
    append(20);
    run_round(OFFSETS);
    w.log[5].is_removed = w.fact.is_damaged = true;
    set_flags(KCHAINS_OLD | KCHAINS_DIRTY);
    for (int i = 0; i < 3; i++) {
        run_round(OFFSETS);
    }
    assert_true(is_saved(5));
}

// A restore gives each key the value that it had at the cut.
static void check_keys(uint64_t seed)
{
    int64_t truth[KEYS], restored[KEYS];
    memset(truth, -1, sizeof(truth));
    memset(restored, -1, sizeof(restored));
    for (int64_t i = 0; i < w.fact.end; i++) {
        const struct record *r = &w.log[i];
        truth[r->key] = r->is_tombstone ? -1 : i;
        restored[r->key] = is_saved(i) ? truth[r->key] : restored[r->key];
    }
    if (memcmp(truth, restored, sizeof(truth)) != 0) {
        fail_msg("seed %d restores a wrong value", (int)seed);
    }
}

static void test_compaction_never_brings_a_key_back_and_erases_in_the_end(void **state)
{
    (void)state;
    int whole = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        begin(seed, (int64_t)(1 + seed % 7) * ROUND_MS);
        for (int i = 0; i < 60; i++) {
            append((int)rng_below(&w.rng, 8));
            w.now_ms += rng_chance(&w.rng, 1, 8) ? 5 * ROUND_MS : 0;
            if (rng_chance(&w.rng, 1, 3)) {
                compact();
            }
            w.flags[rng_below(&w.rng, (uint64_t)w.last.packs_n + 1)] = KCHAINS_OLD | KCHAINS_DIRTY;
            run_round(rng_chance(&w.rng, 1, 2) ? OFFSETS : (int64_t)rng_below(&w.rng, 10));
            if (w.saved.gap == KPOINT_WHOLE) {
                check_keys(seed);
                whole++;
            }
        }
        for (int i = 0; i < 4; i++) {
            set_flags(KCHAINS_OLD);
            run_round(OFFSETS);
        }
        assert_int_equal(w.saved.gap, KPOINT_WHOLE);
        for (int64_t i = 0; i < w.fact.end; i++) {
            assert_int_equal(is_saved(i), !w.log[i].is_removed);
        }
    }
    assert_true(whole > 5000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_slow_partition_has_few_extents_and_copies),
        cmocka_unit_test(test_an_idle_partition_comes_to_rest),
        cmocka_unit_test(test_a_backlog_is_a_gap_with_the_time_of_the_last_whole_copy),
        cmocka_unit_test(test_the_first_records_of_a_partition_are_such_a_backlog),
        cmocka_unit_test(test_a_new_leader_keeps_the_common_history),
        cmocka_unit_test(test_records_below_the_floor_leave_the_chain),
        cmocka_unit_test(test_extents_leave_packs_that_are_lost_or_old_and_dirty),
        cmocka_unit_test(test_a_damaged_log_replaces_nothing),
        cmocka_unit_test(test_compaction_never_brings_a_key_back_and_erases_in_the_end),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_fini(&w.mem);
    return failed;
}
