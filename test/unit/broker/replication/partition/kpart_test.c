// SPDX-License-Identifier: Apache-2.0
//
// Single rules of a partition's core. How replicas work together is in kpart_net_test.c.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/partition/kpart.h"

enum { SELF = 1, SECOND, THIRD, LAG_MS = 1000 };

struct rig {
    struct kpart p;
    struct kpart_out out;
    struct mono now;
    int64_t end;
};

static void step(struct rig *r, struct kpart_event ev)
{
    ev.now = r->now;
    kpart_step(&r->p, &ev, &r->out);
    kpart_check(&r->p);
}

// The first action of a type in the last step; NULL: there is none.
static const struct kpart_action *action(const struct rig *r, enum kpart_action_type type)
{
    for (size_t i = 0; i < r->out.n; i++) {
        if (r->out.actions[i].type == type) {
            return &r->out.actions[i];
        }
    }
    return NULL;
}

static void assign(struct rig *r, int32_t leader, int32_t epoch, int32_t isr_n)
{
    static const int32_t all[] = {SELF, SECOND, THIRD};
    step(r, (struct kpart_event){.type = KPART_ASSIGNED,
                                 .assigned = {.leader = leader,
                                              .epoch = epoch,
                                              .replicas = all,
                                              .replicas_n = 3,
                                              .isr = all,
                                              .isr_n = isr_n,
                                              .log = {.end = r->end, .open_txn = -1}}});
}

static void append(struct rig *r, int64_t records, int64_t bytes, int64_t open_txn)
{
    r->end += records;
    step(r, (struct kpart_event){
                .type = KPART_LOGGED,
                .logged = {.log = {.end = r->end, .open_txn = open_txn}, .bytes = bytes}});
}

static void fetched(struct rig *r, int32_t replica, int64_t offset)
{
    step(r,
         (struct kpart_event){.type = KPART_FETCHED,
                              .fetched = {.replica = replica, .offset = offset, .last_epoch = -1}});
}

static void lead(struct rig *r, int32_t isr_n, int64_t min_insync)
{
    *r = (struct rig){.now = {1000000000}};
    kpart_init(&r->p, SELF, LAG_MS);
    step(r, (struct kpart_event){.type = KPART_CONFIGURED, .min_insync = min_insync});
    assign(r, SELF, 5, isr_n);
}

static void end(struct rig *r)
{
    step(r, (struct kpart_event){.type = KPART_STOPPED});
    kpart_fini(&r->p);
    kpart_out_fini(&r->out);
}

static void test_all_in_sync_replicas_commit(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 3, 1);
    struct kpart_producer w = {.last_offset = 9};
    append(&r, 10, 100, -1);
    step(&r, (struct kpart_event){.type = KPART_PRODUCED, .producer = &w});
    assert_null(action(&r, KPART_ACKNOWLEDGED));
    fetched(&r, SECOND, 10);
    assert_int_equal(r.p.high_watermark, 0);
    fetched(&r, THIRD, 9);
    assert_int_equal(action(&r, KPART_HIGH_WATERMARK)->offset, 9);
    assert_null(action(&r, KPART_ACKNOWLEDGED));
    fetched(&r, THIRD, 10);
    assert_ptr_equal(action(&r, KPART_ACKNOWLEDGED)->producer, &w);
    assert_int_equal(action(&r, KPART_ACKNOWLEDGED)->error, 0);
    end(&r);
}

static void test_below_min_insync_nothing_is_committed(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 1, 2);
    assert_false(kpart_has_enough(&r.p));
    append(&r, 10, 100, -1);
    assert_int_equal(r.p.high_watermark, 0);
    fetched(&r, SECOND, 10);
    assert_non_null(action(&r, KPART_PROPOSE));
    assert_int_equal(r.p.high_watermark, 0);
    step(&r, (struct kpart_event){.type = KPART_ISR_RESULT,
                                  .isr_result = {.epoch = 5, .accepted = true, .version = 8}});
    assert_int_equal(r.p.version, 8);
    assert_int_equal(r.p.high_watermark, 10);
    end(&r);
}

static void test_a_lower_minimum_first_ends_the_elr(void **state)
{
    (void)state;
    static const int32_t alone[] = {SELF};
    struct kpart_event result = {
        .type = KPART_ISR_RESULT,
        .isr_result = {.epoch = 5, .accepted = true, .has_elr = true, .isr = alone, .isr_n = 1}};
    struct rig r;
    lead(&r, 2, 2);
    step(&r, result);
    append(&r, 10, 100, -1);
    assert_null(action(&r, KPART_PROPOSE));
    step(&r, (struct kpart_event){.type = KPART_CONFIGURED, .min_insync = 1});
    assert_non_null(action(&r, KPART_PROPOSE));
    r.now.ns += 2000000 * (int64_t)LAG_MS;
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_int_equal(r.p.high_watermark, 0);
    result.isr_result.has_elr = false;
    step(&r, result);
    assert_int_equal(r.p.high_watermark, 10);
    end(&r);
}

static void test_a_removed_replica_holds_nothing_back(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 1, 1);
    fetched(&r, SECOND, 0);
    fetched(&r, THIRD, 0); // it has caught up, but one proposal is open already
    step(&r, (struct kpart_event){.type = KPART_ISR_RESULT,
                                  .isr_result = {.epoch = 5, .accepted = true}});
    append(&r, 10, 100, -1);
    fetched(&r, SECOND, 7);
    assert_int_equal(r.p.high_watermark, 0);
    step(&r, (struct kpart_event){
                 .type = KPART_ASSIGNED,
                 .assigned = {
                     .leader = SELF, .epoch = 5, .replicas = (int32_t[]){SELF}, .replicas_n = 1}});
    assert_int_equal(r.p.high_watermark, 7); // the second one is still in sync
    end(&r);
}

static void test_a_slow_follower_leaves(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 2, 1);
    append(&r, 10, 100, -1);
    r.now = mono_add_ms(r.now, LAG_MS);
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_null(action(&r, KPART_PROPOSE));
    r.now = mono_add_ms(r.now, 1);
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_non_null(action(&r, KPART_PROPOSE));
    assert_int_equal(r.p.high_watermark, 0); // it counts until the controller agrees
    step(&r, (struct kpart_event){.type = KPART_ISR_RESULT,
                                  .isr_result = {.epoch = 5, .accepted = true, .version = 1}});
    assert_int_equal(r.p.high_watermark, 10);
    end(&r);
}

static void test_committed_bytes_are_counted(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 2, 1);
    append(&r, 10, 100, -1);
    fetched(&r, SECOND, 10);
    append(&r, 5, 50, 10);
    append(&r, 5, 70, 10);
    assert_int_equal(kpart_bytes(&r.p, true), 100);
    assert_int_equal(kpart_bytes(&r.p, false), 220);
    fetched(&r, SECOND, 15);
    assert_int_equal(kpart_bytes(&r.p, true), 150);
    assert_int_equal(kpart_limit(&r.p, true), 10);
    end(&r);
}

static void test_an_idle_follower_lags_from_the_next_append_on(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 2, 1);
    fetched(&r, SECOND, 0);
    r.now = mono_add_ms(r.now, 2 * r.p.lag_max_ms);
    append(&r, 1, 10, -1);
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_null(action(&r, KPART_PROPOSE));
    r.now = mono_add_ms(r.now, 2 * r.p.lag_max_ms);
    append(&r, 1, 10, -1);
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_non_null(action(&r, KPART_PROPOSE));
    end(&r);
}

static void test_epochs(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 1, 1);
    assert_int_equal(kpart_check_epoch(&r.p, -1), 0);
    assert_int_equal(kpart_check_epoch(&r.p, 5), 0);
    assert_int_equal(kpart_check_epoch(&r.p, 4), KERR_FENCED_LEADER_EPOCH);
    assert_int_equal(kpart_check_epoch(&r.p, 6), KERR_UNKNOWN_LEADER_EPOCH);
    assign(&r, SECOND, 5, 3); // not newer
    assert_int_equal(r.p.role, KPART_LEADER);
    assign(&r, SECOND, 6, 3);
    assert_int_equal(r.p.role, KPART_FOLLOWER);
    assert_non_null(action(&r, KPART_FETCH));
    assert_int_equal(kpart_check_epoch(&r.p, 6), KERR_NOT_LEADER_OR_FOLLOWER);
    end(&r);
}

static bool drops_missing(struct rig *r, int32_t follower)
{
    step(r, (struct kpart_event){.type = KPART_MISSED, .missed = {follower, LAG_MS / 10}});
    return action(r, KPART_PROPOSE) != NULL;
}

static void accept_isr(struct rig *r)
{
    step(r, (struct kpart_event){.type = KPART_ISR_RESULT,
                                 .isr_result = {.epoch = 5, .accepted = true, .version = 8}});
}

static void test_a_follower_that_misses_its_leader_leaves_early(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 3, 2);
    fetched(&r, THIRD, 0);
    r.now = mono_add_ms(r.now, LAG_MS / 2);
    assert_false(drops_missing(&r, THIRD)); // it lacks nothing
    append(&r, 10, 100, -1);
    fetched(&r, SECOND, 10);
    r.now = mono_add_ms(r.now, LAG_MS / 10);
    assert_false(drops_missing(&r, THIRD));
    r.now = mono_add_ms(r.now, 1);
    assert_false(drops_missing(&r, THIRD + 1)); // it is no replica
    assert_true(drops_missing(&r, THIRD));
    assert_int_equal(r.p.high_watermark, 0);
    accept_isr(&r);
    assert_int_equal(r.p.high_watermark, 10);
    end(&r);
}

static void test_followers_that_miss_their_leader_keep_min_insync(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 3, 2);
    append(&r, 10, 100, -1);
    r.now = mono_add_ms(r.now, LAG_MS / 2);
    assert_true(drops_missing(&r, SECOND));
    assert_false(drops_missing(&r, THIRD));
    accept_isr(&r);
    assert_false(drops_missing(&r, THIRD));
    step(&r, (struct kpart_event){.type = KPART_TICK});
    assert_null(action(&r, KPART_PROPOSE));
    assert_true(kpart_has_enough(&r.p));
    end(&r);
}

// A former leader may have committed more than the high watermark of this one shows.
static void test_a_follower_joins_only_from_the_start_of_the_epoch(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 2, 1);
    append(&r, 10, 100, -1);
    assign(&r, SELF, 7, 2);
    assert_int_equal(r.p.high_watermark, 0);
    fetched(&r, THIRD, 9);
    assert_null(action(&r, KPART_PROPOSE));
    fetched(&r, THIRD, 10);
    assert_non_null(action(&r, KPART_PROPOSE));
    end(&r);
}

static void test_a_follower_cuts_what_its_leader_lacks(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 1, 1);
    append(&r, 10, 100, -1);
    assert_int_equal(r.p.high_watermark, 10);
    assign(&r, SECOND, 6, 2); // an unclean election
    struct kpart_event ev = {.type = KPART_RECEIVED,
                             .received = {.epoch = 6,
                                          .diverging = {.epoch = 4, .end = 7},
                                          .ours = {.epoch = 3, .end = 8}}};
    step(&r, ev);
    assert_int_equal(action(&r, KPART_TRUNCATE)->offset, 7);
    r.end = 7;
    append(&r, 0, 0, -1);
    assert_int_equal(r.p.high_watermark, 7);
    assert_int_equal(action(&r, KPART_FETCH)->offset, 7);
    end(&r);
}

// The leader's offsets 5 and 6 are of epoch 4, and the follower's are of epoch 5.
static void test_a_follower_cuts_an_epoch_that_its_leader_never_had(void **state)
{
    (void)state;
    struct rig r;
    lead(&r, 3, 1);
    append(&r, 10, 100, -1);
    assign(&r, SECOND, 6, 3);
    step(&r, (struct kpart_event){.type = KPART_RECEIVED,
                                  .received = {.epoch = 6,
                                               .diverging = {.epoch = 4, .end = 7},
                                               .ours = {.epoch = 4, .end = 5}}});
    assert_int_equal(action(&r, KPART_TRUNCATE)->offset, 5);
    end(&r);
}

static void test_the_stable_offset_is_not_below_the_start(void **state)
{
    (void)state;
    struct kpart core = {.log = {.start = 5, .end = 9, .open_txn = 0}, .high_watermark = 9};
    assert_int_equal(kpart_limit(&core, true), 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_follower_cuts_an_epoch_that_its_leader_never_had),
        cmocka_unit_test(test_the_stable_offset_is_not_below_the_start),
        cmocka_unit_test(test_all_in_sync_replicas_commit),
        cmocka_unit_test(test_a_lower_minimum_first_ends_the_elr),
        cmocka_unit_test(test_below_min_insync_nothing_is_committed),
        cmocka_unit_test(test_a_slow_follower_leaves),
        cmocka_unit_test(test_a_removed_replica_holds_nothing_back),
        cmocka_unit_test(test_committed_bytes_are_counted),
        cmocka_unit_test(test_an_idle_follower_lags_from_the_next_append_on),
        cmocka_unit_test(test_epochs),
        cmocka_unit_test(test_a_follower_that_misses_its_leader_leaves_early),
        cmocka_unit_test(test_followers_that_miss_their_leader_keep_min_insync),
        cmocka_unit_test(test_a_follower_joins_only_from_the_start_of_the_epoch),
        cmocka_unit_test(test_a_follower_cuts_what_its_leader_lacks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
