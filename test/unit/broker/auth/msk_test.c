// SPDX-License-Identifier: Apache-2.0
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/auth/aws/msk.h"
#include "broker/auth/jwks.h"
#include "broker/config/iam.h"

#define HOST "b-1.shop.a1b2c3.c2.kafka.eu-west-1.amazonaws.com"

// The signatures are those of aws-msk-iam-auth 2.4.0 (test/e2e/lib/broker/java_msk/Signer.java).
static void test_signatures_are_those_of_amazons_library(void **state)
{
    (void)state;
    static const struct {
        const char *token, *of_message, *of_token;
    } all[] = {{"", "bbe098cee6f383eb69bae6ae7c9ba0b790468d82c7c7d682564e13d1016a4677",
                "b0231b7b88abeb6e45b8aef576f9fa7f1bbadd8b6d4f317f2c3a2c4d0f9b6f2b"},
               {"Fwo/+token==", "58c6c717ba2bcdf40e333bd507cfcf7a0baf796c0cf385e0bd5e96b27c96ccef",
                "abb12f1e60a23efbc511c9448fdec6dde7659dd5123208847bd5570f2be196b6"}};
    const struct wall now = {INT64_C(1799083387) * 1000};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        struct arena mem = {0};
        struct buf message = {0}, token = {0};
        struct kaws_keys k;
        assert_true(kaws_keys_set(&k, SLICE_LIT("AKIDEXAMPLE"), SLICE_LIT("test/secret+key"),
                                  slice_str(all[i].token)));
        kmsk_put_message(&message, &k, SLICE_LIT(HOST), "eu-west-1", now);
        kmsk_put_token(&token, &k, "cn-north-1", now);
        struct slice decoded = jwks_decode(buf_slice(&token), &mem);
        const char *json = arena_fmt(&mem, "%.*s", SLICE_ARG(buf_slice(&message)));
        const char *url = arena_fmt(&mem, "%.*s", SLICE_ARG(decoded));
        assert_non_null(
            strstr(json, arena_fmt(&mem, "\"x-amz-signature\":\"%s\"", all[i].of_message)));
        assert_int_equal(strstr(json, "x-amz-security-token") != NULL, *all[i].token != 0);
        assert_ptr_equal(strstr(url, "https://kafka.cn-north-1.amazonaws.com?Action="), url);
        assert_non_null(strstr(url, arena_fmt(&mem, "&X-Amz-Signature=%s&", all[i].of_token)));
        buf_fini(&message);
        buf_fini(&token);
        arena_fini(&mem);
    }
}

static void test_the_region_comes_from_the_host_before_the_machine(void **state)
{
    (void)state;
    static const char *const all[][2] = {
        {HOST, "eu-west-1"},
        {"b-1.us-east-1.x.c2.kafka.ap-southeast-2.amazonaws.com", "ap-southeast-2"},
        {"boot-x.c1.kafka-serverless.us-gov-east-1.amazonaws.com.", "us-gov-east-1"},
        {"b-2.a.b.c3.kafka.cn-northwest-1.amazonaws.com.cn", "cn-northwest-1"},
        {"b-2.a.b.c3.kafka.eusc-de-east-1.amazonaws.eu", "eusc-de-east-1"},
        {"kafka-eu-central-2.example.com", "eu-central-2"},
        {"us-kafka-1.example.com", "sa-east-1"},
        {"eu-west-.eu--1.-.example.com", "sa-east-1"},
        {"10.0.0.1", "sa-east-1"}};
    struct kiam_settings iam = {.region = "", .aws = {.region = "sa-east-1", .profile_region = ""}};
    struct buf why = {0};
    for (size_t i = 0; i < sizeof(all) / sizeof(*all); i++) {
        assert_true(slice_eq_str(kiam_region_for(&iam, slice_str(all[i][0]), &why), all[i][1]));
    }
    assert_int_equal(why.n, 0);
}

static void test_only_listed_hosts_are_allowed(void **state)
{
    (void)state;
    struct kiam_settings iam = {.allowed_hosts = "other,*.c2.kafka.eu-west-1.amazonaws.com"};
    struct buf why = {0};
    assert_true(kiam_allows(&iam, SLICE_LIT(HOST), &why));
    assert_false(kiam_allows(&iam, SLICE_LIT(HOST ".example.com"), &why));
    assert_false(kiam_allows(&iam, SLICE_LIT("example.com\0" HOST), &why));
    iam.allowed_hosts = "";
    assert_false(kiam_allows(&iam, SLICE_LIT(HOST), &why));
    buf_fini(&why);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_signatures_are_those_of_amazons_library),
        cmocka_unit_test(test_the_region_comes_from_the_host_before_the_machine),
        cmocka_unit_test(test_only_listed_hosts_are_allowed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
