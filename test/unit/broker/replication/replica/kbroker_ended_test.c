// SPDX-License-Identifier: Apache-2.0
//
// A replica that has missed the end of its mirror, and has copies behind that end. Records of
// producers stand in for the copies.
#include "kbroker_pair.h"

#include "broker/metadata/links.h"

// The mirror has ended at offset 1, in an epoch that broker 1 has missed. Then that broker leads.
static void miss_the_end(void)
{
    struct buf cuts = {0};
    kmirror_fmt_cut(&cuts, (struct kmirror_cut){1, ++w.is.leader_epoch});
    struct kcluster_setting keys[] = {
        {SLICE_LIT("state"), SLICE_LIT("ended 1")},
        {SLICE_LIT("id"), SLICE_LIT("01000000000000000000000000000000")},
        {SLICE_LIT("end.cuts"), buf_slice(&cuts)}};
    krig_tell_entity(w.r[1], "mirrors/t", keys, 3);
    buf_fini(&cuts);
    decide(-1, 1, 1);
    run();
    w.cut = false;
    decide(1, 1, 1);
    pass_ms(1000);
}

// Returns the offset with which the first batch of producer 7 is acknowledged.
static int64_t put_first(int16_t attributes, const char *value)
{
    struct buf batch = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, attributes, 1);
    kbatch_put(&m, SLICE_NULL, slice_str(value), 1);
    kbatch_set_producer(&m, 7, 0, 0);
    kbatch_end(&m);
    struct produce_request_partition p = {.records = buf_slice(&batch)};
    struct produce_request_topic t = {
        .name = SLICE_LIT("t"), .partition_data = &p, .partition_data_n = 1};
    struct produce_request q = {.transactional_id = attributes ? SLICE_LIT("x") : SLICE_NULL,
                                .acks = -1,
                                .timeout_ms = 60000,
                                .topic_data = &t,
                                .topic_data_n = 1};
    krig_ask(w.r[1], w.client[1], KAPI_produce, 8, 5, &q);
    buf_fini(&batch);
    run();
    const struct produce_response *a = krig_answer(w.r[1], w.client[1], KAPI_produce, 8, 5);
    assert_int_equal(a->responses->partition_responses->error_code, 0);
    return a->responses->partition_responses->base_offset;
}

static void test_committed_copies_return(void **state)
{
    (void)state;
    put_first(0, "a"); // a producer of this cluster, from before a reversal
    put_all(1, "b");
    miss_the_end();
    expect(1, "ab");
}

static void test_uncommitted_copies_do_not_return(void **state)
{
    (void)state;
    put_all(1, "a");
    w.cut = true;
    send(1, 1, "b");
    assert_int_equal(answer(1), 0);
    miss_the_end();
    expect(1, "a");
}

static void test_an_open_transaction_does_not_return(void **state)
{
    (void)state;
    put_all(1, "a");
    put_first(KBATCH_TRANSACTIONAL, "b");
    assert_int_equal(high_watermark(1), 2);
    miss_the_end();
    expect(1, "a");
}

static void test_a_producer_of_the_source_does_not_return(void **state)
{
    (void)state;
    struct write_txn_markers_request_topic t = {SLICE_LIT("t"), (int32_t[]){0}, 1};
    struct write_txn_markers_request_marker commit = {
        .producer_id = 7, .transaction_result = true, .topics = &t, .topics_n = 1};
    put_all(1, "a");
    put_first(KBATCH_TRANSACTIONAL, "b");
    krig_ask(w.r[1], w.client[1], KAPI_write_txn_markers, 1, 7,
             &(struct write_txn_markers_request){.markers = &commit, .markers_n = 1});
    run();
    krig_answer(w.r[1], w.client[1], KAPI_write_txn_markers, 1, 7);
    assert_int_equal(high_watermark(1), 3);
    miss_the_end();
    int64_t offset = put_first(0, "c"); // this cluster has given out the same id
    assert_int_equal(offset, high_watermark(1) - 1);
    expect(1, "ac");
}

#define UNVERIFIED(name)                                            \
    cmocka_unit_test_prestate_setup_teardown(name, setup, teardown, \
                                             "transaction.partition.verification.enable=false\n")

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_TWO(test_committed_copies_return),
        WITH_TWO(test_uncommitted_copies_do_not_return),
        UNVERIFIED(test_an_open_transaction_does_not_return),
        UNVERIFIED(test_a_producer_of_the_source_does_not_return),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
