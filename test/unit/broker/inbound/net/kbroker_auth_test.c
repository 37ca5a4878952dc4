// SPDX-License-Identifier: Apache-2.0
//
// Clients of a listener with SASL: how they get in, and that they can do nothing else before.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/auth/sasl_client.h"
#include "broker/wire/message.h"
#include "test/support/kbroker_rig.h"

#define MODULE "org.apache.kafka.common.security.plain.PlainLoginModule required "
#define USERS                                                                                     \
    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\n"                                   \
    "sasl.enabled.mechanisms=PLAIN, SCRAM-SHA-256\n"                                              \
    "sasl.mechanism.inter.broker.protocol=PLAIN\n"                                                \
    "listener.name.plaintext.plain.sasl.jaas.config=" MODULE                                      \
    "username=\"broker\" password=\"b-secret\" user_broker=\"b-secret\" user_alice=\"a-secret\" " \
    "user_bob=\"b\";\n"
#define SASL USERS "connection.failed.authentication.delay.ms=0\n"
// The password is "pencil".
#define KEYS                                                   \
    "salt=W22ZaJ0SNY7soEsUEjb6gQ==,"                           \
    "stored_key=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=," \
    "server_key=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=,iterations=4096"

static void tell_user(struct krig *r, const char *path)
{
    struct kcluster_update *n = kcluster_update_new(KCLUSTER_ENTITY);
    struct kcluster_topic *t = arena_zalloc(&n->mem, sizeof(*t));
    struct kcluster_setting *s = arena_zalloc(&n->mem, sizeof(*s));
    *s = (struct kcluster_setting){SLICE_LIT("SCRAM-SHA-256"), SLICE_LIT(KEYS)};
    *t = (struct kcluster_topic){.name = arena_copy(&n->mem, slice_str(path)),
                                 .settings = s,
                                 .settings_n = 1,
                                 .settings_version = 1};
    n->topic = t;
    krig_tell(r, n);
}

static int16_t handshake(struct krig *r, uint32_t c, const char *mechanism, int16_t version)
{
    struct sasl_handshake_request q = {slice_str(mechanism)};
    krig_ask(r, c, KAPI_sasl_handshake, version, 1, &q);
    const struct sasl_handshake_response *a = krig_answer(r, c, KAPI_sasl_handshake, version, 1);
    assert_true(a->error_code == KERR_ILLEGAL_SASL_STATE || a->mechanisms_n == 2);
    return a->error_code;
}

static const struct sasl_authenticate_response *authenticate(struct krig *r, uint32_t c,
                                                             struct slice token)
{
    struct sasl_authenticate_request q = {token};
    krig_ask(r, c, KAPI_sasl_authenticate, 2, 2, &q);
    return krig_answer(r, c, KAPI_sasl_authenticate, 2, 2);
}

static void assert_serves(struct krig *r, uint32_t c)
{
    struct metadata_request q = {0};
    krig_ask(r, c, KAPI_metadata, 1, 3, &q);
    const struct metadata_response *a = krig_answer(r, c, KAPI_metadata, 1, 3);
    assert_int_equal(a->brokers_n, 1);
}

static void test_plain(void **state)
{
    (void)state;
    static const struct {
        struct slice token;
        const char *logged; // NULL: it is right
    } cases[] = {
        {SLICE_LIT("\0alice\0a-secret"), NULL},
        {SLICE_LIT("alice\0alice\0a-secret"), NULL},
        {SLICE_LIT("\0alice\0a-secreT"), "wrong password (PLAIN, user alice)"},
        {SLICE_LIT("\0alice\0"), "wrong password"},
        {SLICE_LIT("bob\0alice\0a-secret"), "cannot act as another one"},
        {SLICE_LIT("\0a-secret\0x"), "there is no such user"},
        {SLICE_LIT("\0\0"), "there is no such user"},
        {SLICE_LIT("alice"), "is malformed"},
        {SLICE_LIT(""), "is malformed"},
    };
    struct krig *r = krig_new(SASL);
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        uint32_t c = krig_connect(r);
        buf_clear(&r->f->log);
        assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
        const struct sasl_authenticate_response *a = authenticate(r, c, cases[i].token);
        assert_int_equal(a->error_code, cases[i].logged ? KERR_SASL_AUTHENTICATION_FAILED : 0);
        assert_int_equal(krig_is_closed(r, c), cases[i].logged != NULL);
        assert_true(!cases[i].logged || fake_env_logged(r->f, cases[i].logged));
        assert_false(fake_env_logged(r->f, "secre"));
        if (!cases[i].logged) {
            assert_serves(r, c);
            assert_int_equal(handshake(r, c, "PLAIN", 1), KERR_ILLEGAL_SASL_STATE);
        }
        krig_disconnect(r, c);
    }
    krig_free(&r);
}

// Returns whether the login of carol has succeeded.
static bool log_in_with_scram(struct krig *r, uint32_t c, const char *password)
{
    struct ksasl as = {.own_mechanism = KSASL_SCRAM_SHA_256,
                       .own = {SLICE_LIT("carol"), slice_str(password)}};
    struct ksasl_client login = {0};
    struct buf out = {0}, why = {0};
    struct fake_conn *is = &r->f->net.conns[c];
    bool good = true;
    ksasl_client_begin(&login, &as, SLICE_LIT("nonce"), &out);
    while (good && out.n) {
        krig_bytes(r, c, buf_slice(&out));
        krig_turn(r);
        buf_clear(&out);
        struct slice answer = slice_skip(buf_slice(&is->sent), is->read);
        assert_int_equal(be32_get(answer.p), answer.n - 4);
        is->read = is->sent.n;
        good = ksasl_client_step(&login, slice_skip(answer, 4), &out, &why);
    }
    assert_int_equal(krig_is_closed(r, c), !good);
    if (good) {
        assert_int_equal(login.state, KSASL_CLIENT_DONE);
        assert_serves(r, c);
    }
    ksasl_client_fini(&login);
    buf_fini(&out);
    buf_fini(&why);
    return good;
}

static void test_scram(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL);
    tell_user(r, "users/carol");
    assert_true(log_in_with_scram(r, krig_connect(r), "pencil"));
    assert_false(log_in_with_scram(r, krig_connect(r), "wrong"));
    assert_true(fake_env_logged(r->f, "wrong password (SCRAM-SHA-256, user carol)"));
    krig_free(&r);
}

static void test_a_deleted_user_is_disconnected(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL);
    tell_user(r, "users/carol");
    tell_user(r, "users/dave");
    uint32_t client = krig_connect(r), node = krig_connect(r);
    assert_true(log_in_with_scram(r, client, "pencil"));
    assert_true(log_in_with_scram(r, node, "pencil"));
    struct buf request = {0};
    buf_put_i32(&request, 0);
    kmessage_put_request(&request, &(struct kapi_header){KAPI_metadata, 1, 9, SLICE_LIT("broker")},
                         &(struct metadata_request){0});
    be32_put(request.p, (uint32_t)request.n - 4);
    krig_bytes(r, node, buf_slice(&request));
    buf_fini(&request);
    krig_turn(r);
    krig_answer(r, node, KAPI_metadata, 1, 9);

    krig_tell_entity(r, "users/dave", NULL, 0);
    krig_tell_setting(r, "users/carol", "SCRAM-SHA-512", "another password");
    assert_serves(r, client);
    krig_tell_setting(r, "users/carol", "producer_byte_rate", "1000000");
    tell_user(r, "users/carol"); // the name is taken again at once
    krig_turn(r);
    assert_true(krig_is_closed(r, client));
    assert_true(fake_env_logged(r->f, "user carol is deleted"));
    assert_serves(r, node);
    krig_free(&r);
}

static bool is_throttled_after_login(struct krig *r, struct slice token)
{
    uint32_t c = krig_connect(r);
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    assert_int_equal(authenticate(r, c, token)->error_code, 0);
    krig_ask(r, c, KAPI_fetch, 7, 3, &(struct fetch_request){.replica_id = -1});
    const struct fetch_response *a = krig_answer(r, c, KAPI_fetch, 7, 3);
    return a->throttle_time_ms > 0;
}

static void test_a_new_connection_has_the_quota_of_its_user(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL);
    krig_tell_setting(r, "users/carol", "request_percentage", "50"); // a login looks for such a one
    krig_tell_setting(r, "users/alice", "consumer_byte_rate", "1");
    assert_true(is_throttled_after_login(r, SLICE_LIT("\0alice\0a-secret")));
    krig_tell_setting(r, "users/ANONYMOUS", "consumer_byte_rate", "1");
    assert_false(is_throttled_after_login(r, SLICE_LIT("\0bob\0b")));
    krig_free(&r);
}

static void test_nothing_before_the_login(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL);
    uint32_t c = krig_connect(r);
    struct metadata_request q = {0};
    struct api_versions_request v = {.client_software_name = SLICE_LIT("test"),
                                     .client_software_version = SLICE_LIT("1")};
    krig_ask(r, c, KAPI_api_versions, 3, 1, &v);
    krig_answer(r, c, KAPI_api_versions, 3, 1);
    krig_ask(r, c, KAPI_metadata, 1, 1, &q);
    assert_true(krig_is_closed(r, c));
    assert_false(krig_has_answer(r, c));
    assert_true(fake_env_logged(r->f, "it has not authenticated"));

    c = krig_connect(r); // between the two steps, too
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    krig_ask(r, c, KAPI_metadata, 1, 1, &q);
    assert_true(krig_is_closed(r, c));
    assert_false(krig_has_answer(r, c));

    c = krig_connect(r);
    assert_int_equal(authenticate(r, c, SLICE_LIT("\0alice\0a-secret"))->error_code,
                     KERR_ILLEGAL_SASL_STATE);
    c = krig_connect(r);
    assert_int_equal(handshake(r, c, "GSSAPI", 1), KERR_UNSUPPORTED_SASL_MECHANISM);
    assert_true(krig_is_closed(r, c));
    assert_true(fake_env_logged(r->f, "sasl.enabled.mechanisms"));

    c = krig_connect(r);
    krig_bytes(r, c, slice_of("\0\x10\0\0", 4)); // 1 MB
    krig_turn(r);
    assert_true(krig_is_closed(r, c));
    krig_free(&r);
}

// After version 0 of the handshake, tokens have only a length before them.
static void test_old_clients(void **state)
{
    (void)state;
    static const uint8_t empty[4];
    struct krig *r = krig_new(SASL);
    for (int good = 0; good < 2; good++) {
        uint32_t c = krig_connect(r);
        assert_int_equal(handshake(r, c, "PLAIN", 0), 0);
        krig_bytes(r, c, good ? SLICE_LIT("\0\0\0\6\0bob\0b") : SLICE_LIT("\0\0\0\6\0bob\0x"));
        krig_turn(r);
        struct fake_conn *is = &r->f->net.conns[c];
        assert_int_equal(is->sent.n - is->read, good ? sizeof(empty) : 0);
        assert_int_equal(krig_is_closed(r, c), !good);
        if (good) {
            is->read = is->sent.n;
            assert_serves(r, c);
        }
    }
    krig_free(&r);
}

static void test_again(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL "connections.max.reauth.ms=60000\n");
    uint32_t c = krig_connect(r), other = krig_connect(r), late = krig_connect(r);
    const uint32_t all[] = {c, other, late};
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(handshake(r, all[i], "PLAIN", 1), 0);
        assert_int_equal(
            authenticate(r, all[i], SLICE_LIT("\0alice\0a-secret"))->session_lifetime_ms, 60000);
    }
    krig_pass_ms(r, 50000);
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    assert_int_equal(authenticate(r, c, SLICE_LIT("\0alice\0a-secret"))->error_code, 0);
    assert_int_equal(handshake(r, other, "PLAIN", 1), 0);
    assert_int_equal(authenticate(r, other, SLICE_LIT("\0bob\0b"))->error_code,
                     KERR_SASL_AUTHENTICATION_FAILED);
    krig_pass_ms(r, 20000);
    assert_serves(r, c);
    struct metadata_request q = {0};
    krig_ask(r, late, KAPI_metadata, 1, 3, &q);
    assert_true(krig_is_closed(r, late));
    assert_true(fake_env_logged(r->f, "connections.max.reauth.ms"));
    krig_free(&r);
}

static void test_again_with_another_mechanism(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL "connections.max.reauth.ms=60000\n");
    uint32_t c = krig_connect(r);
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    assert_int_equal(authenticate(r, c, SLICE_LIT("\0alice\0a-secret"))->error_code, 0);
    assert_int_equal(handshake(r, c, "SCRAM-SHA-256", 1), KERR_ILLEGAL_SASL_STATE);
    assert_true(fake_env_logged(r->f, "again with another mechanism"));
    krig_ask(r, c, KAPI_metadata, 1, 3, &(struct metadata_request){0});
    assert_true(krig_is_closed(r, c));
    krig_free(&r);
}

// Operators write the largest number for "never".
static void test_the_longest_session(void **state)
{
    (void)state;
    struct krig *r = krig_new(SASL "connections.max.reauth.ms=9223372036854775807\n");
    uint32_t c = krig_connect(r);
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    assert_in_range(authenticate(r, c, SLICE_LIT("\0alice\0a-secret"))->session_lifetime_ms,
                    INT32_MAX, INT64_MAX / 2000000);
    assert_serves(r, c);
    krig_free(&r);
}

static void test_a_refusal_is_delayed(void **state)
{
    (void)state;
    struct krig *r = krig_new(USERS "connection.failed.authentication.delay.ms=300\n");
    uint32_t c = krig_connect(r), raw = krig_connect(r), gone = krig_connect(r);
    struct sasl_authenticate_request wrong = {SLICE_LIT("\0bob\0x")};
    assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
    assert_int_equal(handshake(r, gone, "PLAIN", 1), 0);
    assert_int_equal(handshake(r, raw, "PLAIN", 0), 0);
    krig_bytes(r, raw, SLICE_LIT("\0\0\0\6\0bob\0x"));
    krig_ask(r, c, KAPI_sasl_authenticate, 2, 2, &wrong);
    krig_ask(r, gone, KAPI_sasl_authenticate, 2, 2, &wrong);
    krig_disconnect(r, gone);
    krig_pass_ms(r, 299);
    assert_false(krig_has_answer(r, c) || krig_is_closed(r, c) || krig_is_closed(r, raw));
    krig_pass_ms(r, 1);
    const struct sasl_authenticate_response *a = krig_answer(r, c, KAPI_sasl_authenticate, 2, 2);
    assert_int_equal(a->error_code, KERR_SASL_AUTHENTICATION_FAILED);
    assert_true(krig_is_closed(r, c) && krig_is_closed(r, raw));
    krig_free(&r);
}

#define OF_LISTENER SASL "connections.max.reauth.ms=9000\nlistener.name.plaintext."

static void test_the_session_of_a_listener_and_a_mechanism(void **state)
{
    (void)state;
    static const struct {
        const char *file;
        int64_t ms;
    } cases[] = {
        {OF_LISTENER "connections.max.reauth.ms=2000\n", 2000},
        {OF_LISTENER "plain.connections.max.reauth.ms=0\n", 0},
        {OF_LISTENER "scram-sha-256.connections.max.reauth.ms=2000\n", 9000},
        {OF_LISTENER "plain.connections.max.reauth.ms=3000\n"
                     "listener.name.plaintext.connections.max.reauth.ms=2000\n",
         3000},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct krig *r = krig_new(cases[i].file);
        uint32_t c = krig_connect(r);
        assert_int_equal(handshake(r, c, "PLAIN", 1), 0);
        assert_int_equal(authenticate(r, c, SLICE_LIT("\0bob\0b"))->session_lifetime_ms,
                         cases[i].ms);
        krig_free(&r);
    }
}

static void test_limits_before_the_login(void **state)
{
    (void)state;
    struct krig *r =
        krig_new(SASL "sasl.server.max.receive.size=255\nconnections.max.idle.ms=1000\n");
    uint32_t large = krig_connect(r), idle = krig_connect(r);
    krig_bytes(r, large, SLICE_LIT("\0\0\1\0"));
    krig_turn(r);
    assert_true(krig_is_closed(r, large) && !krig_is_closed(r, idle));
    krig_pass_ms(r, 1300);
    assert_true(krig_is_closed(r, idle));
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_plain),
        cmocka_unit_test(test_scram),
        cmocka_unit_test(test_a_deleted_user_is_disconnected),
        cmocka_unit_test(test_a_new_connection_has_the_quota_of_its_user),
        cmocka_unit_test(test_nothing_before_the_login),
        cmocka_unit_test(test_old_clients),
        cmocka_unit_test(test_again),
        cmocka_unit_test(test_again_with_another_mechanism),
        cmocka_unit_test(test_the_longest_session),
        cmocka_unit_test(test_a_refusal_is_delayed),
        cmocka_unit_test(test_the_session_of_a_listener_and_a_mechanism),
        cmocka_unit_test(test_limits_before_the_login),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
