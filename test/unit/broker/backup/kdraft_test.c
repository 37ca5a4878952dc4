// SPDX-License-Identifier: Apache-2.0
//
// The next restore point, from what two brokers say about one partition and its coordinators.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/backup/draft.h"
#include "broker/metadata/saved.h"

static struct world {
    struct arena mem;
    struct buf last;
    struct kdraft draft;
    struct kdraft_survey survey;
    struct kdraft_broker brokers[2];
    struct backup_round_response responses[2][KROUND_STEPS];
    int32_t epoch; // of all partitions in the metadata
    int64_t round;
} w;

static int setup(void **state)
{
    (void)state;
    memset(&w, 0, sizeof(w));
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    buf_fini(&w.last);
    arena_fini(&w.mem);
    return 0;
}

static struct slice encode(int32_t object, const void *content)
{
    struct buf bytes = {0};
    ksaved_encode(&bytes, object, 0, content);
    struct slice copy = arena_copy(&w.mem, buf_slice(&bytes));
    buf_fini(&bytes);
    return copy;
}

// The broker leads everything in that epoch. Its group has this offset, which is also the floor
// and the end of the log, so that nothing has to be copied.
static void lead(int broker, int32_t epoch, int64_t start, int64_t offset)
{
    struct backup_round_response *a = w.responses[broker];
    struct saved_position position = {.offset = offset};
    struct saved_group group = {SLICE_LIT("g"), false, &position, 1};
    struct backup_coordinator *c = kmsg_make(&w.mem, &kmsg_backup_coordinator, 1);
    *c = (struct backup_coordinator){0, epoch, encode(0, &(struct saved_groups){&group, 1})};
    a[KROUND_HOLD] = (struct backup_round_response){.coordinators = c, .coordinators_n = 1};
    a[KROUND_GROUPS] = a[KROUND_RELEASE] = a[KROUND_HOLD];
    a[KROUND_CUT].facts = kmsg_make(&w.mem, &kmsg_backup_fact, a[KROUND_CUT].facts_n = 1);
    *a[KROUND_CUT].facts =
        (struct backup_fact){.topic_id = {"t"},
                             .log = {.leader_epoch = epoch, .start = start, .floor = offset},
                             .end = offset,
                             .tombstone_ms = -1};
}

static const struct backup_point *run_round(void)
{
    static struct kdraft_topic topic;
    struct saved_topic saved = {SLICE_LIT("t"), {"t"}, 1, 1, .has_records = true};
    topic = (struct kdraft_topic){{"t"}, SLICE_LIT("t"), &w.epoch, 1};
    for (int i = 0; i < 2; i++) {
        w.brokers[i] = (struct kdraft_broker){.id = i};
        for (int step = 0; step < KROUND_STEPS; step++) {
            w.brokers[i].responses[step] = &w.responses[i][step];
        }
    }
    w.round++;
    w.draft = (struct kdraft){
        .mem = &w.mem,
        .last = arena_copy(&w.mem, buf_slice(&w.last)),
        .name = {.round = w.round, .time_ms = 1000 * w.round},
        .cluster = encode(KSAVED_CLUSTER, &(struct saved_cluster){.topics = &saved, .topics_n = 1}),
        .topics = &topic,
        .topics_n = 1,
        .groups = topic,
        .transactions = topic,
        .brokers = w.brokers,
        .brokers_n = 2,
        .survey = &w.survey};
    kdraft_plan(&w.draft);
    kdraft_finish(&w.draft, w.draft.name.time_ms);
    buf_clear(&w.last);
    assert_int_equal(kpoint_encode(&w.draft.point, &w.last), ERR_OK);
    memset(w.responses, 0, sizeof(w.responses));
    return &w.draft.point;
}

static int64_t offset_in(const struct backup_point *p, int64_t *time_ms)
{
    const struct saved_groups *all = ksaved_decode(p->groups[0], 0, &w.mem, time_ms);
    return all->groups->positions->offset;
}

static void test_the_latest_epoch_counts_and_an_earlier_one_is_a_gap(void **state)
{
    (void)state;
    int64_t time_ms;
    lead(0, 3, 0, 55);
    lead(1, 4, 0, 103);
    const struct backup_point *p = run_round();
    assert_int_equal(p->gap_count, 0);
    assert_int_equal(offset_in(p, &time_ms), 103);
    assert_int_equal(p->topics->partitions->saved.end, 103);
    uint32_t digest = kdraft_digest(p);

    w.epoch = 4;
    lead(0, 3, 0, 55);
    p = run_round();
    assert_int_equal(w.draft.new_gaps, 3); // the partition, the groups and the transactions
    assert_int_equal(offset_in(p, &time_ms), 103);
    assert_int_equal(time_ms, 1000);
    assert_int_equal(p->topics->partitions->gap, KPOINT_OFFLINE);
    assert_int_equal(p->topics->partitions->saved.as_of_ms, 1000);
    assert_int_equal(kdraft_digest(p), digest);
    run_round();
    assert_int_equal(w.draft.new_gaps, 0);
}

static void test_a_hold_that_ends_early_or_an_open_commit_is_a_gap(void **state)
{
    (void)state;
    lead(0, 0, 0, 1);
    w.responses[0][KROUND_RELEASE].coordinators_n = 0;
    assert_int_equal(run_round()->gap_count, 1);
    lead(0, 0, 0, 1);
    w.responses[0][KROUND_HOLD].open_commits = &SLICE_LIT("x");
    w.responses[0][KROUND_HOLD].open_commits_n = 1;
    assert_int_equal(run_round()->gap_count, 1);
}

static int64_t hold_with_oldest(int64_t round, int64_t its_start, int64_t start)
{
    static uint8_t bytes[8];
    static struct backup_hold hold = {{"t"}, {bytes, sizeof(bytes)}};
    be64_put(bytes, (uint64_t)its_start);
    w.survey = (struct kdraft_survey){true, round, &hold, .holds_n = 1};
    lead(0, 0, start, 100);
    run_round();
    return (int64_t)be64_get(w.draft.holds->starts.p);
}

static void test_a_start_that_has_fallen_is_held_until_its_point_is_the_oldest(void **state)
{
    (void)state;
    assert_int_equal(hold_with_oldest(1, 9, 9), 9);
    assert_int_equal(hold_with_oldest(1, 9, 2), 2);
    assert_int_equal(hold_with_oldest(1, 9, 30), 2);
    assert_int_equal(hold_with_oldest(2, 2, 30), 2);
    assert_int_equal(hold_with_oldest(3, 30, 30), 30);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_the_latest_epoch_counts_and_an_earlier_one_is_a_gap),
        TEST(test_a_hold_that_ends_early_or_an_open_commit_is_a_gap),
        TEST(test_a_start_that_has_fallen_is_held_until_its_point_is_the_oldest),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
