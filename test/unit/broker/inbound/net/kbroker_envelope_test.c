// SPDX-License-Identifier: Apache-2.0
//
// Requests in an Envelope: who may send one, and whose ACLs and quotas count for what is inside.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

#define ON      "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
#define TRUSTED ON "super.users=User:ANONYMOUS\n"
#define ANN     SLICE_LIT("\0\0\5User\4ann\0\0")
#define BOB     SLICE_LIT("\0\0\5User\4bob\0\0")
#define FROM(n) SLICE_LIT("\12\0\0" n)

static const struct metadata_request all_topics;

static struct envelope_request wrap(struct krig *r, struct slice who, struct slice from,
                                    int16_t key, int16_t version, const void *msg)
{
    struct buf inner = {0};
    krig_put_request(&inner, key, version, 77, msg);
    struct envelope_request q = {arena_copy(&r->mem, slice_skip(buf_slice(&inner), 4)), who, from};
    buf_fini(&inner);
    return q;
}

static const struct envelope_response *ask(struct krig *r, uint32_t conn, struct envelope_request q)
{
    krig_ask(r, conn, KAPI_envelope, 0, 5, &q);
    return krig_answer(r, conn, KAPI_envelope, 0, 5);
}

// For versions that are not flexible.
static const void *unwrap(struct krig *r, const struct envelope_response *a, int16_t key,
                          int16_t version)
{
    struct kmsg_form form = kapi_response_form(kapi_find(key), version);
    struct kmsg_allowance any = {SIZE_MAX, SIZE_MAX, SIZE_MAX, SIZE_MAX};
    struct kin in = kin_of(a->response_data);
    void *msg = arena_zalloc(&r->mem, form.type->size);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(kin_i32(&in), 77);
    kmsg_decode_within(&in, form, &any, &r->mem, msg);
    assert_true(in.err == ERR_OK && kin_left(&in) == 0);
    return msg;
}

static const struct metadata_response *metadata_for(struct krig *r, uint32_t conn, struct slice who,
                                                    struct slice from)
{
    return unwrap(r, ask(r, conn, wrap(r, who, from, KAPI_metadata, 8, &all_topics)), KAPI_metadata,
                  8);
}

static void test_the_user_and_the_address_inside_count(void **state)
{
    (void)state;
    struct krig *r = krig_new(TRUSTED);
    krig_topic(r, "t", 1);
    krig_tell_setting(r, "acls/literal/Topic/t", "User:ann", "Allow Read 10.0.0.1");
    uint32_t c = krig_connect(r);
    assert_int_equal(metadata_for(r, c, ANN, FROM("\1"))->topics_n, 1);
    assert_int_equal(metadata_for(r, c, BOB, FROM("\1"))->topics_n, 0);
    assert_int_equal(metadata_for(r, c, ANN, FROM("\2"))->topics_n, 0);
    assert_int_equal(krig_produce(r, c, "t", "v")->error_code, 0); // the connection's own user
    krig_free(&r);
}

static void test_a_response_in_parts(void **state)
{
    (void)state;
    struct krig *r = krig_new(TRUSTED);
    krig_topic(r, "t", 1);
    krig_topic(r, "u", 1);
    krig_tell_setting(r, "acls/literal/Topic/u", "User:ann", "Allow DescribeConfigs *");
    struct describe_configs_request_resource v[] = {
        {.resource_type = 2, .resource_name = SLICE_LIT("t")},
        {.resource_type = 2, .resource_name = SLICE_LIT("u")}};
    struct describe_configs_request q = {.resources = v, .resources_n = 2};
    const struct describe_configs_response *a =
        unwrap(r, ask(r, krig_connect(r), wrap(r, ANN, FROM("\1"), KAPI_describe_configs, 1, &q)),
               KAPI_describe_configs, 1);
    assert_int_equal(a->results_n, 2);
    assert_int_equal(a->results[0].error_code, KERR_TOPIC_AUTHORIZATION_FAILED);
    assert_true(a->results[1].configs_n > 10);
    krig_free(&r);
}

static void test_each_user_has_her_own_quota(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_tell_setting(r, "users/ann", "consumer_byte_rate", "1");
    uint32_t c = krig_connect(r);
    struct fetch_request q = {.replica_id = -1, .session_epoch = -1};
    for (int i = 0; i < 3; i++) {
        const struct fetch_response *a =
            unwrap(r, ask(r, c, wrap(r, i == 1 ? ANN : BOB, FROM("\1"), KAPI_fetch, 11, &q)),
                   KAPI_fetch, 11);
        assert_int_equal(a->throttle_time_ms > 0, i == 1);
        krig_pass_ms(r, a->throttle_time_ms);
    }
    krig_free(&r);
}

static void test_refusals(void **state)
{
    (void)state;
    struct krig *r =
        krig_new_listening("PLAINTEXT://127.0.0.1:9092,OTHER://127.0.0.1:9093", ON
                           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,OTHER:PLAINTEXT\n");
    const struct envelope_request good = wrap(r, ANN, FROM("\1"), KAPI_metadata, 8, &all_topics);
    uint32_t c = krig_connect(r), other = krig_connect_to(r, 9093);
    assert_int_equal(ask(r, c, good)->error_code, KERR_CLUSTER_AUTHORIZATION_FAILED);
    krig_tell_setting(r, "acls/literal/Cluster/kafka-cluster", "User:ANONYMOUS",
                      "Allow ClusterAction *");
    assert_int_equal(ask(r, c, good)->error_code, KERR_CLUSTER_AUTHORIZATION_FAILED);
    krig_tell_setting(r, "acls/literal/Cluster/kafka-cluster", "User:ANONYMOUS", "Allow Alter *");
    assert_int_equal(ask(r, c, good)->error_code, KERR_CLUSTER_AUTHORIZATION_FAILED);
    krig_tell_setting(r, "acls/literal/Cluster/kafka-cluster", "User:ANONYMOUS", "Allow All *");
    assert_int_equal(ask(r, other, good)->error_code, KERR_CLUSTER_AUTHORIZATION_FAILED);
    const struct {
        struct envelope_request q;
        int16_t error;
    } cases[] = {
        {{good.request_data, SLICE_NULL, FROM("\1")}, KERR_PRINCIPAL_DESERIALIZATION_FAILURE},
        {{good.request_data, SLICE_LIT("\0\0\5User\4a\0b\0\0"), FROM("\1")},
         KERR_PRINCIPAL_DESERIALIZATION_FAILURE},
        {{good.request_data, SLICE_LIT("\0\0\5Team\4ann\0\0"), FROM("\1")},
         KERR_PRINCIPAL_DESERIALIZATION_FAILURE},
        {{good.request_data, ANN, FROM("")}, KERR_INVALID_REQUEST},
        {{slice_head(good.request_data, 5), ANN, FROM("\1")}, KERR_INVALID_REQUEST},
        {{SLICE_LIT("\0\3\0\77\0\0\0\0\0\0\0"), ANN, FROM("\1")}, KERR_UNSUPPORTED_VERSION},
        {wrap(r, ANN, FROM("\1"), KAPI_envelope, 0, &good), KERR_INVALID_REQUEST},
        {wrap(r, ANN, FROM("\1"), KAPI_sasl_handshake, 1,
              &(struct sasl_handshake_request){SLICE_LIT("PLAIN")}),
         KERR_INVALID_REQUEST},
        {good, KERR_NONE}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_int_equal(ask(r, c, cases[i].q)->error_code, cases[i].error);
    }
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_user_and_the_address_inside_count),
        cmocka_unit_test(test_a_response_in_parts),
        cmocka_unit_test(test_each_user_has_her_own_quota),
        cmocka_unit_test(test_refusals),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
