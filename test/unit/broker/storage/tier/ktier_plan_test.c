// SPDX-License-Identifier: Apache-2.0
//
// The list of a partition's segments in the bucket, and what a leader concludes from it. The
// numbers name faults that Kafka had.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/storage/tier/plan.h"

enum { SIZE = 1000 };

static const struct plog_epoch NO_CUT = {0};

struct rig {
    struct ktier_list list;
    struct plog_epochs epochs;
    struct ktier_replica replica;
    uint32_t ids;
    int64_t held_from;
    bool is_untiered;
    bool is_kafka; // its records lack the writer's epoch
};

static void begin(struct rig *r, int64_t local_start)
{
    *r = (struct rig){.replica = {.list = &r->list,
                                  .epochs = &r->epochs,
                                  .local_start = local_start,
                                  .high_watermark = INT64_MAX,
                                  .now_ms = 1000},
                      .held_from = INT64_MAX};
    ktier_list_init(&r->list);
    plog_epochs_assign(&r->epochs, 0, 0);
}

static void end(struct rig *r)
{
    ktier_list_fini(&r->list);
    plog_epochs_fini(&r->epochs);
}

static void update(struct rig *r, uint32_t id, int8_t state, int32_t leader_epoch, int64_t start)
{
    struct ktier_record x = {.type = KTIER_UPDATE,
                             .state = state,
                             .leader_epoch = leader_epoch,
                             .log_start = start,
                             .indexes_crc = -1};
    be32_put(x.id, id);
    ktier_list_apply(&r->list, &x);
}

// Its greatest timestamp equals its end.
static uint32_t add(struct rig *r, int64_t start, int64_t end, int32_t epoch, int8_t state)
{
    struct ktier_record x = {.start = start,
                             .last = end - 1,
                             .max_ms = end,
                             .size = SIZE,
                             .epochs = &(struct plog_epoch){epoch, start},
                             .epochs_n = 1,
                             .leader_epoch = r->is_kafka ? -1 : epoch,
                             .log_start = -1,
                             .indexes_crc = -1};
    be32_put(x.id, ++r->ids);
    ktier_list_apply(&r->list, &x);
    ktier_list_apply(&r->list, &x); // a write may be repeated
    update(r, r->ids, state, x.leader_epoch, -1);
    return r->ids;
}

static int64_t expire(const struct rig *r, int64_t bytes, int64_t ms)
{
    return ktier_expire(&r->replica,
                        &(struct ktier_policy){.retention_bytes = bytes, .retention_ms = ms});
}

static void assert_waste(const struct rig *r, int64_t deleted_end, uint32_t ids)
{
    const struct ktier_segment *found[8];
    struct ktier_waste w = {
        .deleted_end = deleted_end, .held_from = r->held_from, .is_all = r->is_untiered};
    size_t n = ktier_find_waste(&r->replica, &w, found, 8);
    uint32_t digits = 0;
    for (size_t i = 0; i < n; i++) {
        digits = 10 * digits + be32_get(found[i]->id);
    }
    assert_int_equal(digits, ids);
}

// 15241
static void test_segments_of_a_lost_history_do_not_count(void **state)
{
    (void)state;
    struct rig r;
    int64_t reach;
    begin(&r, 0);
    add(&r, 0, 10, 0, KTIER_COPIED);
    add(&r, 10, 20, 0, KTIER_COPIED);
    add(&r, 20, 30, 1, KTIER_COPIED);
    plog_epochs_assign(&r.epochs, 2, 15);
    assert_int_equal(ktier_copied_end(&r.replica), 10);
    assert_non_null(ktier_list_find(&r.list, &r.epochs, 12, &reach));
    assert_int_equal(reach, 15);
    assert_null(ktier_list_find(&r.list, &r.epochs, 15, &reach));
    assert_null(ktier_list_find(&r.list, &r.epochs, 25, &reach));
    add(&r, 15, 25, 2, KTIER_COPIED);
    plog_epochs_assign(&r.epochs, 3, 18); // a second drill
    assert_int_equal(ktier_copied_end(&r.replica), 10);
    add(&r, 18, 28, 3, KTIER_COPIED);
    assert_int_equal(ktier_copied_end(&r.replica), 28);
    end(&r);
}

// 20732, 17062
static void test_retention_counts_a_segment_once_and_only_if_it_is_copied(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 20);
    r.replica.local_bytes = 2 * SIZE;
    for (int i = 0; i < 4; i++) {
        add(&r, 10 * i, 10 * i + 10, 0, KTIER_COPYING);
        add(&r, 10 * i, 10 * i + 10, 0, KTIER_COPIED);
    }
    assert_int_equal(r.list.bytes, 4 * SIZE);
    assert_int_equal(expire(&r, 3 * SIZE + 1, -1), 0);
    assert_int_equal(expire(&r, 3 * SIZE, -1), 10);
    assert_int_equal(expire(&r, 0, -1), 20);
    end(&r);
}

// 17995, 16890
static void test_retention_by_time_with_overlapping_segments(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 40);
    add(&r, 0, 20, 0, KTIER_COPIED);
    add(&r, 5, 15, 0, KTIER_COPIED);
    add(&r, 15, 40, 0, KTIER_COPIED);
    assert_int_equal(expire(&r, -1, INT64_MAX), 0);
    assert_int_equal(expire(&r, -1, 1000 - 20), 0);
    assert_int_equal(expire(&r, -1, 1000 - 21), 20);
    assert_waste(&r, 19, 2);
    assert_waste(&r, 20, 12);
    end(&r);
}

// 17428
static void test_a_half_copied_segment_goes_when_others_have_its_offsets(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 0);
    add(&r, 0, 10, 0, KTIER_COPYING);
    add(&r, 0, 6, 0, KTIER_COPIED);
    assert_waste(&r, 0, 0);
    add(&r, 6, 12, 0, KTIER_COPIED);
    assert_waste(&r, 0, 1);
    end(&r);
}

// The election has also taken the records that ended these copies.
static void test_segments_of_a_lost_history_stay_until_they_expire(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 0);
    add(&r, 0, 10, 0, KTIER_COPYING);
    add(&r, 10, 20, 0, KTIER_COPYING);
    plog_epochs_assign(&r.epochs, 1, 6);
    add(&r, 0, 6, 0, KTIER_COPIED);
    add(&r, 6, 30, 1, KTIER_COPIED);
    assert_waste(&r, 0, 0);
    assert_waste(&r, 20, 132);
    end(&r);
}

static void test_a_start_that_a_crash_has_set_back_is_not_recorded(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 20);
    update(&r, add(&r, 0, 10, 0, KTIER_COPIED), KTIER_DELETED, 0, 10);
    plog_epochs_assign(&r.epochs, 1, 30);
    update(&r, add(&r, 10, 20, 0, KTIER_COPYING), KTIER_COPIED, 1,
           ktier_start_to_record(&r.replica, 0));
    assert_int_equal(expire(&r, -1, -1), 10);
    assert_int_equal(ktier_start_to_record(&r.replica, 10), 10);
    plog_epochs_assign(&r.epochs, 2, 6); // after an unclean election, a lower start is right
    assert_int_equal(ktier_start_to_record(&r.replica, 5), -1);
    assert_int_equal(ktier_start_to_record(&r.replica, 6), 6);
    end(&r);
}

static void test_local_records_refute_an_inferred_start(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 5);
    update(&r, add(&r, 0, 10, 0, KTIER_COPIED), KTIER_DELETED, 0, 10);
    assert_int_equal(ktier_start_to_record(&r.replica, 5), -1);
    r.list.is_inferred = true;
    assert_int_equal(ktier_start_to_record(&r.replica, 4), -1);
    assert_int_equal(ktier_start_to_record(&r.replica, 5), 5);
    end(&r);
}

static void test_the_last_copied_offset_outlives_its_segment(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 5);
    r.replica.start = 5;
    add(&r, 0, 30, 0, KTIER_COPYING);
    assert_int_equal(ktier_last_copied(&r.replica), -1);
    uint32_t id = add(&r, 0, 10, 0, KTIER_COPIED);
    assert_int_equal(ktier_last_copied(&r.replica), 9);
    r.replica.start = r.replica.local_start = 13;
    update(&r, id, KTIER_DELETED, 0, 13);
    assert_int_equal(ktier_last_copied(&r.replica), 9);
    add(&r, 10, 20, 0, KTIER_COPIED);
    plog_epochs_assign(&r.epochs, 1, 13);
    assert_int_equal(ktier_last_copied(&r.replica), 12);
    end(&r);
}

static void test_a_deposed_leader_deletes_nothing(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 20);
    plog_epochs_assign(&r.epochs, 1, 10);
    uint32_t first = add(&r, 0, 10, 0, KTIER_COPIED);
    add(&r, 10, 20, 1, KTIER_COPIED);
    assert_false(ktier_is_current(&r.replica));
    update(&r, first, KTIER_DELETING, 0, -1);
    update(&r, first, KTIER_DELETED, 0, -1);
    assert_int_equal(ktier_find_hole(&r.replica), -1);
    end(&r);
}

static void test_a_deposed_leader_takes_no_deletion_for_a_loss(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 20);
    update(&r, add(&r, 0, 10, 0, KTIER_COPIED), KTIER_DELETING, 1, 10);
    assert_true(ktier_list_has_deleted(&r.list, &r.epochs, 9));
    assert_false(ktier_list_has_deleted(&r.list, &r.epochs, 10));
    plog_epochs_assign(&r.epochs, 2, 5); // an unclean election has given those offsets anew
    assert_true(ktier_list_has_deleted(&r.list, &r.epochs, 4));
    assert_false(ktier_list_has_deleted(&r.list, &r.epochs, 5));
    end(&r);
}

static void test_a_leader_with_an_old_start_learns_of_deletions(void **state)
{
    (void)state;
    for (int32_t writer = -1; writer <= 0; writer++) { // Kafka records neither epoch nor start
        struct rig r;
        begin(&r, 20);
        uint32_t first = add(&r, 0, 10, 0, KTIER_COPIED);
        add(&r, 10, 20, 0, KTIER_COPIED);
        update(&r, first, KTIER_DELETING, writer, writer < 0 ? -1 : 10);
        assert_int_equal(ktier_find_hole(&r.replica), 0);
        assert_int_equal(expire(&r, -1, -1), 10);
        r.replica.local_start = 0;
        assert_int_equal(expire(&r, -1, -1), writer < 0 ? 0 : 10);
        end(&r);
    }
}

// Kafka then deletes the copies of local segments, too, and makes them again later.
static void test_tiering_that_kafka_has_turned_off_and_on_expires_nothing(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 30);
    r.is_kafka = true;
    r.replica.start = 10;
    for (int64_t start = 0; start < 30; start += 10) {
        update(&r, add(&r, start, start + 10, 0, KTIER_COPIED), KTIER_DELETED, -1, -1);
    }
    add(&r, 10, 20, 0, KTIER_COPIED);
    add(&r, 20, 30, 0, KTIER_COPIED);
    assert_int_equal(expire(&r, -1, -1), 10);
    end(&r);
}

static void test_a_log_begins_on_the_disk_if_all_its_segments_were_deleted(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 10);
    assert_int_equal(expire(&r, -1, -1), 0); // the list may be of other metadata
    update(&r, UINT32_MAX, KTIER_COPIED, 0, 0);
    assert_int_equal(expire(&r, -1, -1), 0); // or the first record of a segment is lost
    update(&r, add(&r, 0, 10, 0, KTIER_COPIED), KTIER_DELETED, 0, 0);
    assert_int_equal(expire(&r, -1, -1), 10);
    end(&r);
}

static void test_a_search_by_time_stops_at_a_hole(void **state)
{
    (void)state;
    struct rig r;
    int64_t from, reach;
    begin(&r, 40);
    add(&r, 0, 10, 0, KTIER_COPIED);
    add(&r, 5, 20, 0, KTIER_COPIED);
    add(&r, 30, 40, 0, KTIER_COPIED);
    assert_int_equal(ktier_find_time(&r.replica, 11, &from, &reach)->start, 5);
    assert_int_equal(from, 10);
    assert_int_equal(reach, 20);
    assert_null(ktier_find_time(&r.replica, 21, &from, &reach));
    assert_int_equal(from, 20);
    assert_int_equal(ktier_max_time(&r.replica), 40);
    end(&r);
}

static void test_the_segments_behind_which_a_follower_may_go_on(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 0);
    add(&r, 0, 10, 0, KTIER_COPIED);
    add(&r, 10, 20, 0, KTIER_COPIED);
    add(&r, 20, 30, 0, KTIER_COPIED);
    add(&r, 30, 40, 0, KTIER_COPYING);
    assert_int_equal(ktier_choose_base(&r.list, 20, 0, NO_CUT, false, 0)->end, 20);
    assert_int_equal(ktier_choose_base(&r.list, 20, 0, NO_CUT, false, 1)->end, 30);
    assert_int_equal(ktier_choose_base(&r.list, 20, 0, NO_CUT, true, 0)->end, 30);
    assert_int_equal(ktier_choose_base(&r.list, 20, 0, NO_CUT, false, 2)->end, 10);
    assert_null(ktier_choose_base(&r.list, 20, 0, NO_CUT, false, 3));
    assert_null(ktier_choose_base(&r.list, 31, 0, NO_CUT, false, 0)); // its list is not current yet
    end(&r);
}

static void test_a_follower_tries_no_segment_that_a_reversal_has_cut(void **state)
{
    (void)state;
    struct rig r;
    struct plog_epoch cut = {1, 25};
    begin(&r, 25);
    for (int64_t start = 0; start < 50; start += 10) {
        add(&r, start, start + 10, 0, KTIER_COPIED);
    }
    assert_int_equal(ktier_choose_base(&r.list, 25, 1, cut, false, 0)->end, 20);
    assert_int_equal(ktier_choose_base(&r.list, 25, 1, cut, true, 0)->end, 20);
    assert_int_equal(ktier_choose_base(&r.list, 45, 1, cut, false, 1)->end, 10);
    add(&r, 25, 48, 1, KTIER_COPIED);
    assert_int_equal(ktier_choose_base(&r.list, 48, 1, cut, true, 0)->end, 48);
    end(&r);
}

static void test_a_leader_that_ends_within_a_segment_sends_that_part(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 25);
    assert_false(ktier_lacks_base(&r.replica, 20)); // the bucket lacks the records
    for (int64_t start = 0; start < 40; start += 10) {
        add(&r, start, start + 10, 0, KTIER_COPIED);
    }
    assert_false(ktier_lacks_base(&r.replica, 20));

    plog_epochs_assign(&r.epochs, r.replica.leader_epoch = 1, 25);
    assert_int_equal(ktier_choose_base(&r.list, 25, 1, NO_CUT, false, 0)->end, 30);
    assert_int_equal(ktier_choose_base(&r.list, 25, 1, NO_CUT, false, 1)->end, 40);
    assert_int_equal(ktier_choose_base(&r.list, 25, 1, NO_CUT, false, 2)->end, 20);
    assert_false(ktier_lacks_base(&r.replica, 19));
    assert_true(ktier_lacks_base(&r.replica, 20));
    assert_true(ktier_lacks_base(&r.replica, 24));

    add(&r, 25, 28, 1, KTIER_COPIED);
    assert_false(ktier_lacks_base(&r.replica, 20));
    end(&r);
}

static void test_a_leader_that_ends_within_the_first_segment_sends_all(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 5);
    add(&r, 0, 10, 0, KTIER_COPIED);
    plog_epochs_assign(&r.epochs, r.replica.leader_epoch = 1, 5);
    assert_true(ktier_lacks_base(&r.replica, 0));
    end(&r);
}

static void test_a_long_segment_is_a_base_although_a_short_one_begins_later(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 100);
    add(&r, 0, 100, 0, KTIER_COPIED);
    add(&r, 10, 20, 0, KTIER_COPIED);
    assert_false(ktier_lacks_base(&r.replica, 50));
    end(&r);
}

static void test_the_memory_of_a_long_list_follows_its_length(void **state)
{
    (void)state;
    enum { N = 100000 };
    struct rig r;
    begin(&r, 0);
    for (int64_t i = 0; i < N; i++) {
        add(&r, i, i + 1, 0, KTIER_COPIED);
    }
    assert_int_equal(ktier_copied_end(&r.replica), N);
    assert_true(r.list.cap * sizeof(*r.list.v) <= (size_t)N * 100);
    for (uint32_t id = 1; id < N; id++) {
        update(&r, id, KTIER_DELETED, 0, id);
    }
    assert_int_equal(r.list.bytes, SIZE);
    assert_true(r.list.cap < 100);
    end(&r);
}

static void test_held_segments_stay_and_do_not_count_for_retention(void **state)
{
    (void)state;
    struct rig r;
    begin(&r, 40);
    add(&r, 0, 10, 0, KTIER_COPIED);
    add(&r, 10, 20, 0, KTIER_COPIED);
    add(&r, 20, 30, 0, KTIER_COPYING);
    add(&r, 30, 40, 0, KTIER_COPIED);
    r.replica.start = 30;
    r.held_from = 15;
    assert_waste(&r, 30, 1);
    assert_int_equal(expire(&r, SIZE / 2, -1), 30);
    add(&r, 20, 30, 0, KTIER_COPIED); // it replaces the unfinished one
    r.is_untiered = true;
    assert_waste(&r, 40, 13);
    r.held_from = 20;
    assert_waste(&r, 40, 123);
    end(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_segments_of_a_lost_history_do_not_count),
        cmocka_unit_test(test_retention_counts_a_segment_once_and_only_if_it_is_copied),
        cmocka_unit_test(test_retention_by_time_with_overlapping_segments),
        cmocka_unit_test(test_a_half_copied_segment_goes_when_others_have_its_offsets),
        cmocka_unit_test(test_segments_of_a_lost_history_stay_until_they_expire),
        cmocka_unit_test(test_a_start_that_a_crash_has_set_back_is_not_recorded),
        cmocka_unit_test(test_local_records_refute_an_inferred_start),
        cmocka_unit_test(test_the_last_copied_offset_outlives_its_segment),
        cmocka_unit_test(test_a_deposed_leader_deletes_nothing),
        cmocka_unit_test(test_a_deposed_leader_takes_no_deletion_for_a_loss),
        cmocka_unit_test(test_a_leader_with_an_old_start_learns_of_deletions),
        cmocka_unit_test(test_tiering_that_kafka_has_turned_off_and_on_expires_nothing),
        cmocka_unit_test(test_a_log_begins_on_the_disk_if_all_its_segments_were_deleted),
        cmocka_unit_test(test_a_search_by_time_stops_at_a_hole),
        cmocka_unit_test(test_the_segments_behind_which_a_follower_may_go_on),
        cmocka_unit_test(test_a_follower_tries_no_segment_that_a_reversal_has_cut),
        cmocka_unit_test(test_a_leader_that_ends_within_a_segment_sends_that_part),
        cmocka_unit_test(test_a_leader_that_ends_within_the_first_segment_sends_all),
        cmocka_unit_test(test_a_long_segment_is_a_base_although_a_short_one_begins_later),
        cmocka_unit_test(test_the_memory_of_a_long_list_follows_its_length),
        cmocka_unit_test(test_held_segments_stay_and_do_not_count_for_retention),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
