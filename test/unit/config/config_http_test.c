// SPDX-License-Identifier: Apache-2.0
//
// The settings of the admin server and of the metrics, and the text of zoo.cfg that is shown there.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "config/config.h"

#define PROMETHEUS               \
    "metricsProvider.className=" \
    "org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n"
#define HTTPS       "metricsProvider.httpsPort=7443\n"
#define KEY_STORE   "metricsProvider.ssl.keyStore.location=/key.pem\n"
#define TRUST_STORE "metricsProvider.ssl.trustStore.location=/ca.pem\n"
#define ENFORCED    "enforce.auth.enabled=true\nenforce.auth.schemes=digest\n"
#define CLOSED                                                    \
    "admin.snapshot.enabled=false\nadmin.restore.enabled=false\n" \
    "admin.listPaths.enabled=false\nadmin.maintenance.enabled=false\n"

static struct config c;

// Loads the lines into `c`. `warning` is a part of the warnings; NULL: there must be none.
static void load(const char *lines, const char *warning)
{
    struct buf said = {0};
    config_fini(&c);
    config_init(&c);
    assert_int_equal(config_parse(&c, "zoo.cfg", slice_str(lines), &said, &said), ERR_OK);
    assert_int_equal(config_set(&c, SLICE_LIT("dataDir"), SLICE_LIT("/d"), &said), ERR_OK);
    assert_int_equal(config_finish(&c, &said, &said), ERR_OK);
    buf_put_u8(&said, 0);
    if (warning ? !strstr((const char *)said.p, warning) : said.n > 1) {
        fail_msg("%s: %s", lines, (const char *)said.p);
    }
    buf_fini(&said);
}

static void open_commands_are_reported(void **state)
{
    (void)state;
    load("", NULL);
    assert_true(c.admin_snapshot && c.admin_restore && c.admin_paths && c.admin_maintenance);
    load(ENFORCED, "set admin.snapshot.enabled=false admin.restore.enabled=false\n");
    assert_true(c.admin_snapshot && c.admin_restore);
    load(ENFORCED CLOSED "admin.restore.enabled=true\n", "can replace all data");
    load(ENFORCED CLOSED "admin.listPaths.enabled=true\n", "set admin.listPaths.enabled=false\n");
    load(ENFORCED CLOSED, NULL);
    load(ENFORCED "admin.enableServer=false\n", NULL);
    load("sessionRequireClientSASLAuth=true\n"
         "authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider\n",
         "sessionRequireClientSASLAuth does not protect the admin server");
    load("secureClientPort=2281\nssl.keyStore.location=/key.pem\n", "secureClientPort does not");
    load("admin.needClientAuth=true\n", "still answers plaintext");
}

static void metrics_never_fall_back_to_plaintext(void **state)
{
    (void)state;
    static const struct {
        const char *lines, *warning;
        int64_t plain, secure;
    } cases[] = {
        {PROMETHEUS, NULL, 7000, -1},
        {PROMETHEUS HTTPS KEY_STORE TRUST_STORE, NULL, -1, 7443},
        {PROMETHEUS HTTPS KEY_STORE TRUST_STORE "metricsProvider.httpPort=7000", NULL, 7000, 7443},
        {PROMETHEUS HTTPS KEY_STORE "metricsProvider.ssl.need.client.auth=false", NULL, -1, 7443},
        {PROMETHEUS HTTPS TRUST_STORE, "keyStore.location is not set", -1, -1},
        {PROMETHEUS HTTPS KEY_STORE, "trustStore.location is not set", -1, -1},
        {PROMETHEUS KEY_STORE, "plaintext only", 7000, -1},
        {HTTPS KEY_STORE TRUST_STORE, "needs metricsProvider.className", 7000, -1}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        load(cases[i].lines, cases[i].warning);
        assert_int_equal(c.metrics_port, cases[i].plain);
        assert_int_equal(c.metrics_https_port, cases[i].secure);
    }
}

static void expect_shown(const char *text, const char *shown)
{
    struct buf b = {0};
    config_fmt_file(slice_str(text), &b);
    buf_put_u8(&b, 0);
    assert_string_equal((const char *)b.p, shown);
    buf_fini(&b);
}

static void secrets_are_not_shown(void **state)
{
    (void)state;
    static const char *const spellings[] = {"ssl.keyStore.password=sesame",
                                            " \t\fssl.keyStore.password = sesame\r\n",
                                            "\xef\xbb\xbfssl.keyStore.password:sesame\n",
                                            "ssl.keyStore.password\fsesame\r",
                                            "ssl.keyStore.password=open\\\n  ses\\\r\n#ame\n",
                                            "ssl.keyStore.pa\\\n  ssword=sesame\n",
                                            "ssl.keyStore.pa\\u0073\\sword=sesame\n",
                                            "\\\nssl.keyStore.password=sesame\n"};
    for (size_t i = 0; i < sizeof(spellings) / sizeof(spellings[0]); i++) {
        expect_shown(spellings[i], "ssl.keyStore.password=(not shown)\n");
    }
    expect_shown("a=1\rPASSWORD=sesame\rb=2", "a=1\rPASSWORD=(not shown)\nb=2");
    expect_shown(" ## a.password=sesame\n!a.secret sesame\n",
                 "# a.password=(not shown)\n# a.secret=(not shown)\n");
    expect_shown("#a.password=open\\\n#  sesame\\\ntickTime=1\n",
                 "# a.password=(not shown)\ntickTime=1\n");
    expect_shown("# a comment \\\nsecret=sesame\n", "# (not shown)\n");
    expect_shown("# The old password was sesame.\n", "# (not shown)\n");
    expect_shown("# Log in with addauth digest super:sesame\n", "# (not shown)\n");
    expect_shown("zookeeper.ensembleAuthName=sesame\n", "zookeeper.ensembleAuthName=(not shown)\n");
    expect_shown("FLAGS=-Xmx1g -Djavax.net.ssl.keyStorePassword=sesame\n", "FLAGS=(not shown)\n");
    expect_shown("Server { Module required user_bob=\"sesame\"; };\n", "Server=(not shown)\n");
    expect_shown("Server {\n  user_bob=\"sesame\";\n};\n", "Server {\nuser_bob=(not shown)\n};\n");
}

static void other_lines_are_shown_unchanged(void **state)
{
    (void)state;
    static const char text[] = "# The number of ticks that can pass between\r\n\n"
                               "  dataDir = /srv/secrets\n#\\\n"
                               "connection_throttle_tokens:\\\n  5\n"
                               "server.1=secret.example.com:2888:3888\n"
                               "tickTime=2000\\";
    expect_shown(text, text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(open_commands_are_reported),
                                       cmocka_unit_test(metrics_never_fall_back_to_plaintext),
                                       cmocka_unit_test(secrets_are_not_shown),
                                       cmocka_unit_test(other_lines_are_shown_unchanged)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    config_fini(&c);
    return failed;
}
