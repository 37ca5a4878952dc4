// SPDX-License-Identifier: Apache-2.0
//
// Administration under Kafka's controllers. The test is the client and the controller.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "broker/server/parts.h"
#include "broker/wire/message.h"
#include "test/support/kbroker_rig.h"

#define STANDARD  "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n"
#define ANONYMOUS SLICE_LIT("\0\0\5User\12ANONYMOUS\0\0")

static void tell_versions(struct krig *r, const struct kcluster_api *apis, int32_t n)
{
    struct kcluster_update *u = kcluster_update_new(KCLUSTER_VERSIONS);
    u->apis = apis;
    u->apis_n = n;
    krig_tell(r, u);
}

static struct krig *rig(const char *properties)
{
    static const struct kcluster_api apis[] = {{KAPI_create_topics, 2, 6},
                                               {KAPI_incremental_alter_configs, 0, 9},
                                               {KAPI_describe_quorum, 0, 2}};
    struct krig *r = krig_new_under_kafka(properties);
    tell_versions(r, apis, sizeof(apis) / sizeof(*apis));
    while (r->asks_n) {
        krig_drop_ask(r);
    }
    return r;
}

// ---- the controller

struct asked {
    struct envelope_request envelope;
    struct kapi_header head;
    const void *msg;
};

static void *decode(struct krig *r, struct kin *in, int16_t key, int16_t version)
{
    struct kmsg_form form = kapi_request_form(kapi_find(key), version);
    void *msg = kmsg_make(&r->mem, form.type, 1);
    kmsg_decode(in, form, SIZE_MAX, &r->mem, msg);
    assert_true(in->err == ERR_OK && kin_left(in) == 0);
    return msg;
}

static struct asked oldest(struct krig *r)
{
    assert_true(r->asks_n > 0);
    const struct kcluster_change *c = r->asks[0];
    assert_int_equal(c->type, KCLUSTER_ASK);
    struct kin in = kin_of(arena_copy(&r->mem, c->ask.request));
    struct asked a = {.head = {.key = c->ask.key, .version = c->ask.version},
                      .msg = decode(r, &in, c->ask.key, c->ask.version)};
    if (c->ask.key == KAPI_envelope) {
        a.envelope = *(const struct envelope_request *)a.msg;
        in = kin_of(a.envelope.request_data);
        kapi_get_header(&in, &a.head);
        a.msg = decode(r, &in, a.head.key, a.head.version);
    }
    return a;
}

static void answer_with(struct krig *r, const void *body)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_RESULT);
    const struct kcluster_change *c = r->asks[0];
    struct buf b = {0};
    kmsg_encode(&b, kapi_response_form(kapi_find(c->ask.key), c->ask.version), body);
    n->change = c->id;
    n->response = arena_copy(&n->mem, buf_slice(&b));
    buf_fini(&b);
    krig_drop_ask(r);
    krig_tell(r, n);
}

static void answer_inside(struct krig *r, const void *response)
{
    struct kapi_header head = oldest(r).head;
    struct buf b = {0};
    kapi_put_response_header(&b, kapi_find(head.key), head.version, head.correlation);
    kmsg_encode(&b, kapi_response_form(kapi_find(head.key), head.version), response);
    answer_with(r, &(struct envelope_response){.response_data = buf_slice(&b)});
    buf_fini(&b);
}

static void answer_created(struct krig *r, int16_t error, int32_t throttle_ms)
{
    struct create_topics_response_topic t = {.name = SLICE_LIT("t"), .error_code = error};
    answer_inside(r, &(struct create_topics_response){throttle_ms, &t, 1});
}

// ---- the client

static struct create_topics_request_topic topic_t = {
    .name = SLICE_LIT("t"), .num_partitions = 2, .replication_factor = 1};
static const struct create_topics_request create_t = {&topic_t, 1, .timeout_ms = 8000};

static uint32_t ask_create(struct krig *r, int16_t version)
{
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_create_topics, version, 1, &create_t);
    return c;
}

static const struct create_topics_response *created(struct krig *r, uint32_t c, int16_t version)
{
    krig_turn(r);
    const struct create_topics_response *a = krig_answer(r, c, KAPI_create_topics, version, 1);
    assert_int_equal(a->topics_n, 1);
    assert_true(slice_eq_str(a->topics->name, "t"));
    return a;
}

static bool mentions(struct slice text, const char *part)
{
    for (; text.n; text = slice_skip(text, 1)) {
        if (slice_has_prefix(text, slice_str(part))) {
            return true;
        }
    }
    return false;
}

// ---- forwarding

static void test_the_controller_authorizes_the_client(void **state)
{
    (void)state;
    struct krig *r = rig(STANDARD);
    uint32_t c = krig_connect_from(r, (struct net_addr){4, {10, 1, 2, 3}, 5000}, 9092);
    krig_ask(r, c, KAPI_create_topics, 5, 1, &create_t);
    struct asked a = oldest(r);
    assert_true(r->asks[0]->ask.awaits_metadata);
    assert_true(slice_eq(a.envelope.request_principal, ANONYMOUS));
    assert_true(slice_eq(a.envelope.client_host_address, SLICE_LIT("\12\1\2\3")));
    assert_int_equal(a.head.version, 5);
    assert_int_equal(((const struct create_topics_request *)a.msg)->topics->num_partitions, 2);
    answer_created(r, KERR_POLICY_VIOLATION, 0);
    assert_int_equal(created(r, c, 5)->topics->error_code, KERR_POLICY_VIOLATION);
    krig_free(&r);
}

// The Envelope of a console brings the groups.
static void create_as_member(struct krig *r, uint32_t c, struct slice groups)
{
    struct buf inner = {0}, principal = {0};
    kmessage_put_request(&inner, &(struct kapi_header){.key = KAPI_create_topics, .version = 4},
                         &create_t);
    kout_i16(&principal, 0);
    kmsg_encode(
        &principal, (struct kmsg_form){&kmsg_default_principal_data, 0, true},
        &(struct default_principal_data){SLICE_LIT("User"), SLICE_LIT("ann"), false, groups});
    krig_ask(
        r, c, KAPI_envelope, 0, 1,
        &(struct envelope_request){buf_slice(&inner), buf_slice(&principal), SLICE_LIT("0123")});
    buf_fini(&inner);
    buf_fini(&principal);
}

static void test_a_denial_for_a_group_holds_under_kafkas_controller(void **state)
{
    (void)state;
    static const struct kcluster_setting acls[] = {
        {SLICE_LIT("User:ann"), SLICE_LIT("Allow Create *")},
        {SLICE_LIT("Group:guests"), SLICE_LIT("Deny Create *")}};
    struct krig *r = rig(STANDARD "super.users=User:ANONYMOUS\n");
    krig_tell_entity(r, "acls/literal/Topic/t", acls, 2);
    uint32_t c = krig_connect(r);
    create_as_member(r, c, SLICE_LIT("guests\nstaff\n"));
    assert_int_equal(((const struct create_topics_request *)oldest(r).msg)->topics_n, 0);
    answer_inside(r, &(struct create_topics_response){0});
    krig_turn(r);
    const struct envelope_response *e = krig_answer(r, c, KAPI_envelope, 0, 1);
    struct kin in = kin_of(slice_skip(e->response_data, sizeof(int32_t)));
    const struct create_topics_response *a =
        kmessage_get_response(&in, KAPI_create_topics, 4, SIZE_MAX, &r->mem);
    assert_int_equal(a->topics->error_code, KERR_TOPIC_AUTHORIZATION_FAILED);

    create_as_member(r, c, SLICE_LIT("staff\n"));
    assert_int_equal(((const struct create_topics_request *)oldest(r).msg)->topics_n, 1);
    assert_true(slice_eq(oldest(r).envelope.request_principal, SLICE_LIT("\0\0\5User\4ann\0\0")));
    answer_created(r, 0, 0);
    krig_free(&r);
}

// The controller's authorizer may allow what this broker's denies, so the topic is not forwarded.
static void test_the_policy_is_not_told_without_the_right(void **state)
{
    (void)state;
    for (int may = 0; may < 2; may++) {
        struct krig *r =
            rig(may ? "topic.policy.names=x.*\n" : STANDARD "topic.policy.names=x.*\n");
        uint32_t c = ask_create(r, 5);
        assert_int_equal(((const struct create_topics_request *)oldest(r).msg)->topics_n, 0);
        answer_inside(r, &(struct create_topics_response){0});
        const struct create_topics_response_topic *t = created(r, c, 5)->topics;
        assert_int_equal(t->error_code,
                         may ? KERR_POLICY_VIOLATION : KERR_TOPIC_AUTHORIZATION_FAILED);
        assert_int_equal(mentions(t->error_message, "x.*"), may);
        krig_free(&r);
    }
}

static void test_a_user_of_the_console_stays_the_sender(void **state)
{
    (void)state;
    struct krig *r = rig("");
    struct buf inner = {0};
    kmessage_put_request(&inner, &(struct kapi_header){KAPI_create_topics, 4, .correlation = 7},
                         &create_t);
    struct envelope_request q = {buf_slice(&inner), SLICE_LIT("\0\0\5User\4ann\0\0"),
                                 SLICE_LIT("0123456789abcdef")};
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_envelope, 0, 1, &q);
    assert_true(slice_eq(oldest(r).envelope.request_principal, q.request_principal));
    assert_true(slice_eq(oldest(r).envelope.client_host_address, q.client_host_address));
    answer_created(r, KERR_TOPIC_AUTHORIZATION_FAILED, 0);
    krig_turn(r);
    const struct envelope_response *e = krig_answer(r, c, KAPI_envelope, 0, 1);
    struct kin in = kin_of(e->response_data);
    assert_int_equal(kin_i32(&in), 7);
    const struct create_topics_response *a =
        kmessage_get_response(&in, KAPI_create_topics, 4, SIZE_MAX, &r->mem);
    assert_int_equal(a->topics->error_code, KERR_TOPIC_AUTHORIZATION_FAILED);
    buf_fini(&inner);
    krig_free(&r);
}

static void test_a_new_topic_is_open_before_the_response(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c = ask_create(r, 5);
    krig_tell_topic(r, &(struct kcluster_topic){.name = SLICE_LIT("t"), .partitions_n = 2});
    answer_created(r, 0, 0);
    krig_end_round(r);
    assert_false(krig_has_answer(r, c));
    assert_int_equal(created(r, c, 5)->topics->error_code, 0);
    assert_int_equal(krig_produce(r, c, "t", "v")->error_code, 0);
    krig_free(&r);
}

static void test_versions(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c = ask_create(r, 0);
    assert_int_equal(oldest(r).head.version, 2);
    answer_created(r, KERR_TOPIC_ALREADY_EXISTS, 0);
    assert_int_equal(created(r, c, 0)->topics->error_code, KERR_TOPIC_ALREADY_EXISTS);
    assert_true(krig_is_closed(r, ask_create(r, 7)));
    assert_int_equal(r->asks_n, 0);
    c = ask_create(r, 6); // Another controller leads by now.
    answer_with(r, &(struct envelope_response){.error_code = KERR_UNSUPPORTED_VERSION});
    assert_true(krig_is_closed(r, c));
    krig_free(&r);
}

static void test_the_controller_throttles(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c = ask_create(r, 6);
    answer_created(r, KERR_THROTTLING_QUOTA_EXCEEDED, 700);
    assert_int_equal(created(r, c, 6)->throttle_time_ms, 700);
    assert_true(r->f->net.conns[c].paused);
    krig_pass_ms(r, 700);
    assert_false(r->f->net.conns[c].paused);
    krig_free(&r);
}

static void test_failures_are_explained(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c = ask_create(r, 5);
    answer_with(r, &(struct envelope_response){.error_code = KERR_CLUSTER_AUTHORIZATION_FAILED});
    const struct create_topics_response_topic *t = created(r, c, 5)->topics;
    assert_int_equal(t->error_code, KERR_UNKNOWN_SERVER_ERROR);
    assert_true(mentions(t->error_message, "needs ClusterAction"));
    c = ask_create(r, 5);
    answer_with(r, &(struct envelope_response){.response_data = SLICE_LIT("\0\0\0\0\0\1")});
    assert_true(mentions(created(r, c, 5)->topics->error_message, "malformed"));
    c = ask_create(r, 5);
    assert_int_equal(r->asks[0]->ask.timeout_ms, create_t.timeout_ms);
    krig_answer_ask(r, KERR_REQUEST_TIMED_OUT, 0);
    t = created(r, c, 5)->topics;
    assert_int_equal(t->error_code, KERR_REQUEST_TIMED_OUT);
    assert_true(mentions(t->error_message, "may still take effect"));
    krig_free(&r);
}

static void test_each_forwarded_request_can_time_out(void **state)
{
    (void)state;
    struct krig *r = rig("");
    struct kcluster_api api;
    uint32_t c = krig_connect(r);
    int asked = 0;
    for (const struct kroute *x = kroutes; x < kroutes + kroutes_n; x++) {
        for (int16_t v = x->first; x->kind == KROUTE_FORWARD && v <= x->last; v++) {
            api = (struct kcluster_api){x->key, x->last, x->last};
            tell_versions(r, &api, 1);
            krig_ask(r, c, x->key, v, 1, kmsg_make(&r->mem, kapi_find(x->key)->request, 1));
            assert_int_equal(oldest(r).head.key, x->key);
            krig_answer_ask(r, KERR_REQUEST_TIMED_OUT, 0);
            krig_answer(r, c, x->key, v, 1);
            asked++;
        }
    }
    assert_true(asked > 40);
    krig_free(&r);
}

static void test_few_are_in_flight_and_cancelled_ones_are_not_sent(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c[KFORWARD_SLOTS + 3];
    for (size_t i = 0; i < KFORWARD_SLOTS + 3; i++) {
        c[i] = ask_create(r, i == KFORWARD_SLOTS + 1 ? 3 : 5);
    }
    krig_disconnect(r, c[0]);
    krig_disconnect(r, c[KFORWARD_SLOTS]);
    krig_turn(r);
    assert_int_equal(r->asks_n, KFORWARD_SLOTS);
    answer_created(r, 0, 0); // of the client that has left
    krig_turn(r);
    assert_int_equal(r->asks_n, KFORWARD_SLOTS);
    for (size_t i = 1; i < KFORWARD_SLOTS; i++) {
        krig_drop_ask(r);
    }
    assert_int_equal(oldest(r).head.version, 3);
    krig_pass_ms(r, create_t.timeout_ms + 1000);
    assert_true(mentions(created(r, c[KFORWARD_SLOTS + 2], 5)->topics->error_message, "not sent"));
    assert_int_equal(created(r, c[1], 5)->topics->error_code, KERR_REQUEST_TIMED_OUT);
    ask_create(r, 5); // It still waits at the stop.
    krig_free(&r);
}

static void test_one_large_request_is_in_flight_and_small_ones_pass_the_others(void **state)
{
    (void)state;
    enum { TOPICS = 5000 };
    struct krig *r = rig("");
    struct create_topics_request large = create_t;
    large.topics = kmsg_make(&r->mem, &kmsg_create_topics_request_topic, TOPICS);
    for (large.topics_n = 0; large.topics_n < TOPICS; large.topics_n++) {
        large.topics[large.topics_n] = *create_t.topics;
    }
    uint32_t c[3];
    for (int i = 0; i < 3; i++) {
        c[i] = krig_connect(r);
        krig_ask(r, c[i], KAPI_create_topics, (int16_t)(2 + i), 1, &large);
    }
    krig_disconnect(r, c[0]);
    krig_disconnect(r, c[1]);
    ask_create(r, 5);
    static const int16_t versions[] = {2, 5, 4};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(oldest(r).head.version, versions[i]);
        answer_created(r, 0, 0);
        krig_turn(r);
    }
    assert_int_equal(r->asks_n, 0);
    krig_free(&r);
}

// ---- settings

static void test_settings_of_brokers_are_checked_here(void **state)
{
    (void)state;
    struct krig *r = rig("");
    struct incremental_alter_configs_request_config bad = {SLICE_LIT("log.retention.ms"),
                                                           KCONFIG_SET, SLICE_LIT("many")},
                                                    good = {SLICE_LIT("log.retention.ms"),
                                                            KCONFIG_SET, SLICE_LIT("5000")},
                                                    level = {SLICE_LIT("root"), KCONFIG_SET,
                                                             SLICE_LIT("ERROR")};
    struct incremental_alter_configs_request_resource all[] = {
        {KCONFIG_OF_BROKER, SLICE_LIT("7"), &bad, 1},
        {KCONFIG_OF_LOGGERS, SLICE_LIT("7"), &level, 1},
        {KCONFIG_OF_TOPIC, SLICE_LIT("unknown-here"), &bad, 1},
        {KCONFIG_OF_BROKER, SLICE_LIT(""), &good, 1}};
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_incremental_alter_configs, 1, 1,
             &(struct incremental_alter_configs_request){all, 2, false});
    krig_answer(r, c, KAPI_incremental_alter_configs, 1, 1);
    assert_int_equal(r->asks_n, 0);
    krig_ask(r, c, KAPI_incremental_alter_configs, 1, 2,
             &(struct incremental_alter_configs_request){all, 4, false});
    const struct incremental_alter_configs_request *sent = oldest(r).msg;
    assert_int_equal(sent->resources_n, 2);
    assert_true(slice_eq_str(sent->resources[0].resource_name, "unknown-here"));
    assert_true(slice_eq_str(sent->resources[1].configs->value, "5000"));
    krig_answer_ask(r, KERR_REQUEST_TIMED_OUT, 0);
    const struct incremental_alter_configs_response *a =
        krig_answer(r, c, KAPI_incremental_alter_configs, 1, 2);
    const int16_t errors[] = {KERR_REQUEST_TIMED_OUT, KERR_REQUEST_TIMED_OUT, KERR_INVALID_REQUEST,
                              KERR_NONE};
    assert_int_equal(a->responses_n, 4);
    for (int32_t i = 0; i < 4; i++) {
        assert_int_equal(a->responses[i].error_code, errors[i]);
        assert_int_equal(a->responses[i].resource_type, all[(i + 2) % 4].resource_type);
    }
    krig_free(&r);
}

static void test_a_null_value_does_not_reach_the_controller(void **state)
{
    (void)state;
    struct krig *r = rig("");
    uint32_t c = krig_connect(r);
    struct incremental_alter_configs_request_config key = {.name = SLICE_LIT("cleanup.policy")};
    struct incremental_alter_configs_request_resource t = {KCONFIG_OF_TOPIC, SLICE_LIT("t"), &key,
                                                           1};
    const struct incremental_alter_configs_request q = {&t, 1, false};
    const int8_t refused[] = {KCONFIG_SET, KCONFIG_APPEND, KCONFIG_SUBTRACT, KCONFIG_SUBTRACT + 1};
    for (size_t i = 0; i < sizeof(refused); i++) {
        key.config_operation = refused[i];
        krig_ask(r, c, KAPI_incremental_alter_configs, 1, 1, &q);
        assert_int_equal(r->asks_n, 0);
        const struct incremental_alter_configs_response *a =
            krig_answer(r, c, KAPI_incremental_alter_configs, 1, 1);
        assert_int_equal(a->responses->error_code, KERR_INVALID_REQUEST);
    }
    key.config_operation = KCONFIG_DELETE;
    krig_ask(r, c, KAPI_incremental_alter_configs, 1, 1, &q);
    assert_int_equal(r->asks_n, 1);
    krig_free(&r);
}

// ---- topics made by use

static void test_a_topic_made_by_use_is_the_clients(void **state)
{
    (void)state;
    struct krig *r = rig("num.partitions=2\n");
    struct metadata_request_topic t = {.name = SLICE_LIT("t")};
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_metadata, 9, 1,
             &(struct metadata_request){&t, 1, .allow_auto_topic_creation = true});
    struct asked a = oldest(r);
    const struct create_topics_request *q = a.msg;
    assert_true(slice_eq(a.envelope.request_principal, ANONYMOUS));
    assert_int_equal(q->topics->num_partitions, 2);
    assert_int_equal(q->topics->replication_factor, -1);
    krig_topic(r, "t", 2);
    answer_created(r, 0, 0);
    krig_turn(r);
    const struct metadata_response *m = krig_answer(r, c, KAPI_metadata, 9, 1);
    assert_int_equal(m->topics->partitions_n, 2);
    assert_int_equal(m->controller_id, 7);
    krig_free(&r);
}

static void test_topics_of_one_client_share_a_request(void **state)
{
    (void)state;
    enum { N = KFORWARD_SLOTS + 30 };
    struct krig *r = rig("");
    struct metadata_request_topic t[N + 1] = {0};
    for (int i = 0; i <= N; i++) {
        t[i].name = slice_str(arena_fmt(&r->mem, "t%d", i));
    }
    krig_ask(r, krig_connect(r), KAPI_metadata, 9, 1,
             &(struct metadata_request){t, N, .allow_auto_topic_creation = true});
    krig_ask(r, krig_connect_from(r, (struct net_addr){4, {10, 1, 2, 3}, 5000}, 9092),
             KAPI_metadata, 9, 1,
             &(struct metadata_request){t + N, 1, .allow_auto_topic_creation = true});
    for (int i = 0; i < KFORWARD_SLOTS + 2; i++) {
        const struct create_topics_request *q = oldest(r).msg;
        assert_int_equal(q->topics_n, i == KFORWARD_SLOTS ? 30 : 1);
        struct create_topics_response_topic last = {.name = q->topics[q->topics_n - 1].name};
        answer_inside(r, &(struct create_topics_response){0, &last, 1});
        krig_turn(r);
    }
    assert_int_equal(r->asks_n, 0);
    assert_int_equal(r->b->admin.auto_create.creations.n, KFORWARD_SLOTS + 2); // the successes
    krig_free(&r);
}

static void find_coordinator(struct krig *r)
{
    krig_ask(r, krig_connect(r), KAPI_find_coordinator, 1, 1,
             &(struct find_coordinator_request){.key = SLICE_LIT("g")});
}

static void test_an_internal_topic_is_the_brokers(void **state)
{
    (void)state;
    struct krig *r = rig("");
    find_coordinator(r);
    assert_int_equal(r->asks_n, 0); // It needs three brokers.
    krig_free(&r);
    r = rig("offsets.topic.replication.factor=1\n");
    find_coordinator(r);
    find_coordinator(r);
    assert_int_equal(r->asks_n, 1);
    assert_int_equal(r->asks[0]->ask.key, KAPI_create_topics);
    const struct create_topics_request *q = oldest(r).msg;
    assert_int_equal(q->topics->num_partitions, 50);
    assert_true(slice_eq_str(q->topics->configs->value, "compact"));
    krig_answer_ask(r, KERR_REQUEST_TIMED_OUT, 0);
    find_coordinator(r);
    assert_int_equal(r->asks_n, 1);
    krig_free(&r);
}

// ---- what the broker tells

static const struct api_versions_response_api_key *listed(const struct api_versions_response *a,
                                                          int16_t key)
{
    for (int32_t i = 0; i < a->api_keys_n; i++) {
        if (a->api_keys[i].api_key == key) {
            return &a->api_keys[i];
        }
    }
    return NULL;
}

static void test_api_versions(void **state)
{
    (void)state;
    struct krig *r = rig("");
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_FEATURES);
    n->features = (struct kfeatures){.epoch = 9, .metadata_version = 25};
    krig_tell(r, n);
    uint32_t c = krig_connect(r);
    krig_ask(r, c, KAPI_api_versions, 3, 1,
             &(struct api_versions_request){SLICE_LIT("a"), SLICE_LIT("1"), .node_id = -1});
    const struct api_versions_response *a = krig_answer(r, c, KAPI_api_versions, 3, 1);
    assert_int_equal(listed(a, KAPI_create_topics)->min_version, 2);
    assert_int_equal(listed(a, KAPI_create_topics)->max_version, 6);
    assert_int_equal(listed(a, KAPI_incremental_alter_configs)->max_version, 1);
    assert_non_null(listed(a, KAPI_describe_quorum));
    assert_non_null(listed(a, KAPI_describe_acls));
    assert_null(listed(a, KAPI_unregister_controller));
    assert_null(listed(a, KAPI_leader_and_isr));
    assert_null(listed(a, KAPI_alter_partition));
    assert_int_equal(a->supported_features_n, 1); // The other ranges begin at 0.
    assert_int_equal(a->finalized_features_n, 1);
    assert_true(slice_eq_str(a->finalized_features->name, "metadata.version"));
    assert_int_equal(a->finalized_features->max_version_level, 25);
    krig_free(&r);
}

static void test_a_fenced_broker_names_another(void **state)
{
    (void)state;
    struct krig *r = rig("");
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_BROKERS);
    struct kcluster_broker *two = arena_alloc(&n->mem, 2 * sizeof(*two));
    kbroker_endpoints(r->b, &n->mem, &two[0]);
    two[1] = two[0];
    two[1].id = 8;
    n->fenced = &two[0];
    n->brokers = &two[1];
    n->brokers_n = n->fenced_n = 1;
    krig_tell(r, n);
    uint32_t c = krig_connect(r);
    for (int32_t all = 0; all <= 1; all++) {
        krig_ask(r, c, KAPI_describe_cluster, 2, 1,
                 &(struct describe_cluster_request){false, 1, all});
        const struct describe_cluster_response *a = krig_answer(r, c, KAPI_describe_cluster, 2, 1);
        assert_int_equal(a->controller_id, 8);
        assert_int_equal(a->brokers_n, 1 + all);
        assert_int_equal(a->brokers[all].is_fenced, all);
    }
    krig_free(&r);
}

// ---- StandardAuthorizer

static bool may_read(struct krig *r, const char *host)
{
    return kauthorize(&r->b->auth, (struct kprincipal){.user = "ann", .host = host}, KACL_TOPIC,
                      SLICE_LIT("t"), KACL_READ);
}

static void test_a_denial_counts_in_each_spelling_of_its_address(void **state)
{
    (void)state;
    static const char *const spellings[][2] = {{"::1", "0:0:0:0:0:0:0:1"},
                                               {"[::1]", "0:0:0:0:0:0:0:1"},
                                               {"FD00:0DB8::A", "fd00:db8:0:0:0:0:0:a"},
                                               {"::ffff:10.0.0.1", "10.0.0.1"},
                                               {"::FFFF:a00:1", "10.0.0.1"},
                                               {"010.000.000.001", "10.0.0.1"}};
    for (size_t i = 0; i < sizeof(spellings) / sizeof(*spellings); i++) {
        char denial[64];
        snprintf(denial, sizeof(denial), "Deny Read %s", spellings[i][0]);
        struct kcluster_setting acls[] = {{SLICE_LIT("User:ann"), SLICE_LIT("Allow Read *")},
                                          {SLICE_LIT("User:ann"), slice_str(denial)}};
        struct krig *r = rig(STANDARD);
        krig_tell_entity(r, "acls/literal/Topic/t", acls, 2);
        assert_false(may_read(r, spellings[i][1]));
        assert_true(may_read(r, "10.0.0.2") && may_read(r, "0:0:0:0:0:0:a00:1"));
        krig_free(&r);
    }
}

static void test_ranges_of_hosts(void **state)
{
    (void)state;
    static const struct kcluster_setting acls[] = {
        {SLICE_LIT("User:ann"), SLICE_LIT("Allow Read 10.0.0.0/8")},
        {SLICE_LIT("User:ann"), SLICE_LIT("Deny All 10.1.2.77/25")},
        {SLICE_LIT("User:ann"), SLICE_LIT("Allow Read fd00::/9")},
        {SLICE_LIT("User:ann"), SLICE_LIT("Allow Read 11.0.0.0/33")},
        {SLICE_LIT("User:ann"), SLICE_LIT("Deny TwoPhaseCommit *")}};
    struct krig *r = rig(STANDARD);
    krig_tell_entity(r, "acls/literal/Topic/t", acls, sizeof(acls) / sizeof(*acls));
    assert_true(may_read(r, "10.255.255.255") && may_read(r, "10.1.2.128"));
    assert_false(may_read(r, "10.1.2.0") || may_read(r, "10.1.2.127") || may_read(r, "11.0.0.0"));
    assert_true(may_read(r, "fd7f:0:0:0:0:0:0:1"));
    assert_false(may_read(r, "fd80:0:0:0:0:0:0:1") || may_read(r, "0:0:0:0:0:0:0:1"));
    krig_free(&r);
    r = krig_new("authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n");
    krig_tell_entity(r, "acls/literal/Topic/t", acls, 1);
    assert_false(may_read(r, "10.0.0.1"));
    krig_free(&r);
}

static void test_a_malformed_range_is_refused(void **state)
{
    (void)state;
    static const char *const hosts[] = {"10.0.0.0/8", "10.0.0.0/33", "10.0.0/24", "fd00::/", "/"};
    struct krig *r = krig_new(STANDARD "super.users=User:ANONYMOUS\n");
    for (size_t i = 0; i < sizeof(hosts) / sizeof(*hosts); i++) {
        struct create_acls_request_creation denial = {
            KACL_TOPIC,          SLICE_LIT("t"), KACL_LITERAL, SLICE_LIT("User:a"),
            slice_str(hosts[i]), KACL_READ,      KACL_DENY};
        size_t before = r->asks_n;
        uint32_t c = krig_connect(r);
        krig_ask(r, c, KAPI_create_acls, 2, 1, &(struct create_acls_request){&denial, 1});
        assert_int_equal(r->asks_n - before, i == 0);
        if (i > 0) {
            const struct create_acls_response *a = krig_answer(r, c, KAPI_create_acls, 2, 1);
            assert_int_equal(a->results->error_code, KERR_INVALID_REQUEST);
        }
    }
    krig_free(&r);
}

static void test_who_may_write_to_some_topic(void **state)
{
    (void)state;
    const struct kprincipal ann = {.user = "ann", .host = "10.0.0.1"};
    struct krig *r = rig(STANDARD "allow.everyone.if.no.acl.found=true\n");
    assert_true(kauthorize_any_write(&r->b->auth, ann));
    krig_tell_setting(r, "acls/prefixed/Topic/h", "User:bob", "Allow Write *");
    assert_false(kauthorize_any_write(&r->b->auth, ann));
    krig_tell_setting(r, "acls/prefixed/Topic/ab", "User:ann", "Allow Write *");
    krig_tell_setting(r, "acls/literal/Topic/ab", "User:ann", "Deny Write *");
    assert_true(kauthorize_any_write(&r->b->auth, ann));
    krig_tell_setting(r, "acls/prefixed/Topic/a", "User:*", "Deny All *");
    assert_false(kauthorize_any_write(&r->b->auth, ann));
    krig_tell_setting(r, "acls/literal/Topic/z", "User:ann", "Allow All *");
    assert_true(kauthorize_any_write(&r->b->auth, ann));
    krig_tell_setting(r, "acls/literal/Topic/*", "User:ann", "Deny Write *");
    assert_false(kauthorize_any_write(&r->b->auth, ann));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_controller_authorizes_the_client),
        cmocka_unit_test(test_a_denial_for_a_group_holds_under_kafkas_controller),
        cmocka_unit_test(test_the_policy_is_not_told_without_the_right),
        cmocka_unit_test(test_a_user_of_the_console_stays_the_sender),
        cmocka_unit_test(test_a_new_topic_is_open_before_the_response),
        cmocka_unit_test(test_versions),
        cmocka_unit_test(test_the_controller_throttles),
        cmocka_unit_test(test_failures_are_explained),
        cmocka_unit_test(test_each_forwarded_request_can_time_out),
        cmocka_unit_test(test_one_large_request_is_in_flight_and_small_ones_pass_the_others),
        cmocka_unit_test(test_few_are_in_flight_and_cancelled_ones_are_not_sent),
        cmocka_unit_test(test_settings_of_brokers_are_checked_here),
        cmocka_unit_test(test_a_null_value_does_not_reach_the_controller),
        cmocka_unit_test(test_a_topic_made_by_use_is_the_clients),
        cmocka_unit_test(test_topics_of_one_client_share_a_request),
        cmocka_unit_test(test_an_internal_topic_is_the_brokers),
        cmocka_unit_test(test_api_versions),
        cmocka_unit_test(test_a_fenced_broker_names_another),
        cmocka_unit_test(test_ranges_of_hosts),
        cmocka_unit_test(test_a_denial_counts_in_each_spelling_of_its_address),
        cmocka_unit_test(test_a_malformed_range_is_refused),
        cmocka_unit_test(test_who_may_write_to_some_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
