// SPDX-License-Identifier: Apache-2.0
//
// The limits of requests, responses and turns: what passes just below each, and what happens above.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/server/parts.h"
#include "broker/wire/batch.h"
#include "test/support/kbroker_rig.h"

enum { MB = 1 << 20, RESOURCE_TOPIC = 2 };

static struct slice text_of(struct krig *r, size_t n)
{
    return slice_of(memset(arena_alloc(&r->mem, n), 'x', n), n);
}

static struct slice *names_of(struct krig *r, int32_t n, struct slice name)
{
    struct slice *all = arena_alloc(&r->mem, (size_t)n * sizeof(*all));
    for (int32_t i = 0; i < n; i++) {
        all[i] = name;
    }
    return all;
}

static void assert_refused(const struct krig *r, uint32_t conn, const char *limit)
{
    assert_true(krig_is_closed(r, conn));
    assert_false(krig_has_answer(r, conn));
    assert_true(fake_env_logged(r->f, limit));
}

// ---- requests

// The encoder refuses long strings, so this Heartbeat is made by hand.
static void send_heartbeat(struct krig *r, uint32_t conn, size_t group_bytes)
{
    struct buf b = {0};
    buf_put_i32(&b, 0);
    kapi_put_header(&b, &(struct kapi_header){KAPI_heartbeat, 4, 1, SLICE_NULL});
    kout_varuint(&b, group_bytes + 1);
    buf_put_slice(&b, text_of(r, group_bytes));
    buf_put_slice(&b, SLICE_LIT("\0\0\0\0\1\0\0"));
    be32_put(b.p, (uint32_t)b.n - 4);
    krig_bytes(r, conn, buf_slice(&b));
    buf_fini(&b);
}

static void test_a_long_string(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t c = krig_connect(r);
    send_heartbeat(r, c, KLIMIT_STRING_BYTES);
    send_heartbeat(r, c, KLIMIT_STRING_BYTES + 1);
    krig_turn(r);
    krig_answer(r, c, KAPI_heartbeat, 4, 1);
    assert_refused(r, c, "limit STRING_BYTES");
    krig_free(&r);
}

static void test_a_long_string_that_is_stored(void **state)
{
    (void)state;
    struct krig *r = krig_new("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
                              "super.users=User:ANONYMOUS\n");
    struct buf name = {0};
    while (name.n < 40000) {
        buf_put_slice(&name, SLICE_LIT("\xc3\xa4"));
    }
    krig_tell_entity(r, "acls/literal/Topic/t",
                     &(struct kcluster_setting){buf_slice(&name), SLICE_LIT("Allow Read *")}, 1);
    uint32_t c = krig_connect(r);
    struct describe_acls_request q = {.resource_type_filter = KACL_ANY,
                                      .pattern_type_filter = KACL_ANY,
                                      .operation = KACL_ANY,
                                      .permission_type = KACL_ANY};
    for (int16_t version = 1; version <= 3; version++) {
        krig_ask(r, c, KAPI_describe_acls, version, 1, &q);
        const struct describe_acls_response *a = krig_answer(r, c, KAPI_describe_acls, version, 1);
        assert_int_equal(a->error_code, KERR_UNKNOWN_SERVER_ERROR);
        assert_true(slice_ends_with(a->error_message, "(" KLIMIT_NAME(STRING_BYTES) ")"));
        assert_int_equal(a->resources_n, 0);
    }
    buf_fini(&name);
    krig_free(&r);
}

// Asks for the offsets of n partitions of a topic whose name has so many bytes.
static uint32_t fetch_offsets(struct krig *r, size_t name_bytes, int32_t n)
{
    struct offset_fetch_request_topic t = {.name = text_of(r, name_bytes),
                                           .partition_indexes =
                                               arena_zalloc(&r->mem, (size_t)n * sizeof(int32_t)),
                                           .partition_indexes_n = n};
    uint32_t c = krig_connect(r);
    krig_ask(
        r, c, KAPI_offset_fetch, 5, 1,
        &(struct offset_fetch_request){.group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1});
    return c;
}

static void test_large_requests(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    assert_true(krig_has_answer(r, fetch_offsets(r, 100, KLIMIT_REQUEST_ITEMS - 1)));
    assert_refused(r, fetch_offsets(r, 100, KLIMIT_REQUEST_ITEMS), "limit REQUEST_ITEMS");
    assert_refused(r, fetch_offsets(r, 30000, 2000), "limit REQUEST_KEY_BYTES");
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_delete_groups, 1, 1,
             &(struct delete_groups_request){names_of(r, 600, text_of(r, 30000)), 600});
    assert_refused(r, c, "limit REQUEST_TEXT_BYTES");
    krig_free(&r);
}

// A fetch may wait for weeks, and bytes behind its last field are allowed.
static void test_requests_that_hoard_memory(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"),
                                    .partitions = &(struct fetch_request_partition){0},
                                    .partitions_n = 1};
    struct buf b = {0};
    krig_put_request(&b, KAPI_fetch, 4, 1,
                     &(struct fetch_request){.replica_id = -1,
                                             .max_wait_ms = INT32_MAX,
                                             .min_bytes = 1,
                                             .topics = &t,
                                             .topics_n = 1});
    uint32_t modest = krig_connect(r), hoarder = krig_connect(r);
    krig_bytes(r, modest, buf_slice(&b));
    buf_put_slice(&b, text_of(r, MB));
    be32_put(b.p, (uint32_t)b.n - 4);
    krig_bytes(r, hoarder, buf_slice(&b));
    krig_pass_ms(r, 2 * KLIMIT_HOLD_MS);
    assert_false(krig_is_closed(r, hoarder));
    r->b->loop.budget.requests += KLIMIT_REQUESTS_BYTES / 8; // as if there were more of them
    krig_turn(r);
    assert_false(r->b->loop.budget.requests_full);
    r->b->loop.budget.memory_limit = 512 * MB;
    krig_turn(r);
    assert_true(r->b->loop.budget.requests_full);
    r->b->loop.budget.memory_limit = 0;
    r->b->loop.budget.requests += KLIMIT_REQUESTS_BYTES / 8 * 7 - MB;
    krig_turn(r);
    krig_pass_ms(r, 1000);
    assert_refused(r, hoarder, "limit REQUESTS_BYTES");
    assert_false(krig_is_closed(r, modest));
    krig_disconnect(r, hoarder);
    assert_false(r->b->loop.budget.requests_full);
    buf_fini(&b);
    krig_free(&r);
}

// ---- responses

static void describe_topic(struct krig *r, uint32_t conn, int32_t times)
{
    struct describe_configs_request q = {
        .resources = kmsg_make(&r->mem, &kmsg_describe_configs_request_resource, times),
        .resources_n = times};
    for (int32_t i = 0; i < times; i++) {
        q.resources[i].resource_type = RESOURCE_TOPIC;
        q.resources[i].resource_name = i % 2 ? SLICE_LIT("missing") : SLICE_LIT("t");
    }
    krig_ask(r, conn, KAPI_describe_configs, 4, 1, &q);
}

static void test_a_response_in_parts(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    uint32_t c = krig_connect(r);
    describe_topic(r, c, 1);
    const struct describe_configs_response *one = krig_answer(r, c, KAPI_describe_configs, 4, 1);
    int32_t configs_n = one->results[0].configs_n;
    describe_topic(r, c, 300);
    const struct describe_configs_response *a = krig_answer(r, c, KAPI_describe_configs, 4, 1);
    assert_int_equal(a->results_n, 300);
    for (int32_t i = 0; i < a->results_n; i++) {
        assert_int_equal(a->results[i].configs_n, i % 2 ? 0 : configs_n);
    }
    assert_int_equal(r->b->loop.budget.responses, 0);
    krig_free(&r);
}

static void test_a_response_that_is_too_large(void **state)
{
    (void)state;
    enum { N = KLIMIT_RESPONSE_BYTES / 30000 + 1 };
    struct krig *r = krig_new("offset.metadata.max.bytes=30000\n");
    krig_topic(r, "__consumer_offsets", 1);
    krig_topic(r, "x", 1);
    uint32_t c = krig_connect(r);
    struct offset_commit_request_partition p = {.committed_metadata = text_of(r, 30000)};
    struct offset_commit_request_topic t = {
        .name = SLICE_LIT("x"), .partitions = &p, .partitions_n = 1};
    krig_ask(
        r, c, KAPI_offset_commit, 0, 1,
        &(struct offset_commit_request){.group_id = SLICE_LIT("g"), .topics = &t, .topics_n = 1});
    krig_answer(r, c, KAPI_offset_commit, 0, 1);
    assert_refused(r, fetch_offsets(r, 1, N), "limit RESPONSE_BYTES");
    struct offset_fetch_request q = {
        .groups = kmsg_make(&r->mem, &kmsg_offset_fetch_request_group, N), .groups_n = N};
    for (int32_t i = 0; i < N; i++) {
        q.groups[i].group_id = SLICE_LIT("g");
    }
    krig_ask(r, c, KAPI_offset_fetch, 8, 1, &q);
    assert_refused(r, c, "limit RESPONSE_BYTES");
    assert_int_equal(r->b->loop.budget.responses, 0);
    krig_free(&r);
}

// Many requests for the metadata of all topics, in one piece.
static void pipeline(struct krig *r, uint32_t conn, int32_t n)
{
    struct buf b = {0};
    for (int32_t i = 0; i < n; i++) {
        krig_put_request(&b, KAPI_metadata, 1, i, &(struct metadata_request){0});
    }
    krig_bytes(r, conn, buf_slice(&b));
    buf_fini(&b);
}

static void test_a_client_that_does_not_read(void **state)
{
    (void)state;
    enum { N = 3000 };
    struct krig *r = krig_new("");
    krig_topic(r, "t", 30);
    uint32_t c = krig_connect(r);
    struct fake_conn *net = &r->f->net.conns[c];
    net->slow = true;
    pipeline(r, c, N);
    krig_turn(r);
    assert_in_range(net->unsent, KLIMIT_CONN_UNSENT_BYTES,
                    KLIMIT_CONN_UNSENT_BYTES + KBUDGET_SMALL * 2);
    assert_int_equal(r->b->loop.budget.responses, net->unsent);
    assert_true(net->paused);
    while (net->unsent) {
        krig_drain(r, c);
    }
    for (int32_t i = 0; i < N; i++) {
        krig_answer(r, c, KAPI_metadata, 1, i);
    }
    assert_int_equal(r->b->loop.budget.responses, 0);
    assert_false(net->paused);
    krig_free(&r);
}

// An old version, whose records are converted in memory. Returns their bytes.
static size_t fetch(struct krig *r, uint32_t conn, int32_t repeats)
{
    struct fetch_request_topic t = {.topic = SLICE_LIT("t"),
                                    .partitions =
                                        kmsg_make(&r->mem, &kmsg_fetch_request_partition, repeats),
                                    .partitions_n = repeats};
    for (int32_t i = 0; i < repeats; i++) {
        t.partitions[i].partition_max_bytes = MB;
    }
    krig_ask(r, conn, KAPI_fetch, 2, 1,
             &(struct fetch_request){.replica_id = -1, .topics = &t, .topics_n = 1});
    const struct fetch_response *a = krig_answer(r, conn, KAPI_fetch, 2, 1);
    size_t bytes = 0;
    for (int32_t i = 0; i < repeats; i++) {
        assert_int_equal(a->responses[0].partitions[i].error_code, 0);
        bytes += a->responses[0].partitions[i].records.n;
    }
    return bytes;
}

static void test_responses_of_all_connections(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    uint32_t c = krig_connect(r), hoarder = krig_connect(r);
    krig_produce(r, c, "t", arena_fmt(&r->mem, "%100000d", 1));
    assert_in_range(fetch(r, c, 5), 100000, 101000);
    r->f->net.conns[hoarder].slow = true;
    describe_topic(r, hoarder, 300);
    r->b->loop.budget.responses += KLIMIT_RESPONSES_BYTES / 2; // as if there were more of them
    assert_int_equal(fetch(r, c, 1), 0);
    describe_topic(r, c, 300);
    krig_answer(r, c, KAPI_describe_configs, 4, 1);
    r->b->loop.budget.responses += KLIMIT_RESPONSES_BYTES / 2;
    describe_topic(r, c, 1);
    krig_answer(r, c, KAPI_describe_configs, 4, 1);
    describe_topic(r, c, 300);
    assert_refused(r, c, "limit RESPONSES_BYTES");
    assert_false(krig_is_closed(r, hoarder));
    krig_pass_ms(r, KLIMIT_HOLD_MS);
    assert_true(krig_is_closed(r, hoarder));
    krig_free(&r);
}

// So many consumers of an old version fetch in the same turn. Returns the bytes of all records.
static size_t fetch_together(struct krig *r, int n)
{
    struct fetch_request_topic t = {
        .topic = SLICE_LIT("t"),
        .partitions = &(struct fetch_request_partition){.partition_max_bytes = MB},
        .partitions_n = 1};
    struct buf b = {0};
    krig_put_request(&b, KAPI_fetch, 2, 1,
                     &(struct fetch_request){.replica_id = -1, .topics = &t, .topics_n = 1});
    uint32_t *conns = arena_alloc(&r->mem, (size_t)n * sizeof(*conns));
    for (int i = 0; i < n; i++) {
        conns[i] = krig_connect(r);
    }
    for (int i = 0; i < n; i++) {
        krig_bytes(r, conns[i], buf_slice(&b));
    }
    krig_turn(r);
    size_t bytes = 0;
    for (int i = 0; i < n; i++) {
        const struct fetch_response *a = krig_answer(r, conns[i], KAPI_fetch, 2, 1);
        bytes += a->responses[0].partitions[0].records.n;
    }
    buf_fini(&b);
    return bytes;
}

static void test_responses_of_one_turn(void **state)
{
    (void)state;
    enum { OTHERS = KLIMIT_RESPONSES_BYTES / 2 - 150000 };
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    krig_produce(r, krig_connect(r), "t", arena_fmt(&r->mem, "%100000d", 1));
    r->b->loop.budget.responses += OTHERS;
    assert_int_equal(fetch_together(r, 5) / 100000, 2);
    assert_int_equal(r->b->loop.budget.responses, OTHERS);
    krig_free(&r);
}

static void test_large_first_batches_of_one_turn(void **state)
{
    (void)state;
    enum { OTHERS = KLIMIT_RESPONSES_BYTES / 4 - 600000 };
    struct krig *r = krig_new("message.max.bytes=2000000\n");
    krig_topic(r, "t", 1);
    krig_produce(r, krig_connect(r), "t", arena_fmt(&r->mem, "%1500000d", 1));
    r->b->loop.budget.excess += OTHERS;
    assert_int_equal(fetch_together(r, 5) / 1500000, 2);
    assert_int_equal(r->b->loop.budget.excess, OTHERS);
    assert_int_equal(fetch_together(r, 1) / 1500000, 1);
    krig_free(&r);
}

static void test_reads_of_one_turn(void **state)
{
    (void)state;
    enum { OTHERS = KLIMIT_RESPONSES_BYTES / 2 };
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    uint32_t c = krig_connect(r);
    for (int i = 0; i < 5; i++) {
        krig_produce(r, c, "t", arena_fmt(&r->mem, "%100000d", 1));
    }
    r->b->loop.budget.reads += OTHERS;
    assert_int_equal(fetch_together(r, 3) / 100000, 5 + 2 + 2);
    assert_int_equal(r->b->loop.budget.reads, OTHERS);
    krig_free(&r);
}

// ---- turns

static int64_t worked_ns;

// Each look at it takes 0.1 ms, and the broker looks once for each request.
static struct mono slow_clock(struct env *e)
{
    worked_ns += 100000;
    return (struct mono){e->now.ns + worked_ns};
}

static void test_greedy_connections_take_turns(void **state)
{
    (void)state;
    enum { GREEDY = 40, N = 50 };
    struct krig *r = krig_new("");
    r->f->ops.clock = slow_clock;
    uint32_t greedy[GREEDY], modest = krig_connect(r);
    for (int i = 0; i < GREEDY; i++) {
        greedy[i] = krig_connect(r);
        pipeline(r, greedy[i], N);
    }
    int turns = 0;
    for (krig_turn(r); r->b->net.next_turn.place; turns++) {
        bool is_settled = turns >= 3; // all have shown what they are
        if (is_settled) {
            pipeline(r, modest, 1);
        }
        int64_t before_ns = worked_ns;
        krig_pass_ms(r, 1);
        assert_true(worked_ns - before_ns <= (KLIMIT_TURN_US + 2 * KLIMIT_CONN_TURN_US) * 1000);
        if (is_settled) {
            krig_answer(r, modest, KAPI_metadata, 1, 0);
        }
    }
    assert_true(turns > 10);
    for (int i = 0; i < GREEDY * N; i++) {
        krig_answer(r, greedy[i / N], KAPI_metadata, 1, i % N);
    }
    krig_free(&r);
}

static void test_records_of_a_client_that_has_gone(void **state)
{
    (void)state;
    enum { N = 300 };
    struct krig *r = krig_new("");
    krig_topic(r, "t", 1);
    r->f->ops.clock = slow_clock;
    struct buf batch = {0}, b = {0};
    struct kbatch_builder m;
    kbatch_begin(&m, &batch, 0, r->f->env.wall.ms);
    kbatch_put(&m, SLICE_NULL, SLICE_LIT("v"), r->f->env.wall.ms);
    kbatch_end(&m);
    struct produce_request_topic t = {.name = SLICE_LIT("t"),
                                      .partition_data =
                                          &(struct produce_request_partition){0, buf_slice(&batch)},
                                      .partition_data_n = 1};
    struct list_offsets_request_topic last = {
        SLICE_LIT("t"), &(struct list_offsets_request_partition){0, -1, -1, 1}, 1};
    krig_put_request(
        &b, KAPI_list_offsets, 5, 0,
        &(struct list_offsets_request){.replica_id = -1, .topics = &last, .topics_n = 1});
    for (int i = 0; i <= N; i++) { // the last one expects a response
        krig_put_request(
            &b, KAPI_produce, 7, i,
            &(struct produce_request){.acks = i == N, .topic_data = &t, .topic_data_n = 1});
    }
    uint32_t c = krig_connect(r);
    krig_bytes(r, c, buf_slice(&b));
    krig_end_round(r);
    krig_vanish(r, c);
    while (r->b->loop.files.connections) {
        krig_pass_ms(r, 1);
    }
    krig_pass_ms(r, 1);
    assert_int_equal(krig_produce(r, krig_connect(r), "t", "v")->base_offset, N);
    buf_fini(&batch);
    buf_fini(&b);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_long_string),
        cmocka_unit_test(test_a_long_string_that_is_stored),
        cmocka_unit_test(test_large_requests),
        cmocka_unit_test(test_requests_that_hoard_memory),
        cmocka_unit_test(test_a_response_in_parts),
        cmocka_unit_test(test_a_response_that_is_too_large),
        cmocka_unit_test(test_a_client_that_does_not_read),
        cmocka_unit_test(test_responses_of_all_connections),
        cmocka_unit_test(test_responses_of_one_turn),
        cmocka_unit_test(test_reads_of_one_turn),
        cmocka_unit_test(test_large_first_batches_of_one_turn),
        cmocka_unit_test(test_greedy_connections_take_turns),
        cmocka_unit_test(test_records_of_a_client_that_has_gone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
