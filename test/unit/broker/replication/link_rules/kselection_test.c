// SPDX-License-Identifier: Apache-2.0
//
// Which topics a link's patterns select, and what their mirrors are called.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/link_rules/selection.h"

static struct klink_selection select_by(const char *topics, const char *excluded,
                                        const char *prefix, const char *source_prefix,
                                        struct arena *mem)
{
    struct klink_selection s;
    klink_select(&(struct klink_conf){.topics = slice_str(topics),
                                      .excluded_topics = slice_str(excluded),
                                      .prefix = slice_str(prefix),
                                      .source_prefix = slice_str(source_prefix)},
                 mem, &s);
    return s;
}

static void test_the_name_of_a_mirror(void **state)
{
    (void)state;
    static const struct {
        const char *topics, *excluded, *prefix, *source_prefix, *at_source, *mirror;
    } rows[] = {
        {"a.*", "", "", "", "ab", "ab"},
        {"a", "", "", "", "ab", NULL},
        {".*", "a.*|b", "", "", "ab", NULL},
        {".*", "a", "", "", "ab", "ab"},
        {"a", "", "east.", "", "a", "east.a"},
        {"a", "", "", "east.", "east.a", "a"},
        {".*", "", "", "east.", "a", NULL},
        {".*", "", "", "east.", "east.", NULL},
        {".*", "", "", "", "__a", NULL},
        {".*", "", "east.", "", "__a", NULL},
        {".*|__a", "", "", "", "__a", "__a"},
        {".*|__a", "", "", "", "__b", NULL},
        {"^(t|__msk_.*)$", "", "", "", "__msk_offsets", "__msk_offsets"},
        {"__.*", "", "", "", "__consumer_offsets", NULL},
        {"__.*", "", "", "", "__remote_log_metadata", NULL},
        {"(", "", "", "", "a", NULL},
    };
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        struct klink_selection s = select_by(rows[i].topics, rows[i].excluded, rows[i].prefix,
                                             rows[i].source_prefix, &mem);
        struct metadata_response_topic t = {.name = slice_str(rows[i].at_source)};
        struct slice name = klink_wanted_topic(&s, &t, &mem);
        if (rows[i].mirror ? !slice_eq_str(name, rows[i].mirror) ||
                                 !slice_eq(klink_source_name(&s.names, name, &mem), t.name)
                           : name.p != NULL) {
            fail_msg("row %zu gives '%.*s'", i, SLICE_ARG(name));
        }
    }
    arena_fini(&mem);
}

static void test_the_plain_names_of_a_pattern(void **state)
{
    (void)state;
    static const char *const rows[][2] = {
        {"a|b", "a b "},    {"^(?:a|b\\.c)$", "a b.c "}, {"a.b|c.*|d+", "a.b "},
        {"(a|b)c|d", "d "}, {"(a)|(b)", "a b "},         {"[a|b]|c", "c "},
        {"a\\|b", ""},      {"a||excluded|", "a "},      {"", ""},
        {"(?i)a", ""},
    };
    struct arena mem = {0};
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        const char *all = "";
        for (const struct slice *name = select_by(rows[i][0], "ex.*", "", "", &mem).named_topics;
             name->p; name++) {
            all = arena_fmt(&mem, "%s%.*s ", all, SLICE_ARG(*name));
        }
        assert_string_equal(all, rows[i][1]);
    }
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_name_of_a_mirror),
        cmocka_unit_test(test_the_plain_names_of_a_pattern),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
