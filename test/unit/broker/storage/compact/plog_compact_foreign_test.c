// SPDX-License-Identifier: Apache-2.0
//
// Compaction of what other programs have stored: formats 0 and 1, and batches that are not sound.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/storage/compact/compact.h"
#include "broker/storage/compact/keymap.h"
#include "test/support/plog_plant.h"

enum { ACTIVE = 100, DAY_MS = 24 * 3600 * 1000 };

// Opens a log whose first segment has these bytes, and whose active one is empty. Frees *first.
static void open_with(struct pkit *k, struct buf *first)
{
    k->conf.cleanup_compact = true;
    k->conf.cleanup_delete = false;
    k->conf.min_cleanable_dirty_ratio = 0;
    pplant_file(k, 0, ".log", buf_slice(first));
    pplant_file(k, ACTIVE, ".log", SLICE_LIT(""));
    buf_fini(first);
    pkit_must_open(k);
}

static struct plog_compaction *begin(struct pkit *k)
{
    plog_set_high_watermark(k->log, plog_state(k->log).end);
    assert_int_equal(plog_flush(k->log), ERR_OK);
    return plog_compact_begin(k->log, INT64_MAX, k->now);
}

static void compact(struct pkit *k)
{
    struct plog_compaction *c = begin(k);
    assert_non_null(c);
    while (plog_compact_run(c, 300)) {
    }
    assert_int_equal(plog_compact_end(&c), ERR_OK);
}

// Lets tombstones expire, and gives compaction a new segment.
static void compact_later(struct pkit *k)
{
    k->now.ms += 2 * DAY_MS;
    struct pkit_batch b = {.tag = "x", .n = 1, .ms = k->now.ms, .producer = -1, .key = "filler"};
    for (int64_t n = plog_state(k->log).segments; plog_state(k->log).segments == n;) {
        assert_int_equal(pkit_append(k, &b).error, KERR_NONE);
    }
    compact(k);
}

static void test_every_format_and_codec(void **state)
{
    (void)state;
    for (int8_t format = 0; format <= (int8_t)KBATCH_MAGIC; format++) {
        for (enum kbatch_codec codec = KBATCH_PLAIN; codec <= KBATCH_LZ4; codec++) {
            struct pkit k;
            struct buf b = {0};
            pkit_init(&k, 1);
            pplant_records(&b, format, codec, "0:stays=1 1:whole=1");
            size_t untouched = b.n;
            pplant_records(&b, format, codec, "2:a=1 3:gone=1");
            pplant_records(&b, format, codec, "10:a=2 12:b=1 13:c=1 17:gone");
            pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, "20:b");
            pplant_records(&b, format, codec, "21:c=2 22:c=3");
            struct buf before = {0};
            buf_put(&before, b.p, untouched);
            open_with(&k, &b);
            compact(&k);
            pplant_assert_records(&k, ACTIVE, "0:stays=1 1:whole=1 10:a=2 17:gone 20:b 22:c=3");
            assert_memory_equal(fake_env_peek(k.f, pplant_path(0, ".log")).p, before.p, before.n);
            buf_fini(&before);
            struct plog_timestamp_offset spot;
            assert_int_equal(plog_find_time(k.log, PPLANT_MS + 3, ACTIVE, &spot), KERR_NONE);
            assert_int_equal(spot.offset, format ? 10 : 20);
            pkit_reopen(&k, false);
            compact_later(&k);
            pplant_assert_records(&k, ACTIVE, "0:stays=1 1:whole=1 10:a=2 22:c=3");
            pkit_fini(&k);
        }
    }
}

// An earlier reeve-broker counted such a segment as compacted without looking at its keys.
static void test_old_formats_below_the_cleaner_offset(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    pplant_records(&b, 1, KBATCH_PLAIN, "0:a=secret 1:a 2:b=1");
    fake_env_plant(k.f, PKIT_DIR "/cleaner-offset-checkpoint", SLICE_LIT("0\n1\nt 0 100\n"));
    open_with(&k, &b);
    compact_later(&k);
    compact_later(&k);
    pplant_assert_records(&k, ACTIVE, "2:b=1");
    pkit_fini(&k);
}

static void test_a_cleaner_offset_beyond_the_log(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, "0:a=1 1:a=2");
    fake_env_plant(k.f, PKIT_DIR "/cleaner-offset-checkpoint", SLICE_LIT("0\n1\nt 0 5000\n"));
    open_with(&k, &b);
    compact(&k);
    pplant_assert_records(&k, ACTIVE, "1:a=2");
    pkit_fini(&k);
}

// Appends a batch whose header was changed, with a right checksum.
static void put_lying(struct buf *out, const char *records, int16_t attributes, int32_t count,
                      int32_t last_delta)
{
    struct buf b = {0};
    pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, records);
    struct kbatch header;
    assert_int_equal(kbatch_peek(buf_slice(&b), &header), ERR_OK);
    header.attributes = attributes;
    header.count = count;
    header.last_delta = last_delta;
    kbatch_encode(out, &header, header.records);
    buf_fini(&b);
}

static void test_unsound_batches_stay_and_replace_nothing(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, "0:a=1 1:b=1 2:c=1 3:d=1 4:e=1 5:z=1");
    put_lying(&b, "10:a=2", KBATCH_GZIP, 1, 0);
    put_lying(&b, "20:b=2", 0, 2, 1);
    put_lying(&b, "30:c=2 31:c=3", 0, 1, 0);
    put_lying(&b, "40:d=2 45:d=3", 0, 2, 1);
    pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, "50:e=2");
    size_t value_at = b.n - 2;
    pplant_records(&b, KBATCH_MAGIC, KBATCH_PLAIN, "60:z=2");
    open_with(&k, &b);
    crashdisk_poke(k.f->disk, pplant_path(0, ".log"), value_at, '7', 1);
    struct plog_compaction *c = begin(&k);
    while (plog_compact_run(c, 300)) {
    }
    assert_int_equal(plog_compact_end(&c), ERR_CORRUPT);
    assert_int_equal(plog_state(k.log).damaged, 0); // which starts a repair
    crashdisk_poke(k.f->disk, pplant_path(0, ".log"), value_at, '2', 1);
    pkit_reopen(&k, true);
    compact(&k);
    pplant_assert_records(&k, ACTIVE,
                          "0:a=1 1:b=1 2:c=1 3:d=1 10:? 20:b=2 30:c=2 31:c=3 40:d=2 45:d=3 "
                          "50:e=2 60:z=2");
    pkit_fini(&k);
}

static void test_records_without_time_do_not_get_younger(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    pplant_records(&b, 0, KBATCH_PLAIN, "0:a=1 1:a=2");
    k.conf.min_compaction_lag_ms = DAY_MS;
    open_with(&k, &b);
    struct wall written = k.now = k.f->env.wall;
    assert_null(begin(&k));
    fake_env_pass_ms(k.f, DAY_MS);
    k.now = k.f->env.wall;
    compact(&k);
    int fd;
    struct wall modified;
    assert_int_equal(crashdisk_open(k.f->disk, pplant_path(0, ".log"), ENV_OPEN_READ, &fd), 0);
    assert_int_equal(crashdisk_time(k.f->disk, fd, &modified), ERR_OK);
    crashdisk_close(k.f->disk, fd);
    assert_int_equal(modified.ms, written.ms);
    pkit_fini(&k);
}

static void test_the_first_record_decides_the_longest_lag(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    pplant_records(&b, 1, KBATCH_PLAIN, "0:a=1 90:a=2");
    open_with(&k, &b);
    k.conf.min_cleanable_dirty_ratio = 1;
    k.conf.max_compaction_lag_ms = 10;
    plog_configure(k.log, &k.conf);
    k.now.ms = PPLANT_MS + 10;
    assert_null(begin(&k));
    k.now.ms++;
    compact(&k);
    pplant_assert_records(&k, ACTIVE, "90:a=2");
    pkit_fini(&k);
}

static void test_the_disk_need_not_hold_the_log_twice(void **state)
{
    (void)state;
    struct pkit k;
    struct buf b = {0};
    pkit_init(&k, 1);
    open_with(&k, &b);
    for (int i = 0; i < 300; i++) {
        char key[16];
        snprintf(key, sizeof(key), "k%d", i % 290);
        struct pkit_batch one = {.tag = "x", .n = 1, .ms = k.now.ms, .producer = -1, .key = key};
        assert_int_equal(pkit_append(&k, &one).error, KERR_NONE);
    }
    int64_t bytes = plog_state(k.log).bytes;
    struct plog_compaction *c = begin(&k);
    crashdisk_set_capacity(k.f->disk, crashdisk_used(k.f->disk) + (uint64_t)bytes / 4);
    while (plog_compact_run(c, 300)) {
        if (plog_compact_can_swap(c)) {
            plog_compact_swap(c);
        }
    }
    assert_int_equal(plog_compact_end(&c), ERR_OK);
    bool is_due;
    (void)plog_dirty_ratio(k.log, INT64_MAX, k.now, &is_due);
    assert_false(is_due);
    assert_false(crashdisk_refused(k.f->disk));
    pkit_fini(&k);
}

static void test_the_map_of_keys_is_bounded(void **state)
{
    (void)state;
    enum { KEYS = 5000 };
    const int64_t base = 7000000000;
    struct plog_keymap m;
    struct plog_key_digest key;
    plog_keymap_init(&m, KEYS, 1);
    for (int32_t i = 0; i < KEYS; i++) {
        assert_true(plog_keymap_has_room(&m, base + i));
        assert_int_equal(plog_keymap_has_room(&m, base + UINT32_MAX), i == 0);
        plog_keymap_digest(&m, slice_of(&i, sizeof(i)), &key);
        plog_keymap_put(&m, &key, base + i);
    }
    assert_false(plog_keymap_has_room(&m, base + KEYS));
    for (int32_t i = 0; i <= KEYS; i++) {
        plog_keymap_digest(&m, slice_of(&i, sizeof(i)), &key);
        assert_int_equal(plog_keymap_get(&m, &key), i < KEYS ? base + i : -1);
    }
    plog_keymap_fini(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_format_and_codec),
        cmocka_unit_test(test_old_formats_below_the_cleaner_offset),
        cmocka_unit_test(test_a_cleaner_offset_beyond_the_log),
        cmocka_unit_test(test_unsound_batches_stay_and_replace_nothing),
        cmocka_unit_test(test_records_without_time_do_not_get_younger),
        cmocka_unit_test(test_the_first_record_decides_the_longest_lag),
        cmocka_unit_test(test_the_disk_need_not_hold_the_log_twice),
        cmocka_unit_test(test_the_map_of_keys_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
