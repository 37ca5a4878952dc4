// SPDX-License-Identifier: Apache-2.0
//
// Authentication between servers: both sides with each other, byte by byte, in each step of turning
// it on, and with peers that send something else.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "sasl/quorum_auth.h"

static struct login_user users[] = {{"zk", "secret"}};
static const struct login server = {.users = users, .users_n = 1};

struct side {
    struct quorum_auth auth;
    struct buf in, out;
};

// Moves bytes one at a time until nobody has any.
static void talk(struct side *a, struct side *b)
{
    for (bool moved = true; moved;) {
        moved = false;
        struct side *of[] = {a, b};
        for (int i = 0; i < 2; i++) {
            struct side *from = of[i], *to = of[1 - i];
            if (from->out.n && to->auth.state == QUORUM_AUTH_BUSY) {
                buf_put_u8(&to->in, from->out.p[0]);
                buf_consume(&from->out, 1);
                buf_consume(&to->in, quorum_auth_step(&to->auth, buf_slice(&to->in), &to->out));
                moved = true;
            }
        }
    }
}

// requires: bit 0 the learner, bit 1 the server.
static void expect(unsigned requires, const char *password, enum quorum_auth_state learner_ends,
                   enum quorum_auth_state server_ends)
{
    char own[] = "zk", secret[16];
    strcpy(secret, password);
    struct login learner = {.self = {own, secret}};
    struct quorum_auth_config cfg = {.server = &server,
                                     .learner = &learner,
                                     .learner_requires = requires & 1,
                                     .server_requires = requires & 2};
    struct side l = {0}, s = {0};
    quorum_auth_begin(&l.auth, &cfg, true, 1, 1, &l.out);
    quorum_auth_begin(&s.auth, &cfg, false, 1, 2, &s.out);
    if (!(requires & 1)) {
        buf_put(&l.out, "\0\0\0\x28", 4); // it goes on with its first message
    }
    talk(&l, &s);
    assert_int_equal(l.auth.state, learner_ends);
    assert_int_equal(s.auth.state, server_ends);
    buf_fini(&l.in);
    buf_fini(&l.out);
    buf_fini(&s.in);
    buf_fini(&s.out);
}

static void each_step_of_turning_it_on(void **state)
{
    (void)state;
    expect(0, "secret", QUORUM_AUTH_PASSED, QUORUM_AUTH_PASSED);
    expect(1, "secret", QUORUM_AUTH_PASSED, QUORUM_AUTH_PASSED);
    expect(3, "secret", QUORUM_AUTH_PASSED, QUORUM_AUTH_PASSED);
    expect(2, "secret", QUORUM_AUTH_PASSED, QUORUM_AUTH_FAILED);
}

static void wrong_passwords(void **state)
{
    (void)state;
    expect(3, "wrong", QUORUM_AUTH_FAILED, QUORUM_AUTH_FAILED);
    expect(1, "wrong", QUORUM_AUTH_FAILED, QUORUM_AUTH_PASSED); // the server would let it in
}

// ---- Kerberos: the test is the library ----------------------------------------------------------

static struct login by_kerberos = {.kerberos = true};
static struct quorum_auth_config kerberos = {.server = &by_kerberos,
                                             .learner = &by_kerberos,
                                             .learner_requires = true,
                                             .server_requires = true};

static void hand_over(struct side *from, struct side *to)
{
    buf_put_slice(&to->in, buf_slice(&from->out));
    buf_clear(&from->out);
    buf_consume(&to->in, quorum_auth_step(&to->auth, buf_slice(&to->in), &to->out));
}

static void answer(struct side *s, const char *asked, enum sasl_result r, const char *token)
{
    assert_true(s->auth.asks);
    assert_true(slice_eq_str(s->auth.token, asked));
    quorum_auth_on_token(&s->auth, r, slice_str(token), "no ticket", &s->out);
    assert_false(s->auth.asks);
}

static void end(struct side *s)
{
    buf_fini(&s->in);
    buf_fini(&s->out);
}

static void tokens_of_kerberos_go_through_the_library(void **state)
{
    (void)state;
    struct side l = {0}, s = {0};
    quorum_auth_begin(&l.auth, &kerberos, true, 1, 1, &l.out);
    quorum_auth_begin(&s.auth, &kerberos, false, 1, 2, &s.out);
    answer(&l, "", SASL_MORE, "ticket");
    hand_over(&l, &s);
    answer(&s, "ticket", SASL_MORE, "proof");
    hand_over(&s, &l);
    answer(&l, "proof", SASL_DONE, "choice");
    hand_over(&l, &s);
    assert_int_equal(l.auth.state, QUORUM_AUTH_BUSY); // the server has not said that it agrees
    answer(&s, "choice", SASL_DONE, "");
    assert_int_equal(s.auth.state, QUORUM_AUTH_PASSED);
    hand_over(&s, &l);
    assert_int_equal(l.auth.state, QUORUM_AUTH_PASSED);
    end(&l);
    end(&s);
}

static void a_principal_that_is_refused(void **state)
{
    (void)state;
    struct side l = {0}, s = {0};
    quorum_auth_begin(&l.auth, &kerberos, true, 1, 1, &l.out);
    quorum_auth_begin(&s.auth, &kerberos, false, 1, 2, &s.out);
    answer(&l, "", SASL_MORE, "ticket");
    hand_over(&l, &s);
    answer(&s, "ticket", SASL_FAILED, "");
    assert_int_equal(s.auth.state, QUORUM_AUTH_FAILED);
    assert_string_equal(s.auth.why, "no ticket");
    hand_over(&s, &l);
    assert_int_equal(l.auth.state, QUORUM_AUTH_FAILED);
    end(&l);
    end(&s);
}

// Who says SUCCESS before it has checked anything is no server of the ensemble.
static void a_server_that_agrees_at_once(void **state)
{
    (void)state;
    static const uint8_t success[16] = {0x5f, 0x24, 0x35, 1, 0x35, 1, 0xed, 0xcc, 0, 0, 0, 1};
    struct side l = {0};
    quorum_auth_begin(&l.auth, &kerberos, true, 1, 1, &l.out);
    answer(&l, "", SASL_MORE, "ticket");
    (void)quorum_auth_step(&l.auth, slice_of(success, sizeof(success)), &l.out);
    assert_int_equal(l.auth.state, QUORUM_AUTH_FAILED);
    end(&l);
}

static void long_tokens_are_refused(void **state)
{
    (void)state;
    static const uint8_t head[] = {0x5f, 0x24, 0x35, 1, 0x35, 1, 0xed, 0xcc,
                                   0,    0,    0,    0, 0,    0, 0x10, 1};
    struct quorum_auth_config cfg = {.server = &server, .server_requires = true};
    struct quorum_auth q;
    struct buf out = {0};
    quorum_auth_begin(&q, &cfg, false, 1, 1, &out);
    assert_int_equal(quorum_auth_step(&q, slice_of(head, sizeof(head)), &out), 0);
    assert_int_equal(q.state, QUORUM_AUTH_FAILED);
    assert_string_equal(q.why, "its token is too long");
    buf_fini(&out);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_step_of_turning_it_on),
        cmocka_unit_test(wrong_passwords),
        cmocka_unit_test(tokens_of_kerberos_go_through_the_library),
        cmocka_unit_test(a_principal_that_is_refused),
        cmocka_unit_test(a_server_that_agrees_at_once),
        cmocka_unit_test(long_tokens_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
