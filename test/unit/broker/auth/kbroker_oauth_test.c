// SPDX-License-Identifier: Apache-2.0
//
// Logins with tokens on a clock that the test sets: when keys are fetched, what waits for them, and
// when a session ends. test/e2e/broker/security/test_broker_oauth.py has the verdicts on tokens.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/config/strimzi.h"
#include "broker/limits.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"
#include "test/support/token_kit.h"

#define SETTINGS                                                                \
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,TOKEN:SASL_PLAINTEXT\n" \
    "connection.failed.authentication.delay.ms=0\n"                             \
    "sasl.enabled.mechanisms=OAUTHBEARER\n"                                     \
    "sasl.oauthbearer.jwks.endpoint.url=https://issuer/keys\n"                  \
    "sasl.oauthbearer.expected.issuer=i\n"                                      \
    "sasl.oauthbearer.expected.audience=a\n"

enum { PORT = 9093, HOUR_MS = 3600 * 1000 };

struct world {
    struct krig *r;
    struct arena mem;
};

static void publish(struct world *w, uint8_t key)
{
    w->r->f->web.status = 200;
    w->r->f->web.body = token_kit_keys(key, &w->mem);
}

// The issuer is down at first.
static void begin(struct world *w, const char *more)
{
    *w = (struct world){0};
    w->r = krig_new_listening("PLAINTEXT://127.0.0.1:9092,TOKEN://127.0.0.1:9093",
                              arena_fmt(&w->mem, SETTINGS "%s", more));
}

static void end(struct world *w)
{
    krig_free(&w->r);
    arena_fini(&w->mem);
}

static struct slice message_of(struct world *w, uint8_t key, int64_t life_s)
{
    const char *claims =
        arena_fmt(&w->mem, "{\"iss\":\"i\",\"aud\":\"a\",\"sub\":\"u\",\"iat\":0,\"exp\":%lld}",
                  (long long)w->r->f->env.wall.ms / 1000 + life_s);
    struct slice token = token_kit_sign(key, slice_str(claims), &w->mem);
    return slice_str(arena_fmt(&w->mem, "n,,\001auth=Bearer %.*s\001\001", SLICE_ARG(token)));
}

static void shake_hands(struct world *w, uint32_t c, int16_t version)
{
    struct sasl_handshake_request q = {SLICE_LIT("OAUTHBEARER")};
    krig_ask(w->r, c, KAPI_sasl_handshake, version, 1, &q);
    const struct sasl_handshake_response *a = krig_answer(w->r, c, KAPI_sasl_handshake, version, 1);
    assert_int_equal(a->error_code, 0);
}

static uint32_t send_token(struct world *w, uint32_t c, uint8_t key, int64_t life_s)
{
    c = c ? c : krig_connect_to(w->r, PORT);
    shake_hands(w, c, 1);
    struct sasl_authenticate_request q = {message_of(w, key, life_s)};
    krig_ask(w->r, c, KAPI_sasl_authenticate, 2, 2, &q);
    krig_pass_ms(w->r, 0);
    return c;
}

// Returns the life of the session. 0: the token is refused.
static int64_t result_of(struct world *w, uint32_t c)
{
    const struct sasl_authenticate_response *a = krig_answer(w->r, c, KAPI_sasl_authenticate, 2, 2);
    assert_int_equal(a->error_code, 0);
    assert_int_equal(a->auth_bytes.n == 0, a->session_lifetime_ms > 0);
    return a->session_lifetime_ms;
}

static bool serves(struct world *w, uint32_t c)
{
    krig_ask(w->r, c, KAPI_metadata, 1, 3, &(struct metadata_request){0});
    return !krig_is_closed(w->r, c) && krig_answer(w->r, c, KAPI_metadata, 1, 3);
}

static void test_unknown_keys_are_fetched_at_a_limited_rate(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "");
    publish(&w, 1);
    krig_pass_ms(w.r, 1000);
    size_t before = w.r->f->web.requests;
    assert_true(result_of(&w, send_token(&w, 0, 1, 600)) > 0);
    assert_int_equal(w.r->f->web.requests, before);
    assert_int_equal(result_of(&w, send_token(&w, 0, 9, 600)), 0);
    assert_int_equal(w.r->f->web.requests, before + 1);

    publish(&w, 2);
    uint32_t stranger = send_token(&w, 0, 9, 600), gone = send_token(&w, 0, 9, 600);
    uint32_t honest = send_token(&w, 0, 2, 600);
    krig_disconnect(w.r, gone);
    krig_pass_ms(w.r, KLIMIT_ISSUER_PAUSE_MS - 1);
    assert_false(krig_has_answer(w.r, honest));
    krig_pass_ms(w.r, 1);
    assert_true(result_of(&w, honest) > 0);
    assert_int_equal(result_of(&w, stranger), 0);
    assert_false(serves(&w, stranger));
    assert_int_equal(w.r->f->web.requests, before + 2);

    publish(&w, 3); // The key 2 is withdrawn.
    krig_pass_ms(w.r, HOUR_MS);
    assert_int_equal(w.r->f->web.requests, before + 3);
    assert_int_equal(result_of(&w, send_token(&w, 0, 2, 600)), 0);
    send_token(&w, 0, 2, 600); // It still waits at the stop.
    end(&w);
}

static void test_the_last_keys_count_while_the_issuer_is_down(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "");
    uint32_t early = send_token(&w, 0, 1, 600);
    krig_pass_ms(w.r, 1000);
    assert_true(krig_is_closed(w.r, early));
    publish(&w, 1);
    krig_pass_ms(w.r, 10000);
    w.r->f->web.body = SLICE_LIT("<html>Down for maintenance</html>");
    krig_pass_ms(w.r, HOUR_MS);
    size_t before = w.r->f->web.requests;
    for (int i = 0; i < 600; i++) {
        krig_pass_ms(w.r, 100);
    }
    assert_in_range(w.r->f->web.requests - before, 8, 14);
    assert_true(
        fake_env_logged(w.r->f, "it is not JSON in UTF-8 (line 1, column 1); what it gave"));
    assert_true(result_of(&w, send_token(&w, 0, 1, 600)) > 0);
    end(&w);
}

static void test_strimzis_keys_expire(void **state)
{
    (void)state;
    struct world w;
    begin(&w,
          "listener.name.token.oauthbearer.sasl.server.callback.handler.class=" KSTRIMZI_VALIDATOR
          "\n"
          "sasl.jaas.config=a.OAuthBearerLoginModule required oauth.check.issuer=false "
          "oauth.jwks.endpoint.uri=\"https://issuer/keys\";\n");
    const struct kissuer *keys = w.r->b->auth.issuers[1];
    w.r->f->web.status = 200;
    w.r->f->web.body = SLICE_LIT("{\"keys\":[{\"kty\":\"EC\",\"crv\":\"P-256\",\"use\":\"sig\","
                                 "\"x\":\"axfR8uEsQkf4vOblY6RA8ncDfYEt6zOg9KE5RdiYwpY\","
                                 "\"y\":\"T-NC4v4af5uO5-tKfA-eFivOM1drMV7Oy7ZAaDe_UfU\"}]}");
    krig_pass_ms(w.r, 1000);
    w.r->f->web.status = 503;
    krig_pass_ms(w.r, 358000);
    assert_int_equal(kissuer_keys(keys)->n, 1);
    krig_pass_ms(w.r, 2000);
    assert_int_equal(kissuer_keys(keys)->n, 0);
    w.r->f->web.status = 200;
    krig_pass_ms(w.r, 10000);
    assert_int_equal(kissuer_keys(keys)->n, 1);
    end(&w);
}

static void test_a_session_ends_with_its_token(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "connections.max.reauth.ms=100000\n");
    publish(&w, 1);
    krig_pass_ms(w.r, 1000);
    uint32_t c = send_token(&w, 0, 1, 600);
    assert_int_equal(result_of(&w, c), 100000);
    int64_t ms = result_of(&w, send_token(&w, c, 1, 20));
    assert_in_range(ms, 19001, 20000);
    krig_pass_ms(w.r, ms - 1);
    assert_true(serves(&w, c));
    krig_pass_ms(w.r, 1);
    assert_false(serves(&w, c));
    assert_true(fake_env_logged(w.r->f, "before its token expired"));
    end(&w);
}

static void test_the_longest_sessions_do_not_overflow(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "connections.max.reauth.ms=9223372036854775807\n");
    publish(&w, 1);
    krig_pass_ms(w.r, 1000);
    uint32_t c = send_token(&w, 0, 1, INT64_MAX / 2);
    assert_in_range(result_of(&w, c), HOUR_MS, INT64_MAX / 2000000);
    assert_true(serves(&w, c));
    end(&w);
}

static void count(void *n)
{
    ++*(size_t *)n;
}

static void test_only_so_many_logins_wait_for_keys(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "");
    publish(&w, 1);
    krig_pass_ms(w.r, 1000);
    assert_int_equal(result_of(&w, send_token(&w, 0, 9, 600)), 0);
    publish(&w, 2);
    size_t woken = 0;
    for (int i = 1; i < KLIMIT_WAITING_LOGINS; i++) { // The fake network has fewer connections.
        struct kissuer_wait *other = arena_alloc(&w.mem, sizeof(*other));
        *other = (struct kissuer_wait){.done = count, .owner = &woken};
        assert_true(kissuer_await(w.r->b->auth.issuers[1], other));
    }
    uint32_t last = send_token(&w, 0, 2, 600);
    assert_true(krig_is_closed(w.r, send_token(&w, 0, 2, 600)));
    assert_true(fake_env_logged(w.r->f, "too many logins wait for keys"));
    assert_true(result_of(&w, send_token(&w, 0, 1, 600)) > 0);
    krig_pass_ms(w.r, KLIMIT_ISSUER_PAUSE_MS);
    assert_true(result_of(&w, last) > 0);
    assert_int_equal(woken, KLIMIT_WAITING_LOGINS - 1);
    end(&w);
}

// After version 0 of SaslHandshake the bytes of the token are gone while the login waits.
static void test_a_raw_token_waits_for_its_key(void **state)
{
    (void)state;
    struct world w;
    begin(&w, "");
    publish(&w, 1);
    krig_pass_ms(w.r, 1000);
    publish(&w, 2);
    uint32_t c = krig_connect_to(w.r, PORT);
    shake_hands(&w, c, 0);
    struct buf frame = {0};
    struct slice message = message_of(&w, 2, 600);
    buf_put_i32(&frame, (int32_t)message.n);
    buf_put_slice(&frame, message);
    krig_bytes(w.r, c, buf_slice(&frame));
    buf_fini(&frame);
    krig_turn(w.r);
    krig_pass_ms(w.r, 0);
    assert_string_equal(kconn_at(&w.r->b->net, c)->login.user, "u");
    end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unknown_keys_are_fetched_at_a_limited_rate),
        cmocka_unit_test(test_the_last_keys_count_while_the_issuer_is_down),
        cmocka_unit_test(test_strimzis_keys_expire),
        cmocka_unit_test(test_a_session_ends_with_its_token),
        cmocka_unit_test(test_the_longest_sessions_do_not_overflow),
        cmocka_unit_test(test_only_so_many_logins_wait_for_keys),
        cmocka_unit_test(test_a_raw_token_waits_for_its_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
