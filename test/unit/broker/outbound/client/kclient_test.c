// SPDX-License-Identifier: Apache-2.0
//
// The client among scripted nodes. Times are those of the rig's clock.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "test/support/kclient_rig.h"

static struct kclient_rig *r;
static struct ktask t;

static void start(const char *bootstrap)
{
    r = kclient_rig_new(bootstrap);
    ktask_init(&t, r->client, NULL);
}

static int stop(void **state)
{
    (void)state;
    ktask_fini(&t);
    kclient_rig_free(&r);
    return 0;
}

static int64_t run(void)
{
    int64_t ms = kclient_rig_run(r, &t.is_done, 100000);
    assert_true(t.is_done);
    return ms;
}

static struct kcall *ask(struct ktask *in, struct kto to, int16_t key)
{
    void *q = kmsg_make(&in->mem, kapi_find(key)->request, 1);
    if (key == KAPI_metadata) {
        ((struct metadata_request *)q)->allow_auto_topic_creation = false;
    }
    return ktask_send(in, to, key, q);
}

static struct kcall *answered(struct kto to, int16_t key, int32_t node)
{
    struct kcall *c = ask(&t, to, key);
    run();
    assert_null(c->failure.text);
    assert_non_null(c->response);
    assert_int_equal(c->node, node);
    return c;
}

static void assert_says(const struct kcall *c, int16_t code, const char *text)
{
    assert_non_null(c->failure.text);
    if (c->failure.code != code || !strstr(c->failure.text, text)) {
        fail_msg("%s: %s", kerr_name(c->failure.code), c->failure.text);
    }
}

static int64_t refused(struct kto to, int16_t key, int16_t code, const char *text)
{
    struct kcall *c = ask(&t, to, key);
    int64_t ms = run();
    assert_null(c->response);
    assert_says(c, code, text);
    return ms;
}

// Partitions 0 and 1 of each topic, with the timestamps 0, 10, 20 and so on.
static struct list_offsets_request *offsets_of(struct ktask *in, const char *const *names,
                                               int32_t n)
{
    struct list_offsets_request *q = KTASK_NEW(in, list_offsets_request);
    q->topics = KTASK_ARRAY(in, list_offsets_request_topic, q->topics_n = n);
    for (int32_t i = 0; i < n; i++) {
        struct list_offsets_request_partition *p =
            KTASK_ARRAY(in, list_offsets_request_partition, 2);
        q->topics[i] = (struct list_offsets_request_topic){slice_str(names[i]), p, 2};
        p[0].timestamp = 20 * (int64_t)i;
        p[1].timestamp = 20 * (int64_t)i + 10;
        p[1].partition_index = 1;
    }
    return q;
}

static const struct list_offsets_response_partition *offset_at(const struct kcall *c, int i, int j)
{
    return &((const struct list_offsets_response *)c->response)->topics[i].partitions[j];
}

static const char *const topics[] = {"b", "a", "missing"};
#define GROUP kto_coordinator(KTO_GROUP, SLICE_LIT("g"))

// ---- finding nodes

static void test_bootstrap_passes_dead_and_hanging_nodes(void **state)
{
    (void)state;
    start("123");
    r->nodes[1].is_down = r->nodes[2].hangs = true;
    struct kcall *c = ask(&t, kto_any(), KAPI_metadata);
    assert_in_range(run(), 0, 300);
    assert_non_null(c->response);
    assert_int_equal(r->nodes[3].requests[KAPI_metadata], 1);
}

static void test_wrong_addresses_fail_at_once(void **state)
{
    (void)state;
    start("12");
    r->nodes[1].is_down = r->nodes[2].is_down = true;
    assert_int_equal(refused(GROUP, KAPI_describe_groups, KERR_NETWORK_EXCEPTION,
                             "cannot connect to h:9001: connection refused"),
                     0);
    r->nodes[2].is_down = false;
    r->advertised_port = 7000;
    r->nodes[2].is_hidden = r->nodes[3].is_hidden = true;
    assert_int_equal(refused(kto_controller(), KAPI_create_topics, KERR_NETWORK_EXCEPTION,
                             "advertised.listeners"),
                     0);
}

static void end_outage(struct ktask *child)
{
    (void)child;
    r->coordinator = 3;
}

static void test_a_dead_first_coordinator_is_no_wrong_address(void **state)
{
    (void)state;
    start("1");
    r->nodes[2].is_down = true;
    struct ktask *later = arena_alloc(&t.mem, sizeof(*later));
    ktask_init_child(later, &t);
    ktask_after(later, 3000, end_outage);
    answered(GROUP, KAPI_describe_groups, 3);
}

static void test_an_address_needs_no_metadata(void **state)
{
    (void)state;
    start("");
    r->nodes[3].lacks = KAPI_metadata;
    answered(kto_address(SLICE_LIT("h"), 9003), KAPI_describe_quorum, -1);
    refused(kto_address(SLICE_LIT("h"), 9003), KAPI_metadata, KERR_UNSUPPORTED_VERSION,
            "controller listener");
    assert_int_equal(kclient_rig_count(r, KAPI_metadata), 0);
}

static void test_controller_and_coordinator_move(void **state)
{
    (void)state;
    start("1");
    answered(kto_controller(), KAPI_create_topics, 1);
    answered(GROUP, KAPI_describe_groups, 2);
    answered(GROUP, KAPI_describe_groups, 2);
    assert_int_equal(kclient_rig_count(r, KAPI_find_coordinator), 1);
    r->controller = r->coordinator = 3;
    r->loading = 3;
    answered(kto_controller(), KAPI_create_topics, 3);
    answered(GROUP, KAPI_describe_groups, 3);
    assert_int_equal(r->nodes[3].requests[KAPI_describe_groups], 4);
    r->nodes[3].is_down = r->nodes[1].is_down = true;
    r->coordinator = 2;
    answered(GROUP, KAPI_describe_groups, 2);
    r->coordinator = -1;
    assert_in_range(refused(GROUP, KAPI_describe_groups, KERR_COORDINATOR_NOT_AVAILABLE,
                            "coordinator of the group g"),
                    14000, 15000);
}

static void test_leaders_share_a_request(void **state)
{
    (void)state;
    start("1");
    struct kcall *c = ktask_send_to_leaders(&t, KAPI_list_offsets, offsets_of(&t, topics, 3));
    assert_in_range(run(), 100, 1000);
    assert_says(c, KERR_UNKNOWN_TOPIC_OR_PARTITION, "the topic missing does not exist");
    assert_int_equal(offset_at(c, 0, 0)->offset, 2);
    assert_int_equal(offset_at(c, 1, 1)->offset, 33);
    assert_int_equal(offset_at(c, 2, 1)->error_code, KERR_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(kclient_rig_count(r, KAPI_list_offsets), 2);

    r->leaders[0] = 1;
    c = ktask_send_to_leaders(&t, KAPI_list_offsets, offsets_of(&t, topics, 2));
    run();
    assert_null(c->failure.text);
    assert_int_equal(offset_at(c, 1, 0)->offset, 21);
    assert_int_equal(r->nodes[3].requests[KAPI_list_offsets], 2); // its part is not repeated

    r->nodes[3].is_down = true;
    r->leaders[1] = -1;
    c = ktask_send_to_leaders(&t, KAPI_list_offsets, offsets_of(&t, topics, 2));
    c->retry_ms = 200;
    assert_in_range(run(), 0, 200);
    assert_says(c, KERR_LEADER_NOT_AVAILABLE, "partition 1 of the topic b has no leader");
    assert_int_equal(offset_at(c, 0, 0)->error_code, 0);
    refused(kto_leader(SLICE_LIT("a"), 2), KAPI_list_offsets, KERR_UNKNOWN_TOPIC_OR_PARTITION,
            "has no partition 2");
}

static void test_one_attempt_still_corrects_the_map(void **state)
{
    (void)state;
    start("1");
    for (int32_t i = 0; i < 3; i++) {
        struct kcall *c = ktask_send_to_leaders(&t, KAPI_list_offsets, offsets_of(&t, topics, 1));
        c->retry_ms = 0;
        run();
        assert_int_equal(offset_at(c, 0, 0)->error_code, i == 1 ? KERR_NOT_LEADER_OR_FOLLOWER : 0);
        r->leaders[0] = 1;
    }
}

static void test_all_nodes_answer_or_fail_alone(void **state)
{
    (void)state;
    start("1");
    r->nodes[2].is_down = r->nodes[3].hangs = true;
    struct kcalls *all =
        ktask_send_to_all(&t, KAPI_list_groups, KTASK_NEW(&t, list_groups_request));
    all->like.timeout_ms = 3000;
    assert_int_equal(run(), 3000);
    assert_int_equal(all->n, 3);
    assert_non_null(all->v[0]->response);
    assert_says(all->v[1], KERR_NETWORK_EXCEPTION, "broker 2 at h:9002");
    assert_says(all->v[2], KERR_REQUEST_TIMED_OUT,
                "broker 3 at h:9003 has not answered within 3 s");
    refused(kto_node(7), KAPI_list_groups, KERR_BROKER_NOT_AVAILABLE, "broker 7");
}

// ---- what nodes do wrong

static void test_old_versions(void **state)
{
    (void)state;
    start("1");
    r->nodes[1].last_version = 3;
    r->nodes[2].last_version = 4;
    r->nodes[2].lacks = KAPI_describe_producers;
    assert_int_equal(answered(GROUP, KAPI_describe_groups, 2)->version, 4);
    r->nodes[1].is_down = true;
    assert_int_equal(answered(kto_node(3), KAPI_fetch, 3)->version, 12);
    refused(kto_node(2), KAPI_describe_producers, KERR_UNSUPPORTED_VERSION,
            "does not support DescribeProducers");
    struct kcall *c = ask(&t, kto_node(2), KAPI_list_groups);
    c->version_min = 5;
    run();
    assert_says(c, KERR_UNSUPPORTED_VERSION,
                "too old for this: it has versions 0 to 4 of ListGroups");
}

static void test_a_lost_change_is_not_repeated(void **state)
{
    (void)state;
    start("1");
    static const int16_t keys[] = {KAPI_create_topics, KAPI_delete_acls, KAPI_write_txn_markers,
                                   KAPI_unregister_broker, KAPI_delete_share_group_offsets};
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
        r->nodes[1].closes_at = keys[i];
        refused(kto_controller(), keys[i], KERR_NETWORK_EXCEPTION, "may or may not");
        assert_int_equal(kclient_rig_count(r, keys[i]), 1);
    }
    assert_int_equal(ask(&t, kto_any(), KAPI_create_acls)->version_min, 1);
    run();
    r->nodes[1].closes_at = KAPI_describe_cluster;
    struct kcall *c = ask(&t, kto_any(), KAPI_describe_cluster);
    run();
    assert_non_null(c->response);
}

static void test_responses_that_are_none(void **state)
{
    static const struct {
        struct slice bytes;
        const char *text;
    } all[] = {{SLICE_LIT("HTTP/1.1 400 Bad Request\r\n"), "speaks HTTP"},
               {SLICE_LIT("\x15\3\3\0\2\2\x50"), "speaks TLS"},
               {SLICE_LIT("\x7f\xff\xff\xff"), "more than 256 MiB"},
               {SLICE_LIT("\0\0\0\0"), "does not answer in Kafka's protocol"},
               {SLICE_LIT("\0\0\0\4\0\0\0\x63"), "does not answer in Kafka's protocol"},
               {SLICE_LIT("\0\0\0\4\0\0\0\2"), "Metadata that is malformed"},
               {SLICE_LIT("\0\0\0\x0e\0\0\0\2\0\0\0\0\0\xff\xff\xff\xff\7"), "Metadata that is"}};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        if (i) {
            stop(state);
        }
        start("1");
        r->nodes[1].garbles = KAPI_metadata;
        r->nodes[1].garbage = all[i].bytes;
        assert_int_equal(refused(kto_any(), KAPI_metadata, KERR_NETWORK_EXCEPTION, all[i].text), 0);
    }
}

static void test_advertised_ports_out_of_range(void **state)
{
    (void)state;
    start("1");
    r->advertised_port = UINT16_MAX;
    refused(kto_node(1), KAPI_list_groups, KERR_BROKER_NOT_AVAILABLE, "broker 1");
    refused(GROUP, KAPI_describe_groups, KERR_COORDINATOR_NOT_AVAILABLE, "group g");
}

static void test_a_node_that_begins_to_hang_is_avoided(void **state)
{
    (void)state;
    start("1");
    answered(kto_any(), KAPI_metadata, -1);
    r->nodes[1].hangs = true;
    struct kcall *c = ask(&t, kto_any(), KAPI_metadata);
    assert_in_range(run(), 5000, 5500);
    assert_non_null(c->response);
    ask(&t, kto_any(), KAPI_metadata);
    assert_int_equal(run(), 0);
}

// ---- tasks

static void test_fetches_hold_up_nothing(void **state)
{
    (void)state;
    start("1");
    r->holds_fetches = true;
    struct ktask readers[20];
    for (size_t i = 0; i < 20; i++) {
        ktask_init(&readers[i], r->client, NULL);
        ask(&readers[i], kto_node(1), KAPI_fetch);
    }
    kclient_rig_run(r, NULL, 100);
    ask(&t, kto_node(1), KAPI_list_groups);
    assert_int_equal(run(), 0);
    for (size_t i = 1; i < 20; i++) {
        ktask_fini(&readers[i]);
    }
    r->holds_fetches = false;
    assert_int_equal(kclient_rig_run(r, &readers[0].is_done, 1000), 0);
    assert_int_equal(kclient_rig_count(r, KAPI_fetch), 1);
    ktask_fini(&readers[0]);
    kclient_rig_run(r, NULL, 61000);
    assert_int_equal(fake_net_conns(&r->f->net), 0);
}

static void test_thousands_of_calls_share_few_requests_and_connections(void **state)
{
    (void)state;
    enum { N = 10000 };
    start("1");
    const char **names = arena_alloc(&t.mem, N * sizeof(*names));
    struct kcall *group = NULL;
    for (int i = 0; i < N; i++) {
        names[i] = arena_fmt(&t.mem, "t%d", i);
        group =
            i % 10 ? group
                   : ask(&t, kto_coordinator(KTO_GROUP, slice_str(names[i])), KAPI_describe_groups);
    }
    struct kcall *c = ktask_send_to_leaders(&t, KAPI_list_offsets, offsets_of(&t, names, N));
    run();
    assert_non_null(group->response);
    assert_int_equal(offset_at(c, N - 1, 1)->offset, 20 * (N - 1) + 13);
    assert_int_equal(kclient_rig_count(r, KAPI_metadata), 1);
    assert_int_equal(kclient_rig_count(r, KAPI_list_offsets), 2);
    assert_int_equal(fake_net_conns(&r->f->net), 3);
}

static void test_only_routes_are_dialed(void **state)
{
    (void)state;
    static const struct env_target port = {.host = SLICE_LIT("h"), .port = 9002},
                                   route = {.host = SLICE_LIT("H"), .port = 7002, .via = &port};
    start("1");
    r->advertised_port = 7000;
    kclient_set_routes(r->client, &route, 1);
    answered(kto_node(2), KAPI_list_groups, 2);
    refused(kto_node(3), KAPI_list_groups, KERR_NETWORK_EXCEPTION, "--via h:7003=localhost:PORT");
    assert_int_equal(r->f->net.dialed, 2);
    r->nodes[2].is_down = true;
    refused(kto_node(2), KAPI_list_groups, KERR_NETWORK_EXCEPTION, "h:7002 (via h:9002)");
    r->nodes[2].is_down = false;
    answered(kto_node(2), KAPI_list_groups, 2);
    assert_int_equal(r->nodes[2].requests[KAPI_describe_configs], 2);
    r->nodes[2].closes_at = KAPI_api_versions;
    refused(kto_node(2), KAPI_fetch, KERR_NETWORK_EXCEPTION, "where the port is forwarded to");
}

static void name_cluster(int16_t key, const void *request, void *response, struct arena *mem)
{
    (void)request;
    (void)mem;
    if (key == KAPI_metadata) {
        ((struct metadata_response *)response)->cluster_id =
            slice_str(r->nodes[3].requests[key] ? "near" : "far");
    }
}

static void test_an_advertised_address_of_another_cluster_gets_no_request(void **state)
{
    (void)state;
    start("1");
    r->nodes[1].is_hidden = true;
    r->edit = name_cluster;
    kclient_set_routes(r->client, NULL, 0);
    answered(kto_node(2), KAPI_list_groups, 2);
    refused(kto_node(3), KAPI_delete_topics, KERR_NETWORK_EXCEPTION, "(near, not far)");
    assert_int_equal(kclient_rig_count(r, KAPI_delete_topics), 0);
}

static void test_envelopes(void **state)
{
    (void)state;
    static const struct kcaller alice = {
        SLICE_LIT("User"), SLICE_LIT("alice"), {4, {10, 0, 0, 7}, 0}, SLICE_NULL};
    start("1");
    t.caller = &alice;
    r->nodes[3].lacks = KAPI_envelope;
    answered(GROUP, KAPI_describe_groups, 2);
    assert_string_equal(r->principal, "User:alice@10.0.0.7");
    assert_int_equal(kclient_rig_count(r, KAPI_envelope), 2); // the lookup, too
    refused(kto_node(3), KAPI_list_groups, KERR_UNSUPPORTED_VERSION, "in a user's name");
    assert_int_equal(kclient_rig_count(r, KAPI_list_groups), 0);
}

static void never(struct ktask *task)
{
    (void)task;
    fail();
}

static void give_up(struct ktask *child)
{
    ktask_fail(child->parent, KERR_INVALID_REQUEST, "because %d", 7);
    ask(child->parent, kto_any(), KAPI_list_groups);
}

static void test_a_failure_cancels_the_rest(void **state)
{
    (void)state;
    start("1");
    r->holds_fetches = true;
    struct ktask *children = arena_alloc(&t.mem, 2 * sizeof(*children));
    ktask_init_child(&children[0], &t);
    ktask_init_child(&children[1], &t);
    struct kcall *c = ask(&children[0], kto_node(2), KAPI_fetch);
    ktask_then(&children[0], never);
    ktask_after(&children[1], 500, give_up);
    ktask_then(&t, never);
    assert_int_equal(run(), 500);
    assert_string_equal(t.failure.text, "because 7");
    assert_says(c, KERR_REQUEST_TIMED_OUT, "cancelled");
    kclient_rig_run(r, NULL, 20000);
    assert_int_equal(kclient_rig_count(r, KAPI_list_groups), 0);
}

// The loop of the shell stands still while its output is blocked, and then finds many timers due.
static void test_a_link_that_was_idle_during_a_stall_is_not_used(void **state)
{
    (void)state;
    start("1");
    answered(kto_node(1), KAPI_list_groups, 1);
    struct ktask other;
    ktask_init(&other, r->client, NULL);
    r->nodes[2].hangs = true;
    ask(&other, kto_node(2), KAPI_list_groups);
    kclient_rig_run(r, NULL, 100);
    uint64_t dials = r->peers.dials;
    struct kcall *c = ask(&t, kto_address(SLICE_LIT("h"), KRIG_PORT + 1), KAPI_list_groups);
    ktask_fini(&other);
    fake_env_pass_ms(r->f, 600000);
    run();
    assert_non_null(c->response);
    assert_int_equal(r->peers.dials, dials + 1);
}

static void test_closing_fails_all_calls(void **state)
{
    (void)state;
    start("1");
    r->holds_fetches = true;
    struct kcall *c = ask(&t, kto_node(2), KAPI_fetch);
    kclient_rig_run(r, NULL, 100);
    kclient_close(r->client);
    assert_int_equal(refused(GROUP, KAPI_describe_groups, KERR_NETWORK_EXCEPTION, "stopping"), 0);
    assert_says(c, KERR_NETWORK_EXCEPTION, "stopping");
}

// Every task ends within its time whatever the nodes do, and the client recovers afterwards.
static void test_random_faults(void **state)
{
    (void)state;
    enum { TASKS = 8 };
    struct rng rng = {26};
    start("13");
    struct ktask tasks[TASKS] = {0};
    struct mono began[TASKS] = {0};
    for (int i = 0; i < 4000; i++) {
        struct krig_node *n = &r->nodes[1 + rng_below(&rng, 3)];
        *n = (struct krig_node){.is_down = !rng_below(&rng, 5),
                                .hangs = !rng_below(&rng, 5),
                                .is_hidden = !rng_below(&rng, 9)};
        int32_t *roles[] = {&r->controller, &r->coordinator, &r->leaders[0], &r->leaders[1]};
        *roles[rng_below(&rng, 4)] = rng_below(&rng, 5) ? 1 + (int32_t)rng_below(&rng, 3) : -1;
        size_t x = rng_below(&rng, TASKS);
        if (!tasks[x].client || tasks[x].is_done || !rng_below(&rng, 8)) {
            ktask_fini(&tasks[x]);
            ktask_init(&tasks[x], r->client, NULL);
            tasks[x].timeout_ms = 2000;
            began[x] = r->f->env.now;
            ktask_send_to_leaders(&tasks[x], KAPI_list_offsets, offsets_of(&tasks[x], topics, 3));
            ktask_send_to_all(&tasks[x], KAPI_list_groups,
                              KTASK_NEW(&tasks[x], list_groups_request));
            ask(&tasks[x], GROUP, KAPI_describe_groups);
            ask(&tasks[x], kto_controller(), KAPI_create_topics);
        }
        kclient_rig_run(r, NULL, (int64_t)rng_below(&rng, 400));
        assert_true(tasks[x].is_done || mono_diff_ms(r->f->env.now, began[x]) <= 2 * 2000);
    }
    for (size_t x = 0; x < TASKS; x++) {
        ktask_fini(&tasks[x]);
    }
    memset(r->nodes, 0, sizeof(r->nodes));
    r->coordinator = 3;
    answered(GROUP, KAPI_describe_groups, 3);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_teardown(name, stop)
    const struct CMUnitTest tests[] = {
        TEST(test_bootstrap_passes_dead_and_hanging_nodes),
        TEST(test_wrong_addresses_fail_at_once),
        TEST(test_a_dead_first_coordinator_is_no_wrong_address),
        TEST(test_an_address_needs_no_metadata),
        TEST(test_controller_and_coordinator_move),
        TEST(test_leaders_share_a_request),
        TEST(test_one_attempt_still_corrects_the_map),
        TEST(test_all_nodes_answer_or_fail_alone),
        TEST(test_old_versions),
        TEST(test_a_lost_change_is_not_repeated),
        TEST(test_responses_that_are_none),
        TEST(test_advertised_ports_out_of_range),
        TEST(test_a_node_that_begins_to_hang_is_avoided),
        TEST(test_fetches_hold_up_nothing),
        TEST(test_thousands_of_calls_share_few_requests_and_connections),
        TEST(test_envelopes),
        TEST(test_only_routes_are_dialed),
        TEST(test_an_advertised_address_of_another_cluster_gets_no_request),
        TEST(test_a_failure_cancels_the_rest),
        TEST(test_a_link_that_was_idle_during_a_stall_is_not_used),
        TEST(test_closing_fails_all_calls),
        TEST(test_random_faults),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
