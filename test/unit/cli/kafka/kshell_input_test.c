// SPDX-License-Identifier: Apache-2.0
//
// Options, settings and plan files are read as their writer has meant them, or get a message.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "broker/operate/manage/acls.h"
#include "cli/kafka/config.h"
#include "cli/kafka/move_file.h"
#include "cli/kafka/rows.h"
#include "cli/words.h"
#include "env.h"

// Parses a line with its time and --config. `value` is the result of these; NULL: the line is
// refused. `says` is a part of standard error; NULL: that is empty.
static void check(const char *line, const char *value, const char *says)
{
    struct env env = {.wall = {1795262400000}}; // 2026-11-21T12:00Z
    struct kshell k = {.env = &env};
    char said[1024] = "";
    FILE *err = fmemopen(said, sizeof(said), "w");
    struct words w;
    struct kshell_line l;
    struct kmanage_edit e = {0};
    int64_t ms = -1;
    assert_int_equal(words_split(line, &w), WORDS_OK);
    out_init(&k.out, stdout, err, false, OUT_COLOR_NEVER);
    kshell_line_read(&l, w.n, w.word, &k.mem);
    bool is_good =
        kshell_parse(&k, &l, false) && kshell_time(&k, "before", &ms) &&
        kshell_time(&k, "timestamp", &ms) && kshell_time(&k, "since", &ms) &&
        (!kshell_has(&k, "config") || kshell_read_edit(&k, kshell_option(&k, "config"), &e));
    const char *got = ms >= 0     ? kshell_number_text(&k, ms)
                      : e.value.n ? kshell_text(&k, e.value)
                                  : "";
    fclose(err);
    if (is_good != (value != NULL) || (value && strcmp(got, value) != 0) ||
        (says ? !strstr(said, says) : said[0] != '\0')) {
        fail_msg("%s gives \"%s\", and says: %s", line, got, said);
    }
    args_fini(&k.args);
    arena_fini(&k.mem);
    words_fini(&w);
}

static void times_have_their_unit(void **state)
{
    (void)state;
    const char *ms = "1795258800000";
    setenv("TZ", "CET-1", 1);
    check("topic trim t --before 2026-11-21T12:00", ms, "is 2026-11-21T12:00:00+0100, 1h ago");
    check("topic trim t --before 1795258800", ms, "(in seconds) is 2026-11-21T12:00:00+0100");
    check("topic trim t --before 1795258800000", ms, "1h ago");
    check("topic trim t --before 1795258800000000", ms, "(in microseconds)");
    check("topic trim t --before 1795258800000000000", ms, "(in nanoseconds)");
    check("topic trim t --before 1h", ms, NULL);
    check("topic trim t --before 0", "0", "1970");
    check("topic trim t --before 1795266000", "1795266000000", "1h in the future");
    check("produce t --timestamp 1000", "1000", "1970");
    check("consume t --since 1", "1", "1970");
    check("produce t --timestamp 20261121", NULL, "no likely time");
    check("topic trim t --before 7", NULL, "no likely time");
    check("topic trim t --before 20261121", NULL, "no likely time");
    check("topic trim t --before 202611211200", NULL, "no likely time");
    check("topic trim t --before 20261121120000", NULL, "no likely time");
    check("topic trim t --before 1795258800s", NULL, "wants a time");
}

static void settings_have_units_and_lists(void **state)
{
    (void)state;
    check("topic alter t -c retention.ms=1w", "604800000", NULL);
    check("topic alter t -c retention.ms=-1", "-1", NULL);
    check("topic alter t -c retention.ms=6m", "360000", "not in months");
    check("topic alter t -c retention.ms=1y", NULL, "h, d and w");
    check("topic alter t -c a.hours=2d", "48", NULL);
    check("topic alter t -c a.hours=90m", NULL, "whole number of hours");
    check("topic alter t -c a.throttled.rate=1M", "1048576", NULL);
    check("topic alter t -c cleanup.policy=[compact,delete]", "compact,delete", NULL);
    check("topic alter t -c cleanup.policy=", "", "not its default");
    check("topic alter t -c a.password=[x]", "[x]", NULL);
    check("topic alter t -c a.name=CN=a,ou=b", "CN=a,ou=b", NULL);
    check("topic alter t -c a.b=[x,y],c.d=2", NULL, "second KEY=VALUE");
}

static void slips_are_noticed(void **state)
{
    (void)state;
    check("group list -t ''", NULL, "--topic is empty");
    check("produce t -k ''", "", "--key is empty");
    check("acl create --topic --dry-run", NULL, "followed by another option");
    check("produce t --key=--whole --null ''", "", NULL);
    check("produce t -delim", NULL, "no option -delim");
    check("produce t -kkey", "", NULL);
    check("produce t -d broker,msg", NULL, "kcat");
    check("group reset g --topic orders:0,1", NULL, "add --partition 0,1");
    check("group delete-offsets a:b t --partitions 1", "", NULL);
    check("consume t --partition 1", "", NULL);
    check("topic delete --if-exists test-.*", NULL, "pattern");
    check("topic list test-.*", "", "no regular expression");
    check("acl create --topic a,b", NULL, "each topic by itself");
    check("acl delete --topic a,b --topic *", "", NULL);
    check("acl create --deny-principal a,b", "", "as one name");
    check("consume t -J", NULL, "use --json");
    check("-L", NULL, "topic list");
    check("balance --cancel --leaders", "", "--leaders has no effect with --cancel");
}

static void hosts_are_written_as_brokers_see_them(void **state)
{
    (void)state;
    static const char *const hosts[][2] = {{"::ffff:1.2.3.4", "1.2.3.4"},
                                           {"::FFFF:102:304", "1.2.3.4"},
                                           {"64:ff9b::1.2.3.4", "64:ff9b:0:0:0:0:102:304"},
                                           {"::1", "0:0:0:0:0:0:0:1"},
                                           {"fe80::1%2", "fe80::1%2"}};
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(hosts) / sizeof(hosts[0]); i++) {
        assert_true(kmanage_acl_is_host(&mem, hosts[i][0]));
        assert_true(slice_eq_str(kmanage_acl_host(&mem, hosts[i][0]), hosts[i][1]));
    }
    assert_false(kmanage_acl_is_host(&mem, "1.2.3.4:9092"));
    arena_fini(&mem);
}

static const char *parse_plan(struct arena *mem, const char *rest, struct kmove_file *f)
{
    char *text = arena_fmt(
        mem, "{'partitions':[{'topic':'b','partition':0,'replicas':[1]},{'topic':%s}]}", rest);
    for (char *p = text; (p = strchr(p, '\''));) {
        *p = '"';
    }
    return kmove_file_parse(mem, slice_str(text), f);
}

static void a_plan_is_read_whole_or_refused(void **state)
{
    (void)state;
    static const char *const wrong[][2] = {
        {"'b','partition':0,'replicas':[2]", "b-0 twice"},
        {"'a','partition':'1','replicas':[2]", "entry 2 is not like"},
        {"'a','partition':1,'replicas':[]", "entry 2 is not like"},
        {"'a','partition':1,'replicas':[2,2]", "a broker twice"},
        {"'a','partition':1,'replicas':[4294967297]", "not the id"},
        {"'a','partition':1,'replicas':[2],'log_dirs':['/d']", "disks"},
        {"'a','partition':1,'replicas':[2],'replicas':[3]", "duplicate"},
        {"'a','partition':1,'replicas':[2]}]} {'partitions':[{", "one plan"},
    };
    struct arena mem = {0};
    struct kmove_file f;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        const char *why = parse_plan(&mem, wrong[i][0], &f);
        assert_true(why && strstr(why, wrong[i][1]));
    }
    assert_null(
        parse_plan(&mem, "'a','partition':1,'replicas':[3,2],'log_dirs':['any','any']", &f));
    assert_int_equal(kmove_file_find(&f, SLICE_LIT("a"), 1)->replicas[0], 3);
    assert_null(kmove_file_find(&f, SLICE_LIT("a"), 0));
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_have_their_unit),
        cmocka_unit_test(settings_have_units_and_lists),
        cmocka_unit_test(slips_are_noticed),
        cmocka_unit_test(hosts_are_written_as_brokers_see_them),
        cmocka_unit_test(a_plan_is_read_whole_or_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
