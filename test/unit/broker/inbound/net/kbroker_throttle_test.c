// SPDX-License-Identifier: Apache-2.0
//
// Quotas: who has which, how long a client has to wait, and that it is not served meanwhile.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

// value NULL: the entity is gone. The client id of the rig's requests is "test".
static void set(struct krig *r, const char *path, const char *key, const char *value)
{
    static int32_t version;
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_ENTITY);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_setting *s = arena_zalloc(&n->mem, sizeof(*s));
    *s = (struct kcluster_setting){slice_str(key), slice_str(value)};
    *t = (struct kcluster_topic){.name = arena_copy(&n->mem, slice_str(path)),
                                 .settings = s,
                                 .settings_n = value ? 1 : 0,
                                 .settings_version = value ? ++version : 0};
    n->topic = t;
    krig_tell(r, n);
}

static int32_t produce(struct krig *r, uint32_t c, size_t n)
{
    static char value[20001];
    memset(value, 'x', n);
    value[n] = 0;
    krig_produce(r, c, "t", value);
    return r->f->net.conns[c].paused;
}

static void test_producer(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    uint32_t c = krig_connect(r), twin = krig_connect(r);
    assert_false(produce(r, c, 20000));
    set(r, "clients/test", "producer_byte_rate", "1000");
    assert_false(produce(r, c, 5000));
    assert_false(produce(r, twin, 4000)); // they share 10000 bytes
    assert_true(produce(r, c, 5000));     // some 4000 above: 4 s
    krig_pass_ms(r, 3500);
    assert_true(r->f->net.conns[c].paused);
    krig_pass_ms(r, 2000);
    assert_false(r->f->net.conns[c].paused);
    assert_true(produce(r, twin, 5000));
    set(r, "clients/test", NULL, NULL);
    krig_pass_ms(r, 10000);
    assert_false(produce(r, c, 20000));
    krig_free(&r);
}

static void test_order(void **state)
{
    (void)state;
    // From the last one that counts to the first.
    static const char *const paths[] = {
        "clients/<default>",
        "clients/test",
        "users/<default>",
        "users/<default>/clients/<default>",
        "users/<default>/clients/test",
        "users/ANONYMOUS",
        "users/ANONYMOUS/clients/<default>",
        "users/ANONYMOUS/clients/test",
    };
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    for (size_t i = 0; i < sizeof(paths) / sizeof(*paths); i++) {
        uint32_t c = krig_connect(r);
        set(r, paths[i], "producer_byte_rate", i % 2 ? "1000000" : "1000");
        assert_int_equal(produce(r, c, 20000), i % 2 == 0);
        krig_disconnect(r, c);
    }
    krig_free(&r);
}

static void test_answers_say_so(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    uint32_t c = krig_connect(r);
    produce(r, c, 20000);
    set(r, "clients/<default>", "consumer_byte_rate", "1000");
    struct fetch_request_partition p = {
        .partition_max_bytes = 1 << 20, .current_leader_epoch = -1, .last_fetched_epoch = -1};
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"), .partitions = &p, .partitions_n = 1};
    struct fetch_request q = {.replica_id = -1,
                              .max_bytes = 1 << 20,
                              .session_epoch = -1,
                              .topics = &t,
                              .topics_n = 1,
                              .replica_state = {-1, -1}};
    krig_ask(r, c, KAPI_fetch, 11, 7, &q);
    struct fake_conn *is = &r->f->net.conns[c];
    assert_true(is->paused);
    int32_t ms = (int32_t)be32_get(is->sent.p + is->read + 8);
    assert_in_range(ms, 10000, 11000);          // 20000 bytes, of which 10000 are free
    assert_true(is->sent.n - is->read > 20000); // Kafka would never send this batch.
    is->read = is->sent.n;
    krig_free(&r);
}

// The cluster refuses what is sent to it, which still counts as a mutation.
static const void *mutate(struct krig *r, int16_t key, int16_t version, const void *q)
{
    uint32_t c = krig_connect(r);
    krig_ask(r, c, key, version, 1, q);
    while (r->asks_n) {
        krig_answer_ask(r, KERR_POLICY_VIOLATION, 0);
    }
    krig_turn(r);
    return krig_answer(r, c, key, version, 1);
}

static void test_controller_mutations(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 4);
    while (r->asks_n) {
        krig_drop_ask(r);
    }
    set(r, "clients/test", "controller_mutation_rate", "2"); // and 22 at once
    struct create_topics_request_topic t[] = {
        {.name = SLICE_LIT("a"), .num_partitions = 20, .replication_factor = 1},
        {.name = SLICE_LIT("b"), .num_partitions = 10, .replication_factor = 1},
        {.name = SLICE_LIT("c"), .num_partitions = 1, .replication_factor = 1}};
    struct create_topics_request create = {t, 3, .timeout_ms = 1000, .validate_only = true};
    const struct create_topics_response *a = mutate(r, KAPI_create_topics, 6, &create);
    assert_int_equal(a->topics[2].error_code, KERR_NONE);
    create.validate_only = false;
    a = mutate(r, KAPI_create_topics, 6, &create);
    assert_int_equal(a->topics[1].error_code, KERR_POLICY_VIOLATION);
    assert_int_equal(a->topics[2].error_code, KERR_THROTTLING_QUOTA_EXCEEDED);
    assert_in_range(a->throttle_time_ms, 4000, 4001);

    struct create_partitions_request_topic more = {.name = SLICE_LIT("t"), .count = 6};
    struct create_partitions_request grow = {&more, 1, .timeout_ms = 1000};
    const struct create_partitions_response *b = mutate(r, KAPI_create_partitions, 3, &grow);
    assert_int_equal(b->results->error_code, KERR_THROTTLING_QUOTA_EXCEEDED);
    b = mutate(r, KAPI_create_partitions, 2, &grow);
    assert_int_equal(b->results->error_code, KERR_POLICY_VIOLATION);
    assert_in_range(b->throttle_time_ms, 5000, 5001);

    struct delete_topics_request delete = {
        .topic_names = &more.name, .topic_names_n = 1, .timeout_ms = 1000};
    const struct delete_topics_response *c = mutate(r, KAPI_delete_topics, 5, &delete);
    assert_int_equal(c->responses->error_code, KERR_THROTTLING_QUOTA_EXCEEDED);
    struct metadata_request_topic unknown = {.name = SLICE_LIT("new")};
    struct metadata_request use = {&unknown, 1, .allow_auto_topic_creation = true};
    krig_ask(r, krig_connect(r), KAPI_metadata, 9, 1, &use);
    assert_int_equal(r->asks_n, 0);

    krig_pass_ms(r, 5001);
    c = mutate(r, KAPI_delete_topics, 5, &delete);
    assert_int_equal(c->responses->error_code, KERR_POLICY_VIOLATION);
    assert_int_equal(c->throttle_time_ms, 0); // only a refusal is throttled
    c = mutate(r, KAPI_delete_topics, 4, &delete);
    assert_in_range(c->throttle_time_ms, 3999, 4001);
    krig_free(&r);
}

static void test_a_client_that_leaves_does_not_escape_its_quota(void **state)
{
    (void)state;
    enum { TOPICS = 300 }; // more than a request begins at once
    static struct create_topics_request_topic t[TOPICS];
    struct krig *r = krig_new("");
    set(r, "clients/test", "controller_mutation_rate", "1");
    for (int i = 0; i < TOPICS; i++) {
        t[i] = (struct create_topics_request_topic){.name = slice_str(arena_fmt(&r->mem, "t%d", i)),
                                                    .num_partitions = 1,
                                                    .replication_factor = 1};
    }
    size_t asks_n = r->asks_n;
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_create_topics, 6, 1,
             &(struct create_topics_request){t, TOPICS, .timeout_ms = 1000});
    krig_disconnect(r, c);
    assert_int_equal(r->asks_n - asks_n, 12);
    for (size_t n = r->asks_n; n > 0; n--) {
        krig_answer_ask(r, KERR_POLICY_VIOLATION, 0);
    }
    krig_pass_ms(r, 10);
    assert_int_equal(r->asks_n, 0);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_producer),
        cmocka_unit_test(test_order),
        cmocka_unit_test(test_answers_say_so),
        cmocka_unit_test(test_controller_mutations),
        cmocka_unit_test(test_a_client_that_leaves_does_not_escape_its_quota),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
