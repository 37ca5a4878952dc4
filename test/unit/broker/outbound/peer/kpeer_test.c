// SPDX-License-Identifier: Apache-2.0
//
// Two outgoing connections on a loop that has no settings. The test plays the other side.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/auth/auth.h"
#include "broker/outbound/peer/conn.h"
#include "broker/outbound/peer/pool.h"
#include "test/support/fake_env.h"

enum { PORT = 9000, TIMEOUT_MS = 1000, RETRY_MS = 200 };

static struct fake_env *f;
static struct kloop loop;
static struct kauth auth;
static struct kpeers peers;
static struct kpeer two[2];
static struct kdial_profile profiles[2];
static int responses[2], losses[2];

static bool on_response(struct kpeer *p, int16_t key, const void *msg)
{
    (void)key, (void)msg;
    responses[p->id]++;
    return true;
}

static void on_lost(struct kpeer *p)
{
    losses[p->id]++;
}

static void deliver(struct env_event ev)
{
    assert_true(kpeers_on_event(&peers, &ev));
}

static void pass(int64_t ms)
{
    fake_env_pass_ms(f, ms);
    kloop_fire_timers(&loop);
}

static enum env_security open_peer(struct kpeer *p)
{
    assert_true(kpeer_dial(p, TIMEOUT_MS));
    struct fake_dial *d = fake_net_dial(&f->net, PORT);
    d->open = false;
    deliver((struct env_event){
        .type = ENV_DIALED, .conn = fake_net_conn(&f->net), .dialed.dial = d->dial});
    return d->security;
}

static void hang_up(const struct kpeer *p)
{
    fake_net_gone(&f->net, p->conn);
    deliver((struct env_event){.type = ENV_CLOSED, .conn = p->conn});
}

static struct kapi_header sent_header(const struct kpeer *p)
{
    struct kin in = kin_of(slice_skip(buf_slice(&f->net.conns[p->conn].sent), 4));
    struct kapi_header h;
    kapi_get_header(&in, &h);
    return h;
}

static void respond(const struct kpeer *p, int16_t key, const void *msg)
{
    struct kapi_header h = sent_header(p);
    struct buf b = {0};
    assert_int_equal(h.key, key);
    buf_clear(&f->net.conns[p->conn].sent);
    buf_put_i32(&b, 0);
    kapi_put_response_header(&b, kapi_find(key), h.version, h.correlation);
    kmsg_encode(&b, kapi_response_form(kapi_find(key), h.version), msg);
    be32_put(b.p, (uint32_t)(b.n - 4));
    deliver((struct env_event){.type = ENV_DATA, .conn = p->conn, .data = buf_slice(&b)});
    buf_fini(&b);
}

static int set_up(void **state)
{
    (void)state;
    f = fake_env_new(1);
    loop.env = auth.env = &f->env;
    peers = (struct kpeers){.env = &f->env, .loop = &loop, .auth = &auth};
    for (int32_t i = 0; i < 2; i++) {
        profiles[i] = (struct kdial_profile){.client_id = slice_str(i ? "far" : "near")};
        two[i] = (struct kpeer){.id = i,
                                .to = {.host = SLICE_LIT("h"), .port = PORT},
                                .as = &profiles[i],
                                .retry_ms = RETRY_MS,
                                .on_response = on_response,
                                .on_lost = on_lost};
        kpeer_init(&two[i], &peers);
        responses[i] = losses[i] = 0;
    }
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    kpeers_close(&peers);
    for (struct kpeer *p = two; p < two + 2; p++) {
        if (p->conn) {
            assert_true(f->net.conns[p->conn].closing);
            assert_false(kpeers_are_closed(&peers));
            hang_up(p);
        }
        kpeer_fini(p);
    }
    assert_int_equal(loop.timers.n, 0);
    ktimers_fini(&loop.timers);
    fake_env_free(&f);
    return 0;
}

static void test_two_profiles_share_a_loop(void **state)
{
    (void)state;
    static const struct ksasl logins[] = {{.own = {SLICE_LIT("ann"), SLICE_LIT("one")}},
                                          {.own = {SLICE_LIT("bob"), SLICE_LIT("two")}}};
    const struct slice tokens[] = {SLICE_LIT("\0ann\0one"), SLICE_LIT("\0bob\0two")};
    profiles[1].security = env_numbered_tls(3);
    for (size_t i = 0; i < 2; i++) {
        profiles[i].login = &logins[i];
        assert_int_equal(open_peer(&two[i]), profiles[i].security);
        respond(&two[i], KAPI_sasl_handshake, &(struct sasl_handshake_response){0});
    }
    for (size_t i = 0; i < 2; i++) {
        struct slice sent = buf_slice(&f->net.conns[two[i].conn].sent);
        assert_true(slice_eq(slice_skip(sent, sent.n - tokens[i].n), tokens[i]));
        respond(&two[i], KAPI_sasl_authenticate,
                &(struct sasl_authenticate_response){.auth_bytes = SLICE_LIT("")});
        kpeer_request(&two[i], KAPI_list_groups, 0, &(struct list_groups_request){0});
        assert_true(slice_eq(sent_header(&two[i]).client, profiles[i].client_id));
    }
    respond(&two[1], KAPI_list_groups, &(struct list_groups_response){0});
    assert_int_equal(responses[0], 0);
    assert_int_equal(responses[1], 1);
}

static void test_each_connection_chooses_its_version_anew(void **state)
{
    (void)state;
    two->greeting = KPEER_ANONYMOUS;
    for (int16_t theirs = 4; theirs >= 0; theirs--) {
        struct api_versions_response_api_key api = {KAPI_list_groups, 0, theirs};
        open_peer(two);
        assert_false(kpeer_is_free(two));
        respond(two, KAPI_api_versions,
                &(struct api_versions_response){.api_keys = &api, .api_keys_n = 1});
        kpeer_request(two, KAPI_list_groups, 2, &(struct list_groups_request){0});
        assert_int_equal(sent_header(two).version, theirs < 2 ? theirs : 2);
        hang_up(two);
        assert_null(kpeer_api(two, KAPI_list_groups));
    }
}

static void test_a_login_that_hangs_is_lost_once_and_backs_off(void **state)
{
    (void)state;
    static const struct ksasl login = {.own = {SLICE_LIT("ann"), SLICE_LIT("one")}};
    profiles->login = &login;
    open_peer(two);
    pass(TIMEOUT_MS - 1);
    respond(two, KAPI_sasl_handshake, &(struct sasl_handshake_response){0});
    assert_int_equal(losses[0], 0);
    pass(1);
    assert_int_equal(losses[0], 1);
    hang_up(two);
    assert_int_equal(losses[0], 1);
    assert_int_equal(two->loss, KPEER_SILENT);
    pass(RETRY_MS - 1);
    assert_false(kpeer_may_dial(two));
    pass(1);
    assert_true(kpeer_may_dial(two));
}

static void test_only_a_patient_connection_waits_for_a_slow_response(void **state)
{
    (void)state;
    two[1].is_patient = true;
    for (struct kpeer *p = two; p < two + 2; p++) {
        open_peer(p);
        kpeer_request(p, KAPI_list_groups, 0, &(struct list_groups_request){0});
        pass(TIMEOUT_MS - 1);
        deliver((struct env_event){.type = ENV_DATA, .conn = p->conn, .data = SLICE_LIT("\0")});
        pass(TIMEOUT_MS - 1);
        assert_int_equal(losses[p->id], !p->is_patient);
    }
    pass(1);
    assert_int_equal(losses[1], 1);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_two_profiles_share_a_loop),
        TEST(test_each_connection_chooses_its_version_anew),
        TEST(test_a_login_that_hangs_is_lost_once_and_backs_off),
        TEST(test_only_a_patient_connection_waits_for_a_slow_response),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
