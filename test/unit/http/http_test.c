// SPDX-License-Identifier: Apache-2.0
//
// Connections of the HTTP server on a fake network: requests in any pieces, several on one
// connection, long answers, slow and too many peers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "http/http.h"
#include "test/support/fake_env.h"

enum { PORT = 8080, IDLE_MS = 30000, BODY_MAX = 100 };
#define GET(path) "GET " path " HTTP/1.1\r\nHost: a\r\n\r\n"

static struct fake_env *f;
static struct http *h;

static int begin(void **state)
{
    (void)state;
    struct net_addr at = {.family = NET_LOCAL, .port = PORT}, bound;
    f = fake_env_new(1);
    h = http_new(&f->env, IDLE_MS, BODY_MAX);
    assert_int_equal(http_listen(h, &at, ENV_PLAIN, 7, &bound), ERR_OK);
    return 0;
}

static int finish(void **state)
{
    (void)state;
    http_free(&h);
    fake_env_free(&f);
    return 0;
}

static uint32_t accept_one(void)
{
    uint32_t listener, conn = fake_net_conn(&f->net);
    assert_true(fake_net_listener(&f->net, PORT, &listener));
    assert_true(http_listens(h, listener));
    http_on_env(h,
                &(struct env_event){.type = ENV_ACCEPT, .conn = conn, .accept.listener = listener});
    return conn;
}

static void put(uint32_t conn, const char *text)
{
    http_on_env(h, &(struct env_event){.type = ENV_DATA, .conn = conn, .data = slice_str(text)});
    http_check(h);
}

static void answer(uint32_t conn, const char *body, uint64_t more)
{
    http_answer(h, conn,
                &(struct http_answer){
                    .status = 200, .type = "text/plain", .body = slice_str(body), .more = more});
    http_check(h);
}

// What was sent since the last call ends with this text, and begins with this status.
static void expect_sent(uint32_t conn, const char *status, const char *end)
{
    struct fake_conn *c = &f->net.conns[conn];
    struct slice sent = slice_skip(buf_slice(&c->sent), c->read);
    c->read = c->sent.n;
    char line[64];
    int n = snprintf(line, sizeof(line), "HTTP/1.1 %s ", status);
    if (!slice_has_prefix(sent, slice_of(line, (size_t)n)) || sent.n < strlen(end) ||
        memcmp(sent.p + sent.n - strlen(end), end, strlen(end)) != 0) {
        fail_msg("%.*s", SLICE_ARG(sent));
    }
}

static void expect_request(const char *path, const char *body)
{
    struct http_request r;
    assert_true(http_next(h, &r));
    assert_int_equal(r.service, 7);
    assert_true(slice_eq_str(r.path, path));
    assert_true(slice_eq_str(r.body, body));
    assert_false(http_next(h, &r));
}

static void requests_follow_each_other(void **state)
{
    (void)state;
    struct http_request r;
    uint32_t c = accept_one();
    put(c, "\r\nGET /a%20");
    assert_false(http_next(h, &r));
    put(c, "b HTTP/1.1\r\nHost: a\r\n\r\n" GET(
               "/2") "POST /3 HTTP/1.1\r\nHost: a\r\nContent-Length: 2");
    expect_request("/a b", "");
    answer(c, "one", 0);
    expect_sent(c, "200", "\r\n\r\none");
    expect_request("/2", "");
    answer(c, "two", 0);
    assert_false(http_next(h, &r));
    put(c, "\r\n\r\nx");
    assert_false(http_next(h, &r));
    put(c, "y");
    expect_request("/3", "xy");
    answer(c, "", 0);
    expect_sent(c, "200", "\r\n\r\n");
    put(c, "HEAD /4 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
    expect_request("/4", "");
    answer(c, "not sent", 0);
    expect_sent(c, "200", "Connection: close\r\n\r\n");
    assert_true(f->net.conns[c].closing);
    answer(c, "late", 0);
}

static void a_body_is_asked_for(void **state)
{
    (void)state;
    uint32_t c = accept_one();
    put(c,
        "POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\nExpect: 100-continue\r\n\r\n");
    expect_sent(c, "100", "Continue\r\n\r\n");
    put(c, "2\r\nab\r\n0\r\n\r\n");
    expect_request("/", "ab");
}

static void refusals(void **state)
{
    (void)state;
    static const struct {
        const char *text, *status;
    } bad[] = {{"nonsense\r\n\r\n", "400"},
               {"PUT / HTTP/1.1\r\nHost: a\r\n\r\n", "405"},
               {GET("/%zz"), "400"},
               {GET("/a%00"), "400"},
               {"POST / HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\nz\r\n", "400"}};
    struct http_request r;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        uint32_t c = accept_one();
        put(c, bad[i].text);
        assert_false(http_next(h, &r));
        expect_sent(c, bad[i].status, "\n");
        assert_true(f->net.conns[c].closing);
        put(c, GET("/")); // too late
        assert_false(http_next(h, &r));
    }
}

static void long_bodies_come_in_parts(void **state)
{
    (void)state;
    struct http_request r;
    struct buf part = {0};
    uint32_t c = accept_one();
    put(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 101\r\nExpect: 100-continue\r\n\r\n");
    assert_true(http_next(h, &r));
    assert_true(r.more);
    assert_int_equal(f->net.conns[c].sent.n, 0); // the peer may still be refused
    assert_int_equal(http_take_body(h, c, &part), HTTP_BODY_WAITS);
    expect_sent(c, "100", "Continue\r\n\r\n");
    put(c, "0123456789");
    assert_int_equal(http_take_body(h, c, &part), HTTP_BODY_PART);
    assert_true(slice_eq_str(buf_slice(&part), "0123456789"));
    buf_clear(&part);
    char rest[101];
    memset(rest, 'x', 91);
    memcpy(rest + 91, "GET", 4);
    put(c, rest);
    assert_int_equal(http_take_body(h, c, &part), HTTP_BODY_END);
    assert_int_equal(part.n, 91);
    answer(c, "done", 0);
    expect_sent(c, "200", "done");
    put(c, " /2 HTTP/1.1\r\nHost: a\r\n\r\n");
    expect_request("/2", "");
    // An owner that answers early gets no more of it.
    c = accept_one();
    put(c, "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 101\r\n\r\nabc");
    assert_true(http_next(h, &r));
    http_refuse(h, c, 413, "too long");
    expect_sent(c, "413", "too long\n");
    assert_true(f->net.conns[c].closing);
    buf_fini(&part);
}

static void long_answers_wait_for_their_reader(void **state)
{
    (void)state;
    uint32_t c = accept_one();
    put(c, GET("/"));
    expect_request("/", "");
    f->net.conns[c].slow = true;
    answer(c, "ab", 4);
    assert_false(http_wants_more(h, c));
    http_on_env(h, &(struct env_event){.type = ENV_DRAINED, .conn = c});
    assert_true(http_wants_more(h, c));
    f->net.conns[c].slow = false;
    f->net.conns[c].unsent = 0;
    http_put(h, c, SLICE_LIT("cd"));
    assert_true(http_sends(h, c));
    http_put(h, c, SLICE_LIT("ef"));
    assert_false(http_sends(h, c));
    expect_sent(c, "200", "\r\n\r\nabcdef");
    put(c, GET("/next"));
    expect_request("/next", "");
    answer(c, "x", 1);
    http_break(h, c);
    assert_true(f->net.conns[c].closing);
}

static void slow_peers_are_closed(void **state)
{
    (void)state;
    uint32_t silent = accept_one(), slow = accept_one(), reader = accept_one();
    put(slow, "GET / HT");
    put(reader, GET("/"));
    expect_request("/", "");
    fake_env_pass_ms(f, HTTP_HEAD_MS - 1);
    http_on_tick(h);
    assert_false(f->net.conns[silent].closing || f->net.conns[slow].closing);
    fake_env_pass_ms(f, 1);
    put(slow, "TP"); // more bytes give it no more time
    http_on_tick(h);
    assert_true(f->net.conns[silent].closing);
    expect_sent(slow, "408", "\n");
    assert_false(f->net.conns[reader].closing); // its answer takes that long
    f->net.conns[reader].slow = true;
    answer(reader, "x", 0);
    fake_env_pass_ms(f, 2 * IDLE_MS);
    http_on_tick(h);
    assert_true(f->net.conns[reader].closing);
}

static uint32_t closed[4];
static size_t closed_n;

static void note_close(struct env *e, uint32_t conn)
{
    (void)e;
    assert_true(closed_n < sizeof(closed) / sizeof(closed[0]));
    closed[closed_n++] = conn;
}

static void accept_as(uint32_t conn)
{
    uint32_t listener;
    assert_true(fake_net_listener(&f->net, PORT, &listener));
    http_on_env(h,
                &(struct env_event){.type = ENV_ACCEPT, .conn = conn, .accept.listener = listener});
}

static void idle_connections_keep_nobody_out(void **state)
{
    (void)state;
    closed_n = 0;
    f->ops.close = note_close;
    for (uint32_t i = 1; i <= HTTP_CONNS_MAX; i++) {
        accept_as(i);
        fake_env_pass_ms(f, 1);
    }
    put(1, GET("/")); // it has a request, so it stays
    expect_request("/", "");
    assert_int_equal(closed_n, 0);
    accept_as(HTTP_CONNS_MAX + 1);
    accept_as(HTTP_CONNS_MAX + 2);
    assert_int_equal(closed_n, 2);
    assert_int_equal(closed[0], 2);
    assert_int_equal(closed[1], 3);
    assert_int_equal(http_count(h), HTTP_CONNS_MAX);
    http_check(h);
}

static size_t send_nothing(struct env *e, uint32_t conn, struct buf *b)
{
    size_t n = b->n;
    (void)e, (void)conn;
    buf_clear(b);
    return n;
}

static void peers_that_do_not_read_keep_nobody_out(void **state)
{
    (void)state;
    closed_n = 0;
    f->ops.close = f->ops.cut = note_close;
    f->ops.send = send_nothing;
    for (uint32_t i = 1; i <= HTTP_CONNS_MAX + 1; i++) {
        accept_as(i);
        put(i, GET("/"));
        expect_request("/", "");
        answer(i, "unread", 0);
        fake_env_pass_ms(f, 1);
    }
    assert_int_equal(closed_n, 2); // it was closed, and its response was dropped
    assert_int_equal(closed[0], 1);
    assert_int_equal(closed[1], 1);
}

static void send_large(uint32_t conn, struct slice body)
{
    put(conn, GET("/"));
    expect_request("/", "");
    http_answer(h, conn, &(struct http_answer){.status = 200, .body = body});
}

static void unread_responses_share_a_budget(void **state)
{
    (void)state;
    struct slice large = slice_of(calloc(1, HTTP_BYTES_MAX / 2), HTTP_BYTES_MAX / 2);
    uint32_t idle = accept_one(), other = accept_one();
    f->net.conns[idle].slow = true;
    send_large(idle, large);
    send_large(other, slice_head(large, HTTP_LARGE_BYTES + 1));
    expect_sent(other, "200", "");
    assert_false(f->net.conns[idle].closing);
    for (int i = 0; i < 2; i++) { // the memory is in use until the connection is gone
        send_large(other, large);
        expect_sent(other, "503", "try again in a few seconds\n");
        assert_true(f->net.conns[idle].closing);
    }
    send_large(other, SLICE_LIT("small"));
    expect_sent(other, "200", "small");
    http_on_env(h, &(struct env_event){.type = ENV_CLOSED, .conn = idle});
    send_large(other, large);
    expect_sent(other, "200", "");
    free((void *)large.p);
}

static void request_bodies_share_a_budget(void **state)
{
    (void)state;
    struct net_addr at = {.family = NET_LOCAL, .port = PORT}, bound;
    struct slice large = slice_of(calloc(1, HTTP_BYTES_MAX + 1), HTTP_BYTES_MAX + 1);
    http_close(h);
    http_free(&h);
    h = http_new(&f->env, IDLE_MS, 100000000);
    assert_int_equal(http_listen(h, &at, ENV_PLAIN, 7, &bound), ERR_OK);
    uint32_t conns[] = {accept_one(), accept_one()};
    for (size_t i = 0; i < 2; i++) {
        put(conns[i], "POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 100000000\r\n\r\n");
        http_on_env(h, &(struct env_event){.type = ENV_DATA,
                                           .conn = conns[i],
                                           .data = i ? slice_head(large, 1 << 20) : large});
    }
    assert_int_equal(f->net.conns[conns[0]].sent.n, 0);
    expect_sent(conns[1], "503", "try again later\n");
    free((void *)large.p);
}

static void requests_get_a_share_of_time(void **state)
{
    (void)state;
    struct net_addr at = {.family = NET_LOCAL, .port = PORT + 1}, bound;
    struct http_request r;
    uint32_t busy = accept_one(), second = accept_one(), listener;
    put(busy, GET("/1") GET("/2"));
    put(second, GET("/second"));
    assert_true(http_next(h, &r));
    f->env.now = mono_add_ms(f->env.now, 2 * HTTP_BURST_MS);
    answer(r.conn, "", 0);
    assert_false(http_next(h, &r));

    // Another port has its own share.
    assert_int_equal(http_listen(h, &at, ENV_PLAIN, 7, &bound), ERR_OK);
    assert_true(fake_net_listener(&f->net, PORT + 1, &listener));
    uint32_t probe = fake_net_conn(&f->net);
    http_on_env(
        h, &(struct env_event){.type = ENV_ACCEPT, .conn = probe, .accept.listener = listener});
    put(probe, GET("/livez"));
    expect_request("/livez", "");

    f->env.now = mono_add_ms(f->env.now, HTTP_BURST_MS);
    assert_true(http_next(h, &r));
    assert_int_equal(r.conn, second);
    expect_request("/2", "");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define T(name) cmocka_unit_test_setup_teardown(name, begin, finish)
        T(requests_follow_each_other),
        T(a_body_is_asked_for),
        T(refusals),
        T(long_bodies_come_in_parts),
        T(long_answers_wait_for_their_reader),
        T(slow_peers_are_closed),
        T(idle_connections_keep_nobody_out),
        T(peers_that_do_not_read_keep_nobody_out),
        T(unread_responses_share_a_budget),
        T(request_bodies_share_a_budget),
        T(requests_get_a_share_of_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
