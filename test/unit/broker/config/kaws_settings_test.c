// SPDX-License-Identifier: Apache-2.0
//
// The settings of Amazon's SDK: where they come from, what follows from them, and what is refused.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/config/remote.h"

#define STORAGE  "rsm.config.storage.s3."
#define BUCKET   "remote.log.storage.system.enable=true\n" STORAGE "bucket.name=logs\n"
#define IN(name) BUCKET STORAGE "region=" name "\n"
#define S3       IN("eu-west-1")

static struct ksettings s;
static const char *variables; // lines NAME=VALUE
static const char *profiles;  // the text of ~/.aws/config
static const char *refusal;

static char *variable(const char *name)
{
    for (struct slice rest = slice_str(variables); rest.n;) {
        struct slice value = slice_cut(&rest, '\n');
        if (slice_eq_str(slice_cut(&value, '='), name)) {
            return arena_fmt(&s.mem, "%.*s", SLICE_ARG(value));
        }
    }
    return strcmp(name, "HOME") == 0 ? arena_fmt(&s.mem, "/user") : NULL;
}

static enum err read_file(const char *path, struct buf *text, struct buf *why)
{
    (void)why;
    buf_put_slice(text, slice_str(profiles));
    return strcmp(path, "/user/.aws/config") == 0 ? ERR_OK : ERR_IO;
}

// NULL: the start is refused.
static const struct kremote_settings *start(const char *text, const char *environment,
                                            const char *config)
{
    struct buf why = {0};
    ksettings_fini(&s);
    ksettings_init(&s);
    s.variable = variable;
    s.read_file = read_file;
    variables = environment;
    profiles = config;
    assert_int_equal(ksettings_parse(&s, "f", slice_str(text), &why), ERR_OK);
    enum err e = ksettings_finish(&s, &why, &why);
    refusal = arena_fmt(&s.mem, "%.*s", SLICE_ARG(buf_slice(&why)));
    buf_fini(&why);
    return e ? NULL : s.remote;
}

static void a_property_comes_before_a_variable_and_that_before_the_profile(void **state)
{
    (void)state;
    const char *config = "[default]\nregion=c\nmax_attempts=7\n[profile ops]\nregion = d # old\n";
    assert_string_equal(start(BUCKET, "KAFKA_OPTS=-Daws.region=a\nAWS_REGION=b", config)->region,
                        "a");
    assert_string_equal(start(BUCKET, "AWS_REGION=b", config)->region, "b");
    assert_string_equal(start(BUCKET, "", config)->region, "c");
    assert_string_equal(start(BUCKET, "KAFKA_OPTS=-Daws.profile=ops", config)->region, "d");
    assert_string_equal(start(BUCKET, "AWS_CONFIG_FILE=~/.aws/config", config)->region, "c");
    assert_null(start(BUCKET, "KAFKA_OPTS=-Daws.configFile=/unreadable", config));
    assert_string_equal(
        start(BUCKET STORAGE "endpoint.url=https://s3.fr-par.store.example", "", config)->region,
        "fr-par");
    assert_int_equal(start(S3, "AWS_RETRY_MODE=legacy", config)->attempts, 7);
    assert_int_equal(start(S3, "AWS_RETRY_MODE=legacy", "")->attempts, 4);
    assert_int_equal(start(S3, "", "")->attempts, 0);
}

static void an_endpoint_has_seven_sources(void **state)
{
    (void)state;
#define COMMON   "[default]\nendpoint_url = http://g\n"
#define NESTED   COMMON "sts =\n  endpoint_url = http://x\ns3 =\n  a=b\n  endpoint_url = http://f\n"
#define SERVICES NESTED "services = mine\n[services mine]\ns3 =\n\tendpoint_url=http://e\n"
#define BOTH     "AWS_ENDPOINT_URL=http://d\nAWS_ENDPOINT_URL_S3=http://c\n"
    static const char *const cases[][3] = {
        {BOTH "KAFKA_OPTS=-Daws.endpointUrlS3=http://a -Daws.endpointUrl=http://b", "", "http://a"},
        {BOTH "KAFKA_OPTS=-Daws.endpointUrl=http://b", "", "http://b"},
        {BOTH, SERVICES, "http://c"},
        {"AWS_ENDPOINT_URL=http://d", SERVICES, "http://d"},
        {"", SERVICES, "http://e"},
        {"", NESTED, "http://f"},
        {"", COMMON "sts =\n  endpoint_url = http://x\n", "http://g"},
        {"AWS_IGNORE_CONFIGURED_ENDPOINT_URLS=true", SERVICES, ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_string_equal(start(S3, cases[i][0], cases[i][1])->endpoint, cases[i][2]);
    }
    assert_string_equal(kaws_sts_url(&start(S3, "", SERVICES)->aws, "", &s.mem), "http://x");
}

static void amazons_hosts_follow_fips_and_dual_stack(void **state)
{
    (void)state;
#define FIPS "AWS_USE_FIPS_ENDPOINT=true\n"
#define DUAL "AWS_USE_DUALSTACK_ENDPOINT=True\n"
    static const char *const cases[][4] = {
        {IN("us-east-2"), FIPS, "s3-fips.us-east-2.amazonaws.com",
         "sts-fips.us-east-2.amazonaws.com"},
        {IN("us-east-2"), DUAL, "s3.dualstack.us-east-2.amazonaws.com", "sts.us-east-2.api.aws"},
        {IN("us-east-2"), FIPS DUAL, "s3-fips.dualstack.us-east-2.amazonaws.com",
         "sts-fips.us-east-2.api.aws"},
        {IN("us-gov-west-1"), FIPS, "s3-fips.us-gov-west-1.amazonaws.com",
         "sts.us-gov-west-1.amazonaws.com"},
        {IN("us-iso-east-1"), "", "s3.us-iso-east-1.c2s.ic.gov", "sts.us-iso-east-1.c2s.ic.gov"},
        {IN("us-east-1"), "AWS_S3_US_EAST_1_REGIONAL_ENDPOINT=legacy\nAWS_REGION=r",
         "s3.amazonaws.com", "sts.r.amazonaws.com"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const struct kremote_settings *r = start(cases[i][0], cases[i][1], "");
        assert_string_equal(kaws_s3_url(&r->aws, r->region, &s.mem) + strlen("https://"),
                            cases[i][2]);
        assert_string_equal(kaws_sts_url(&r->aws, r->region, &s.mem) + strlen("https://"),
                            cases[i][3]);
    }
}

static void a_proxy_is_chosen_for_each_host(void **state)
{
    (void)state;
#define HOST "KAFKA_OPTS=-Dhttp.proxyHost=p "
    static const char *const cases[][3] = {
        {"", "https://h", "of the environment"},
        {"HTTP_PROXY=http://p:1", "http://h", "http://p:1"},
        {"HTTP_PROXY=http://p:1\nhttp_proxy=http://q:1", "https://h", "http://q:1"},
        {"http_proxy=http://p:1\nHTTPS_PROXY=http://q:1", "https://h", "http://q:1"},
        {"https_proxy=http://q:1", "http://h", "of the environment"},
        {"https_proxy=http://q:1\n" HOST, "https://h", "http://p:80"},
        {HOST "-Dhttps.proxyHost=::1 -Dhttps.proxyPort=2", "https://h", "http://[::1]:2"},
        {HOST "-Dhttp.proxyUser=a -Dhttp.proxyPassword=@", "http://h", "http://%61:%40@p:80"},
        {HOST "-Dhttp.nonProxyHosts=\"x|*.Example\"", "https://b.h.example:1/x", ""},
        {HOST "-Dhttp.nonProxyHosts=10.*|[::1]", "http://[::1]:1", ""},
        {HOST "-Dhttp.nonProxyHosts=*.example|h", "https://h.example.org", "http://p:80"},
        {"http_proxy=http://p:1\nNO_PROXY=x, *.example", "https://h.example", ""}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const char *proxy = kaws_proxy(&start(S3, cases[i][0], "")->aws, cases[i][1], &s.mem);
        assert_string_equal(proxy ? proxy : "of the environment", cases[i][2]);
    }
}

static void what_cannot_be_obeyed_stops_the_start(void **state)
{
    (void)state;
    static const char *const cases[][4] = {
        {S3, "AWS_RETRY_MODE=adaptive", "", "AWS_RETRY_MODE: this broker supports only standard|"},
        {S3, "", "[default]\ndefaults_mode=auto", "the AWS profile default: defaults_mode: "},
        {S3, "KAFKA_OPTS=-Daws.partitionsFile=x", "", "KAFKA_OPTS: aws.partitionsFile: "},
        {S3, "KAFKA_OPTS=-Dhttp.proxyPort=x", "", "must be a number"},
        {S3, "AWS_MAX_ATTEMPTS=0", "", "must be a number"},
        {S3, "AWS_METADATA_SERVICE_TIMEOUT=1.5s", "", "number of seconds"},
        {S3, "AWS_USE_FIPS_ENDPOINT=1", "", "only true|false"},
        {S3, "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE=6", "", "only IPv4|IPv6"},
        {S3, "AWS_SDK_UA_APP_ID=a\rb", "", "characters of ASCII"},
        {S3, FIPS "AWS_ENDPOINT_URL=http://h", "", "cannot be combined"},
        {IN("cn-north-1"), FIPS, "", "no endpoint for AWS_USE_FIPS_ENDPOINT"},
        {IN("us-iso-east-1"), DUAL, "", "no endpoint for AWS_USE_DUALSTACK_ENDPOINT"}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        if (start(cases[i][0], cases[i][1], cases[i][2]) || !strstr(refusal, cases[i][3])) {
            fail_msg("case %zu: %s", i, refusal);
        }
    }
    assert_non_null(start("remote.log.storage.system.enable=true\nrsm.config.storage.root=/store\n",
                          "AWS_RETRY_MODE=adaptive", ""));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_property_comes_before_a_variable_and_that_before_the_profile),
        cmocka_unit_test(an_endpoint_has_seven_sources),
        cmocka_unit_test(amazons_hosts_follow_fips_and_dual_stack),
        cmocka_unit_test(a_proxy_is_chosen_for_each_host),
        cmocka_unit_test(what_cannot_be_obeyed_stops_the_start),
    };
    ksettings_init(&s);
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    ksettings_fini(&s);
    return failures;
}
