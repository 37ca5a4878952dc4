// SPDX-License-Identifier: Apache-2.0
//
// Operations on the state of share partitions through whole brokers: with the coordinator here, and
// at a second broker to which the test carries the bytes.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

enum { OTHER = 8, OTHER_PORT = 9100, PARTITIONS = 40 };

struct op {
    struct kshare_state_op base; // first
    int results;
    int16_t error;
    int64_t start;
    int32_t batches_n;
};

static void on_done(struct kshare_state_op *base, const struct kshare_state_result *result)
{
    struct op *op = (struct op *)base;
    op->results++;
    op->error = result->error;
    op->start = result->state.start_offset;
    op->batches_n = result->state.batches_n;
}

static void begin(struct krig *r, struct op *op, enum kshare_state_verb verb, int32_t partition,
                  int64_t start)
{
    struct share_state_batch batch = {start + 1, start + 2, 2, 1};
    *op = (struct op){.base.done = on_done};
    kshare_state_begin(
        &r->b->coordinators, &op->base,
        &(struct kshare_state_request){verb,
                                       {SLICE_LIT("g"), {"t"}, partition},
                                       {.start_offset = start, .batches = &batch, .batches_n = 1}});
    assert_int_equal(op->results, 0);
}

static struct op run(struct krig *r, enum kshare_state_verb verb, int64_t start)
{
    struct op op;
    begin(r, &op, verb, 0, start);
    krig_turn(r);
    assert_int_equal(op.results, 1);
    return op;
}

static void tell_topics(struct krig *r)
{
    krig_topic(r, "t", PARTITIONS);
    krig_topic(r, KSHARES_TOPIC, 1);
}

static void test_the_state_outlasts_pruning_and_a_crash(void **state)
{
    (void)state;
    struct krig *r = krig_new("share.coordinator.snapshot.update.records.per.snapshot=4\n");
    tell_topics(r);
    assert_int_equal(run(r, KSHARE_STATE_READ, 0).error, KERR_INVALID_REQUEST);
    assert_int_equal(run(r, KSHARE_STATE_INITIALIZE, -1).error, 0);
    for (int64_t start = 0; start < 23; start++) {
        assert_int_equal(run(r, KSHARE_STATE_WRITE, start).error, 0);
    }
    for (int i = 0; i < 3; i++) {
        krig_pass_ms(r, r->set.share_state_prune_ms);
    }
    const struct plog_state *log =
        &kreplica_get(&r->b->replicas, SLICE_LIT(KSHARES_TOPIC), 0)->log.state;
    assert_int_equal(log->start, log->end - 1);
    krig_crash(r, false);
    tell_topics(r);
    struct op read = run(r, KSHARE_STATE_READ, 0);
    assert_int_equal(read.start, 22);
    assert_int_equal(read.batches_n, 1);
    krig_topic_gone(r, "t");
    assert_int_equal(run(r, KSHARE_STATE_SUMMARY, 0).error, KERR_UNKNOWN_TOPIC_OR_PARTITION);
    krig_topic(r, "t", 1);
    assert_int_equal(run(r, KSHARE_STATE_SUMMARY, 0).start, -1);
    krig_free(&r);
}

static void test_retries_end(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    struct op late, cancelled, stopped;
    krig_drop_ask(r); // for producer ids
    begin(r, &late, KSHARE_STATE_DELETE, 0, 0);
    begin(r, &cancelled, KSHARE_STATE_DELETE, 0, 0);
    krig_turn(r);
    assert_true(slice_eq_str(r->asks[0]->topic.name, KSHARES_TOPIC));
    kshare_state_cancel(&cancelled.base);
    krig_pass_ms(r, KSHARE_STATE_RETRIES_MS - 1000);
    assert_int_equal(late.results, 0);
    begin(r, &stopped, KSHARE_STATE_DELETE, 0, 0);
    krig_pass_ms(r, 1000);
    assert_int_equal(late.error, KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(stopped.results, 0);
    krig_free(&r);
    assert_int_equal(stopped.error, KERR_COORDINATOR_NOT_AVAILABLE);
    assert_int_equal(cancelled.results, 0);
}

// ---- two brokers

static void tell_of_other(struct krig *r)
{
    static const int32_t ids[] = {OTHER};
    static const struct kcluster_partition p = {
        .leader = OTHER, .replicas = ids, .replicas_n = 1, .isr = ids, .isr_n = 1};
    static const struct kcluster_endpoint other = {.listener = {(const uint8_t *)"PLAINTEXT", 9},
                                                   .host = {(const uint8_t *)"127.0.0.1", 9},
                                                   .port = OTHER_PORT};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *all = arena_zalloc(&n->mem, 2 * sizeof(*all));
    kbroker_endpoints(r->b, &n->mem, &all[0]);
    all[1] = (struct kcluster_broker){.id = OTHER, .endpoints = &other, .endpoints_n = 1};
    n->brokers = all;
    n->brokers_n = 2;
    krig_tell(r, n);
    n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    *t = (struct kcluster_topic){
        .name = SLICE_LIT(KSHARES_TOPIC), .partitions = &p, .partitions_n = 1};
    n->topic = t;
    krig_tell(r, n);
}

static void carry(struct krig *from, uint32_t out, struct krig *to, uint32_t in)
{
    krig_turn(from);
    struct buf *sent = &from->f->net.conns[out].sent;
    assert_int_not_equal(sent->n, 0);
    krig_bytes(to, in, buf_slice(sent));
    buf_clear(sent);
    krig_turn(to);
}

static void test_operations_share_requests(void **state)
{
    (void)state;
    struct krig *a = krig_new(""), *b = krig_new("");
    struct op ops[PARTITIONS];
    krig_topic(a, "t", PARTITIONS);
    tell_of_other(a);
    uint32_t out = 0, in = krig_connect(b);
    for (enum kshare_state_verb verb = 0; verb < KSHARE_STATE_DELETE; verb++) {
        for (int32_t i = 0; i < PARTITIONS; i++) {
            begin(a, &ops[i], verb, i, i);
        }
        krig_turn(a);
        if (!out) { // the other broker does not know yet that it coordinates
            out = krig_dialed(a, OTHER_PORT);
            carry(a, out, b, in);
            carry(b, in, a, out);
            assert_int_equal(ops[0].results, 0);
            tell_topics(b);
            krig_pass_ms(a, 100);
        }
        kshare_state_cancel(&ops[0].base);
        carry(a, out, b, in);
        carry(b, in, a, out);
        assert_int_equal(ops[0].results, 0);
        for (int32_t i = 1; i < PARTITIONS; i++) {
            assert_int_equal(ops[i].results, 1);
            assert_int_equal(ops[i].error, 0);
            assert_int_equal(ops[i].start, verb == KSHARE_STATE_READ ? i : -1);
        }
    }
    assert_int_equal(run(b, KSHARE_STATE_READ, 0).batches_n, 1);
    krig_free(&a);
    krig_free(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_state_outlasts_pruning_and_a_crash),
        cmocka_unit_test(test_retries_end), cmocka_unit_test(test_operations_share_requests)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
