// SPDX-License-Identifier: Apache-2.0
//
// Offsets that are committed in a transaction.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/must.h"
#include "broker/base/text.h"
#include "broker/wire/batch.h"
#include "test/support/kgroup_rig.h"

enum { PRODUCER = 40, OTHER = 41 };

static int16_t commit(struct kgroup_rig *r, int64_t producer, int64_t offset)
{
    struct offset_commit_request_partition p = {.committed_offset = offset,
                                                .committed_leader_epoch = -1,
                                                .commit_timestamp = -1,
                                                .committed_metadata = SLICE_LIT("")};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct offset_commit_request q = {.group_id = SLICE_LIT("g"),
                                      .generation_id_or_member_epoch = -1,
                                      .member_id = SLICE_LIT(""),
                                      .retention_time_ms = -1,
                                      .topics = &t,
                                      .topics_n = 1};
    r->in_txn = producer != -1;
    r->producer_id = producer;
    const struct offset_commit_response *a =
        kgroup_rig_ask(r, KAPI_offset_commit, 8, &q, NULL)->answer;
    r->in_txn = false;
    return a->topics[0].partitions[0].error_code;
}

static void end(struct kgroup_rig *r, int64_t producer, bool commit)
{
    kgroup_rig_step(r, (struct kcoord_event){KCOORD_TXN_ENDED,
                                             .partition = ktext_partition(SLICE_LIT("g"), r->parts),
                                             .producer_id = producer, .commit = commit});
}

// UNSTABLE: a transaction is open.
enum { UNSTABLE = -KERR_UNSTABLE_OFFSET_COMMIT };

static int64_t fetch(struct kgroup_rig *r, bool stable)
{
    int32_t zero = 0;
    struct offset_fetch_request_topic t = {
        .name = SLICE_LIT("t"), .partition_indexes = &zero, .partition_indexes_n = 1};
    struct offset_fetch_request q = {
        .group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1, .require_stable = stable};
    const struct offset_fetch_response_partition *p =
        ((const struct offset_fetch_response *)kgroup_rig_ask(r, KAPI_offset_fetch, 7, &q, NULL)
             ->answer)
            ->topics[0]
            .partitions;
    return p->error_code ? -p->error_code : p->committed_offset;
}

static void test_they_count_with_the_marker(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    assert_int_equal(fetch(&r, false), -1);
    assert_int_equal(fetch(&r, true), UNSTABLE);
    end(&r, OTHER, true);
    assert_int_equal(fetch(&r, true), UNSTABLE);
    end(&r, PRODUCER, true);
    assert_int_equal(fetch(&r, true), 5);
    assert_int_equal(commit(&r, PRODUCER, 6), 0);
    assert_int_equal(commit(&r, PRODUCER, 7), 0);
    end(&r, PRODUCER, false);
    assert_int_equal(fetch(&r, true), 5);
    assert_int_equal(commit(&r, PRODUCER, 8), 0);
    assert_int_equal(commit(&r, PRODUCER, 9), 0);
    end(&r, PRODUCER, true);
    assert_int_equal(fetch(&r, true), 9);
    kgroup_rig_close(&r);
}

static void test_a_later_commit_holds(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    assert_int_equal(commit(&r, -1, 6), 0);
    end(&r, PRODUCER, true);
    assert_int_equal(fetch(&r, true), 6);
    kgroup_rig_close(&r);
}

static void test_the_next_coordinator_knows_them(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(commit(&r, -1, 4), 0);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    assert_int_equal(commit(&r, OTHER, 6), 0);
    kgroup_rig_reload(&r);
    assert_int_equal(fetch(&r, false), 4);
    assert_int_equal(fetch(&r, true), UNSTABLE);
    end(&r, OTHER, true);
    end(&r, PRODUCER, true); // whose record is older
    assert_int_equal(fetch(&r, true), 6);
    kgroup_rig_close(&r);
}

static void test_a_deleted_offset_does_not_return(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    kgroup_rig_step(&r, (struct kcoord_event){KCOORD_TOPIC_GONE, .topic = SLICE_LIT("t")});
    end(&r, PRODUCER, true);
    assert_int_equal(fetch(&r, true), -1);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    kgroup_rig_step(&r, (struct kcoord_event){KCOORD_TOPIC_GONE, .topic = SLICE_LIT("t")});
    assert_int_equal(commit(&r, -1, 1), 0); // into a new topic of that name
    end(&r, PRODUCER, true);
    assert_int_equal(fetch(&r, true), 1);
    kgroup_rig_close(&r);
}

// As Kafka writes it: a later release reads the same log.
static void test_the_batch_belongs_to_the_transaction(void **state)
{
    (void)state;
    struct kgroup_rig r;
    kgroup_rig_open(&r, NULL);
    int32_t part = ktext_partition(SLICE_LIT("g"), r.parts);
    assert_int_equal(commit(&r, PRODUCER, 5), 0);
    struct slice log = buf_slice(&r.logs[part]);
    struct kbatch b;
    assert_int_equal(kbatch_next(&log, &b), ERR_OK);
    assert_int_equal(b.attributes, KBATCH_TRANSACTIONAL);
    assert_int_equal(b.producer_id, PRODUCER);
    assert_int_equal(b.producer_epoch, 0);
    assert_int_equal(b.base_sequence, -1);
    kgroup_rig_close(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_they_count_with_the_marker),
        cmocka_unit_test(test_a_later_commit_holds),
        cmocka_unit_test(test_the_next_coordinator_knows_them),
        cmocka_unit_test(test_a_deleted_offset_does_not_return),
        cmocka_unit_test(test_the_batch_belongs_to_the_transaction),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
