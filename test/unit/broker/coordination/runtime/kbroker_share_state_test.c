// SPDX-License-Identifier: Apache-2.0
//
// Operations on the state of share partitions through whole brokers: with the coordinator here, and
// at a second broker to which the test carries the bytes. Then share groups, which use them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/coordination/share_state/kshare_state.h"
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

static void tell_foreign_topic(struct krig *r, const char *name, int32_t partitions)
{
    static const int32_t ids[] = {OTHER};
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_TOPIC);
    struct kcluster_topic *t = arena_alloc(&n->mem, sizeof(*t));
    struct kcluster_partition *p = arena_alloc(&n->mem, (size_t)partitions * sizeof(*p));
    for (int32_t i = 0; i < partitions; i++) {
        p[i] = (struct kcluster_partition){.leader = OTHER,
                                           .leader_epoch = 9,
                                           .replicas = ids,
                                           .replicas_n = 1,
                                           .isr = ids,
                                           .isr_n = 1};
    }
    *t = (struct kcluster_topic){
        .name = slice_str(name), .partitions = p, .partitions_n = partitions};
    memcpy(t->id, name, t->name.n < sizeof(t->id) ? t->name.n : sizeof(t->id));
    n->topic = t;
    krig_tell(r, n);
}

static void tell_of_other(struct krig *r)
{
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
    tell_foreign_topic(r, KSHARES_TOPIC, 1);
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

// ---- share groups

#define ASK(r, c, name, version, ...)                                                \
    (krig_ask(r, c, KAPI_##name, version, 1, &(struct name##_request){__VA_ARGS__}), \
     (const struct name##_response *)answer(r, c, KAPI_##name, version))

static const void *answer(struct krig *r, uint32_t conn, int16_t key, int16_t version)
{
    for (int i = 0; i < 1000 && !krig_has_answer(r, conn); i++) {
        krig_pass_ms(r, 1); // a round takes only some operations, and a leader may be away
    }
    return krig_answer(r, conn, key, version, 1);
}

static struct krig *new_with_groups(const char *properties)
{
    struct krig *r = krig_new(properties);
    krig_feature(r, KFEATURE_SHARE, 1);
    krig_topic(r, KGROUPS_TOPIC, 1);
    tell_topics(r);
    return r;
}

static void test_a_group_with_the_largest_topic(void **state)
{
    (void)state;
    enum { N = KLIMIT_TOPIC_PARTITIONS };
    struct krig *r = new_with_groups("group.share.assignment.interval.ms=0\n");
    tell_foreign_topic(r, "wide", N);
    uint32_t c = krig_connect(r);
    struct slice g = SLICE_LIT("g"), wide = SLICE_LIT("wide");
    const struct share_group_heartbeat_response *beat;
    int rounds = 0;
    do {
        assert_true(rounds++ < 100);
        krig_pass_ms(r, 0);
        beat = ASK(r, c, share_group_heartbeat, 1, g, g, 0, SLICE_NULL, &wide, 1);
    } while (!beat->assignment->topic_partitions_n);
    assert_int_equal(beat->assignment->topic_partitions->partitions_n, N);
    assert_int_equal(
        ASK(r, c, share_group_heartbeat, 1, .group_id = g, .member_id = g, .member_epoch = -1)
            ->error_code,
        0);
    struct describe_share_group_offsets_request_group all[] = {{.group_id = g}, {.group_id = g}};
    assert_int_equal(
        ASK(r, c, describe_share_group_offsets, 1, all, 2)->groups[1].topics->partitions_n, N);
    assert_int_equal(ASK(r, c, delete_groups, 2, &g, 1)->results->error_code, 0);
    assert_int_equal(kshare_coord_stats(r->b->coordinators.shares.core).bytes, 0);
    krig_free(&r);
}

static void test_an_errand_ends_with_its_coordinator(void **state)
{
    (void)state;
    struct krig *r = new_with_groups("");
    tell_of_other(r);
    struct alter_share_group_offsets_request_partition p = {0, 5};
    struct alter_share_group_offsets_request_topic t = {SLICE_LIT("t"), &p, 1};
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_alter_share_group_offsets, 0, 1,
             &(struct alter_share_group_offsets_request){SLICE_LIT("g"), &t, 1});
    assert_int_not_equal(krig_dialed(r, OTHER_PORT), 0);
    assert_false(krig_has_answer(r, c));
    krig_topic_gone(r, KGROUPS_TOPIC);
    const struct alter_share_group_offsets_response *a =
        krig_answer(r, c, KAPI_alter_share_group_offsets, 0, 1);
    assert_int_equal(a->error_code, KERR_NOT_COORDINATOR);
    krig_free(&r);
}

static void test_acls_on_topics(void **state)
{
    (void)state;
    struct krig *r =
        new_with_groups("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
                        "group.share.assignment.interval.ms=0\n");
    krig_tell_setting(r, "acls/literal/Group/g", "User:ANONYMOUS", "Allow All *");
    krig_tell_setting(r, "acls/literal/Topic/t", "User:ANONYMOUS", "Allow Describe *");
    uint32_t c = krig_connect(r);
    struct slice g = SLICE_LIT("g"), t = SLICE_LIT("t");
    for (int i = 0; i < 2; i++) {
        assert_int_equal(
            ASK(r, c, share_group_heartbeat, 1, g, g, 0, SLICE_NULL, &t, 1)->error_code, 0);
    }
    int32_t zero = 0;
    struct describe_share_group_offsets_request_topic named = {t, &zero, 1};
    struct describe_share_group_offsets_request_group groups[] = {{.group_id = g}, {g, &named, 1}};
    assert_int_equal(ASK(r, c, describe_share_group_offsets, 1, groups, 2)->groups->topics_n, 1);
    assert_int_equal(ASK(r, c, share_group_describe, 1, &g, 1, false)->groups->members_n, 1);

    const int16_t denied = KERR_TOPIC_AUTHORIZATION_FAILED;
    krig_tell_setting(r, "acls/literal/Topic/t", "User:ANONYMOUS", "Deny Describe *");
    assert_int_equal(ASK(r, c, share_group_heartbeat, 1, g, g, 0, SLICE_NULL, &t, 1)->error_code,
                     denied);
    assert_int_equal(ASK(r, c, share_group_describe, 1, &g, 1, false)->groups->error_code, denied);
    const struct describe_share_group_offsets_response *a =
        ASK(r, c, describe_share_group_offsets, 1, groups, 2);
    assert_int_equal(a->groups[0].topics_n, 0);
    assert_int_equal(a->groups[1].topics->partitions->error_code, denied);

    krig_tell_setting(r, "acls/literal/Topic/t", "User:ANONYMOUS", "Allow Describe *");
    assert_int_equal(
        ASK(r, c, share_group_heartbeat, 1, .group_id = g, .member_id = g, .member_epoch = -1)
            ->error_code,
        0);
    struct alter_share_group_offsets_request_topic alter = {
        t, &(struct alter_share_group_offsets_request_partition){0, 5}, 1};
    struct delete_share_group_offsets_request_topic forget = {t};
    assert_int_equal(
        ASK(r, c, alter_share_group_offsets, 0, g, &alter, 1)->responses->partitions->error_code,
        denied);
    assert_int_equal(ASK(r, c, delete_share_group_offsets, 0, g, &forget, 1)->responses->error_code,
                     denied);
    assert_int_equal(run(r, KSHARE_STATE_READ, 0).start, -1);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_state_outlasts_pruning_and_a_crash),
        cmocka_unit_test(test_retries_end),
        cmocka_unit_test(test_operations_share_requests),
        cmocka_unit_test(test_a_group_with_the_largest_topic),
        cmocka_unit_test(test_an_errand_ends_with_its_coordinator),
        cmocka_unit_test(test_acls_on_topics)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
