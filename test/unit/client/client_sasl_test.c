// SPDX-License-Identifier: Apache-2.0
//
// reeve_use_sasl() with the real server core, which closes the connection of a client that asks for
// anything before it has authenticated.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/client_seen.h"

static struct login_user users[] = {{"bob", "secret"}};
static const struct login login = {.users = users, .users_n = 1};

static struct crig *world(bool has_sasl)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.enforce_auth = has_sasl;
    cfg.enforce_auth_schemes = "sasl";
    cfg.sasl.login = has_sasl ? &login : NULL;
    return crig_new_with(&cfg);
}

static void every_connection_authenticates_first(void **state)
{
    (void)state;
    struct crig *w = world(true);
    struct reeve *zk = crig_client(w, NULL);
    struct reeve_result r;
    assert_int_equal(reeve_use_sasl(zk, "bob", "secret"), REEVE_OK);
    assert_int_equal(reeve_use_sasl(zk, "bob", "secret"), REEVE_BAD_ARGUMENTS);
    assert_int_equal(reeve_create(zk, "/a", "x", 1, REEVE_EPHEMERAL, NULL), REEVE_OK);
    for (int i = 0; i < 3; i++) {
        crig_cut(w, zk);
        crig_advance(w, 4000); // with pings
        assert_int_equal(reeve_who_am_i(zk, &r), REEVE_OK);
        assert_int_equal(r.acl_n, 2);
        assert_string_equal(r.acl[1].scheme, "sasl");
        assert_string_equal(r.acl[1].id, "bob");
        reeve_result_fini(&r);
        assert_int_equal(reeve_exists(zk, "/a", NULL, NULL), REEVE_OK);
    }
    crig_free(&w);
}

static void a_cut_at_any_message_is_survived(void **state)
{
    (void)state;
    for (size_t n = 0; n < 6; n++) {
        for (int way = CRIG_TO_SERVER; way <= CRIG_TO_CLIENT; way++) {
            struct crig *w = world(true);
            struct reeve *zk = crig_client(w, NULL);
            assert_int_equal(reeve_use_sasl(zk, "bob", "secret"), REEVE_OK);
            crig_cut_after(w, zk, (enum crig_way)way, n);
            assert_int_equal(reeve_exists(zk, "/", NULL, NULL), REEVE_OK);
            crig_free(&w);
        }
    }
}

static void expect_refusal(bool has_sasl, const char *password, const char *why)
{
    struct crig *w = world(has_sasl);
    struct reeve *zk = crig_client(w, NULL);
    struct reeve_session s;
    assert_int_equal(reeve_use_sasl(zk, "bob", password), REEVE_OK);
    assert_int_equal(reeve_exists(zk, "/", NULL, NULL), REEVE_AUTH_FAILED);
    reeve_get_session(zk, &s);
    assert_int_equal(s.state, REEVE_STATE_AUTH_FAILED);
    assert_non_null(strstr(s.why, why));
    crig_free(&w);
}

static void refusals(void **state)
{
    (void)state;
    expect_refusal(true, "wrong", "the password is wrong");
    expect_refusal(false, "secret", "does not offer SASL");
}

static void bad_arguments(void **state)
{
    (void)state;
    struct crig *w = world(true);
    struct reeve *zk = crig_client(w, NULL);
    char text[1002];
    memset(text, 'x', sizeof(text) - 1);
    text[sizeof(text) - 1] = 0;
    assert_int_equal(reeve_use_sasl(zk, "", "x"), REEVE_BAD_ARGUMENTS);
    assert_int_equal(reeve_use_sasl(zk, NULL, "x"), REEVE_BAD_ARGUMENTS);
    assert_int_equal(reeve_use_sasl(zk, text, "x"), REEVE_BAD_ARGUMENTS);
    assert_int_equal(reeve_use_sasl(zk, "x", text), REEVE_BAD_ARGUMENTS);
    struct reeve *late = crig_client(w, NULL);
    crig_run(w);
    assert_int_equal(reeve_use_sasl(late, "bob", "secret"), REEVE_BAD_ARGUMENTS);
    crig_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_connection_authenticates_first),
        cmocka_unit_test(a_cut_at_any_message_is_survived),
        cmocka_unit_test(refusals),
        cmocka_unit_test(bad_arguments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
