// SPDX-License-Identifier: Apache-2.0
//
// Random histories of metadata records, and the images that Kafka 4.4.0 has made of them.
// test/golden/kafka/MetadataRecorder.java has recorded both. An argument names another such folder.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "broker/cluster/kraft/replay.h"
#include "broker/cluster/kraft/snapshot.h"
#include "test/support/disk_kit.h"
#include "test/support/kraft_kit.h"

static const char *folder = "test/golden/kafka/metadata";

struct history {
    int16_t level;
    struct buf log, snapshot, why;
    struct kraft_image image;
    struct arena mem;
};

static void for_each_history(void (*test)(struct history *h))
{
    int found = 0;
    for (int16_t level = KRAFT_LEVEL_MIN; level <= (int16_t)KRAFT_LEVEL_MAX; level++) {
        struct history h = {.level = level};
        dkit_read_file(arena_fmt(&h.mem, "%s/%d.log", folder, level), &h.log);
        dkit_read_file(arena_fmt(&h.mem, "%s/%d.checkpoint", folder, level), &h.snapshot);
        kraft_image_init(&h.image, 1);
        if (h.log.n) {
            test(&h);
            found++;
        }
        kraft_image_fini(&h.image);
        buf_fini(&h.log);
        buf_fini(&h.snapshot);
        buf_fini(&h.why);
        arena_fini(&h.mem);
    }
    assert_true(found >= 3);
}

static void assert_ok(struct history *h, enum err e)
{
    if (e) {
        fail_msg("level %d: %.*s", h->level, SLICE_ARG(buf_slice(&h->why)));
    }
}

static size_t piece_of(struct rng *rng, size_t left)
{
    size_t n = (size_t)rng_below(rng, 300);
    return n < left ? n : left;
}

// Kafka's snapshot is read in random pieces.
static void assert_image_is_kafkas(struct history *h)
{
    struct kraft_image kafkas;
    struct kraft_loader loader;
    struct rng rng = {(uint64_t)h->level};
    kraft_image_init(&kafkas, 2);
    kraft_loader_init(&loader, &kafkas, h->image.end);
    for (struct slice rest = buf_slice(&h->snapshot); rest.n;) {
        size_t n = piece_of(&rng, rest.n);
        assert_ok(h, kraft_loader_put(&loader, slice_head(rest, n), &h->why));
        rest = slice_skip(rest, n);
    }
    assert_ok(h, kraft_loader_finish(&loader, &h->why));
    struct buf ours = {0}, theirs = {0};
    assert_ok(h, kraft_snapshot_encode(&ours, &h->image, &h->why));
    assert_ok(h, kraft_snapshot_encode(&theirs, &kafkas, &h->why));
    assert_int_equal(h->image.level, h->level);
    assert_true(slice_eq(buf_slice(&ours), buf_slice(&theirs)));
    kraft_loader_fini(&loader);
    kraft_image_fini(&kafkas);
    buf_fini(&ours);
    buf_fini(&theirs);
}

static void replay_in_pieces(struct history *h)
{
    struct rng rng = {(uint64_t)h->level};
    for (size_t taken = 0, known = 0; taken < h->log.n;) {
        known += piece_of(&rng, h->log.n - known);
        struct slice in = slice_of(h->log.p + taken, known - taken);
        int64_t high_watermark = h->image.end.offset + (int64_t)rng_below(&rng, 20);
        assert_ok(h, kraft_replay(&h->image, &in, high_watermark, &h->why));
        assert_true(h->image.end.offset <= high_watermark);
        taken = known - in.n;
    }
    assert_image_is_kafkas(h);
}

static void test_the_image_is_kafkas(void **state)
{
    (void)state;
    for_each_history(replay_in_pieces);
}

static void encode_again(struct history *h)
{
    struct buf again = {0};
    struct slice in = buf_slice(&h->log);
    for (struct kbatch b; !kbatch_next(&in, &b);) {
        struct kraft_record *records;
        assert_ok(h, kraft_batch_decode(&b, &h->mem, &h->why, &records));
        for (int32_t i = 0; i < b.count; i++) {
            assert_int_equal(records[i].version, kraft_level_version(h->level, records[i].type));
        }
        kraft_batch_encode(&again, b.base_offset, b.leader_epoch, b.max_timestamp, records,
                           (size_t)b.count);
    }
    assert_true(slice_eq(buf_slice(&again), buf_slice(&h->log)));
    buf_fini(&again);
}

static void test_records_are_encoded_as_by_kafka(void **state)
{
    (void)state;
    for_each_history(encode_again);
}

// The followed image gets a few batches at a time, or skips them and gets a snapshot.
static void follow(struct history *h)
{
    struct kraft_image leaders, copy;
    struct kraft_mirror mirror;
    struct rng rng = {(uint64_t)h->level};
    kraft_image_init(&leaders, 4);
    kraft_mirror_init(&mirror);
    for (struct slice in = buf_slice(&h->log); in.n;) {
        struct slice same = in;
        int64_t end = leaders.end.offset + (int64_t)rng_below(&rng, 30);
        assert_ok(h, kraft_replay(&leaders, &in, end, &h->why));
        bool skips = !leaders.in_transaction && rng_below(&rng, 3) == 0;
        end = skips ? (h->image.end.offset + end) / 2 : end;
        assert_ok(h, kraft_replay(&h->image, &same, end, &h->why));
        if (skips) {
            kraft_kit_round_trip(&leaders, NULL, &copy);
            kraft_image_replace(&h->image, &copy);
        }
        if (!in.n || rng_below(&rng, 4)) {
            kraft_mirror_follow(&mirror, &h->image);
            kraft_kit_round_trip(&leaders, &mirror, &copy);
            kraft_image_fini(&copy);
        }
    }
    assert_image_is_kafkas(h);
    kraft_mirror_fini(&mirror);
    kraft_image_fini(&leaders);
}

static void test_changes_and_snapshots_add_up_to_the_same(void **state)
{
    (void)state;
    for_each_history(follow);
}

int main(int argc, char **argv)
{
    folder = argc > 1 ? argv[1] : folder;
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_image_is_kafkas),
        cmocka_unit_test(test_records_are_encoded_as_by_kafka),
        cmocka_unit_test(test_changes_and_snapshots_add_up_to_the_same)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
