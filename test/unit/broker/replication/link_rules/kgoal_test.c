// SPDX-License-Identifier: Apache-2.0
//
// The next step for each goal and each state of a mirror.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/link_rules/goal.h"

enum { SEEN_MS = 100, LATER_MS = 101 };
enum place { OURS, OURS_LATER, OF_ANOTHER_LINK, OF_AN_EARLIER_TOPIC, WITHOUT_TOPIC };

static const struct kcluster_topic topic = {.id = {1}};

static struct klink_goal goal_of(enum klink_aim aim)
{
    return (struct klink_goal){aim,  SEEN_MS,          {{1}},           {{7}},
                               true, SLICE_LIT("5,6"), SLICE_LIT("5,9")};
}

static struct kmirror mirror_of(enum kmirror_state state, enum place place)
{
    if (!state) {
        return (struct kmirror){0};
    }
    return (struct kmirror){.state = state,
                            .since_ms = place == OURS_LATER ? LATER_MS : SEEN_MS,
                            .link = slice_str(place == OF_ANOTHER_LINK ? "other" : "dr"),
                            .id = {{place == OF_AN_EARLIER_TOPIC ? 2 : 1}},
                            .stamp = SLICE_LIT("stamp")};
}

// A column for each state: none, creating, copying, stopped, ending, ended, rewinding.
// '.': nothing. 'w': wait. '!': refuse. Otherwise the state that is stored: 'x' none, 'c' copying,
// 'e' ending, 'r' rewinding.
static const struct {
    enum klink_aim aim;
    enum place place;
    const char *steps;
} table[] = {
    {KLINK_AIM_END, OURS, ".eee..w"},
    {KLINK_AIM_END, OURS_LATER, ".eee..w"},
    {KLINK_AIM_END, OF_ANOTHER_LINK, "......."},
    {KLINK_AIM_END, OF_AN_EARLIER_TOPIC, ".e....."}, // a reserved name has no id yet
    {KLINK_AIM_END, WITHOUT_TOPIC, "......."},
    {KLINK_AIM_FOLLOW, OURS, "r....rr"},
    {KLINK_AIM_FOLLOW, OURS_LATER, "r......"},
    {KLINK_AIM_FOLLOW, OF_ANOTHER_LINK, "r....r."},
    {KLINK_AIM_FOLLOW, OF_AN_EARLIER_TOPIC, "r.rrrrr"},
    {KLINK_AIM_FOLLOW, WITHOUT_TOPIC, "......."},
    {KLINK_AIM_RETRY, OURS, "...c..."},
    {KLINK_AIM_RETRY, OURS_LATER, "......."},
    {KLINK_AIM_RETRY, OF_ANOTHER_LINK, "......."},
    {KLINK_AIM_RETRY, OF_AN_EARLIER_TOPIC, "......."},
    {KLINK_AIM_RETRY, WITHOUT_TOPIC, "......."},
    {KLINK_AIM_FORGET, OURS, ".!!!!x!"},
    {KLINK_AIM_FORGET, OF_ANOTHER_LINK, "......."},
    {KLINK_AIM_FORGET, OF_AN_EARLIER_TOPIC, ".!...x."},
    {KLINK_AIM_FORGET, WITHOUT_TOPIC, ".....x."},
    {KLINK_AIM_DELETE, OURS, ".!!!!x!"},
    {KLINK_AIM_DELETE, OF_ANOTHER_LINK, "......."},
    {KLINK_AIM_DELETE, OF_AN_EARLIER_TOPIC, ".!xxxxx"},
    {KLINK_AIM_DELETE, WITHOUT_TOPIC, ".xxxxxx"},
    {KLINK_AIM_NONE, OURS, "......."},
};

static void test_each_goal_has_its_step_and_is_then_reached(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof(table) / sizeof(*table); i++) {
        const struct kcluster_topic *t = table[i].place == WITHOUT_TOPIC ? NULL : &topic;
        struct klink_goal g = goal_of(table[i].aim);
        char steps[KMIRROR_STATES + 1] = {0};
        for (enum kmirror_state s = KMIRROR_NONE; s < KMIRROR_STATES; s++) {
            struct kmirror before = mirror_of(s, table[i].place), m = before;
            enum klink_step step = klink_next_step(&g, SLICE_LIT("dr"), t, &m);
            steps[s] = (char)(step == KLINK_STEP_PUT ? "x?c?e?r"[m.state] : ".w?!"[step]);
            if (step == KLINK_STEP_PUT) {
                assert_true(slice_eq(m.stamp, before.stamp));
                m.since_ms++; // as kmirror_put() does at least
                assert_int_equal(klink_next_step(&g, SLICE_LIT("dr"), t, &m), KLINK_STEP_NONE);
            }
        }
        if (strcmp(steps, table[i].steps) != 0) {
            fail_msg("row %zu has the steps %s", i, steps);
        }
    }
}

static void test_a_cut_is_only_for_the_topic_that_was_seen(void **state)
{
    (void)state;
    struct klink_goal g = goal_of(KLINK_AIM_FOLLOW);
    struct kmirror m = mirror_of(KMIRROR_ENDED, OURS);
    const struct kcluster_topic anew = {.id = {3}};
    m.starts = SLICE_LIT("1,1");
    m.cuts = m.end_cuts = SLICE_LIT("old");
    assert_int_equal(klink_next_step(&g, SLICE_LIT("dr"), &anew, &m), KLINK_STEP_NONE);
    assert_int_equal(klink_next_step(&g, SLICE_LIT("dr"), &topic, &m), KLINK_STEP_PUT);
    assert_true(slice_eq_str(m.ends, "5,6") && slice_eq_str(m.limits, "5,9"));
    assert_true(slice_eq_str(m.starts, "1,1") && !m.cuts.p && !m.end_cuts.p);
    assert_true(m.is_own && m.source_id.bytes[0] == 7);
}

static void test_a_goal_is_read_whole_or_not_at_all(void **state)
{
    (void)state;
    struct arena mem = {0};
    for (enum klink_aim aim = KLINK_AIM_END; aim < KLINK_AIMS; aim++) {
        struct klink_goal g = goal_of(aim);
        struct slice text = klink_goal_fmt(&g, &mem);
        g = klink_goal_read(text);
        assert_int_equal(g.aim, aim);
        assert_int_equal(g.seen_ms, SEEN_MS);
        assert_true(slice_eq(klink_goal_fmt(&g, &mem), text));
        for (size_t n = 0; aim == KLINK_AIM_FOLLOW && n <= text.n - g.limits.n; n++) {
            assert_int_equal(klink_goal_read(slice_of(text.p, n)).aim, KLINK_AIM_NONE);
        }
    }
    assert_int_equal(klink_goal_read(SLICE_NULL).aim, KLINK_AIM_NONE);
    assert_int_equal(klink_goal_read(SLICE_LIT("swap 1")).aim, KLINK_AIM_NONE);
    arena_fini(&mem);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_goal_has_its_step_and_is_then_reached),
        cmocka_unit_test(test_a_cut_is_only_for_the_topic_that_was_seen),
        cmocka_unit_test(test_a_goal_is_read_whole_or_not_at_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
