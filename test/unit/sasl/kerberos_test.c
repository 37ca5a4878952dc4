// SPDX-License-Identifier: Apache-2.0
//
// Where and when the steps of a broker's own Kerberos logins run.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "sasl/kerberos.h"

struct env_gss {
    char unused;
};

static struct env_gss own, of_link;
static struct env_job *threads[8];
static size_t threads_n;

static void aside(struct env *e, struct env_job *job)
{
    (void)e;
    threads[threads_n++] = job;
}

static const struct env_ops ops = {.aside = aside}; // it has no lanes
static struct env env = {.ops = &ops};

static void ask(struct kerberos *k, uint32_t conn, struct env_gss *gss)
{
    kerberos_step(k, &(struct kerberos_ask){.conn = conn, .gss = gss, .to = "kafka/host"});
}

// Returns the connection that the job has answered, or 0 if that is gone.
static uint32_t finish(struct kerberos *k, size_t thread)
{
    struct kerberos_answer a;
    assert_true(thread < threads_n);
    assert_true(kerberos_owns(k, threads[thread]));
    return kerberos_on_job(k, threads[thread], &a) ? a.conn : 0;
}

static void only_logins_with_the_same_keys_wait_for_each_other(void **state)
{
    (void)state;
    struct kerberos k = {.env = &env, .asks_aside = true};
    threads_n = 0;
    ask(&k, 1, &of_link);
    ask(&k, 2, &own);
    ask(&k, 3, &own);
    ask(&k, 4, &own);
    assert_int_equal(threads_n, 2);
    assert_int_equal(finish(&k, 1), 2);
    assert_int_equal(threads_n, 3);
    assert_int_equal(finish(&k, 2), 3);
    assert_int_equal(finish(&k, 3), 4);
    assert_false(kerberos_is_idle(&k));
    assert_int_equal(finish(&k, 0), 1);
    assert_true(kerberos_is_idle(&k));
    kerberos_fini(&k);
}

// Otherwise each new try would add to the work that waits for a silent KDC.
static void a_waiting_login_ends_with_its_connection(void **state)
{
    (void)state;
    struct kerberos k = {.env = &env, .asks_aside = true};
    threads_n = 0;
    for (uint32_t conn = 1; conn < 5; conn++) {
        ask(&k, conn, &own);
        kerberos_closed(&k, conn);
    }
    ask(&k, 5, &own);
    assert_int_equal(finish(&k, 0), 0);
    assert_int_equal(finish(&k, 1), 5);
    assert_int_equal(threads_n, 2);
    assert_true(kerberos_is_idle(&k));
    kerberos_fini(&k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_logins_with_the_same_keys_wait_for_each_other),
        cmocka_unit_test(a_waiting_login_ends_with_its_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
