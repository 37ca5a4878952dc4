// SPDX-License-Identifier: Apache-2.0
//
// Heads and chunks of HTTP requests: what is understood, and what is refused with which status.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "http/http_head.h"

#define HOST "Host: a\r\n"

static int parse(const char *text, struct http_head *h)
{
    return http_head_parse(slice_str(text), h);
}

static void heads(void **state)
{
    (void)state;
    struct http_head h;
    assert_int_equal(
        parse("GET /a%20b?x=1&y HTTP/1.1\r\nhOsT:  a:1 \r\nAccept: */*\r\n\r\nrest", &h), 0);
    assert_int_equal(h.method, HTTP_GET);
    assert_true(slice_eq_str(h.path, "/a%20b"));
    assert_true(slice_eq_str(h.query, "x=1&y"));
    assert_true(slice_eq_str(h.fields.host, "a:1"));
    assert_true(h.keep);
    assert_int_equal(h.n,
                     strlen("GET /a%20b?x=1&y HTTP/1.1\r\nhOsT:  a:1 \r\nAccept: */*\r\n\r\n"));
    assert_int_equal(parse("POST http://b:80/x HTTP/1.1\n" HOST
                           "Content-Length: 3\nExpect: 100-continue\n"
                           "Connection: Upgrade, close\n\n",
                           &h),
                     0);
    assert_int_equal(h.method, HTTP_POST);
    assert_true(slice_eq_str(h.path, "/x"));
    assert_true(slice_is_null(h.query));
    assert_int_equal(h.length, 3);
    assert_true(h.expects_continue);
    assert_false(h.keep);
    assert_int_equal(parse("HEAD / HTTP/1.0\r\n\r\n", &h), 0);
    assert_false(h.keep);
    assert_int_equal(parse("GET / HTTP/1.0\r\nConnection: keep-alive\r\n\r\n", &h), 0);
    assert_true(h.keep);
    assert_int_equal(parse("DELETE / HTTP/1.1\r\n" HOST "\r\n", &h), 0);
    assert_int_equal(h.method, HTTP_OTHER);
    assert_int_equal(parse("GET / HTTP/1.1\r\n" HOST, &h), 1);
    assert_int_equal(parse("GET /", &h), 1);
}

static void refused_heads(void **state)
{
    (void)state;
    static const struct {
        const char *text;
        int status;
    } bad[] = {
        {"GET / HTTP/1.1\r\n\r\n", 400}, // no Host
        {"GET / HTTP/1.1\r\n" HOST HOST "\r\n", 400},
        {"GET /\r\n\r\n", 400},
        {"GET x HTTP/1.1\r\n" HOST "\r\n", 400},
        {"GET /a b HTTP/1.1\r\n" HOST "\r\n", 400},
        {"G\001T / HTTP/1.1\r\n" HOST "\r\n", 400},
        {"PRI * HTTP/2.0\r\n\r\n", 505},
        {"GET / HTTP/1.1\r\n" HOST " folded\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\nHost : a\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\nHost: a\001\r\n\r\n", 400},
        {"GET / HTTP/1.1\r\n" HOST "no colon\r\n\r\n", 400},
        {"POST / HTTP/1.1\r\n" HOST "Content-Length: +3\r\n\r\n", 400},
        {"POST / HTTP/1.1\r\n" HOST "Content-Length: 99999999999999999999\r\n\r\n", 400},
        {"POST / HTTP/1.1\r\n" HOST "Content-Length: 3\r\nTransfer-Encoding: chunked\r\n\r\n", 400},
        {"POST / HTTP/1.1\r\n" HOST "Transfer-Encoding: gzip, chunked\r\n\r\n", 501},
        {"POST / HTTP/1.0\r\nTransfer-Encoding: chunked\r\n\r\n", 400},
        {"POST / HTTP/1.1\r\n" HOST "Expect: tea\r\n\r\n", 417},
    };
    struct http_head h;
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        if (parse(bad[i].text, &h) != bad[i].status) {
            fail_msg("%s: %d", bad[i].text, parse(bad[i].text, &h));
        }
    }
}

static void long_heads(void **state)
{
    (void)state;
    struct http_head h;
    struct buf b = {0};
    buf_fmt(&b, "GET /");
    while (b.n < HTTP_HEAD_MAX - 1) {
        buf_put_u8(&b, 'a');
    }
    assert_int_equal(http_head_parse(buf_slice(&b), &h), 1);
    buf_put_u8(&b, 'a');
    assert_int_equal(http_head_parse(buf_slice(&b), &h), 414);
    buf_clear(&b);
    buf_fmt(&b, "GET / HTTP/1.1\r\n" HOST "Cookie: ");
    while (b.n < HTTP_HEAD_MAX) {
        buf_put_u8(&b, 'a');
    }
    assert_int_equal(http_head_parse(buf_slice(&b), &h), 431);
    buf_clear(&b);
    buf_fmt(&b, "GET / HTTP/1.1\r\n" HOST);
    for (int i = 0; i < HTTP_FIELDS_MAX; i++) {
        buf_fmt(&b, "X: y\r\n");
    }
    assert_int_equal(http_head_parse(buf_slice(&b), &h), 431);
    buf_fini(&b);
}

static void expect_chunks(const char *text, const char *body, int state, size_t used)
{
    for (size_t piece = 1; piece <= strlen(text); piece++) { // however it arrives
        struct http_chunks c = {0};
        struct buf got = {0}, in = {0};
        size_t total = 0;
        for (size_t at = 0; at < strlen(text); at += piece) {
            size_t n = strlen(text) - at < piece ? strlen(text) - at : piece;
            buf_put(&in, text + at, n);
            size_t took = http_chunks_put(&c, buf_slice(&in), &got);
            total += took;
            buf_consume(&in, took);
        }
        assert_int_equal(c.state, state);
        assert_true(slice_eq_str(buf_slice(&got), body));
        assert_true(state == CHUNK_BAD || total == used);
        buf_fini(&got);
        buf_fini(&in);
    }
}

static void chunks(void **state)
{
    (void)state;
    expect_chunks("3\r\nabc\r\n1;x=y\r\nd\r\n0\r\nTrailer: 1\r\n\r\nGET", "abcd", CHUNK_DONE, 35);
    expect_chunks("a\r\n0123456789\r\n", "0123456789", CHUNK_SIZE, 15);
    expect_chunks("3\r\nabcd\r\n", "abc", CHUNK_BAD, 0);
    expect_chunks("x\r\n", "", CHUNK_BAD, 0);
    expect_chunks("1000000000000000\r\n", "", CHUNK_BAD, 0);
}

static void expect_param(const char *query, const char *name, const char *want)
{
    struct buf b = {0};
    bool found = http_param(slice_str(query), name, &b);
    assert_int_equal(found, want != NULL);
    assert_true(!want || slice_eq_str(buf_slice(&b), want));
    buf_fini(&b);
}

static void parameters(void **state)
{
    (void)state;
    expect_param("a=1&b=x+y%2Bz&b=2&c", "b", "x y+z");
    expect_param("a=1&b", "b", "");
    expect_param("%61=1", "a", "1");
    expect_param("a=1", "b", NULL);
    expect_param("a=%zz", "a", NULL);
    expect_param("", "a", NULL);
    struct buf b = {0};
    assert_true(http_unescape(SLICE_LIT("/a+b%2f%C3%A9"), false, &b));
    assert_true(slice_eq_str(buf_slice(&b), "/a+b/\xc3\xa9"));
    assert_false(http_unescape(SLICE_LIT("%4"), false, &b));
    buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(heads),  cmocka_unit_test(refused_heads), cmocka_unit_test(long_heads),
        cmocka_unit_test(chunks), cmocka_unit_test(parameters),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
