// SPDX-License-Identifier: Apache-2.0
//
// Delegation tokens where the clock or the order of events matters. test_broker_tokens.py has the
// rules of the requests.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base64.h"
#include "broker/auth/sasl_client.h"
#include "broker/server/parts.h"
#include "test/support/kbroker_rig.h"

#define SASL                                                                           \
    "listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT\n"                        \
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\n"                                    \
    "sasl.mechanism.inter.broker.protocol=PLAIN\n"                                     \
    "connection.failed.authentication.delay.ms=0\n"                                    \
    "listener.name.plaintext.plain.sasl.jaas.config="                                  \
    "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"b\" " \
    "password=\"p\" user_b=\"p\" user_ann=\"p\";\n"
#define TOKENS SASL "delegation.token.secret.key=key\ndelegation.token.expiry.time.ms=10000\n"
// Of the id "t" under that key, from Python's hmac.
#define SECRET \
    "u0KjxB+Wmn+KDLbhSTyq5tC6pF3Ufjl5GRLvBWT+3OVNqiNeuTlMtlpGegwnmaTawIx2cBGpuRkJu2AExpCuxA=="
#define ANN SLICE_LIT("User:ann")

static struct krig *start(const char *properties)
{
    struct krig *r = krig_new(properties);
    assert_int_equal(r->asks[0]->type, KCLUSTER_PRODUCER_IDS);
    krig_answer_ask(r, KERR_NONE, 0);
    assert_int_equal(r->asks_n, 0);
    return r;
}

static int64_t now_ms(const struct krig *r)
{
    return r->b->env->wall.ms;
}

static struct slice secret(struct krig *r)
{
    return base64_bytes(SLICE_LIT(SECRET), &r->mem);
}

static void tell_token(struct krig *r, const char *id, struct slice owner, int64_t expiry_ms)
{
    struct kcluster_setting all[KTOKEN_SETTINGS];
    ktoken_write(&(struct token_record){.token_id = slice_str(id),
                                        .owner = owner,
                                        .requester = owner,
                                        .expiration_timestamp = expiry_ms,
                                        .max_timestamp = INT64_MAX},
                 &r->mem, all);
    krig_tell_entity(r, arena_fmt(&r->mem, KTOKEN_FOLDER "%s", id), all, KTOKEN_SETTINGS);
}

static void tell_gone(struct krig *r)
{
    krig_tell_entity(r, KTOKEN_FOLDER "t", NULL, 0);
}

// ---- logins

struct login {
    struct krig *r;
    uint32_t conn;
    struct ksasl as;
    struct ksasl_client client;
    struct buf out, why;
};

static void send_next(struct login *l)
{
    krig_bytes(l->r, l->conn, buf_slice(&l->out));
    krig_turn(l->r);
    buf_clear(&l->out);
}

// Takes a response. False: it is a refusal.
static bool take(struct login *l)
{
    struct fake_conn *is = &l->r->f->net.conns[l->conn];
    struct slice response = slice_skip(buf_slice(&is->sent), is->read);
    assert_true(response.n > 4);
    is->read = is->sent.n;
    return ksasl_client_step(&l->client, slice_skip(response, 4), &l->out, &l->why);
}

// Ends with the first message sent. Without a secret, ann logs in with her password.
static void begin(struct login *l, struct krig *r, uint32_t conn, const char *secret_text)
{
    *l = (struct login){.r = r, .conn = conn};
    l->as = secret_text ? (struct ksasl){.own_mechanism = KSASL_SCRAM_SHA_512,
                                         .own = {SLICE_LIT("t"), slice_str(secret_text)},
                                         .own_is_token = true}
                        : (struct ksasl){.own = {SLICE_LIT("ann"), SLICE_LIT("p")},
                                         .own_mechanism = KSASL_PLAIN};
    ksasl_client_begin(&l->client, &l->as, SLICE_LIT("nonce"), &l->out);
    send_next(l);
    assert_true(take(l));
    send_next(l);
}

// Returns the length of the session, or -1 after a refusal.
static int64_t finish(struct login *l)
{
    bool good = take(l);
    if (good && l->out.n) {
        send_next(l);
        good = take(l);
    }
    int64_t ms = good ? l->client.session_ms : -1;
    ksasl_client_fini(&l->client);
    buf_fini(&l->out);
    buf_fini(&l->why);
    return ms;
}

static int64_t log_in(struct krig *r, uint32_t conn, const char *secret_text)
{
    struct login l;
    begin(&l, r, conn, secret_text);
    return finish(&l);
}

static uint32_t connect_ann(struct krig *r)
{
    uint32_t c = krig_connect(r);
    assert_int_equal(log_in(r, c, NULL), 0);
    return c;
}

static bool is_served(struct krig *r, uint32_t c)
{
    krig_ask(r, c, KAPI_metadata, 1, 3, &(struct metadata_request){0});
    return !krig_is_closed(r, c) && krig_answer(r, c, KAPI_metadata, 1, 3);
}

static void a_session_ends_with_its_token_unless_it_is_renewed(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    uint32_t lazy = krig_connect(r), keen = krig_connect(r);
    tell_token(r, "t", ANN, now_ms(r) + 5000);
    assert_int_equal(log_in(r, lazy, SECRET), 5000);
    assert_int_equal(log_in(r, keen, SECRET), 5000);
    assert_string_equal(kconn_at(&r->b->net, keen)->login.user, "ann");
    krig_pass_ms(r, 4999);
    assert_true(is_served(r, lazy));
    tell_token(r, "t", ANN, now_ms(r) + 3000);
    assert_int_equal(log_in(r, keen, SECRET), 3000);
    krig_pass_ms(r, 1);
    assert_false(is_served(r, lazy));
    assert_true(is_served(r, keen));
    krig_pass_ms(r, 2999);
    assert_int_equal(log_in(r, keen, SECRET), -1);
    assert_true(fake_env_logged(r->f, "the delegation token t has expired"));
    krig_free(&r);
}

static void a_login_outlives_the_password_of_its_owner(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    uint32_t c = krig_connect(r);
    tell_token(r, "t", ANN, now_ms(r) + 5000);
    krig_tell_setting(r, "users/ann", "SCRAM-SHA-512", "any");
    assert_int_equal(log_in(r, c, SECRET), 5000);
    krig_tell_entity(r, "users/ann", NULL, 0);
    assert_true(is_served(r, c));

    // It ends if it has begun to authenticate again with that password.
    const char *keys = scram_keys_make(SCRAM_SHA_512, ANN, ANN, 4096, &r->mem);
    krig_tell_setting(r, "users/ann", "SCRAM-SHA-512", keys);
    krig_ask(r, c, KAPI_sasl_handshake, 1, 1,
             &(struct sasl_handshake_request){SLICE_LIT("SCRAM-SHA-512")});
    krig_ask(r, c, KAPI_sasl_authenticate, 1, 2,
             &(struct sasl_authenticate_request){SLICE_LIT("n,,n=ann,r=nonce")});
    assert_false(krig_is_closed(r, c));
    krig_tell_entity(r, "users/ann", NULL, 0);
    assert_true(krig_is_closed(r, c));
    krig_free(&r);
}

static void a_login_waits_a_moment_for_a_new_token(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    struct login early, late, gone;
    begin(&early, r, krig_connect(r), SECRET);
    krig_pass_ms(r, KTOKEN_WAIT_MS);
    assert_int_equal(finish(&early), -1);
    assert_true(fake_env_logged(r->f, "there is no such delegation token"));

    begin(&late, r, krig_connect(r), SECRET);
    begin(&gone, r, krig_connect(r), SECRET);
    assert_false(krig_has_answer(r, late.conn));
    krig_disconnect(r, gone.conn);
    tell_token(r, "t", ANN, now_ms(r) + 5000);
    krig_pass_ms(r, KTOKEN_WAIT_MS);
    assert_int_equal(finish(&late), 5000 - KTOKEN_WAIT_MS);
    ksasl_client_fini(&gone.client);
    buf_fini(&gone.out);
    krig_free(&r);
}

static void what_refuses_a_login(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    struct login l;
    tell_token(r, "t", ANN, now_ms(r) + 5000);
    assert_int_equal(log_in(r, krig_connect(r), "other"), -1);
    assert_true(fake_env_logged(r->f, "made with another delegation.token.secret.key"));
    begin(&l, r, krig_connect(r), SECRET);
    tell_gone(r);
    assert_int_equal(finish(&l), -1);
    const struct slice owners[] = {SLICE_LIT("Group:ann"), SLICE_LIT("User:ann\0x"),
                                   SLICE_LIT("User:")};
    for (size_t i = 0; i < sizeof(owners) / sizeof(*owners); i++) {
        tell_token(r, "t", owners[i], now_ms(r) + 5000);
        assert_int_equal(log_in(r, krig_connect(r), SECRET), -1);
    }
    assert_false(fake_env_logged(r->f, SECRET));
    krig_free(&r);

    r = krig_new(SASL);
    tell_token(r, "t", ANN, now_ms(r) + 5000);
    assert_true(fake_env_logged(r->f, "the cluster has delegation tokens, and this broker"));
    assert_int_equal(log_in(r, krig_connect(r), SECRET), -1);
    krig_free(&r);
}

// ---- changes

static void ask_to_renew(struct krig *r, uint32_t c)
{
    krig_ask(r, c, KAPI_renew_delegation_token, 2, 1,
             &(struct renew_delegation_token_request){secret(r), -1});
}

static const struct renew_delegation_token_response *renewed(struct krig *r, uint32_t c)
{
    return krig_answer(r, c, KAPI_renew_delegation_token, 2, 1);
}

static void assert_expects(struct krig *r, int64_t expiry_ms)
{
    assert_int_equal(r->asks_n, 1);
    assert_true(
        slice_eq_str(r->asks[0]->expected.value, arena_fmt(&r->mem, "%lld", (long long)expiry_ms)));
}

static void a_renewal_decides_again_if_the_token_has_changed(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    uint32_t c = connect_ann(r);
    int64_t now = now_ms(r);
    ask_to_renew(r, c); // before this broker knows the token
    for (int64_t ms = 1000; ms <= 2000; ms += 1000) {
        tell_token(r, "t", ANN, now + ms);
        krig_turn(r);
        assert_expects(r, now + ms);
        krig_answer_ask(r, ms == 1000 ? KERR_INVALID_UPDATE_VERSION : KERR_NONE, 0);
    }
    assert_int_equal(renewed(r, c)->expiry_timestamp_ms, now + 10000);

    ask_to_renew(r, c);
    krig_answer_ask(r, KERR_INVALID_UPDATE_VERSION, 0);
    tell_gone(r);
    krig_turn(r);
    assert_int_equal(renewed(r, c)->error_code, KERR_DELEGATION_TOKEN_NOT_FOUND);
    assert_int_equal(r->asks_n, 0);

    ask_to_renew(r, c); // It still waits when the broker stops.
    krig_free(&r);
}

static void the_controller_removes_only_what_has_expired(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS "delegation.token.expiry.check.interval.ms=1000\n");
    int64_t now = now_ms(r);
    tell_token(r, "t", ANN, now + 500);
    tell_token(r, "u", ANN, now + 5000);
    for (int32_t controller = r->id + 1; controller >= r->id; controller--) {
        assert_int_equal(r->asks_n, 0);
        struct kcluster_update *n = kcluster_update_new(KCLUSTER_CONTROLLER);
        n->number = controller;
        krig_tell(r, n);
        krig_pass_ms(r, 1000);
    }
    krig_pass_ms(r, 1000); // no second sweep while the first one waits
    assert_expects(r, now + 500);
    assert_true(slice_eq_str(r->asks[0]->topic.name, KTOKEN_FOLDER "t"));
    assert_null(r->asks[0]->topic.settings->value.p);
    krig_answer_ask(r, KERR_NONE, 0);
    krig_free(&r);
}

static int16_t create(struct krig *r, uint32_t c)
{
    krig_ask(r, c, KAPI_create_delegation_token, 3, 1,
             &(struct create_delegation_token_request){.max_lifetime_ms = -1});
    if (r->asks_n) {
        krig_answer_ask(r, KERR_NONE, 0);
    }
    const struct create_delegation_token_response *a =
        krig_answer(r, c, KAPI_create_delegation_token, 3, 1);
    return a->error_code;
}

static void the_number_of_valid_tokens_is_bounded(void **state)
{
    (void)state;
    struct krig *r = start(TOKENS);
    uint32_t c = connect_ann(r);
    int64_t later = now_ms(r) + 5000;
    for (int i = 1; i < KLIMIT_USER_TOKENS; i++) {
        tell_token(r, arena_fmt(&r->mem, "a%d", i), ANN, later);
    }
    assert_int_equal(create(r, c), KERR_NONE);
    tell_token(r, "t", ANN, later);
    assert_int_equal(create(r, c), KERR_POLICY_VIOLATION);
    assert_true(fake_env_logged(r->f, "this user has too many"));
    tell_token(r, "t", ANN, 1);
    assert_int_equal(create(r, c), KERR_NONE);
    for (int i = KLIMIT_USER_TOKENS - 1; i < KLIMIT_DELEGATION_TOKENS; i++) {
        tell_token(r, arena_fmt(&r->mem, "b%d", i), SLICE_LIT("User:b"), later);
    }
    assert_int_equal(create(r, c), KERR_POLICY_VIOLATION);
    assert_true(fake_env_logged(r->f, "the cluster has too many"));
    krig_pass_ms(r, 1000); // A crowded table is swept early.
    assert_expects(r, 1);
    krig_answer_ask(r, KERR_NONE, 0);
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_session_ends_with_its_token_unless_it_is_renewed),
        cmocka_unit_test(a_login_outlives_the_password_of_its_owner),
        cmocka_unit_test(a_login_waits_a_moment_for_a_new_token),
        cmocka_unit_test(what_refuses_a_login),
        cmocka_unit_test(a_renewal_decides_again_if_the_token_has_changed),
        cmocka_unit_test(the_controller_removes_only_what_has_expired),
        cmocka_unit_test(the_number_of_valid_tokens_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
