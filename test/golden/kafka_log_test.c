// SPDX-License-Identifier: Apache-2.0
//
// A log directory that Kafka 3.9.1 wrote (test/golden/kafka/log, filled by LogRecorder.java): the
// broker's log reads all of it, and makes the same bytes when it has to build the files again.
#include <dirent.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "broker/storage/files/checkpoint.h"
#include "broker/wire/batch.h"
#include "test/support/disk_kit.h"
#include "test/support/plog_kit.h"

#define GOLDEN "test/golden/kafka/log"
#define TOPIC  "golden-0"

enum { END = 62 };

static const char *const segments[] = {"00000000000000000000", "00000000000000000030",
                                       "00000000000000000053"};

// Puts the files of a folder onto the fake disk.
static int plant(struct fake_env *f, const char *from, const char *to)
{
    DIR *d = opendir(from);
    assert_non_null(d);
    int n = 0;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        char source[512], target[512];
        snprintf(source, sizeof(source), "%s/%s", from, e->d_name);
        snprintf(target, sizeof(target), "%s/%s", to, e->d_name);
        if (e->d_type == DT_REG) {
            struct buf b = {0};
            dkit_read_file(source, &b);
            fake_env_plant(f, target, buf_slice(&b));
            buf_fini(&b);
            n++;
        }
    }
    closedir(d);
    return n;
}

static void open_golden(struct pkit *k)
{
    assert_int_equal(plog_dir_open(&k->f->env, PKIT_DIR, &k->dir), ERR_OK);
    struct plog_id id = {.topic = SLICE_LIT("golden")};
    assert_int_equal(plog_open(k->dir, &id, &k->conf, PLOG_OPEN_EXISTING, k->now, &k->log), ERR_OK);
}

static void setup(struct pkit *k)
{
    pkit_init(k, 1);
    k->conf.segment_bytes = 1500;
    k->conf.index_interval_bytes = 300;
    assert_int_equal(plant(k->f, GOLDEN, PKIT_DIR), 5);
    assert_int_equal(plant(k->f, GOLDEN "/" TOPIC, PKIT_DIR "/" TOPIC), 15);
}

static void assert_same(struct pkit *k, const char *name)
{
    char path[512];
    snprintf(path, sizeof(path), GOLDEN "/%s", name);
    struct buf want = {0};
    dkit_read_file(path, &want);
    snprintf(path, sizeof(path), PKIT_DIR "/%s", name);
    struct slice have = fake_env_peek(k->f, path);
    assert_false(slice_is_null(have));
    if (strstr(name, "-checkpoint")) {
        plog_lines_seal(&want);
    }
    assert_int_equal(have.n, want.n);
    assert_memory_equal(have.p, want.p, want.n);
    buf_fini(&want);
}

// Snapshots of this broker have older batches of a producer ahead of its last one. Without them
// they are Kafka's.
static void assert_same_producers(struct pkit *k, const char *name)
{
    enum { HEADER = 10, ENTRY = 46 };
    char path[512];
    snprintf(path, sizeof(path), GOLDEN "/%s", name);
    struct buf want = {0}, last = {0};
    dkit_read_file(path, &want);
    snprintf(path, sizeof(path), PKIT_DIR "/%s", name);
    struct slice have = fake_env_peek(k->f, path);
    assert_in_range(have.n, want.n, SIZE_MAX);
    for (size_t at = HEADER; at < have.n; at += ENTRY) {
        bool is_last = at + ENTRY >= have.n || memcmp(have.p + at, have.p + at + ENTRY, 8) != 0;
        buf_put(&last, have.p + at, is_last ? ENTRY : 0);
    }
    assert_int_equal(last.n, want.n - HEADER);
    assert_memory_equal(last.p, want.p + HEADER, last.n);
    buf_fini(&want);
    buf_fini(&last);
}

static void assert_state(struct pkit *k)
{
    struct plog_state s = plog_state(k->log);
    assert_int_equal(s.start, 0);
    assert_int_equal(s.end, END);
    assert_int_equal(s.high_watermark, END);
    assert_int_equal(s.segments, 3);
    assert_int_equal(s.leader_epoch, 0);
    assert_int_equal(s.open_txn, -1);
    assert_int_equal(s.topic_id[0], 0x47);
    // The last batch, sent again, gets its old offset. A gap in the sequence is refused.
    struct pkit_batch b = {.tag = "x", .n = 3, .producer = 5, .sequence = 6};
    assert_int_equal(pkit_append(k, &b).base_offset, 58);
    assert_int_equal(plog_state(k->log).end, END);
    b.sequence = 10;
    assert_int_equal(pkit_append(k, &b).error, KERR_OUT_OF_ORDER_SEQUENCE_NUMBER);
}

static void note_aborted(void *ctx, int64_t producer_id, int64_t first_offset)
{
    buf_fmt(ctx, "%d:%d ", (int)producer_id, (int)first_offset);
}

static void assert_aborted(struct pkit *k, int64_t from, int64_t to, const char *want)
{
    struct buf b = {0};
    assert_int_equal(plog_each_aborted(k->log, from, to, note_aborted, &b), ERR_OK);
    buf_put_u8(&b, 0);
    assert_string_equal((char *)b.p, want);
    buf_fini(&b);
}

static void test_what_kafka_wrote_is_read(void **state)
{
    (void)state;
    struct pkit k;
    setup(&k);
    open_golden(&k);
    assert_true(plog_dir_was_clean(k.dir));
    assert_int_equal(plog_dir_owner(k.dir)->broker_id, 7);
    assert_state(&k);
    int64_t next = 0;
    while (next < END) {
        struct plog_range r;
        assert_int_equal(plog_find(k.log, next, END, 1, true, &r), KERR_NONE);
        uint8_t bytes[1500];
        size_t got;
        assert_int_equal(plog_range_read(&r, bytes, &got), ERR_OK);
        struct slice in = slice_of(bytes, got);
        struct kbatch b;
        assert_int_equal(kbatch_next(&in, &b), ERR_OK);
        assert_true(kbatch_crc_is_valid(&b));
        assert_int_equal(b.base_offset, next);
        next = kbatch_last_offset(&b) + 1;
        plog_range_free(&r);
    }
    struct plog_timestamp_offset spot;
    for (int n = 0; n < 50; n++) { // ten records of each codec, a second apart
        int64_t ms = 1700000000000 + 1000 * n;
        assert_int_equal(plog_find_time(k.log, ms - 500, END, &spot), KERR_NONE);
        assert_int_equal(spot.offset, n);
        assert_int_equal(spot.timestamp_ms, ms);
    }

    assert_aborted(&k, 0, END, "5:54 ");
    assert_aborted(&k, 57, 58, "5:54 ");
    assert_aborted(&k, 58, END, "");
    assert_aborted(&k, 0, 54, "");

    assert_int_equal(pkit_close(&k, true), ERR_OK);
    assert_same(&k, ".kafka_cleanshutdown");
    assert_same(&k, "log-start-offset-checkpoint");
    assert_same(&k, "meta.properties");
    assert_same(&k, TOPIC "/00000000000000000053.index");
    assert_same(&k, TOPIC "/00000000000000000053.timeindex");
    assert_same_producers(&k, TOPIC "/00000000000000000062.snapshot");
    pkit_fini(&k);
}

static void test_the_same_files_after_a_crash(void **state)
{
    (void)state;
    struct pkit k;
    setup(&k);
    static const char *const derived[] = {"index", "timeindex", "txnindex"};
    crashdisk_lose(k.f->disk, PKIT_DIR "/.kafka_cleanshutdown");
    crashdisk_lose(k.f->disk, PKIT_DIR "/recovery-point-offset-checkpoint");
    crashdisk_lose(k.f->disk, PKIT_DIR "/" TOPIC "/leader-epoch-checkpoint");
    for (size_t i = 0; i < 3; i++) {
        char path[256];
        snprintf(path, sizeof(path), PKIT_DIR "/" TOPIC "/%s.", segments[i]);
        struct buf log = {0};
        char file[300];
        snprintf(file, sizeof(file), "%slog", path);
        buf_put_slice(&log, fake_env_peek(k.f, file));
        crashdisk_lose(k.f->disk, path); // the indexes and the snapshot with it
        fake_env_plant(k.f, file, buf_slice(&log));
        buf_fini(&log);
    }
    crashdisk_lose(k.f->disk, PKIT_DIR "/" TOPIC "/00000000000000000062.snapshot");
    fake_env_plant(k.f, PKIT_DIR "/__transaction_state-0/00000000000000000000.log", SLICE_LIT(""));
    open_golden(&k);
    assert_false(plog_dir_was_clean(k.dir));
    assert_state(&k);
    assert_int_equal(pkit_close(&k, true), ERR_OK);
    for (size_t i = 0; i < 3; i++) {
        for (size_t j = 0; j < 3; j++) {
            char name[256];
            snprintf(name, sizeof(name), TOPIC "/%s.%s", segments[i], derived[j]);
            if (j < 2 || i == 2) {
                assert_same(&k, name);
            }
        }
    }
    assert_same_producers(&k, TOPIC "/00000000000000000030.snapshot");
    assert_same_producers(&k, TOPIC "/00000000000000000053.snapshot");
    assert_same_producers(&k, TOPIC "/00000000000000000062.snapshot");
    assert_same(&k, TOPIC "/leader-epoch-checkpoint");
    assert_same(&k, TOPIC "/partition.metadata");
    // __transaction_state-0 was not opened: it may still be damaged.
    assert_true(slice_is_null(fake_env_peek(k.f, PKIT_DIR "/.kafka_cleanshutdown")));
    pkit_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_what_kafka_wrote_is_read),
        cmocka_unit_test(test_the_same_files_after_a_crash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
