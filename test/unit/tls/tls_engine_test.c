// SPDX-License-Identifier: Apache-2.0
//
// Two ends of a TLS connection that exchange their bytes in memory, in pieces of any size.
#include "tls/engine.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/tls_kit.h"

struct end {
    struct tls *tls;
    struct tls_context *context;
    uint8_t in[1 << 20]; // on its way to this end
    size_t in_n;
    enum tls_result last;
};

static struct {
    struct tls_kit kit;
    struct end server, client;
    size_t piece; // bytes that arrive at once
    size_t room;  // for output of one call
} w;

static int setup(void **state)
{
    (void)state;
    tls_kit_init(&w.kit);
    tls_kit_write_trust(&w.kit, "ca.pem");
    w.piece = w.room = 65536;
    return 0;
}

static void drop(struct end *e)
{
    tls_free(&e->tls);
    tls_context_free(&e->context);
    e->in_n = 0;
}

static int teardown(void **state)
{
    (void)state;
    drop(&w.server);
    drop(&w.client);
    tls_kit_fini(&w.kit);
    return 0;
}

static struct tls_context *context_with(const char *name, const char *host, int from, int to,
                                        enum tls_client_auth auth)
{
    char why[TLS_WHY];
    struct tls_settings s = {
        .trust_store = tls_kit_path(&w.kit, "ca.pem"), .client_auth = auth, .check_hosts = true};
    if (name) {
        struct tls_kit_pair p = tls_kit_issue(&w.kit, name, host, from, to);
        tls_kit_write_pem(&w.kit, name, &p, NULL);
        tls_kit_pair_fini(&p);
        s.key_store = tls_kit_path(&w.kit, name);
    }
    struct tls_context *c = tls_context_new(&s, why);
    if (!c) {
        fail_msg("%s", why);
    }
    return c;
}

static void begin(struct tls_context *server, struct tls_context *client, const char *host)
{
    w.server.context = server;
    w.client.context = client;
    w.server.tls = tls_new(server, NULL);
    w.client.tls = tls_new(client, host);
    assert_non_null(w.server.tls);
    assert_non_null(w.client.tls);
}

static void arrive(struct end *at, const struct tls_io *io)
{
    assert_true(at->in_n + io->out_n <= sizeof(at->in));
    memcpy(at->in + at->in_n, io->out, io->out_n);
    at->in_n += io->out_n;
}

// One step of a handshake. Returns true if anything moved.
static bool step(struct end *me, struct end *other)
{
    uint8_t out[65536];
    size_t n = me->in_n < w.piece ? me->in_n : w.piece;
    struct tls_io io = {me->in, n, out, 0, w.room};
    me->last = tls_handshake(me->tls, &io);
    size_t taken = n - io.in_n;
    memmove(me->in, me->in + taken, me->in_n - taken);
    me->in_n -= taken;
    arrive(other, &io);
    return taken || io.out_n;
}

static void shake_hands(void)
{
    for (bool more = true; more;) {
        more = step(&w.client, &w.server);
        more = (w.client.last != TLS_FAILED && step(&w.server, &w.client)) || more;
        if (w.client.last == TLS_OK && w.server.last == TLS_OK) {
            return;
        }
        if (w.server.last == TLS_FAILED || w.client.last == TLS_FAILED) {
            return;
        }
    }
}

static void say(struct end *from, struct end *to, const uint8_t *p, size_t n)
{
    size_t taken;
    uint8_t *out = malloc(tls_room_for(n));
    struct tls_io io = {.out = out, .out_cap = tls_room_for(n)};
    assert_int_equal(tls_write(from->tls, &io, p, n, &taken), TLS_OK);
    assert_int_equal(taken, n);
    arrive(to, &io);
    free(out);
}

static size_t hear(struct end *e, uint8_t *to, size_t room)
{
    size_t all = 0;
    for (size_t at = 0; at < e->in_n;) {
        uint8_t out[1024];
        size_t got, n = e->in_n - at < w.piece ? e->in_n - at : w.piece;
        struct tls_io io = {e->in + at, n, out, 0, sizeof(out)};
        e->last = tls_read(e->tls, &io, to + all, room - all, &got);
        assert_int_equal(io.in_n, 0); // the engine keeps what is incomplete
        at += n;
        all += got;
    }
    e->in_n = 0;
    return all;
}

// ---- tests --------------------------------------------------------------------------------------

static void test_any_pieces(void **state)
{
    (void)state;
    static const struct {
        size_t piece, room;
    } rows[] = {{65536, 65536}, {1, 65536}, {7, 100}, {65536, 1}, {5000, 333}};
    static uint8_t sent[100000], got[200000];
    for (size_t i = 0; i < sizeof(sent); i++) {
        sent[i] = (uint8_t)(i * 31 >> 3);
    }
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        w.piece = rows[i].piece;
        w.room = rows[i].room;
        begin(context_with("server", "zk1.example", -1, 9, TLS_AUTH_NEED),
              context_with("app", NULL, -1, 9, TLS_AUTH_NEED), "zk1.example");
        shake_hands();
        assert_int_equal(w.client.last, TLS_OK);
        assert_int_equal(w.server.last, TLS_OK);
        char *name = tls_peer_name(w.server.tls);
        assert_string_equal(name, "CN=app");
        tls_text_free(name);
        say(&w.client, &w.server, sent, sizeof(sent));
        assert_int_equal(hear(&w.server, got, sizeof(got)), sizeof(sent));
        assert_memory_equal(sent, got, sizeof(sent));
        say(&w.server, &w.client, sent, 3);
        assert_int_equal(hear(&w.client, got, sizeof(got)), 3);
        uint8_t out[1024];
        struct tls_io io = {.out = out, .out_cap = sizeof(out)};
        tls_close(w.client.tls, &io);
        arrive(&w.server, &io);
        assert_int_equal(hear(&w.server, got, sizeof(got)), 0);
        assert_int_equal(w.server.last, TLS_ENDED);
        drop(&w.server);
        drop(&w.client);
    }
}

static void expect_refusal(const struct end *by, const char *what)
{
    assert_int_equal(by->last, TLS_FAILED);
    if (!strstr(tls_why(by->tls), what)) {
        fail_msg("%s", tls_why(by->tls));
    }
    drop(&w.server);
    drop(&w.client);
}

static void test_refused_clients(void **state)
{
    (void)state;
    struct tls_kit other;
    begin(context_with("server", "h", -1, 9, TLS_AUTH_NEED),
          context_with(NULL, NULL, 0, 0, TLS_AUTH_NEED), "h");
    shake_hands();
    expect_refusal(&w.server, "it has shown no certificate");
    begin(context_with("server", "h", -1, 9, TLS_AUTH_NEED),
          context_with("app", NULL, -9, -2, TLS_AUTH_NEED), "h");
    shake_hands();
    expect_refusal(&w.server, "the certificate CN=app has expired on 2");
    begin(context_with("server", "h", -1, 9, TLS_AUTH_WANT),
          context_with("app", NULL, 2, 9, TLS_AUTH_NEED), "h");
    shake_hands();
    expect_refusal(&w.server, "the certificate CN=app is not valid before 2");

    struct tls_context *server = context_with("server", "h", -1, 9, TLS_AUTH_NEED);
    tls_kit_init(&other);
    struct tls_kit_pair p = tls_kit_issue(&other, "stranger", NULL, -1, 9);
    tls_kit_write_pem(&w.kit, "stranger", &p, NULL);
    char why[TLS_WHY];
    struct tls_settings s = {.trust_store = tls_kit_path(&w.kit, "ca.pem"),
                             .key_store = tls_kit_path(&w.kit, "stranger")};
    begin(server, tls_context_new(&s, why), "h");
    shake_hands();
    expect_refusal(&w.server, "CN=stranger was signed with another key than that of CN=issuer");
    tls_kit_pair_fini(&p);
    tls_kit_fini(&other);
}

static void test_optional_certificates(void **state)
{
    (void)state;
    for (enum tls_client_auth auth = TLS_AUTH_NONE; auth <= TLS_AUTH_WANT; auth++) {
        begin(context_with("server", "h", -1, 9, auth), context_with(NULL, NULL, 0, 0, auth), "h");
        shake_hands();
        assert_int_equal(w.server.last, TLS_OK);
        assert_null(tls_peer_name(w.server.tls));
        drop(&w.server);
        drop(&w.client);
    }
}

static void test_hosts(void **state)
{
    (void)state;
    static const struct {
        const char *of, *asked;
        bool good;
    } rows[] = {{"zk1.example", "zk1.example", true},
                {"zk1.example", "ZK1.example.", true},
                {"*.example.org", "zk1.example.org", true},
                {"*.example.org", "a.b.example.org", false},
                {"10.0.0.1", "10.0.0.1", true},
                {"10.0.0.1", "10.0.0.2", false},
                {"zk1.example", "10.0.0.1", false},
                {"zk1.example", "zk2.example", false}};
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        begin(context_with("server", rows[i].of, -1, 9, TLS_AUTH_NONE),
              context_with(NULL, NULL, 0, 0, TLS_AUTH_NONE), rows[i].asked);
        shake_hands();
        if (!rows[i].good) {
            char want[100];
            snprintf(want, sizeof(want), "its certificate is for %s and not for %s", rows[i].of,
                     rows[i].asked);
            expect_refusal(&w.client, want);
            continue;
        }
        char why[TLS_WHY];
        assert_int_equal(w.client.last, TLS_OK);
        if (!tls_peer_is(w.client.tls, rows[i].asked, why)) {
            fail_msg("%s: %s", rows[i].asked, why);
        }
        assert_false(tls_peer_is(w.client.tls, "elsewhere", why));
        assert_non_null(strstr(why, "not for elsewhere"));
        drop(&w.server);
        drop(&w.client);
    }
}

static void test_no_tls(void **state)
{
    (void)state;
    begin(context_with("server", "h", -1, 9, TLS_AUTH_NONE),
          context_with(NULL, NULL, 0, 0, TLS_AUTH_NONE), "h");
    memcpy(w.client.in, "HTTP/1.1 400 Bad Request\r\n\r\n", 28);
    w.client.in_n = 28;
    step(&w.client, &w.server);
    expect_refusal(&w.client, "it does not speak TLS");
}

// Whether a client that offers one version and its usual ciphers gets in.
static bool admits(const char *protocols, const char *ciphers, const char *version)
{
    char why[TLS_WHY];
    struct tls_settings server = {
        .key_store = tls_kit_path(&w.kit, "server"), .protocols = protocols, .ciphers = ciphers};
    struct tls_settings client = {.trust_store = tls_kit_path(&w.kit, "ca.pem"),
                                  .protocols = version};
    server.trust_store = client.trust_store;
    begin(tls_context_new(&server, why), tls_context_new(&client, why), "h");
    shake_hands();
    bool is_in = w.server.last == TLS_OK && w.client.last == TLS_OK;
    drop(&w.server);
    drop(&w.client);
    return is_in;
}

static void test_only_what_is_named(void **state)
{
    (void)state;
#define OLD "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256"
#define NEW "TLS_AES_256_GCM_SHA384"
    static const struct {
        const char *protocols, *ciphers;
        bool has_1_2, has_1_3;
    } rows[] = {{NULL, NULL, true, true},
                {NULL, NEW, false, true},
                {NULL, OLD, true, false},
                {NULL, OLD "," NEW, true, true},
                {NULL, NEW ",TLS_NO_SUCH_WITH_IT", false, true},
                {NULL, OLD ",TLS_EMPTY_RENEGOTIATION_INFO_SCSV", true, false},
                {NULL, "ECDHE-ECDSA-AES128-GCM-SHA256", true, false},
                {NULL, "HIGH:!aNULL", true, true},
                {"TLSv1.1,TLSv1.3", NULL, false, true}};
    struct tls_kit_pair p = tls_kit_issue(&w.kit, "server", "h", -1, 9);
    tls_kit_write_pem(&w.kit, "server", &p, NULL);
    tls_kit_pair_fini(&p);
    for (size_t i = 0; i < sizeof(rows) / sizeof(*rows); i++) {
        bool has_1_2 = admits(rows[i].protocols, rows[i].ciphers, "TLSv1.2");
        bool has_1_3 = admits(rows[i].protocols, rows[i].ciphers, "TLSv1.3");
        if (has_1_2 != rows[i].has_1_2 || has_1_3 != rows[i].has_1_3) {
            fail_msg("row %zu: TLS 1.2: %d, TLS 1.3: %d", i, has_1_2, has_1_3);
        }
    }
    char why[TLS_WHY];
    assert_null(
        tls_context_new(&(struct tls_settings){.protocols = "TLSv1.2", .ciphers = NEW}, why));
    assert_non_null(strstr(why, "none of these ciphers belongs to an enabled version"));
}

int main(void)
{
#define CASE(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        CASE(test_any_pieces), CASE(test_refused_clients), CASE(test_optional_certificates),
        CASE(test_hosts),      CASE(test_no_tls),          CASE(test_only_what_is_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
