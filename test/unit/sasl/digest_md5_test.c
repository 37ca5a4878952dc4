// SPDX-License-Identifier: Apache-2.0
//
// MD5 and DIGEST-MD5: the examples of RFC 1321 and RFC 2831, a conversation that was recorded
// between two of Apache's servers, and both sides of ours with each other.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/buf.h"
#include "sasl/digest_md5.h"

static void expect_md5(const char *text, const char *want)
{
    struct md5 m;
    char hex[MD5_HEX];
    md5_init(&m);
    for (const char *p = text; *p; p++) { // in pieces, so that blocks fill up
        md5_add(&m, slice_of(p, 1));
    }
    md5_end_hex(&m, hex);
    assert_memory_equal(hex, want, MD5_HEX);
    md5_init(&m);
    md5_add(&m, slice_str(text));
    md5_end_hex(&m, hex);
    assert_memory_equal(hex, want, MD5_HEX);
}

static void md5_as_in_its_rfc(void **state)
{
    (void)state;
    expect_md5("", "d41d8cd98f00b204e9800998ecf8427e");
    expect_md5("abc", "900150983cd24fb0d6963f7d28e17f72");
    expect_md5("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789",
               "d174ab98d277d9f5a5611c2c9f419d9f");
    expect_md5("1234567890123456789012345678901234567890"
               "1234567890123456789012345678901234567890",
               "57edf4a22be3c955ac49da2e2107b67a");
}

static void example_of_the_rfc(void **state)
{
    (void)state;
    struct digest d = {.user = SLICE_LIT("chris"),
                       .realm = SLICE_LIT("elwood.innosoft.com"),
                       .password = SLICE_LIT("secret"),
                       .nonce = SLICE_LIT("OA6MG9tEQGm2hh"),
                       .cnonce = SLICE_LIT("OA6MHXh6VqTrRk"),
                       .uri = SLICE_LIT("imap/elwood.innosoft.com")};
    char hex[MD5_HEX];
    digest_compute(&d, "AUTHENTICATE", hex);
    assert_memory_equal(hex, "d388dad90d4bbd760a152321f2143af7", MD5_HEX);
    digest_compute(&d, "", hex);
    assert_memory_equal(hex, "ea40f60335c427b5527b84dbabcdfffd", MD5_HEX);
}

// test/golden/disk/wire/sasl-digest-md5.txt
static const char cnonce[] = "DFBvy/y8fP5M2s5BbqgEuEACKqcmjuqazf5fT+OW";
static const char nonce[] = "6byBRHC/u1laE5CjbKQrvi2iUspkvmbAlisQ9/Jt";
static const char challenge[] =
    "realm=\"zk-quorum-sasl-md5\",nonce=\"6byBRHC/u1laE5CjbKQrvi2iUspkvmbAlisQ9/Jt\","
    "charset=utf-8,algorithm=md5-sess";
static const char response[] =
    "charset=utf-8,username=\"test\",realm=\"zk-quorum-sasl-md5\","
    "nonce=\"6byBRHC/u1laE5CjbKQrvi2iUspkvmbAlisQ9/Jt\",nc=00000001,"
    "cnonce=\"DFBvy/y8fP5M2s5BbqgEuEACKqcmjuqazf5fT+OW\","
    "digest-uri=\"zookeeper-quorum/zk-quorum-sasl-md5\",maxbuf=65536,"
    "response=d536f52c03d7f8a96ab8e6b83349f175,qop=auth,authzid=\"test\"";
static const char rspauth[] = "rspauth=c5be3dc5a3aa51d0e4be56bb6708b930";

static void client_writes_what_java_writes(void **state)
{
    (void)state;
    struct digest_client c = {0};
    uint8_t out[DIGEST_RESPONSE_MAX];
    size_t n;
    struct slice user = SLICE_LIT("test"), password = SLICE_LIT("mypassword");
    assert_int_equal(digest_client_step(&c, &digest_for_quorum, user, password, cnonce,
                                        slice_str(challenge), out, &n),
                     SASL_MORE);
    assert_int_equal(n, strlen(response));
    assert_memory_equal(out, response, n);
    struct digest_client copy = c;
    assert_int_equal(digest_client_step(&c, &digest_for_quorum, user, password, cnonce,
                                        slice_str(rspauth), out, &n),
                     SASL_DONE);
    assert_int_equal(digest_client_step(&copy, &digest_for_quorum, user, password, cnonce,
                                        SLICE_LIT("rspauth=0000000000000000"), out, &n),
                     SASL_FAILED); // this server does not know the password
    assert_int_equal(digest_client_step(&copy, &digest_for_quorum, user, password, cnonce,
                                        slice_str(rspauth), out, &n),
                     SASL_FAILED);
}

static struct slice password_of(void *ctx, struct slice user)
{
    (void)ctx;
    return slice_eq_str(user, "test") ? SLICE_LIT("mypassword") : SLICE_NULL;
}

static enum sasl_result serve(struct digest_server *s, const char *token, bool only_as_self,
                              const char *want)
{
    struct digest_users users = {.password = password_of, .only_as_self = only_as_self};
    uint8_t out[DIGEST_CHALLENGE_MAX], room[DIGEST_RESPONSE_MAX];
    size_t n;
    struct digest_claim claim;
    enum sasl_result r =
        digest_server_step(s, &digest_for_quorum, &users, slice_str(token), out, &n, room, &claim);
    assert_int_equal(n, strlen(want));
    assert_memory_equal(out, want, n);
    assert_true((r == SASL_FAILED) == (claim.why != NULL));
    return r;
}

static void server_takes_what_java_writes(void **state)
{
    (void)state;
    struct digest_server s = {0};
    memcpy(s.nonce, nonce, DIGEST_NONCE);
    assert_int_equal(serve(&s, "", true, challenge), SASL_MORE);
    assert_int_equal(serve(&s, response, true, rspauth), SASL_DONE);
    assert_int_equal(serve(&s, response, true, ""), SASL_FAILED);
}

static void nobody_acts_as_another(void **state)
{
    (void)state;
    for (int only = 0; only < 2; only++) {
        struct digest_server s = {0};
        memcpy(s.nonce, nonce, DIGEST_NONCE);
        struct digest d = {.user = SLICE_LIT("test"),
                           .realm = SLICE_LIT("zk-quorum-sasl-md5"),
                           .password = SLICE_LIT("mypassword"),
                           .nonce = slice_str(nonce),
                           .cnonce = SLICE_LIT("c"),
                           .uri = SLICE_LIT("zookeeper-quorum/zk-quorum-sasl-md5"),
                           .authzid = SLICE_LIT("other")};
        char hex[MD5_HEX], last[MD5_HEX];
        digest_compute(&d, "AUTHENTICATE", hex);
        digest_compute(&d, "", last);
        struct buf token = {0}, answer = {0};
        buf_fmt(&token,
                "username=test,realm=zk-quorum-sasl-md5,nonce=\"%s\",cnonce=c,digest-uri=\"%s\","
                "response=%.*s,authzid=other",
                nonce, "zookeeper-quorum/zk-quorum-sasl-md5", MD5_HEX, hex);
        buf_put_u8(&token, 0);
        buf_fmt(&answer, "rspauth=%.*s", MD5_HEX, last);
        buf_put_u8(&answer, 0);
        assert_int_equal(serve(&s, "", only, challenge), SASL_MORE);
        assert_int_equal(serve(&s, (char *)token.p, only, only ? "" : (char *)answer.p),
                         only ? SASL_FAILED : SASL_DONE);
        buf_fini(&token);
        buf_fini(&answer);
    }
}

static void nonces_differ(void **state)
{
    (void)state;
    char a[DIGEST_NONCE], b[DIGEST_NONCE];
    digest_nonce(1, 1, a);
    digest_nonce(1, 2, b);
    assert_memory_not_equal(a, b, DIGEST_NONCE);
    digest_nonce(2, 1, b);
    assert_memory_not_equal(a, b, DIGEST_NONCE);
    digest_nonce(1, 1, b);
    assert_memory_equal(a, b, DIGEST_NONCE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(md5_as_in_its_rfc),
        cmocka_unit_test(example_of_the_rfc),
        cmocka_unit_test(client_writes_what_java_writes),
        cmocka_unit_test(server_takes_what_java_writes),
        cmocka_unit_test(nobody_acts_as_another),
        cmocka_unit_test(nonces_differ),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
