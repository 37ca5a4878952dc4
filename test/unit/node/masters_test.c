// SPDX-License-Identifier: Apache-2.0
//
// The order in which an observer tries the voters.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/masters.h"

static void every_voter_but_the_leader_is_tried(void **state)
{
    (void)state;
    struct masters masters = {0};
    struct rng rng = {5};
    struct members *m;
    int64_t sid;
    assert_int_equal(members_parse(SLICE_LIT("server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\n"
                                             "server.4=d:1:2\nserver.9=e:1:2:observer"),
                                   &m),
                     ERR_OK);
    bool orders[2] = {false};
    for (int round = 0; round < 50; round++) {
        int tried = 0;
        for (int i = 0; i < 3; i++) {
            assert_true(masters_next(&masters, m, 2, &rng, &sid));
            tried |= 1 << sid;
            orders[i == 0 && sid == 1] = true;
        }
        assert_int_equal(tried, 1 << 1 | 1 << 3 | 1 << 4);
    }
    assert_true(orders[0] && orders[1]); // they differ
    members_free(&m);
}

static void a_leader_without_other_voters(void **state)
{
    (void)state;
    struct masters masters = {0};
    struct rng rng = {5};
    struct members *m;
    int64_t sid;
    assert_int_equal(members_parse(SLICE_LIT("server.1=a:1:2\nserver.9=e:1:2:observer"), &m),
                     ERR_OK);
    assert_false(masters_next(&masters, m, 1, &rng, &sid));
    members_free(&m);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_voter_but_the_leader_is_tried),
        cmocka_unit_test(a_leader_without_other_voters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
