// SPDX-License-Identifier: Apache-2.0
//
// Messages around the end of a role: votes that arrive just before FLE_START, and the silence
// before it.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/fle_rig.h"

// Makes server 1 of three follow server 3.
static void follow(struct fle_rig *s)
{
    fle_rig_open(s, 1, fle_rig_three);
    fle_rig_start(s, 0x100000005, 1);
    fle_rig_hear(s, 3, NOTE_LEADING, 3, 0x100000005, 1, 1);
    fle_rig_hear(s, 2, NOTE_FOLLOWING, 3, 0x100000005, 1, 1);
    fle_rig_check_elected(s, NOTE_FOLLOWING, 3);
}

// Receives a vote of a server that is looking for a leader in the next round.
static void hear_looking(struct fle_rig *s, int64_t sid)
{
    fle_rig_hear(s, sid, NOTE_LOOKING, 2, 0x100000005, 2, 1);
}

static void a_word_heard_early_counts(void **state)
{
    (void)state;
    struct fle_rig s;
    follow(&s);
    hear_looking(&s, 2); // server 2 has noticed the loss of the leader first
    assert_int_equal(s.actions, 1);
    fle_rig_check_sent(&s, 2, NOTE_FOLLOWING, 3, 0x100000005, 1, 1);
    fle_rig_start(&s, 0x100000005, 1);
    assert_int_equal(fle_proposal(s.fle)->leader, 2);
    fle_rig_down(&s, 3); // so no better vote can come
    fle_rig_check_elected(&s, NOTE_FOLLOWING, 2);
    assert_int_equal(fle_current(s.fle)->leader, 2);
    fle_rig_close(&s);
}

static void a_word_heard_long_ago_does_not(void **state)
{
    (void)state;
    struct fle_rig s;
    follow(&s);
    hear_looking(&s, 2);
    s.now = mono_add_ms(s.now, 501);
    fle_rig_start(&s, 0x100000005, 1);
    assert_int_equal(fle_proposal(s.fle)->leader, 1);
    fle_rig_close(&s);
}

static void between_role_and_start_nothing_is_said(void **state)
{
    (void)state;
    struct fle_rig s;
    follow(&s);
    fle_rig_step(&s, (struct fle_event){.type = FLE_QUIET});
    hear_looking(&s, 2); // an answer would name server 3 as the leader
    assert_int_equal(s.actions, 0);
    hear_looking(&s, 9);
    assert_int_equal(s.actions, 0);
    fle_rig_start(&s, 0x100000005, 1);
    assert_int_equal(fle_proposal(s.fle)->leader, 2);
    fle_rig_close(&s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_word_heard_early_counts),
        cmocka_unit_test(a_word_heard_long_ago_does_not),
        cmocka_unit_test(between_role_and_start_nothing_is_said),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
