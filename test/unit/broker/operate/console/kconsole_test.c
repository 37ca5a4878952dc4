// SPDX-License-Identifier: Apache-2.0
//
// Who gets into the console, and for how long. test_broker_console.py has what it shows.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/limits.h"
#include "broker/operate/console/traffic.h"
#include "test/support/kbroker_rig.h"

enum { PORT = 9180, MINUTE_MS = 60 * 1000 };

#define OWN  "Host: localhost:9180\r\nX-Reeve-Console: 1\r\n"
#define OPEN "PLAINTEXT://127.0.0.1:9092"
#define SASL OPEN ",SASL_PLAINTEXT://127.0.0.1:9093"
#define USERS                                                                                \
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common." \
    "security.plain.PlainLoginModule required user_ann=\"right\";\n"

static struct krig *open_console(const char *listeners, const char *properties)
{
    struct krig *r = krig_new_listening(listeners, properties);
    struct buf url = {0};
    kbroker_open_console(r->b, (const uint8_t[KBROKER_SECRET_BYTES]){1}, &url);
    assert_true(slice_eq_str(buf_slice(&url), "http://localhost:9180/console/"));
    buf_fini(&url);
    return r;
}

// With a body it is a POST.
static uint32_t begin(struct krig *r, uint8_t host, const char *path, const char *fields,
                      const char *body)
{
    uint32_t conn = krig_connect_from(r, (struct net_addr){4, {127, 0, 0, host}, 1}, PORT);
    krig_bytes(
        r, conn,
        slice_str(arena_fmt(&r->mem, "%s /console/%s HTTP/1.1\r\n%sContent-Length: %zu\r\n\r\n%s",
                            body ? "POST" : "GET", path, fields, body ? strlen(body) : 0,
                            body ? body : "")));
    return conn;
}

static const char *finish(struct krig *r, uint32_t conn)
{
    krig_turn(r);
    krig_pass_ms(r, 0);
    const char *text =
        arena_fmt(&r->mem, "%.*s", SLICE_ARG(buf_slice(&r->f->net.conns[conn].sent)));
    krig_disconnect(r, conn);
    return text;
}

static const char *ask(struct krig *r, const char *path, const char *fields, const char *body)
{
    return finish(r, begin(r, 1, path, fields, body));
}

static void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part)) {
        fail_msg("there is no \"%s\" in:\n%.1000s", part, text);
    }
}

// Returns the header fields for the session.
static const char *log_in(struct krig *r)
{
    const char *text = ask(r, "api/login", OWN, "user=ann&password=right");
    assert_has(text, "{\"session\":\"");
    const char *id = strstr(text, "{\"session\":\"") + strlen("{\"session\":\"");
    return arena_fmt(&r->mem, OWN "Authorization: Bearer %.*s\r\n", (int)strcspn(id, "\""), id);
}

static void test_other_sites(void **state)
{
    (void)state;
    struct krig *r = open_console(OPEN, "console.allowed.hosts=kafka.example.com\n");
    assert_has(ask(r, "", "Host: localhost\r\n", NULL), "frame-ancestors 'none'");
    assert_has(ask(r, "", "Host: Kafka.Example.com:80\r\n", NULL), " 200 ");
    assert_has(ask(r, "", "Host: [::1]:9180\r\n", NULL), " 200 ");
    assert_has(ask(r, "", "Host: 127.0.0.1.example.com\r\n", NULL), " 421 ");
    assert_has(ask(r, "api/traffic", OWN, NULL), " 200 ");
    assert_has(ask(r, "api/traffic", "Host: localhost\r\n", NULL), " 403 ");
    assert_has(ask(r, "api/traffic", OWN "Origin: http://localhost:3000\r\n", ""), " 403 ");
    assert_has(ask(r, "api/traffic", OWN "Sec-Fetch-Site: same-site\r\n", NULL), " 403 ");
    assert_has(ask(r, "api/traffic", OWN "Origin: https://proxy:8443\r\n", ""), "pass the Host");
    assert_has(ask(r, "api/traffic",
                   OWN "Origin: https://proxy:8443\r\nSec-Fetch-Site: same-origin\r\n", ""),
               " 200 ");
    assert_has(ask(r, "api/create-topic?topic=t", OWN, NULL), " 405 ");
    krig_free(&r);
}

static void test_the_listener_of_metrics_has_no_console(void **state)
{
    (void)state;
    struct krig *r = open_console(OPEN, "metrics.listener=http://:7071\n");
    uint32_t conn = krig_connect_to(r, 7071);
    krig_bytes(r, conn, SLICE_LIT("GET /console/api/traffic HTTP/1.1\r\n" OWN "\r\n"));
    assert_has(finish(r, conn), " 404 ");
    krig_free(&r);
}

static void test_sessions_expire(void **state)
{
    (void)state;
    struct krig *r = open_console(SASL, USERS);
    assert_has(ask(r, "api/traffic", OWN, NULL), " 401 ");
    const char *idle = log_in(r), *busy = log_in(r);
    for (int ms = 0; ms < KLIMIT_CONSOLE_SESSION_MS; ms += 20 * MINUTE_MS) {
        assert_has(ask(r, "api/session", busy, NULL), "\"user\":\"ann\"");
        assert_has(ask(r, "api/traffic", ms ? busy : idle, NULL), " 200 ");
        if (ms == 40 * MINUTE_MS) {
            assert_has(ask(r, "api/traffic", idle, NULL), " 401 ");
        }
        krig_pass_ms(r, 20 * MINUTE_MS);
    }
    assert_has(ask(r, "api/traffic", busy, NULL), " 401 ");
    const char *oldest = log_in(r);
    for (int i = 0; i < KLIMIT_CONSOLE_USER_SESSIONS; i++) {
        assert_has(ask(r, "api/traffic", oldest, NULL), " 200 ");
        log_in(r);
    }
    assert_has(ask(r, "api/traffic", oldest, NULL), " 401 ");
    krig_free(&r);
}

static void test_guessing_is_slow(void **state)
{
    (void)state;
    struct krig *r = open_console(SASL, USERS);
    for (int i = 0; i < KLIMIT_CONSOLE_LOGINS; i++) {
        assert_has(ask(r, "api/login", OWN, "user=ann&password=wrong"), " 401 ");
    }
    assert_has(ask(r, "api/login", OWN, "user=ann&password=right"), " 429 ");
    assert_has(finish(r, begin(r, 2, "api/login", OWN, "user=ann&password=right")), " 200 ");
    krig_pass_ms(r, 2100);
    log_in(r);
    krig_free(&r);
}

static void test_a_browser_leaves_during_its_check(void **state)
{
    (void)state;
    struct krig *r = open_console(SASL, USERS);
    krig_vanish(r, begin(r, 1, "api/login", OWN, "user=ann&password=wrong"));
    assert_has(ask(r, "api/session", OWN, NULL), "\"needs_login\":true");
    begin(r, 1, "api/login", OWN, "user=ann&password=wrong"); // The stop waits for this one.
    krig_free(&r);
}

static void test_endless_parameters(void **state)
{
    (void)state;
    struct krig *r = open_console(SASL, USERS);
    char *form = arena_zalloc(&r->mem, KLIMIT_LOGIN_REQUEST_BYTES + 2);
    memset(form, '&', KLIMIT_LOGIN_REQUEST_BYTES + 1);
    assert_has(ask(r, "api/login", OWN, form), " 413 ");
    assert_has(ask(r, "api/traffic", log_in(r), form), " 413 ");
    assert_has(ask(r, "api/traffic", log_in(r), "after=%1"), " 400 ");
    krig_free(&r);
}

static void test_traffic(void **state)
{
    (void)state;
    struct krig *r = open_console(OPEN, "");
    uint32_t producer = krig_connect(r);
    krig_topic(r, "t", 1);
    krig_produce(r, producer, "t", "before anybody looks");
    assert_has(ask(r, "api/traffic", OWN, NULL), "\"next\":0,\"samples\":[]");
    for (int i = 0; i < 3; i++) {
        krig_produce(r, producer, "t", "v");
    }
    krig_pass_ms(r, 1000);
    assert_has(
        ask(r, "api/traffic", OWN, NULL),
        arena_fmt(&r->mem, "\"next\":1,\"samples\":[[%lld,3,", (long long)r->f->env.wall.ms));
    assert_has(ask(r, "api/traffic?after=1", OWN, NULL), "\"samples\":[]");
    krig_pass_ms(r, 16 * MINUTE_MS);
    assert_has(ask(r, "api/traffic", OWN, NULL), "\"next\":0,");
    krig_free(&r);
}

static void test_sums_of_traffic(void **state)
{
    (void)state;
    struct ktraffic_sum sum = {0};
    const struct ktotals was = {.broker_epoch = 7, .clock_ms = 1000, .counts = {100}};
    struct ktotals late = {
        .broker_epoch = 7, .clock_ms = 5000, .counts = {500}, .produce.buckets = {3}};
    assert_true(ktraffic_add(&sum, &was, &late));
    assert_true(ktraffic_add(&sum, &was, &late));
    const struct ktotals others[] = {{.broker_epoch = 8, .clock_ms = 2000, .counts = {9000}},
                                     {.broker_epoch = 7, .clock_ms = 2000, .counts = {99}},
                                     {.broker_epoch = 7, .clock_ms = 2000, .counts = {INT64_MAX}},
                                     {.broker_epoch = 7, .clock_ms = INT64_MIN, .counts = {100}},
                                     was};
    for (size_t i = 0; i < sizeof(others) / sizeof(*others); i++) {
        assert_false(ktraffic_add(&sum, &was, &others[i]));
    }
    assert_int_equal(sum.rates[KTOTAL_RECORDS_IN], 200);
    assert_int_equal(sum.produce.n, 6);
}

// Without parameters, a change that is offered has the status 400.
static void test_what_is_offered(void **state)
{
    (void)state;
    static const char *const edits[] = {"api/create-topic", "api/set-config", "api/produce",
                                        "api/reset-offsets"};
    static const char *const rest[] = {"api/delete-topic",   "api/empty-topic", "api/delete-group",
                                       "api/delete-offsets", "api/create-user", "api/set-password",
                                       "api/delete-user",    "api/change-acls"};
    static const char *const settings[] = {"console.access=read\n", "console.access=edit\n",
                                           "console.access=all\n"};
    for (int access = KCONSOLE_READ; access <= KCONSOLE_ALL; access++) {
        struct krig *r = open_console(OPEN, settings[access]);
        for (size_t i = 0; i < sizeof(edits) / sizeof(*edits); i++) {
            assert_has(ask(r, edits[i], OWN, ""), access == KCONSOLE_READ ? " 403 " : " 400 ");
        }
        for (size_t i = 0; i < sizeof(rest) / sizeof(*rest); i++) {
            assert_has(ask(r, rest[i], OWN, ""), access == KCONSOLE_ALL ? " 400 " : " 403 ");
            assert_has(ask(r, rest[i], OWN, NULL), " 405 ");
        }
        assert_has(ask(r, "api/users", OWN, "cluster=other"),
                   access == KCONSOLE_ALL ? " 409 " : " 403 ");
        assert_has(ask(r, "api/acls", OWN, "cluster=other"),
                   access == KCONSOLE_ALL ? " 409 " : " 403 ");
        assert_has(ask(r, "api/traffic", OWN, NULL), " 200 ");
        krig_free(&r);
    }
}

static void test_pages_of_records_fit_the_memory(void **state)
{
    (void)state;
    assert_int_equal(kweb_pages_max(0, 3), 16);
    assert_int_equal(kweb_pages_max(0, 30), 3);
    assert_int_equal(kweb_pages_max(1024 << 20, 3), 4);
    assert_int_equal(kweb_pages_max(128 << 20, 30), 1);
}

// ---- settings

#define TLS "ssl.keystore.location=k\nssl.client.auth=required\n"
#define KERBEROS                                                                       \
    "sasl.kerberos.service.name=kafka\nsasl.jaas.config=com.sun.security.auth.module." \
    "Krb5LoginModule required useKeyTab=true keyTab=\"k\" principal=\"kafka/h@R\";\n"
#define ACLS          "authorizer.class.name=kafka.security.authorizer.AclAuthorizer\n"
#define TWO(protocol) "listeners=PLAINTEXT://:1," protocol "://:2\n"

static void test_settings(void **state)
{
    (void)state;
    static const struct {
        const char *text, *result;
    } cases[] = {
        {"", "at localhost without logins"},
        {"metrics.listener=http://:1", "at localhost without logins"},
        {"", "deletes: 1"},
        {ACLS, "deletes: 0"},
        {"console.allowed.hosts=proxy.example.com", "deletes: 0"},
        {"console.listener=http://:1\nconsole.allow.anonymous=true", "deletes: 0"},
        {TWO("SASL_PLAINTEXT") USERS, "deletes: 0"},
        {TWO("SASL_PLAINTEXT") USERS "console.login.listener.name=plaintext", "deletes: 0"},
        {TWO("SASL_PLAINTEXT") USERS "console.access=all", "deletes: 1"},
        {TWO("SASL_PLAINTEXT") USERS ACLS, "deletes: 1"},
        {"console.listener=OFF", "none"},
        {"console.listener=false", "none"},
        {"console.listener=", "none"},
        {"console.listener=HTTP://[::1]:1 ", "at ::1 without logins"},
        {"console.listener=9180", "must be http://host:port"},
        {"console.listener=http://:1", "console.allow.anonymous"},
        {"console.listener=http://0.0.0.0:1", "console.allow.anonymous"},
        {"console.listener=http://127.example.com:1", "console.allow.anonymous"},
        {"console.listener=http://h:1\nconsole.allow.anonymous=true", "at h without logins"},
        {"console.listener=https://localhost:1", "takes its certificate from a listener"},
        {"console.login.listener.name=X", "listeners has no X"},
        {TWO("SASL_PLAINTEXT") USERS, "at localhost with the logins of SASL_PLAINTEXT"},
        {TWO("SASL_PLAINTEXT") USERS "console.allow.anonymous=true", "with the logins of"},
        {TWO("SASL_PLAINTEXT") USERS "console.listener=http://:3", "unencrypted"},
        {TWO("SASL_PLAINTEXT") USERS "console.login.listener.name=plaintext", "without logins"},
        {TWO("SASL_PLAINTEXT") KERBEROS, "closed: the listener SASL_PLAINTEXT has only Kerberos"},
        {TWO("SSL") TLS, "closed: the clients of the listener SSL log in with certificates"},
        {TWO("SSL") TLS "console.listener=https://h:3", "at h with the logins of SSL"},
        {TWO("SASL_SSL") USERS TLS "listener.name.sasl_ssl.ssl.client.auth=required", "closed: "},
    };
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct ksettings s;
        struct buf said = {0};
        const struct kconsole_settings *c = &s.console;
        ksettings_init(&s);
        assert_int_equal(ksettings_parse(&s, "f", slice_str(cases[i].text), &said), ERR_OK);
        enum err e = ksettings_finish(&s, &said, &said);
        if (!e && (!c->host || c->closed)) {
            buf_fmt(&said, "%s%s", c->host ? "closed: " : "none", c->host ? c->closed : "");
        } else if (!e) {
            buf_fmt(&said, "at %s %s%s", c->host,
                    c->has_logins ? "with the logins of " : "without logins",
                    c->has_logins ? s.listeners[c->logins].name : "");
        }
        buf_fmt(&said, "; deletes: %d", c->access == KCONSOLE_ALL);
        buf_put_u8(&said, 0);
        assert_has((const char *)said.p, cases[i].result);
        buf_fini(&said);
        ksettings_fini(&s);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_other_sites),
        cmocka_unit_test(test_the_listener_of_metrics_has_no_console),
        cmocka_unit_test(test_sessions_expire),
        cmocka_unit_test(test_guessing_is_slow),
        cmocka_unit_test(test_a_browser_leaves_during_its_check),
        cmocka_unit_test(test_endless_parameters),
        cmocka_unit_test(test_traffic),
        cmocka_unit_test(test_sums_of_traffic),
        cmocka_unit_test(test_what_is_offered),
        cmocka_unit_test(test_pages_of_records_fit_the_memory),
        cmocka_unit_test(test_settings),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
