// SPDX-License-Identifier: Apache-2.0
//
// The limits on the number of connections and on the rate of new ones.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/kbroker_rig.h"

#define TWO_LISTENERS "PLAINTEXT://127.0.0.1:9092,CLIENTS://127.0.0.1:9093"
#define PROTOCOLS     "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT\n"

enum { BROKERS = 9092, CLIENTS = 9093 };

// From 127.0.0.<host>. Returns 0 if the broker closes the connection.
static uint32_t connect_from(struct krig *r, uint8_t host, uint16_t port)
{
    uint32_t c =
        krig_connect_from(r, (struct net_addr){.family = 4, .ip = {127, 0, 0, host}}, port);
    if (!krig_is_closed(r, c)) {
        return c;
    }
    krig_disconnect(r, c);
    return 0;
}

static void test_per_address(void **state)
{
    (void)state;
    struct krig *r =
        krig_new("max.connections.per.ip=1\nmax.connections.per.ip.overrides=h2:2,h3:0\n");
    uint32_t first = connect_from(r, 1, BROKERS);
    assert_true(first);
    assert_false(connect_from(r, 1, BROKERS));
    assert_true(fake_env_logged(r->f, "max.connections.per.ip=1"));
    assert_true(connect_from(r, 2, BROKERS));
    assert_true(connect_from(r, 2, BROKERS));
    assert_false(connect_from(r, 2, BROKERS));
    assert_false(connect_from(r, 3, BROKERS));
    krig_disconnect(r, first);
    assert_true(connect_from(r, 1, BROKERS));
    krig_free(&r);
}

static void test_overrides_change(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_tell_setting(r, "brokers/7", "max.connections.per.ip.overrides", "h4:0,h5:0");
    krig_tell_setting(r, "brokers/7", "max.connections.per.ip.overrides", "unknown:0,h2:0");
    for (struct env_event ev; fake_net_looked_up(&r->f->net, &ev);) {
        krig_step(r, ev);
    }
    assert_true(fake_env_logged(r->f, "cannot find the host unknown"));
    assert_false(connect_from(r, 2, BROKERS));
    assert_true(connect_from(r, 4, BROKERS));
    krig_tell_entity(r, "brokers/7", NULL, 0);
    assert_true(connect_from(r, 2, BROKERS));
    krig_free(&r);
}

static void test_brokers_displace_clients(void **state)
{
    (void)state;
    struct krig *r = krig_new_listening(
        TWO_LISTENERS, PROTOCOLS "max.connections=2\nlistener.name.plaintext.max.connections=3\n");
    uint32_t busy = connect_from(r, 1, CLIENTS), idle = connect_from(r, 1, CLIENTS);
    assert_false(connect_from(r, 1, CLIENTS));
    krig_pass_ms(r, 1);
    krig_ask(r, busy, KAPI_api_versions, 0, 1, &(struct api_versions_request){0});
    assert_true(connect_from(r, 1, BROKERS));
    assert_true(krig_is_closed(r, idle));
    assert_false(krig_is_closed(r, busy));
    assert_true(connect_from(r, 1, BROKERS));
    assert_true(connect_from(r, 1, BROKERS));
    assert_false(connect_from(r, 1, BROKERS));
    assert_true(fake_env_logged(r->f, "the listener's max.connections=3"));
    krig_free(&r);
}

static void test_a_lower_maximum_at_run_time(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    uint32_t older = connect_from(r, 1, BROKERS), newer = connect_from(r, 1, BROKERS);
    krig_tell_setting(r, "brokers/<default>", "max.connections", "1");
    assert_true(krig_is_closed(r, older));
    assert_false(krig_is_closed(r, newer));
    assert_false(connect_from(r, 1, BROKERS));
    krig_free(&r);
}

static void test_rate_of_the_broker(void **state)
{
    (void)state;
    struct krig *r =
        krig_new_listening(TWO_LISTENERS, PROTOCOLS "max.connection.creation.rate=1\n");
    const struct fake_conn *conns = r->f->net.conns;
    uint32_t c[39];
    for (int i = 0; i < 39; i++) { // ten at once, and then one in a second for half a minute
        c[i] = connect_from(r, 1, CLIENTS);
        assert_int_equal(conns[c[i]].paused, i >= 10);
    }
    assert_false(connect_from(r, 1, CLIENTS));
    assert_false(conns[connect_from(r, 1, BROKERS)].paused);
    krig_pass_ms(r, 1500);
    assert_false(conns[c[10]].paused);
    assert_true(conns[c[11]].paused);
    krig_free(&r);
}

static void test_rate_of_an_address(void **state)
{
    (void)state;
    struct krig *r = krig_new("");
    krig_tell_setting(r, "ips/<default>", "connection_creation_rate", "1");
    krig_tell_setting(r, "ips/127.0.0.2", "connection_creation_rate", "100");
    for (int i = 0; i < 10; i++) {
        krig_disconnect(r, connect_from(r, 1, BROKERS));
        krig_disconnect(r, connect_from(r, 2, BROKERS));
    }
    assert_false(connect_from(r, 1, BROKERS));
    assert_true(connect_from(r, 2, BROKERS));
    krig_pass_ms(r, 1000);
    assert_true(connect_from(r, 1, BROKERS));
    krig_free(&r);
}

static void test_the_windows_set_the_burst(void **state)
{
    (void)state;
    static const struct {
        const char *settings;
        int burst;
    } cases[] = {{"quota.window.num=3\nquota.window.size.seconds=2\n", 4},
                 {"quota.window.num=1\n", 1}};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct krig *r = krig_new(cases[i].settings);
        krig_tell_setting(r, "ips/<default>", "connection_creation_rate", "1");
        for (int n = 0; n < cases[i].burst; n++) {
            assert_true(connect_from(r, 1, BROKERS));
        }
        assert_false(connect_from(r, 1, BROKERS));
        krig_free(&r);
    }
}

static void test_rate_of_a_short_ipv6_address(void **state)
{
    (void)state;
    static const struct {
        const char *path;
        struct net_addr peer;
    } cases[] = {{"ips/%3A%3A1", {.family = 6, .ip = {[15] = 1}}},
                 {"ips/fd00%3A%3A", {.family = 6, .ip = {0xfd}}},
                 {"ips/fd00%3A0%3A0%3A1%3A%3A10", {.family = 6, .ip = {0xfd, [7] = 1, [15] = 16}}}};
    struct krig *r = krig_new("");
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        assert_false(krig_is_closed(r, krig_connect_from(r, cases[i].peer, BROKERS)));
        krig_tell_setting(r, cases[i].path, "connection_creation_rate", "0");
        assert_true(krig_is_closed(r, krig_connect_from(r, cases[i].peer, BROKERS)));
    }
    krig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_per_address),
        cmocka_unit_test(test_overrides_change),
        cmocka_unit_test(test_brokers_displace_clients),
        cmocka_unit_test(test_a_lower_maximum_at_run_time),
        cmocka_unit_test(test_rate_of_the_broker),
        cmocka_unit_test(test_rate_of_an_address),
        cmocka_unit_test(test_the_windows_set_the_burst),
        cmocka_unit_test(test_rate_of_a_short_ipv6_address),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
