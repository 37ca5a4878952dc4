// SPDX-License-Identifier: Apache-2.0
//
// Power cuts and killed processes between and inside the file calls of the broker's log, on the
// simulated disk. After each the log must open, and hold, from its start on and without a gap,
// what was appended: all that was flushed, and of the rest a beginning. And file calls that fail,
// after which nothing may be missing that was acknowledged.
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/plog_kit.h"

enum { OFFSETS_MAX = 4000, PRODUCERS = 3 };

// What the log should hold.
struct model {
    int serial[OFFSETS_MAX]; // which append wrote the offset
    int first[OFFSETS_MAX];  // where that batch begins
    int64_t start, end;
    int64_t written; // all below was acknowledged: only a power cut may take it
    int64_t durable; // all below was flushed, too
    int appends;
    struct {
        int32_t next;  // sequence
        int64_t epoch; // a new one after each crash, as a producer does that has lost answers
    } producers[PRODUCERS];
};

static uint64_t running; // the seed, to be told when it fails

struct run {
    bool truncating;
    bool failing;      // the disk reports errors
    int64_t sync_upto; // what a sync beside other calls will make durable
    struct pkit k;
    struct rng rng;
    struct model m;
};

static bool may_fail(const struct run *r)
{
    return r->failing || crashdisk_is_down(r->k.f->disk);
}

static void check(const struct run *r, enum err e)
{
    assert_true(e == ERR_OK || may_fail(r));
}

static void append(struct run *r)
{
    char tag[16];
    snprintf(tag, sizeof(tag), "s%d", r->m.appends);
    int p = (int)rng_below(&r->rng, PRODUCERS + 1) - 1;
    struct pkit_batch b = {.tag = tag,
                           .n = 1 + (int)rng_below(&r->rng, 4),
                           .ms = r->k.now.ms++,
                           .producer = p < 0 ? -1 : p};
    if (p >= 0) {
        b.sequence = r->m.producers[p].next;
        b.epoch = (int16_t)r->m.producers[p].epoch;
    }
    if (r->m.end + b.n > OFFSETS_MAX) {
        return;
    }
    struct plog_appended a = pkit_append(&r->k, &b);
    // Without an answer it may still be in the log.
    for (int i = 0; i < b.n; i++) {
        r->m.serial[r->m.end + i] = r->m.appends;
        r->m.first[r->m.end + i] = (int)r->m.end;
    }
    if (a.error) {
        assert_true(may_fail(r));
        r->m.end += b.n;
    } else {
        assert_false(a.duplicate);
        assert_int_equal(a.base_offset, r->m.end);
        r->m.end += b.n;
        r->m.written = r->m.end;
        if (p >= 0) {
            r->m.producers[p].next += b.n;
            assert_true(pkit_append(&r->k, &b).duplicate);
        }
    }
    r->m.appends++;
}

static void truncate_log(struct run *r)
{
    int64_t end = plog_state(r->k.log).end, start = plog_state(r->k.log).start;
    int64_t to = start + (int64_t)rng_below(&r->rng, (uint64_t)(end - start) + 1);
    to = to < end ? r->m.first[to] : to;
    r->m.durable = to < r->m.durable ? to : r->m.durable;
    r->m.written = to < r->m.written ? to : r->m.written;
    r->sync_upto = to < r->sync_upto ? to : r->sync_upto;
    r->truncating = true;
    if (plog_truncate(r->k.log, to) == ERR_OK) {
        r->truncating = false;
        assert_int_equal(plog_state(r->k.log).end, to);
        r->m.end = to;
        for (int i = 0; i < PRODUCERS; i++) { // they begin anew
            r->m.producers[i].epoch++;
            r->m.producers[i].next = 0;
        }
    }
}

static void remove_old(struct run *r)
{
    struct plog_state s = plog_state(r->k.log);
    plog_set_high_watermark(r->k.log, s.end);
    int64_t to = s.start + (int64_t)rng_below(&r->rng, (uint64_t)(s.end - s.start) / 2 + 1);
    assert_int_equal(plog_delete_records(r->k.log, to), KERR_NONE);
    check(r, plog_apply_retention(r->k.log, r->k.now));
}

static void step(struct run *r);

// As a server does it: other calls go on while the disk works.
static void sync_beside(struct run *r)
{
    bool only_deletes = plog_state(r->k.log).has_expired && rng_chance(&r->rng, 1, 2);
    struct plog_sync *s =
        only_deletes ? plog_sync_begin_deletion(r->k.log) : plog_sync_begin(r->k.log);
    if (!s) {
        return;
    }
    r->sync_upto = only_deletes ? 0 : plog_state(r->k.log).end;
    for (uint64_t n = rng_below(&r->rng, 15); n > 0 && !plog_state(r->k.log).failed; n--) {
        step(r);
    }
    plog_sync_run(s);
    for (uint64_t n = rng_below(&r->rng, 5); n > 0 && !plog_state(r->k.log).failed; n--) {
        step(r);
    }
    if (plog_sync_end(&s) == ERR_OK) {
        r->m.durable = r->sync_upto > r->m.durable ? r->sync_upto : r->m.durable;
    }
    r->sync_upto = -1;
}

static void step(struct run *r)
{
    bool syncing = r->sync_upto >= 0;
    switch (rng_below(&r->rng, 30)) {
    case 0:
    case 1:
        if (!syncing) {
            sync_beside(r);
        }
        break;
    case 2:
        if (!syncing && plog_flush(r->k.log) == ERR_OK) {
            r->m.durable = plog_state(r->k.log).end;
        }
        break;
    case 3:
        check(r, plog_dir_checkpoint(r->k.dir));
        break;
    case 4:
        if (!syncing || !plog_state(r->k.log).has_expired) {
            truncate_log(r);
        }
        break;
    case 5:
        remove_old(r);
        break;
    case 6:
        plog_begin_epoch(r->k.log, plog_state(r->k.log).leader_epoch + 1);
        break;
    default:
        append(r);
    }
}

static void compare(struct run *r, bool power)
{
    struct plog_state s = plog_state(r->k.log);
    assert_true(s.end <= r->m.end);
    assert_true(s.end >= (power ? r->m.durable : r->m.written));
    struct buf want = {0}, have = {0};
    for (int64_t o = s.start; o < s.end; o++) {
        buf_fmt(&want, "%d:s%d %d ", (int)o, r->m.serial[o], (int)o - r->m.first[o]);
    }
    buf_put_u8(&want, '\0');
    pkit_text(&r->k, s.start, s.end, &have);
    assert_string_equal((char *)have.p, (char *)want.p);
    buf_fini(&want);
    buf_fini(&have);
    r->m.end = r->m.written = s.end;
    r->m.durable = s.end < r->m.durable ? s.end : r->m.durable;
    for (int i = 0; i < PRODUCERS; i++) {
        r->m.producers[i].epoch++;
        r->m.producers[i].next = 0;
    }
}

// Opens the log, perhaps after more power cuts on the way. True: there was one.
static bool recover(struct run *r)
{
    for (int tries = 0;; tries++) {
        bool again = tries < 3 && rng_chance(&r->rng, 1, 3);
        if (again) {
            crashdisk_crash_after(r->k.f->disk, 1 + rng_below(&r->rng, 40));
        }
        enum err e = pkit_open(&r->k);
        if (e == ERR_OK) {
            crashdisk_crash_after(r->k.f->disk, 0);
            return tries > 0;
        }
        assert_int_equal(e, ERR_CRASHED);
        pkit_reboot(&r->k, true);
    }
}

static struct run *new_run(uint64_t seed)
{
    struct run *r = calloc(1, sizeof(*r));
    assert_non_null(r);
    running = seed;
    r->rng.state = seed * 7919;
    r->sync_upto = -1;
    pkit_init(&r->k, seed);
    r->k.conf.segment_bytes = 300 + (int64_t)rng_below(&r->rng, 3000);
    r->k.conf.retention_ms = -1;
    return r;
}

static void cut_power(uint64_t seed)
{
    struct run *r = new_run(seed);
    recover(r);
    // Without a recovery point, a start cannot tell a torn batch from damage.
    bool is_checkpointed = seed % 2 && plog_dir_checkpoint(r->k.dir) == ERR_OK;
    for (int crash = 0; crash < 8; crash++) {
        r->truncating = false;
        crashdisk_crash_after(r->k.f->disk, 1 + rng_below(&r->rng, 300));
        while (!crashdisk_is_down(r->k.f->disk)) {
            step(r);
        }
        r->sync_upto = -1;
        // Killed while it truncates, and cut from power later, before anything was flushed: then
        // the old records may be back. That is no part of the promise.
        bool power = r->truncating || rng_chance(&r->rng, 3, 4);
        pkit_reboot(&r->k, power);
        power = recover(r) || power;
        compare(r, power);
        assert_true(!is_checkpointed || plog_state(r->k.log).damaged < 0);
        if (rng_chance(&r->rng, 1, 3)) {
            struct plog_state s = plog_state(r->k.log);
            pkit_reopen(&r->k, true);
            assert_true(plog_dir_was_clean(r->k.dir));
            assert_int_equal(plog_state(r->k.log).end, s.end);
            r->m.durable = s.end;
            compare(r, false);
        }
    }
    pkit_fini(&r->k);
    free(r);
}

static void report_errors(uint64_t seed)
{
    struct run *r = new_run(seed);
    pkit_must_open(&r->k);
    for (int round = 0; round < 6; round++) {
        r->failing = true;
        crashdisk_set_errors(r->k.f->disk, 20 + (uint32_t)rng_below(&r->rng, 200));
        for (int i = 0; i < 300 && !plog_state(r->k.log).failed; i++) {
            step(r);
        }
        r->failing = false;
        r->sync_upto = -1;
        crashdisk_set_errors(r->k.f->disk, 0);
        pkit_reopen(&r->k, rng_chance(&r->rng, 1, 2));
        compare(r, false);
    }
    pkit_fini(&r->k);
    free(r);
}

// REEVE_SEED=n runs one seed, REEVE_SEEDS=n the first n.
static void run_seeds(void (*run)(uint64_t seed))
{
    const char *one = getenv("REEVE_SEED"), *many = getenv("REEVE_SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one ? first : many ? strtoull(many, NULL, 10) : 150;
    for (uint64_t seed = first; seed <= last; seed++) {
        run(seed);
    }
}

static void test_power_cuts(void **state)
{
    (void)state;
    run_seeds(cut_power);
}

static void test_errors(void **state)
{
    (void)state;
    run_seeds(report_errors);
}

static int say_seed(void **state)
{
    (void)state;
    print_message("last seed: %" PRIu64 "\n", running);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(test_power_cuts, say_seed),
        cmocka_unit_test_teardown(test_errors, say_seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
