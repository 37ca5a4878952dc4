// SPDX-License-Identifier: Apache-2.0
//
// The plans of topologies: their tasks, their internal topics, and why they cannot run.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/slice_text.h"
#include "broker/coordination/group/streams/topology.h"
#include "test/support/ktopology_text.h"

// The words are NAME:PARTITIONS.
static void put_topics(struct kcatalog *catalog, const char *words)
{
    struct kmsg_uuid id = {{1}};
    for (struct slice rest = slice_str(words); rest.n; id.bytes[0]++) {
        struct slice word = slice_cut(&rest, ' '), name = slice_cut(&word, ':');
        kcatalog_put(catalog, name, id, (int32_t)strtol((const char *)word.p, NULL, 10));
    }
}

// The tasks of each subtopology, the topics to create, or the status with its text.
static const char *result_of(const struct ktopology *t, struct arena *a)
{
    const char *text = t->status == KSTREAMS_READY ? "tasks" : "create";
    struct create_topics_request q = ktopology_missing(t, a);
    for (int32_t i = 0; i < q.topics_n; i++) {
        text = arena_fmt(a, "%s %.*s:%d", text, SLICE_ARG(q.topics[i].name),
                         q.topics[i].num_partitions);
    }
    for (int32_t i = 0; t->status == KSTREAMS_READY && i < t->subtopologies_n; i++) {
        text = arena_fmt(a, "%s %d", text, t->subtopologies[i].tasks);
    }
    return q.topics_n || t->status == KSTREAMS_READY ? text
                                                     : arena_fmt(a, "%d %s", t->status, t->detail);
}

static void test_plans(void **state)
{
    (void)state;
    static const struct {
        const char *topology, *topics, *result; // its start
    } cases[] = {
        {"a b", "a:2 b:5", "tasks 5"},
        {"a c a b", "a:1 b:2 c:1", "tasks 2"}, // sorted but for a name that comes twice
        {"a b; c d e", "b:1", "1 Source topics a, c, d and 1 additional topics are missing."},
        {"a >r; <r +log", "a:3", "create log:3 r:3"},
        {"a >r; <r +log", "a:3 r:3 log:3", "tasks 3 3"},
        {"a >r; <r:7 +log", "a:3", "create log:7 r:7"},
        {"<s +log; <r >s; a >r", "a:4", "create log:4 r:4 s:4"},
        {"a >r; b >r; <r", "a:2 b:6", "create r:2"},
        // Kafka visits the subtopology 11 before 1.
        {"<r; a >r; a; a; a; a; a; a; a; a; a; b >r", "a:2 b:6", "create r:6"},
        {"a >r; b <r = +log", "a:2 b:6", "create log:6 r:6"},
        {"a >r; b >s; <r <s =", "a:2 b:6", "create r:6 s:6"},
        {"a >r; b >s; <r:3 <s =", "a:2 b:6", "create r:3 s:3"},
        {"a >r >f; b >s; <r <s =; <f:9", "a:2 b:6", "create f:9 r:9 s:9"},
        {"a >r >f >g; b >s; <r <s =; <f:9; <g:8", "a:2 b:6", "create f:9 g:8 r:6 s:6"},
        {"a b =", "a:2 b:3",
         "2 Following topics do not have the same number of partitions: [{a=2, b=3}]"},
        {"a >r; b <r:5 =", "a:2 b:3", "2 Number of partitions [5] of repartition topic [r]"},
        {"a +log", "a:4 log:3",
         "2 Existing topic log has different number of partitions: expected 4, found 3"},
        {"a >r; <r", "a:4 r:3", "2 Existing topic r has different"},
        {"<r >s; <s >r", "",
         "7 Failed to compute number of partitions for all repartition topics. There"},
        {"a <r", "a:1",
         "7 Failed to compute number of partitions for all repartition topics, because"},
        {"+log", "", "7 No source topics found for subtopology 0"},
        {"a >r; <r:-1", "a:1", "7 A repartition topic has a negative number"},
        {"", "", "tasks"},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct arena a = {0};
        struct kcatalog catalog;
        kcatalog_init(&catalog, 1);
        struct ktopology *t = ktopology_new(&catalog, ktopology_of_text(cases[i].topology, &a));
        put_topics(&catalog, cases[i].topics);
        ktopology_plan(t);
        const char *result = result_of(t, &a);
        if (strncmp(result, cases[i].result, strlen(cases[i].result)) != 0) {
            fail_msg("%s: %s", cases[i].topology, result);
        }
        ktopology_free(&t);
        kcatalog_fini(&catalog);
        arena_fini(&a);
    }
}

static void test_the_order_of_subtopologies_does_not_matter(void **state)
{
    (void)state;
    struct arena a = {0};
    struct kcatalog catalog;
    kcatalog_init(&catalog, 1);
    struct streams_topology *v = ktopology_of_text("a; b +log", &a);
    struct ktopology *t = ktopology_new(&catalog, v);
    struct streams_subtopology first = v->subtopologies[0];
    v->subtopologies[0] = v->subtopologies[1];
    assert_false(ktopology_equals(t, v));
    v->subtopologies[1] = first;
    assert_true(ktopology_equals(t, v));
    v->subtopologies[0].state_changelog_topics[0].replication_factor = 3;
    assert_false(ktopology_equals(t, v));
    ktopology_free(&t);
    kcatalog_fini(&catalog);
    arena_fini(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plans),
        cmocka_unit_test(test_the_order_of_subtopologies_does_not_matter),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
