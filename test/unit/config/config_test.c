// SPDX-License-Identifier: Apache-2.0
//
// Settings: the sample file of Apache's distribution, suggested keys, settings that depend on
// others, and `conf`. The manual page must agree with the table.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "config/config.h"
#include "limits.h"
#include "wire/members.h"

struct world {
    struct config c;
    struct buf warnings, why;
};

static struct world w;

static int setup(void **state)
{
    (void)state;
    config_init(&w.c);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    config_fini(&w.c);
    buf_fini(&w.warnings);
    buf_fini(&w.why);
    return 0;
}

static enum err parse(const char *text)
{
    return config_parse(&w.c, "zoo.cfg", slice_str(text), &w.warnings, &w.why);
}

static enum err finish(void)
{
    return config_finish(&w.c, &w.warnings, &w.why);
}

static const char *text_of(struct buf *b)
{
    buf_put_u8(b, 0);
    b->n--;
    return (const char *)b->p;
}

static void set_ok(const char *key, const char *value)
{
    assert_int_equal(config_set(&w.c, slice_str(key), slice_str(value), &w.why), ERR_OK);
}

static void test_sample_file(void **state)
{
    (void)state;
    assert_int_equal(parse("# The number of milliseconds of each tick\n"
                           "tickTime=2000\n"
                           "initLimit=10\n"
                           "syncLimit=5\n"
                           "dataDir=/var/lib/zookeeper\n"
                           "clientPort=2181\n"
                           "#maxClientCnxns=60\n"
                           "#autopurge.purgeInterval=1\n"
                           "## Metrics Providers\n"
                           "#metricsProvider.httpPort=7000\n"),
                     ERR_OK);
    assert_int_equal(finish(), ERR_OK);
    assert_string_equal(text_of(&w.warnings), "");
    assert_int_equal(w.c.tick_ms, 2000);
    assert_int_equal(w.c.session_min_ms, 4000);
    assert_int_equal(w.c.session_max_ms, 40000);
    assert_string_equal(w.c.data_dir, "/var/lib/zookeeper");
    assert_string_equal(w.c.data_log_dir, "/var/lib/zookeeper");
    assert_int_equal(w.c.client_cnxns_max, 60);
    assert_null(w.c.client_address);
    assert_int_equal(w.c.snap_retain, 3);
    assert_int_equal(w.c.purge_interval_ms, 0);
    assert_int_equal(w.c.frame_max, 1048575);
    assert_int_equal(w.c.frame_extra, 1048575);
}

static void test_unknown_keys(void **state)
{
    (void)state;
    assert_int_equal(parse("tickTme=1\nclientport=2\nsnapRetainCount=3\nqwertyuiopasdf=4\n"
                           "zookeeper.maxCnxn=5\n"),
                     ERR_OK);
    assert_string_equal(
        text_of(&w.warnings),
        "zoo.cfg:1: unknown key tickTme; did you mean tickTime? (ignored)\n"
        "zoo.cfg:2: unknown key clientport; did you mean clientPort? (ignored)\n"
        "zoo.cfg:3: unknown key snapRetainCount (ignored)\n"
        "zoo.cfg:4: unknown key qwertyuiopasdf (ignored)\n"
        "zoo.cfg:5: unknown key zookeeper.maxCnxn; did you mean maxCnxns? (ignored)\n");
    struct buf b = {0};
    memset(buf_reserve(&b, 4000), 'k', 4000);
    buf_clear(&w.why);
    assert_int_equal(config_set(&w.c, buf_slice(&b), SLICE_LIT("1"), &w.why), ERR_NOTFOUND);
    buf_fini(&b);
}

static void purge(const char *interval, int64_t want_ms, int64_t want_retain)
{
    config_fini(&w.c);
    config_init(&w.c);
    set_ok("dataDir", "/d");
    if (interval) {
        set_ok("autopurge.purgeInterval", interval);
    }
    assert_int_equal(finish(), ERR_OK);
    assert_int_equal(w.c.purge_interval_ms, want_ms);
    assert_int_equal(w.c.snap_retain, want_retain);
}

static void test_purge(void **state)
{
    (void)state;
    purge(NULL, 0, 3);
    purge("0", 0, 0);
    purge("24", 86400000, 3);
    purge("2d", 172800000, 3);
    purge("30M", 1800000, 3);
    purge("500ms", 500, 3);
    purge("-1", 0, 0);
    purge("10s", 10000, 3);
    set_ok("autopurge.snapRetainCount", "1");
    assert_int_equal(finish(), ERR_OK);
    assert_int_equal(w.c.snap_retain, 3);
}

static void finish_says(const char *file, enum err want, const char *why, const char *warnings)
{
    config_fini(&w.c);
    config_init(&w.c);
    buf_clear(&w.why);
    buf_clear(&w.warnings);
    assert_int_equal(parse(file), ERR_OK);
    assert_int_equal(finish(), want);
    assert_string_equal(text_of(&w.why), why);
    assert_string_equal(text_of(&w.warnings), warnings);
}

static void test_across(void **state)
{
    (void)state;
    finish_says("tickTime=2000\n", ERR_INVALID,
                "dataDir is not set: it names the folder of the data", "");
    finish_says("dataDir=/d\nminSessionTimeout=70000\n", ERR_INVALID,
                "minSessionTimeout=70000 is larger than maxSessionTimeout=60000 (20 ticks of "
                "tickTime=3000 if not set); change one of them",
                "");
    finish_says("dataDir=/d\nenforce.auth.enabled=true\nenforce.auth.schemes=ip, digest\n"
                "admin.enableServer=false\n",
                ERR_OK, "", "");
    finish_says("dataDir=/d\nenforce.auth.enabled=true\nenforce.auth.schemes=digest,sasl\n",
                ERR_INVALID,
                "enforce.auth.enabled=true with enforce.auth.schemes=digest,sasl: for sasl, "
                "write authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider, "
                "too",
                "");
    finish_says("dataDir=/d\nenforce.auth.enabled=true\n", ERR_INVALID,
                "enforce.auth.enabled=true with enforce.auth.schemes=: must be schemes that "
                "are in use, as ip or digest",
                "");
    finish_says("dataDir=/d\nsessionRequireClientSASLAuth=true\n", ERR_INVALID,
                "sessionRequireClientSASLAuth=true needs the scheme sasl; write authProvider.1="
                "org.apache.zookeeper.server.auth.SASLAuthenticationProvider, too",
                "");
    finish_says("dataDir=/d\nauthProvider.1=org.apache.zookeeper.server.auth."
                "SASLAuthenticationProvider\nenforce.auth.enabled=true\n"
                "enforce.auth.schemes=digest,sasl\nsessionRequireClientSASLAuth=true\n"
                "admin.enableServer=false\n",
                ERR_OK, "", "");
}

#define LIMITS "dataDir=/d\ninitLimit=10\nsyncLimit=5\n"

static void test_ensemble_lines(void **state)
{
    (void)state;
    finish_says(LIMITS "server.3=c:1:2:observer\nserver.1=a:1:2\nserver.2=b:1:2;2181\n"
                       "server.4=d:1:2\n",
                ERR_OK, "", "");
    assert_int_equal(w.c.servers->n, 4);
    assert_int_equal(w.c.servers->voters_n, 3);
    assert_int_equal(w.c.servers->version, 0);
    assert_null(w.c.single);
    assert_int_equal(w.c.init_limit, 10);
    assert_int_equal(w.c.hello_ms, 15000); // syncLimit ticks
    // Of repeated lines the last one counts. A group makes the quorum hierarchical.
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2\nserver.3=x:1:2\nserver.3=c:1:2\n"
                       "group.1=1:2:3\nweight.3=2\n",
                ERR_OK, "", "");
    assert_true(w.c.servers->hierarchical);
    assert_true(slice_eq_str(members_find(w.c.servers, 3)->addrs[0].host, "c"));
    finish_says("dataDir=/d\nclientPort=2182\nserver.1=a:1:2;2181\n", ERR_OK, "",
                "a single server.N line makes no ensemble; this is a standalone server "
                "(standaloneEnabled=false makes it an ensemble of one)\n");
    assert_null(w.c.servers);
    assert_int_equal(w.c.single->servers[0].client.port, 2181);
    finish_says(LIMITS "standaloneEnabled=false\nserver.1=a:1:2\n", ERR_OK, "",
                "with one server no failure is survived; three are needed\n");
    assert_int_equal(w.c.servers->n, 1);
}

static void test_ensemble_warnings(void **state)
{
    (void)state;
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2\n", ERR_OK, "",
                "with two servers the loss of either stops the ensemble; three are needed to "
                "survive one\n");
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\nserver.4=d:1:2|e:1:2\n",
                ERR_OK, "",
                "4 participants survive no more failures than 3; an odd number is better\n"
                "server.4 has several addresses; Apache's servers take that only with "
                "multiAddress.enabled=true\n");
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\njute.maxbuffer=0x400000\n",
                ERR_OK, "",
                "jute.maxbuffer=4194304: every member of the ensemble needs the same value. "
                "Apache's servers ignore it in zoo.cfg; start them with -Djute.maxbuffer=4194304, "
                "or they may refuse what this server accepts and never join again\n");
    finish_says("dataDir=/d\njute.maxbuffer=0x400000\n", ERR_OK, "", "");
}

static void line_refused(const char *line, const char *why)
{
    config_fini(&w.c);
    config_init(&w.c);
    buf_clear(&w.why);
    assert_int_equal(parse(line), ERR_INVALID);
    assert_string_equal(text_of(&w.why), why);
}

static void test_ensemble_refused(void **state)
{
    (void)state;
    line_refused("a=b\nserver.1=host\n",
                 "zoo.cfg:2: server.1=host: must be server.N=host:quorumPort:electionPort, then "
                 ":participant or :observer, then ;clientPort or ;host:clientPort");
    line_refused("server.x=a:1:2\n",
                 "zoo.cfg:1: server.x=a:1:2: must be server.N=host:quorumPort:electionPort, then "
                 ":participant or :observer, then ;clientPort or ;host:clientPort");
    line_refused("group.1=1:1\n", "zoo.cfg:1: group.1=1:1: must be group.N= server numbers with "
                                  ": between, each in one group only");
    line_refused("weight.1=-1\n", "zoo.cfg:1: weight.1=-1: must be weight.N= a whole number that "
                                  "is not negative");
    finish_says("dataDir=/d\nsyncLimit=5\nserver.1=a:1:2\nserver.2=b:1:2\n", ERR_INVALID,
                "initLimit is not set: an ensemble needs it (a number of ticks)", "");
    finish_says("dataDir=/d\ninitLimit=5\nserver.1=a:1:2\nserver.2=b:1:2\n", ERR_INVALID,
                "syncLimit is not set: an ensemble needs it (a number of ticks)", "");
    finish_says("dataDir=/d\ninitLimit=-5\nserver.1=a:1:2\nserver.2=b:1:2\n", ERR_INVALID,
                "initLimit=-5: must not be negative", "");
    finish_says("dataDir=/d\ninitLimit=5000000\nserver.1=a:1:2\nserver.2=b:1:2\n", ERR_INVALID,
                "initLimit=5000000: too long, with tickTime=3000 at most 715827", "");
    finish_says(LIMITS "server.1=a:1:2:observer\n", ERR_INVALID,
                "the server.N lines name no participant: observers alone are no ensemble", "");
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2:observer\n", ERR_INVALID,
                "one participant with observers needs standaloneEnabled=false", "");
    finish_says(LIMITS "server.1=a:1:2\nserver.2=b:1:2\ngroup.1=1\n", ERR_INVALID,
                "group.N and weight.N lines: each participant must be in a group, each server of "
                "a group must be a participant or have a weight",
                "");
    finish_says(LIMITS "standaloneEnabled=false\n", ERR_INVALID,
                "standaloneEnabled=false without server.N lines: at least one must say who this "
                "server is",
                "");
    finish_says(LIMITS "server.1=a:1:2\ndynamicConfigFile=/z.dynamic\n", ERR_INVALID,
                "server.N, group.N and weight.N lines and dynamicConfigFile=/z.dynamic: they must "
                "all be in that file",
                "");
    finish_says("dataDir=/d\nssl.quorum.ocsp=true\n", ERR_UNSUPPORTED,
                "ssl.quorum.ocsp needs OCSP, which this version does not support yet; remove it",
                "");
    finish_says("dataDir=/d\nquorum.auth.enableSasl=true\n", ERR_INVALID,
                "quorum.auth.enableSasl=true needs the users of a JAAS file; write "
                "java.security.auth.login.config=FILE",
                "");
    finish_says("dataDir=/d\nquorum.auth.serverRequireSasl=true\n", ERR_INVALID,
                "quorum.auth.serverRequireSasl=true needs quorum.auth.learnerRequireSasl=true", "");
    finish_says("dataDir=/d\nquorum.auth.learnerRequireSasl=true\n", ERR_INVALID,
                "quorum.auth.learnerRequireSasl=true needs quorum.auth.enableSasl=true", "");
}

static void test_later(void **state)
{
    (void)state;
    finish_says("dataDir=/d\nadmin.enableServer=false\nadmin.serverPort=8080\nssl.keyStore.type=\n"
                "reconfigEnabled=false\ndatadir.autocreate=true\n"
                "metricsProvider.className=org.apache.zookeeper.metrics.impl."
                "DefaultMetricsProvider\nlocalSessionsEnabled=false\n",
                ERR_OK, "", "");
    finish_says("dataDir=/d\naudit.impl.class=x\nsecureClientPort=2281\n"
                "connection_throttle_freeze_time=1\nconnection_throttle_freeze_time=2\n"
                "audit.enable=true\nauthProvider.1=x\nadmin.enableServer=false\n",
                ERR_OK, "",
                "authProvider.1=x: ignored, for this Java class cannot be loaded; its scheme is "
                "refused in ACLs\n"
                "not supported yet, ignored: connection_throttle_freeze_time (random drops of "
                "connections)\n");
}

static void expect_text(const char *got, const char *want)
{
    assert_string_equal(got ? got : "(none)", want ? want : "(none)");
}

// The expected paths are those of Java 17 with LANG=C.UTF-8 and LANG=C.
static void test_folder_readings(void **state)
{
    (void)state;
    assert_int_equal(parse("dataDir=/z\xc3\xb6\ndataLogDir=/\\u00e4\\ud83d\\ude00\n"), ERR_OK);
    expect_text(w.c.data_dir, "/z\xc3\xb6");
    expect_text(w.c.data_dir_utf8, "/z\xc3\x83\xc2\xb6");
    expect_text(w.c.data_dir_ascii, "/z??");
    expect_text(w.c.data_log_dir, "/\xc3\xa4\xf0\x9f\x98\x80");
    expect_text(w.c.data_log_dir_utf8, NULL);
    expect_text(w.c.data_log_dir_ascii, "/???");
    assert_int_equal(parse("dataDir=/z\xf6\n"), ERR_OK); // the file is in ISO-8859-1
    expect_text(w.c.data_dir, "/z\xf6");
    expect_text(w.c.data_dir_utf8, "/z\xc3\xb6");
    expect_text(w.c.data_dir_ascii, "/z?");
    set_ok("dataDir", "/z\xc3\xb6"); // a value of the command line has only one reading
    expect_text(w.c.data_dir_utf8, NULL);
}

static void test_where_clients_are_served(void **state)
{
    (void)state;
    assert_int_equal(parse("clientPortAddress=\nsecureClientPort=2281\n"), ERR_OK);
    assert_true(w.c.client_address_empty);
    assert_int_equal(w.c.secure_port, 2281);
    assert_false(w.c.client_port_set);
    assert_int_equal(parse("clientPort=2181\nclientPortAddress=127.0.0.1\n"), ERR_OK);
    assert_false(w.c.client_address_empty);
    assert_true(w.c.client_port_set);
}

static void get(const char *key, const char *want)
{
    struct buf b = {0};
    assert_true(config_get(&w.c, slice_str(key), &b));
    assert_string_equal(text_of(&b), want);
    buf_fini(&b);
}

static void test_get(void **state)
{
    (void)state;
    assert_int_equal(parse("dataDir=/d\nautopurge.purgeInterval=1\nskipACL=yes\n"), ERR_OK);
    assert_int_equal(finish(), ERR_OK);
    get("dataLogDir", "/d");
    get("clientPortAddress", "");
    get("skipACL", "true");
    get("autopurge.purgeInterval", "1");
    get("maxSessionTimeout", "60000");
    get("snapshotSizeFactor", "0.33");
    struct buf b = {0};
    assert_false(config_get(&w.c, SLICE_LIT("netty.x"), &b));
    assert_false(config_get(&w.c, SLICE_LIT("ssl.ocsp"), &b));
    buf_fini(&b);
}

static void test_changes(void **state)
{
    (void)state;
    assert_int_equal(parse("dataDir=/d\ntickTime=3000\nmaxClientCnxns=-1\nskipACL=yes\n"
                           "DigestAuthenticationProvider.superDigest=super:x\n"
                           "autopurge.purgeInterval=24\n"),
                     ERR_OK);
    assert_int_equal(finish(), ERR_OK);
    struct buf b = {0};
    config_fmt_changes(&w.c, "  ", &b);
    assert_string_equal(text_of(&b), "  dataDir=/d\n  maxClientCnxns=-1\n"
                                     "  autopurge.purgeInterval=24\n  skipACL=yes\n"
                                     "  DigestAuthenticationProvider.superDigest=(not shown)\n");
    buf_fini(&b);
}

static void test_session_limits(void **state)
{
    (void)state;
    finish_says("dataDir=/d\ntickTime=2147483647\n", ERR_OK, "", "");
    assert_int_equal(w.c.session_min_ms, INT32_MAX);
    assert_int_equal(w.c.session_max_ms, INT32_MAX);
    finish_says("dataDir=/d\nminSessionTimeout=-5\nmaxSessionTimeout=0\n", ERR_OK, "", "");
    assert_int_equal(w.c.session_min_ms, 0);
    assert_int_equal(w.c.session_max_ms, 0);
}

static void test_conf(void **state)
{
    (void)state;
    assert_int_equal(parse("dataDir=/d\ndataLogDir=/l\ntickTime=2000\n"), ERR_OK);
    assert_int_equal(finish(), ERR_OK);
    struct buf b = {0};
    struct config_now now = {.client_port = w.c.client_port,
                             .secure_port = -1,
                             .data_bytes = 458,
                             .log_bytes = 67108880};
    config_fmt_conf(&w.c, &now, &b);
    assert_string_equal(text_of(&b), "clientPort=2181\nsecureClientPort=-1\ndataDir=/d/version-2\n"
                                     "dataDirSize=458\ndataLogDir=/l/version-2\n"
                                     "dataLogSize=67108880\ntickTime=2000\nmaxClientCnxns=60\n"
                                     "minSessionTimeout=4000\nmaxSessionTimeout=40000\n"
                                     "clientPortListenBacklog=-1\nserverId=0\n");
    buf_fini(&b);
}

// The table finds each of its keys, whatever the default is.
static void test_every_key(void **state)
{
    (void)state;
    static const char *const keys[] = {
#define CONFIG(type, field, key, source, def, min, max, help) key,
#define CONFIG_IDLE(type, key, source, why)                   key,
#define CONFIG_LATER(type, key, source, off, what)            key,
#define CONFIG_REFUSE(type, key, source, off, what)           key,
#include "config/config.def"
    };
    enum { KEYS = sizeof(keys) / sizeof(keys[0]) };
    for (size_t i = 0; i < KEYS; i++) {
        assert_in_range(strlen(keys[i]), 3, 64);
        for (size_t k = i + 1; k < KEYS; k++) {
            assert_string_not_equal(keys[i], keys[k]);
        }
        enum err e = config_set(&w.c, slice_str(keys[i]), SLICE_LIT("1"), &w.why);
        assert_true(e == ERR_OK || e == ERR_INVALID);
    }
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_sample_file),
        CASE(test_unknown_keys),
        CASE(test_purge),
        CASE(test_across),
        CASE(test_later),
        CASE(test_folder_readings),
        CASE(test_where_clients_are_served),
        CASE(test_get),
        CASE(test_changes),
        CASE(test_session_limits),
        CASE(test_conf),
        CASE(test_every_key),
        CASE(test_ensemble_lines),
        CASE(test_ensemble_warnings),
        CASE(test_ensemble_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
