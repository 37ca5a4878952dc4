// SPDX-License-Identifier: Apache-2.0
//
// Limits log lines that a client can cause at any rate: writes the first one, and later the number
// of the others.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log_rate.h"

static int lines;
static char last[4096];

static void keep(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    assert_int_equal(level, LOG_WARN);
    lines++;
    snprintf(last, sizeof(last), "%s", line);
}

static struct log_rate rate;
static const struct logger lg = {.write = keep, .level = LOG_INFO, .rate = &rate};

static int setup(void **state)
{
    (void)state;
    rate = (struct log_rate){.now = {1000000000}};
    lines = 0;
    return 0;
}

static void quota(uint64_t subject, int n)
{
    log_some(&lg, LOG_WARN, LOG_ONE, subject, "quota of /%d: %d", (int)subject, n);
}

static void one_line_then_how_many_there_were(void **state)
{
    (void)state;
    for (int i = 0; i < 1000; i++) {
        quota(1, i);
        rate.now = mono_add_ms(rate.now, 50);
    }
    assert_int_equal(lines, 1);
    assert_string_equal(last, "quota of /1: 0");
    rate.now = mono_add_ms(rate.now, 10000); // the repetition stops, and the minute ends
    log_rate_tick(&lg);
    assert_int_equal(lines, 2);
    assert_string_equal(last, "999 more lines like this one in the last 60 s: quota of /1: 0");
    rate.now = mono_add_ms(rate.now, 3600000);
    log_rate_tick(&lg);
    assert_int_equal(lines, 2);
    quota(1, 7);
    assert_string_equal(last, "quota of /1: 7");
}

// However long it continues, there are two lines per minute, also without calls of log_rate_tick().
static void a_flood_that_does_not_end(void **state)
{
    (void)state;
    for (int i = 0; i < 100000; i++) {
        quota(1, i);
        rate.now = mono_add_ms(rate.now, 6);
    }
    assert_int_equal(lines, 10 * 2 - 1);
}

static void subjects_are_told_apart(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        quota(1, i);
        quota(2, i);
        log_some(&lg, LOG_WARN, LOG_ONE, 1, "another text");
    }
    assert_int_equal(lines, 3);
}

static void as_many_as_asked_for(void **state)
{
    (void)state;
    for (int i = 0; i < 500; i++) {
        log_some(&lg, LOG_WARN, LOG_MANY, 0, "session %d", i);
    }
    assert_int_equal(lines, LOG_MANY);
    rate.now = mono_add_ms(rate.now, LOG_RATE_MS);
    log_rate_tick(&lg);
    assert_string_equal(last, "400 more lines like this one in the last 60 s: session 99");
}

static void made_up_subjects_give_no_flood(void **state)
{
    (void)state;
    for (int i = 1; i <= 10000; i++) {
        quota((uint64_t)i, i);
    }
    assert_int_equal(lines, LOG_RATE_KINDS);
    quota(3, 0); // earlier subjects are still known
    assert_int_equal(lines, LOG_RATE_KINDS);
}

static void what_is_not_written_is_not_counted(void **state)
{
    (void)state;
    log_some(&lg, LOG_DEBUG, LOG_ONE, 0, "not shown");
    assert_int_equal(rate.kinds[0].said, 0);
    struct logger all = lg;
    all.rate = NULL;
    for (int i = 0; i < 3; i++) {
        log_some(&all, LOG_WARN, LOG_ONE, 0, "shown");
    }
    assert_int_equal(lines, 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(one_line_then_how_many_there_were, setup),
        cmocka_unit_test_setup(a_flood_that_does_not_end, setup),
        cmocka_unit_test_setup(subjects_are_told_apart, setup),
        cmocka_unit_test_setup(as_many_as_asked_for, setup),
        cmocka_unit_test_setup(made_up_subjects_give_no_flood, setup),
        cmocka_unit_test_setup(what_is_not_written_is_not_counted, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
