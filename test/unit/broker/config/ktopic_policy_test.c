// SPDX-License-Identifier: Apache-2.0
//
// The syntax of the policy for topics, and its verdicts.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/topic_policy.h"
#include "broker/limits.h"

#define RULES                                                                     \
    "big[.].* partitions=..200;\n"                                                \
    " audit[.].*  retention.ms=365d.. cleanup.policy=delete|compact,delete ;; "   \
    ".* partitions=2..50 replicas=3 retention.ms=1h..30d max.message.bytes=..8M " \
    "unclean.leader.election.enable=false;"

struct world {
    struct ksettings set;
    struct kpolicy policy;
};

static void begin(struct world *w, const char *names, const char *rules)
{
    struct buf warnings = {0}, why = {0};
    ksettings_init(&w->set);
    ksettings_set(&w->set, SLICE_LIT("zookeeper.connect"), SLICE_LIT("localhost:2181"));
    ksettings_set(&w->set, SLICE_LIT("topic.policy.names"), slice_str(names));
    ksettings_set(&w->set, SLICE_LIT("topic.policy.rules"), slice_str(rules));
    assert_int_equal(ksettings_finish(&w->set, &warnings, &why), ERR_OK);
    kpolicy_init(&w->policy, &w->set, &w->set.mem);
    buf_fini(&warnings);
    buf_fini(&why);
}

// `text` has KEY=VALUE, separated by blanks. The topic has 2 partitions and 3 replicas otherwise.
static struct kpolicy_topic topic_of(struct world *w, const char *text)
{
    struct ktopic_conf *conf = arena_alloc(&w->set.mem, sizeof(*conf));
    struct kpolicy_topic t = {2, 3, conf};
    *conf = w->set.topic;
    for (struct slice rest = slice_str(text); rest.n;) {
        struct slice value = ksetting_next_word(&rest, ' '), key = ksetting_next_word(&value, '=');
        const struct ksetting *k = ktopic_setting_find(key);
        assert_true(k ? ksetting_read(k, value, conf, NULL)
                      : ksetting_read_rate(value, *key.p == 'p' ? &t.partitions : &t.replicas));
    }
    return t;
}

// The refusal, or "". `before` is NULL for a new topic.
static const char *judge(struct world *w, const char *name, const char *before, const char *after)
{
    struct buf why = {0};
    struct kpolicy_topic old = topic_of(w, before ? before : "");
    bool is_allowed =
        kpolicy_judge(&w->policy, slice_str(name), before ? &old : NULL, topic_of(w, after), &why);
    assert_int_equal(is_allowed, why.n == 0);
    const char *text = arena_fmt(&w->set.mem, "%.*s", SLICE_ARG(buf_slice(&why)));
    buf_fini(&why);
    return text;
}

static void test_verdicts(void **state)
{
    (void)state;
    static const struct {
        const char *name, *before, *after;
        bool is_allowed;
    } cases[] = {
        {"a", NULL, "", true},
        {"A", NULL, "", false},
        {"a.B", NULL, "", false}, // the whole name counts
        {"A", "", "partitions=9", true},
        {"a", NULL, "partitions=1", false},
        {"a", NULL, "partitions=50", true},
        {"a", NULL, "partitions=51", false},
        {"a", NULL, "partitions=0 replicas=0", true},
        {"a", NULL, "replicas=2", false},
        {"a", NULL, "replicas=4", false},
        {"a", NULL, "retention.ms=3600000", true},
        {"a", NULL, "retention.ms=3599999", false},
        {"a", NULL, "retention.ms=-1", false},
        {"a", NULL, "max.message.bytes=8388608", true},
        {"a", NULL, "max.message.bytes=8388609", false},
        {"a", NULL, "unclean.leader.election.enable=TRUE", false},
        // The first rule with a key counts for that key alone.
        {"big.a", NULL, "partitions=200", true},
        {"big.a", NULL, "partitions=1", true},
        {"big.a", NULL, "partitions=201", false},
        {"big.a", NULL, "replicas=1", false},
        {"audit.a", NULL, "", false}, // the default of retention.ms is too short
        {"audit.a", NULL, "retention.ms=-1", true},
        {"audit.a", NULL, "retention.ms=-1 cleanup.policy=delete,compact", true},
        {"audit.a", NULL, "retention.ms=-1 cleanup.policy=compact", false},
        {"audit.a", NULL, "retention.ms=-1 cleanup.policy=", false},
        // A topic that violates a rule may stay as it is, or come closer.
        {"a", "retention.ms=-1", "retention.ms=-1 segment.ms=5", true},
        {"a", "retention.ms=-1", "retention.ms=9000000000", true},
        {"a", "retention.ms=9000000000", "retention.ms=-1", false},
        {"a", "retention.ms=-1", "retention.ms=5", false},
        {"a", "replicas=1", "replicas=2", true},
        {"a", "replicas=2", "replicas=1", false},
        {"a", "partitions=60", "partitions=61", false},
        {"audit.a", "cleanup.policy=compact", "cleanup.policy=compact segment.ms=5", true},
        {"audit.a", "cleanup.policy=compact", "cleanup.policy=", false},
    };
    struct world w;
    begin(&w, "[a-z.]+", RULES);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        const char *why = judge(&w, cases[i].name, cases[i].before, cases[i].after);
        if (!*why != cases[i].is_allowed) {
            fail_msg("%s with %s: '%s'", cases[i].name, cases[i].after, why);
        }
    }
    assert_string_equal(judge(&w, "a", NULL, "retention.ms=-1"),
                        "the topic would have retention.ms=-1, but topic.policy.rules demands "
                        "retention.ms=1h..30d for names that match .*");
    assert_string_equal(judge(&w, "A", NULL, ""),
                        "topic.policy.names demands a name that matches [a-z.]+");
    ksettings_fini(&w.set);
}

static bool accepts(const char *key, struct slice value)
{
    struct buf why = {0};
    bool is_good = kpolicy_check_value(ksetting_find(slice_str(key)), value, &why);
    assert_int_equal(is_good, why.n == 0);
    buf_fini(&why);
    return is_good;
}

static void test_mistakes_are_refused(void **state)
{
    (void)state;
    static const char *const wrong[] = {"partitions=3",
                                        "partitions=3 replicas=3",
                                        ".*",
                                        "* partitions=3",
                                        "( partitions=3",
                                        ".* partitions",
                                        ".* partitions=",
                                        ".* partitions=5..1",
                                        ".* partitions=1-5",
                                        ".* partitions=1...5",
                                        ".* partitions=-1",
                                        ".* partitions=5k",
                                        ".* partition=5",
                                        ".* replicas=3 a.* replicas=1",
                                        ".* replicas=3 replicas=1",
                                        ".* retention.ms=..30days",
                                        ".* retention.ms=..99999999999999999999",
                                        ".* cleanup.policy=",
                                        ".* cleanup.policy=delete||compact",
                                        ".* cleanup.policy=erase",
                                        ".* min.cleanable.dirty.ratio=1",
                                        ".* preallocate=false"};
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        if (accepts("topic.policy.rules", slice_str(wrong[i]))) {
            fail_msg("%s", wrong[i]);
        }
    }
    assert_false(accepts("topic.policy.names", SLICE_LIT("a b")));
    assert_false(accepts("topic.policy.names", SLICE_LIT("*")));
    struct buf many = {0};
    for (int i = 0; i <= KLIMIT_POLICY_RULES; i++) {
        assert_true(accepts("topic.policy.rules", buf_slice(&many)));
        buf_fmt(&many, "a%d replicas=..;", i);
    }
    assert_false(accepts("topic.policy.rules", buf_slice(&many)));
    buf_fini(&many);
}

// A stored value reaches all brokers, so none that passes the check may stop them.
static void test_damaged_rules_are_refused_or_work(void **state)
{
    (void)state;
    static const char marks[] = "\0 ;=.|,-19(*\n\377";
    const struct ksetting *k = ksetting_find(SLICE_LIT("topic.policy.rules"));
    struct world w;
    begin(&w, "", "");
    assert_true(kpolicy_is_empty(&w.policy));
    int accepted = 0;
    for (size_t i = 0; i < sizeof(RULES) - 1; i++) {
        for (size_t m = 0; m < sizeof(marks) - 1; m++) {
            char copy[] = RULES;
            copy[i] = marks[m];
            struct slice text = slice_of(copy, sizeof(copy) - 1);
            if (accepts(k->key, text)) {
                assert_true(ksetting_read(k, text, &w.set, &w.set.mem));
                kpolicy_init(&w.policy, &w.set, &w.set.mem);
                assert_string_equal(judge(&w, "audit.a", "replicas=9", "replicas=9"), "");
                accepted++;
            }
        }
    }
    assert_true(accepted > 100);
    ksettings_fini(&w.set);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_verdicts),
        cmocka_unit_test(test_mistakes_are_refused),
        cmocka_unit_test(test_damaged_rules_are_refused_or_work),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
