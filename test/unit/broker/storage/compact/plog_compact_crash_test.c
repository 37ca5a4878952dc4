// SPDX-License-Identifier: Apache-2.0
//
// Power cuts inside compaction, on the simulated disk. After each the log must open, and show the
// last value of every key that it had below its end, and no older one behind it.
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "broker/storage/compact/compact.h"
#include "test/support/plog_kit.h"

enum { OFFSETS_MAX = 4000, KEYS = 12 };

struct run {
    struct pkit k;
    struct rng rng;
    int key[OFFSETS_MAX], serial[OFFSETS_MAX]; // serial 0: a tombstone
    int64_t end, durable;
    int serials, compactions;
};

static uint64_t running; // the seed, to be told when it fails

static void put(struct run *r)
{
    char key[8], tag[16];
    int i = (int)rng_below(&r->rng, KEYS);
    int serial = rng_chance(&r->rng, 1, 5) ? 0 : ++r->serials;
    snprintf(key, sizeof(key), "k%d", i);
    snprintf(tag, sizeof(tag), "s%d", serial);
    struct pkit_batch b = {.tag = tag,
                           .n = 1,
                           .ms = r->k.now.ms++,
                           .producer = -1,
                           .key = key,
                           .tombstone = serial == 0};
    if (r->end < OFFSETS_MAX) {
        int16_t error = pkit_append(&r->k, &b).error;
        assert_true(!error || crashdisk_is_down(r->k.f->disk));
        r->key[r->end] = i;
        r->serial[r->end++] = serial;
    }
}

static void compact(struct run *r)
{
    plog_set_high_watermark(r->k.log, plog_state(r->k.log).end);
    if (plog_flush(r->k.log)) {
        return;
    }
    r->durable = r->end;
    struct plog_compaction *c = plog_compact_begin(r->k.log, r->k.now);
    if (c) {
        for (uint64_t n = rng_below(&r->rng, 20); n > 0; n--) {
            put(r);
        }
        size_t part = 1 + (size_t)rng_below(&r->rng, 2000);
        bool stop = rng_chance(&r->rng, 1, 10); // before it is complete, perhaps
        while (plog_compact_run(c, part) && !stop) {
            put(r);
            if (plog_compact_can_swap(c) && rng_chance(&r->rng, 1, 2)) {
                plog_compact_swap(c);
            }
        }
        enum err e = plog_compact_end(&c);
        assert_true(e == ERR_OK || crashdisk_is_down(r->k.f->disk));
        r->compactions += !e;
    }
}

static void compare(struct run *r)
{
    struct plog_state s = plog_state(r->k.log);
    assert_true(s.end >= r->durable && s.end <= r->end);
    struct buf text = {0};
    pkit_text(&r->k, s.start, s.end, &text);
    int64_t last[KEYS], next = 0;
    memset(last, -1, sizeof(last));
    for (char *p = (char *)text.p; *p;) { // "offset:k1=s7 0 " or "offset:k1= "
        int64_t offset = strtoll(p, &p, 10);
        int key = (int)strtol(p + 2, &p, 10);
        int serial = p[1] == 's' ? (int)strtol(p + 2, &p, 10) : 0;
        p += serial ? 3 : 2;
        assert_true(offset >= next && offset < s.end);
        assert_int_equal(key, r->key[offset]);
        assert_int_equal(serial, r->serial[offset]);
        last[key] = offset;
        next = offset + 1;
    }
    buf_fini(&text);
    bool seen[KEYS] = {false};
    for (int64_t o = s.end; o-- > s.start;) { // unflushed, a first segment may be lost
        int key = r->key[o];
        bool gone = r->serial[o] == 0 && last[key] < 0; // a tombstone that went with its key
        assert_true(seen[key] || gone || last[key] == o);
        seen[key] = true;
    }
    r->end = s.end;
    r->durable = r->durable < s.end ? r->durable : s.end;
}

static void recover(struct run *r)
{
    for (int tries = 0;; tries++) {
        if (tries < 3 && rng_chance(&r->rng, 1, 3)) {
            crashdisk_crash_after(r->k.f->disk, 1 + rng_below(&r->rng, 60));
        }
        enum err e = pkit_open(&r->k);
        if (e == ERR_OK) {
            crashdisk_crash_after(r->k.f->disk, 0);
            return;
        }
        assert_int_equal(e, ERR_CRASHED);
        pkit_reboot(&r->k, true);
    }
}

static int one_run(uint64_t seed)
{
    struct run *r = calloc(1, sizeof(*r));
    assert_non_null(r);
    r->rng.state = seed * 7919;
    pkit_init(&r->k, seed);
    r->k.conf.segment_bytes = 300 + (int64_t)rng_below(&r->rng, 1000);
    r->k.conf.cleanup_compact = true;
    r->k.conf.cleanup_delete = false;
    r->k.conf.min_cleanable_dirty_ratio = 0.2;
    r->k.conf.delete_retention_ms = (int64_t)rng_below(&r->rng, 100);
    recover(r);
    for (int crash = 0; crash < 6; crash++) {
        crashdisk_crash_after(r->k.f->disk, 1 + rng_below(&r->rng, 1000));
        while (!crashdisk_is_down(r->k.f->disk)) {
            switch (rng_below(&r->rng, 40)) {
            case 0:
            case 1:
                compact(r);
                break;
            case 2:
                (void)!plog_dir_checkpoint(r->k.dir);
                break;
            default:
                put(r);
            }
        }
        pkit_reboot(&r->k, true);
        recover(r);
        compare(r);
    }
    int compactions = r->compactions;
    pkit_fini(&r->k);
    free(r);
    return compactions;
}

// REEVE_SEED=n runs one seed, REEVE_SEEDS=n the first n.
static void test_crashes(void **state)
{
    (void)state;
    const char *one = getenv("REEVE_SEED"), *many = getenv("REEVE_SEEDS");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one ? first : many ? strtoull(many, NULL, 10) : 100;
    int compactions = 0;
    for (uint64_t seed = first; seed <= last; seed++) {
        running = seed;
        compactions += one_run(seed);
    }
    assert_true(one || compactions > 100);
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
        cmocka_unit_test_teardown(test_crashes, say_seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
