// SPDX-License-Identifier: Apache-2.0
//
// Settings from Java flags and from the files in which operators keep them.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "config/jvmflags.h"

struct result {
    struct buf all; // "name=value (from)", a line each
    struct buf warnings, why;
};

static struct result r;

static int teardown(void **state)
{
    (void)state;
    buf_fini(&r.all);
    buf_fini(&r.warnings);
    buf_fini(&r.why);
    return 0;
}

static const char *text_of(struct buf *b)
{
    buf_put_u8(b, 0);
    b->n--;
    return (const char *)b->p;
}

static void keep(struct jvmflags *f)
{
    for (size_t i = 0; i < f->n; i++) {
        buf_fmt(&r.all, "%s=%s (%s)\n", f->all[i].name, f->all[i].value, f->all[i].from);
    }
    jvmflags_fini(f);
}

static enum err read_env(const char *text)
{
    struct jvmenv env = {0};
    struct jvmflags f = {0};
    enum err e = jvmenv_read(&env, "java.env", slice_str(text), &r.warnings, &r.why);
    if (e == ERR_OK) {
        e = jvmflags_put_env(&f, &env, &r.warnings, &r.why);
    }
    keep(&f);
    jvmenv_fini(&env);
    return e;
}

static void takes_the_settings_among_the_flags(void **state)
{
    (void)state;
    struct jvmflags f = {0};
    jvmflags_put(
        &f, "command line",
        SLICE_LIT("-Xmx1g -Dzookeeper.snapCount=5 -Djava.io.tmpdir=/t\n"
                  " -Djute.maxbuffer=4194304\t-Dreadonlymode.enabled -Dzookeeper.clientPort=1 "
                  "-Dzookeeper.ssl.protocol=TLSv1.3 -Dzookeeper.forceSync=\"no\""));
    keep(&f);
    assert_string_equal(text_of(&r.all), "zookeeper.snapCount=5 (command line)\n"
                                         "jute.maxbuffer=4194304 (command line)\n"
                                         "readonlymode.enabled= (command line)\n"
                                         "zookeeper.ssl.protocol=TLSv1.3 (command line)\n"
                                         "zookeeper.forceSync=\"no\" (command line)\n");
}

static void reads_the_files_of_apache_and_debian(void **state)
{
    (void)state;
    assert_int_equal(read_env("export JVMFLAGS=\"-Dzookeeper.snapCount=5 $JVMFLAGS\"\n"
                              "SERVER_JVMFLAGS=\"-Xms1g \\\n  -Dzookeeper.snapCount=4\"\n"
                              "CLIENT_JVMFLAGS=-Dzookeeper.snapCount=3\n"
                              "ZK_SERVER_HEAP=2000\n"),
                     ERR_OK);
    assert_int_equal(read_env("ZOOCFG=/etc/zookeeper/conf/zoo.cfg\n"
                              "JAVA_OPTS=\"-Djute.maxbuffer=5\"\nJAVA=/usr/bin/java\n"),
                     ERR_OK);
    assert_int_equal(read_env("ZOO_DATADIR_AUTOCREATE_DISABLE=1\n"), ERR_OK);
    assert_string_equal(text_of(&r.all), "zookeeper.snapCount=4 (java.env:2: SERVER_JVMFLAGS)\n"
                                         "zookeeper.snapCount=5 (java.env:1: JVMFLAGS)\n"
                                         "jute.maxbuffer=5 (java.env:2: JAVA_OPTS)\n"
                                         "zookeeper.datadir.autocreate=false (java.env:1: "
                                         "ZOO_DATADIR_AUTOCREATE_DISABLE)\n");
    assert_string_equal(text_of(&r.warnings), "");
}

static void refuses_a_setting_that_it_cannot_know(void **state)
{
    (void)state;
    assert_int_equal(read_env("\nJVMFLAGS=\"-Xmx$HEAP -Dzookeeper.snapCount=$COUNT\"\n"),
                     ERR_UNSUPPORTED);
    assert_string_equal(text_of(&r.why),
                        "java.env:2: -Dzookeeper.snapCount depends on $COUNT, which "
                        "the file does not set; give it by --jvm-flags");
    buf_clear(&r.why);
    assert_int_equal(read_env("if [ -d /big ]; then\n  JVMFLAGS=-Dzookeeper.snapCount=5\nfi\n"),
                     ERR_UNSUPPORTED);
    assert_string_equal(
        text_of(&r.why),
        "java.env:2: whether -Dzookeeper.snapCount counts depends on a condition, and "
        "nothing in the file is run; give what counts by --jvm-flags");
    assert_int_equal(read_env("[ -d /big ] && JVMFLAGS=\"-Xmx8g $JVMFLAGS\"\n"), ERR_OK);
}

static void warns_of_flags_that_may_be_elsewhere(void **state)
{
    (void)state;
    assert_int_equal(read_env("A=-Dzookeeper.snapCount=5\nJVMFLAGS=\"$MORE $A\"\n"
                              "B=-Dzookeeper.snapCount=6\n"),
                     ERR_OK);
    assert_string_equal(
        text_of(&r.warnings),
        "java.env:2: $MORE is not set in the file; should it hold settings, give them "
        "by --jvm-flags\n"
        "java.env:3: B holds -Dzookeeper.snapCount, but Apache's scripts do not give "
        "this variable to Java; if yours do, give its flags by --jvm-flags\n");
}

static void zoo_cfg_comes_before_properties(void **state)
{
    (void)state;
    struct jvmflags f = {0};
    struct config c;
    config_init(&c);
    assert_int_equal(config_parse(&c, "zoo.cfg", SLICE_LIT("snapCount=500\n"), &r.warnings, &r.why),
                     ERR_OK);
    jvmflags_put(&f, "f",
                 SLICE_LIT("-Dzookeeper.snapCount=5 -Dzookeeper.commitLogCount=0x10 "
                           "-Dzookeeper.skipACL=true -Djute.maxbuffer=0x400000"));
    assert_int_equal(jvmflags_apply(&f, &c, &r.warnings, &r.why), ERR_OK);
    assert_int_equal(c.snap_count, 500);
    assert_int_equal(c.commit_log_count, 500);
    assert_int_equal(c.frame_max, 0x400000);
    assert_false(c.skip_acl);
    assert_non_null(strstr(text_of(&r.warnings), "f: skipACL=true"));
    jvmflags_fini(&f);
    config_fini(&c);
}

static void keys_that_come_several_times(void **state)
{
    (void)state;
    struct jvmflags f = {0};
    struct config c, other;
    struct buf why = {0}, b = {0};
    config_init(&c);
    config_init(&other);
    jvmflags_put(&f, "f",
                 SLICE_LIT("-Dzookeeper.superUser=a -Dzookeeper.superUser.2=b "
                           "-Djava.security.auth.login.config=/jaas"));
    assert_int_equal(jvmflags_apply(&f, &c, &why, &why), ERR_OK);
    assert_int_equal(config_set(&other, SLICE_LIT("superUser"), SLICE_LIT("a"), &why), ERR_OK);
    jvmflags_fmt(&c, &other, &b);
    assert_string_equal(text_of(&b), "java.security.auth.login.config=/jaas, superUser.2=b");
    jvmflags_fini(&f);
    config_fini(&c);
    config_fini(&other);
    buf_fini(&why);
    buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_that_come_several_times),
        cmocka_unit_test_teardown(takes_the_settings_among_the_flags, teardown),
        cmocka_unit_test_teardown(reads_the_files_of_apache_and_debian, teardown),
        cmocka_unit_test_teardown(refuses_a_setting_that_it_cannot_know, teardown),
        cmocka_unit_test_teardown(warns_of_flags_that_may_be_elsewhere, teardown),
        cmocka_unit_test_teardown(zoo_cfg_comes_before_properties, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
