// SPDX-License-Identifier: Apache-2.0
//
// Where credentials come from, and when they are renewed. No request leaves the process.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/bucket_rig.h"

// The clock begins at 22:13:20 of that day.
#define IN_ONE_HOUR  "2023-11-14T23:13:20Z"
#define IN_TWO_HOURS "2023-11-14T20:43:20.123-03:30"
#define JSON(id, end)                                                                        \
    "{\"AccessKeyId\":\"" id "\",\"SecretAccessKey\":\"hush\",\"Token\":\"t-" id "\",\"Expi" \
    "ration\":\"" end "\"}"

enum { MINUTE_MS = 60 * 1000 };

static void drop_keys(struct bucket_rig *r)
{
    r->set.key_id = r->set.secret_key = "";
    r->set.aws.ec2_metadata_disabled = "true";
    bucket_rig_open(r);
}

static void use_container(struct bucket_rig *r)
{
    r->set.aws.container_credentials_full_uri = "http://127.0.0.1:1/keys";
    drop_keys(r);
}

static void plant(struct bucket_rig *r, const char *path, const char *text)
{
    fake_env_plant(r->f, path, slice_str(text));
}

// All responses that are lined up must be used.
static void expect_key(struct bucket_rig *r, const char *id)
{
    bucket_rig_reply(r, 204, "", "");
    if (kbucket_delete(&r->call, "a")) {
        fail_msg("%s", r->call.why);
    }
    assert_int_equal(r->requests_n, r->replies_n);
    assert_true(bucket_rig_sent(r, 0, arena_fmt(&r->mem, "Credential=%s/", id)));
}

static void expect_failure(struct bucket_rig *r, enum err e, const char *why)
{
    if (kbucket_delete(&r->call, "a") != e || !strstr(r->call.why, why) ||
        strstr(r->call.why, "hush")) {
        fail_msg("%s", r->call.why);
    }
    assert_int_equal(r->requests_n, r->replies_n);
}

static void each_provider_comes_before_the_later_ones(void **state)
{
    struct bucket_rig *r = *state;
    drop_keys(r);
    expect_failure(r, ERR_DENIED, "no credentials were found");

    r->set.aws.ec2_metadata_disabled = "";
    r->set.aws.ec2_metadata_service_endpoint = "http://127.0.0.1:2/";
    bucket_rig_open(r);
    bucket_rig_reply(r, 200, "", "pass");
    bucket_rig_reply(r, 200, "", "role\n");
    bucket_rig_reply(r, 200, "", JSON("instance", IN_ONE_HOUR));
    expect_key(r, "instance");
    assert_true(bucket_rig_sent(r, 3, "PUT http://127.0.0.1:2/latest/api/token\n"));
    assert_true(bucket_rig_sent(r, 1, "2/latest/meta-data/iam/security-credentials/role\n"));
    assert_true(bucket_rig_sent(r, 1, "direct\nx-aws-ec2-metadata-token: pass\n"));
    assert_true(bucket_rig_sent(r, 0, "x-amz-security-token: t-instance\n"));

    plant(r, "/pod/token", "word\n");
    r->set.aws.container_authorization_token_file = "/pod/token";
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("container", IN_ONE_HOUR));
    expect_key(r, "container");
    assert_true(bucket_rig_sent(r, 1, "direct\nauthorization: word\n"));

    plant(r, "/user/.aws/credentials",
          "[default] # mine\r\naws_access_key_id = profile ; old\r\naws_secret_access_key=hush\r\n"
          "[other]\naws_access_key_id=other\n");
    r->set.aws.home = "/user";
    bucket_rig_open(r);
    expect_key(r, "profile");

    r->set.aws.web_identity_token_file = "/pod/token";
    r->set.aws.role_arn = "arn:role/r";
    bucket_rig_open(r);
    bucket_rig_reply(r, 200, "",
                     "<Credentials><AccessKeyId>web</AccessKeyId><SecretAccessKey>hush"
                     "</SecretAccessKey><SessionToken>\n t\n</SessionToken><Expiration>" IN_ONE_HOUR
                     "</Expiration></Credentials>");
    expect_key(r, "web");
    assert_true(bucket_rig_sent(r, 1, "POST https://sts.eu-west-1.amazonaws.com\n"));
    assert_true(bucket_rig_sent(r, 1, "RoleArn=arn%3Arole%2Fr&"));
    assert_true(bucket_rig_sent(r, 1, "WebIdentityToken=word"));

    r->set.aws.access_key_id = "variable";
    r->set.aws.secret_access_key = "hush";
    bucket_rig_open(r);
    expect_key(r, "variable");

    r->set.aws.property_key_id = "property";
    r->set.aws.property_secret_key = "hush";
    bucket_rig_open(r);
    expect_key(r, "property");

    r->set.provider = KREMOTE_PROFILE;
    bucket_rig_open(r);
    expect_key(r, "profile");
}

static void anonymous_requests_have_no_signature(void **state)
{
    struct bucket_rig *r = *state;
    r->set.provider = KREMOTE_ANONYMOUS;
    drop_keys(r);
    bucket_rig_reply(r, 204, "", "");
    assert_int_equal(kbucket_delete(&r->call, "a"), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "authorization: none\n"));
}

static void a_provider_that_fails_ends_the_chain(void **state)
{
    struct bucket_rig *r = *state;
    r->set.aws.profile = "ops";
    r->set.aws.config_file = "/config";
    use_container(r);
    expect_failure(r, ERR_DENIED, "no usable credentials in the profile ops");

    plant(r, "/config", "[profile ops]\nrole_arn = arn\n");
    bucket_rig_open(r);
    expect_failure(r, ERR_DENIED, "not supported");

    r->set.aws.web_identity_token_file = "/token";
    r->set.aws.role_arn = "arn";
    bucket_rig_open(r);
    expect_failure(r, ERR_DENIED, "/token cannot be read");

    plant(r, "/token", "hush");
    bucket_rig_open(r);
    bucket_rig_reply(r, 400, "", "<Code>InvalidIdentityToken</Code><Message>hush</Message>");
    expect_failure(r, ERR_DENIED, "STS gives no credentials (400 InvalidIdentityToken)");
}

static void a_profile_is_read_as_people_write_it(void **state)
{
    static const char *const good[] = {
        "\xef\xbb\xbf[default]\naws_access_key_id=typed\naws_secret_access_key=hush",
        "[default]\raws_access_key_id=typed\raws_secret_access_key=hush\r",
        "[default]\nAWS_ACCESS_KEY_ID: typed\nAws_Secret_Access_Key = hu:sh=\n"};
    static const char *const bad[] = {
        "[default]\naws_access_key_id=\"typed\"\naws_secret_access_key=\"hush\"",
        "[default]\naws_acces_key_id=typed\naws_secret_access_key=hush"};
    struct bucket_rig *r = *state;
    r->set.aws.shared_credentials_file = "/keys";
    for (size_t i = 0; i < sizeof(good) / sizeof(good[0]); i++) {
        plant(r, "/keys", good[i]);
        use_container(r);
        expect_key(r, "typed");
    }
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        plant(r, "/keys", bad[i]);
        use_container(r);
        expect_failure(r, ERR_DENIED, "no usable credentials in the profile default");
    }
}

static enum err open_nothing(struct env *env, const char *path, unsigned flags, int *fd)
{
    (void)env, (void)path, (void)flags;
    *fd = -1;
    return ERR_DENIED;
}

static void a_home_that_cannot_be_read_has_no_profile(void **state)
{
    struct bucket_rig *r = *state;
    r->f->ops.file_open = open_nothing;
    r->set.aws.home = "/root";
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("container", IN_ONE_HOUR));
    expect_key(r, "container");

    r->set.aws.shared_credentials_file = "/keys";
    bucket_rig_open(r);
    expect_failure(r, ERR_DENIED, "/keys cannot be read");
}

static void a_token_goes_without_tls_only_to_a_local_host(void **state)
{
    static const char *const urls[] = {"http://far.invalid/", "http://127.0.0.1.invalid/",
                                       "http://localhost@far.invalid", "http://[::1]:1@far.invalid",
                                       "file:///keys"};
    struct bucket_rig *r = *state;
    for (size_t i = 0; i < sizeof(urls) / sizeof(urls[0]); i++) {
        r->set.aws.container_credentials_full_uri = urls[i];
        drop_keys(r);
        expect_failure(r, ERR_DENIED, "needs https or a local host");
    }
}

static void wrong_keys_from_a_service_are_not_used(void **state)
{
    static const char *const texts[] = {"[]", JSON("a\\nb", IN_ONE_HOUR), JSON("a", "tomorrow")};
    struct bucket_rig *r = *state;
    for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
        use_container(r);
        bucket_rig_reply(r, 200, "", texts[i]);
        expect_failure(r, ERR_DENIED, "no usable credentials");
    }
}

static void keys_are_renewed_ten_minutes_before_their_end(void **state)
{
    struct bucket_rig *r = *state;
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("first", IN_ONE_HOUR));
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 50 * MINUTE_MS - 1);
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 1);
    bucket_rig_reply(r, 200, "", JSON("second", IN_TWO_HOURS));
    expect_key(r, "second");
    fake_env_pass_ms(r->f, 60 * MINUTE_MS - 1);
    expect_key(r, "second");
    fake_env_pass_ms(r->f, 1);
    bucket_rig_reply(r, 200, "", JSON("third", IN_TWO_HOURS));
    expect_key(r, "third");
}

static void old_keys_serve_until_the_store_refuses_them(void **state)
{
    struct bucket_rig *r = *state;
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("first", IN_ONE_HOUR));
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 55 * MINUTE_MS);
    bucket_rig_reply(r, 500, "", "");
    expect_key(r, "first");
    expect_key(r, "first");
    assert_true(fake_env_logged(r->f, "cannot renew the credentials for s3://logs"));

    fake_env_pass_ms(r->f, 5 * MINUTE_MS);
    bucket_rig_reply(r, 200, "", JSON("first", IN_ONE_HOUR));
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 10000);
    bucket_rig_reply(r, 0, "", "");
    expect_key(r, "first");
    bucket_rig_reply(r, 400, "", "<Code>ExpiredToken</Code>");
    expect_failure(r, ERR_DENIED,
                   "ExpiredToken), and the container's service gives no credentials");
    fake_env_pass_ms(r->f, 1000);
    bucket_rig_reply(r, 200, "", JSON("second", IN_TWO_HOURS));
    expect_key(r, "second");
}

static void call_meanwhile(struct bucket_rig *r)
{
    struct kbucket_call other;
    kbucket_call_init(&other, r->bucket);
    assert_int_equal(kbucket_delete(&other, "b"), ERR_OK);
    assert_true(bucket_rig_sent(r, 0, "Credential=first/"));
}

static void other_calls_do_not_wait_for_a_renewal(void **state)
{
    struct bucket_rig *r = *state;
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("first", IN_ONE_HOUR));
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 55 * MINUTE_MS);
    bucket_rig_reply(r, 200, "", JSON("second", IN_TWO_HOURS));
    bucket_rig_reply(r, 204, "", "");
    r->on_request = call_meanwhile;
    expect_key(r, "second");
}

static void refused_keys_are_replaced_within_the_call(void **state)
{
    struct bucket_rig *r = *state;
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("first", IN_ONE_HOUR));
    expect_key(r, "first");
    fake_env_pass_ms(r->f, 1000);
    bucket_rig_reply(r, 400, "", "<Code>ExpiredToken</Code>");
    bucket_rig_reply(r, 200, "", JSON("second", IN_ONE_HOUR));
    expect_key(r, "second");
    bucket_rig_reply(r, 400, "", "<Code>ExpiredToken</Code>");
    expect_failure(r, ERR_DENIED, "have expired");
}

static void a_file_is_read_again(void **state)
{
    struct bucket_rig *r = *state;
    r->set.credentials_file = "/keys";
    drop_keys(r);
    plant(r, "/keys", "aws.access.key.id=first\naws.secret.access.key=hush\n");
    expect_key(r, "first");
    plant(r, "/keys", "aws.access.key.id=sec");
    fake_env_pass_ms(r->f, 10000);
    expect_key(r, "first");
    plant(r, "/keys", "aws.access.key.id=second\naws.secret.access.key=hush\naws.session.token=t");
    fake_env_pass_ms(r->f, 10000);
    expect_key(r, "second");
    assert_true(bucket_rig_sent(r, 0, "x-amz-security-token: t\n"));
}

static void a_profile_with_only_a_region_is_passed_over(void **state)
{
    struct bucket_rig *r = *state;
    r->set.aws.profile = "ops";
    r->set.aws.config_file = "/config";
    plant(r, "/config", "[profile ops]\nregion = eu-west-1\n");
    use_container(r);
    bucket_rig_reply(r, 200, "", JSON("container", IN_ONE_HOUR));
    expect_key(r, "container");

    plant(r, "/config",
          "[profile ops]\ncredential_process=x\naws_access_key_id=a\naws_secret_access_key=hush\n");
    bucket_rig_open(r);
    expect_failure(r, ERR_DENIED, "not supported");
}

static void without_a_token_the_instance_is_asked_in_the_old_way(void **state)
{
    struct bucket_rig *r = *state;
    drop_keys(r);
    r->set.aws.ec2_metadata_disabled = "";
    r->set.aws.ec2_metadata_service_endpoint_mode = "ipv6";
    r->set.aws.metadata_service_timeout = "0.25";
    bucket_rig_open(r);
    bucket_rig_reply(r, 0, "", "");
    bucket_rig_reply(r, 200, "", "role");
    bucket_rig_reply(r, 200, "", JSON("instance", IN_ONE_HOUR));
    expect_key(r, "instance");
    assert_true(bucket_rig_sent(r, 1, "GET http://[fd00:ec2::254]/latest/"));
    assert_true(bucket_rig_sent(r, 1, "timeout 250\ndirect\nauthorization: none"));

    bucket_rig_open(r);
    bucket_rig_reply(r, 0, "", "");
    bucket_rig_reply(r, 401, "", "");
    expect_failure(r, ERR_DENIED, "hop limit of 2");

    bucket_rig_open(r);
    bucket_rig_reply(r, 400, "", "");
    expect_failure(r, ERR_DENIED, "gives no credentials (400)");

    r->set.aws.ec2_metadata_v1_disabled = "true";
    bucket_rig_open(r);
    bucket_rig_reply(r, 0, "", "");
    expect_failure(r, ERR_DENIED, "the connection broke");
}

static int set_up(void **state)
{
    *state = mem_alloc(sizeof(struct bucket_rig));
    bucket_rig_init(*state, 1);
    return 0;
}

static int tear_down(void **state)
{
    bucket_rig_fini(*state);
    mem_free(*state);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(each_provider_comes_before_the_later_ones, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_profile_is_read_as_people_write_it, set_up, tear_down),
        cmocka_unit_test_setup_teardown(anonymous_requests_have_no_signature, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_provider_that_fails_ends_the_chain, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_home_that_cannot_be_read_has_no_profile, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_token_goes_without_tls_only_to_a_local_host, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(wrong_keys_from_a_service_are_not_used, set_up, tear_down),
        cmocka_unit_test_setup_teardown(keys_are_renewed_ten_minutes_before_their_end, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(old_keys_serve_until_the_store_refuses_them, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(other_calls_do_not_wait_for_a_renewal, set_up, tear_down),
        cmocka_unit_test_setup_teardown(refused_keys_are_replaced_within_the_call, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(a_file_is_read_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_profile_with_only_a_region_is_passed_over, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(without_a_token_the_instance_is_asked_in_the_old_way,
                                        set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
