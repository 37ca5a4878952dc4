// SPDX-License-Identifier: Apache-2.0
//
// What becomes of a mirror when its topic comes and goes at either site.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/replication/link_rules/review.h"

// A letter is one round. The source has the (s)ame id, (a)nother one or (n)o id, has (d)eleted or
// (h)idden the topic, or was not asked (-). In e and E the topic is excluded, and E has not asked.
static struct klink_sighting sighting_of(char letter, const struct kcluster_topic *own)
{
    return (struct klink_sighting){.presence = strchr("-E", letter) ? KLINK_NOT_ASKED
                                               : letter == 'd'      ? KLINK_DELETED
                                               : letter == 'h'      ? KLINK_HIDDEN
                                                                    : KLINK_LISTED,
                                   .source_id = {{letter == 'a' ? 2 : letter != 'n'}},
                                   .own = own,
                                   .is_excluded = strchr("eE", letter),
                                   .now_ms = 10000};
}

static const struct row {
    const char *rounds;
    enum kmirror_state before, after;
    bool has_topic, is_orphan;
} rows[] = {
    {"s-n", KMIRROR_COPYING, KMIRROR_COPYING, true, false},
    {"d-", KMIRROR_COPYING, KMIRROR_STOPPED, true, true},
    {"h", KMIRROR_COPYING, KMIRROR_STOPPED, true, false},
    {"hd", KMIRROR_COPYING, KMIRROR_STOPPED, true, true},
    {"ds", KMIRROR_COPYING, KMIRROR_COPYING, true, false},
    {"hn", KMIRROR_COPYING, KMIRROR_COPYING, true, false},
    {"da", KMIRROR_COPYING, KMIRROR_STOPPED, true, false},
    {"adn", KMIRROR_COPYING, KMIRROR_STOPPED, true, false},
    {"Ee-", KMIRROR_COPYING, KMIRROR_STOPPED, true, true},
    {"es", KMIRROR_COPYING, KMIRROR_COPYING, true, false},
    {"ea", KMIRROR_COPYING, KMIRROR_STOPPED, true, false},
    {"sdes", KMIRROR_STOPPED, KMIRROR_STOPPED, true, false}, // for another reason
    {"s", KMIRROR_CREATING, KMIRROR_COPYING, true, false},
    {"dae", KMIRROR_REWINDING, KMIRROR_REWINDING, true, false},
    {"dae", KMIRROR_ENDING, KMIRROR_ENDING, true, false},
    {"dae", KMIRROR_ENDED, KMIRROR_ENDED, true, false},
    // This cluster has deleted the topic, or has not created it.
    {"s", KMIRROR_COPYING, KMIRROR_NONE, false, false},
    {"s", KMIRROR_CREATING, KMIRROR_NONE, false, false},
    {"snhe-", KMIRROR_ENDED, KMIRROR_ENDED, false, false},
    {"a", KMIRROR_ENDED, KMIRROR_NONE, false, false},
    {"d", KMIRROR_ENDED, KMIRROR_NONE, false, false},
};

static void test_the_state_after_some_rounds(void **state)
{
    (void)state;
    const struct kcluster_topic own = {.id = {7}};
    for (const struct row *r = rows; r < rows + sizeof(rows) / sizeof(*rows); r++) {
        struct kmirror m = {.state = r->before, .id = {{7}}, .source_id = {{1}}};
        for (const char *letter = r->rounds; *letter; letter++) {
            struct klink_sighting s = sighting_of(*letter, r->has_topic ? &own : NULL);
            struct kmirror was = m;
            bool has_changed = klink_review(&m, &s);
            assert_int_equal(has_changed, m.state != was.state || !slice_eq(m.why, was.why));
        }
        if (m.state != r->after || klink_is_orphan(m.state, m.why) != r->is_orphan) {
            fail_msg("row %td ends as %s", r - rows, kmirror_state_name(m.state));
        }
    }
}

static void test_a_fresh_reservation_waits_for_its_topic(void **state)
{
    (void)state;
    struct klink_sighting s = sighting_of('s', NULL);
    assert_false(klink_review(&(struct kmirror){KMIRROR_CREATING, .since_ms = s.now_ms - 1}, &s));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_state_after_some_rounds),
        cmocka_unit_test(test_a_fresh_reservation_waits_for_its_topic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
