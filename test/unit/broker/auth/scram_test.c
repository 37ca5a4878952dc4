// SPDX-License-Identifier: Apache-2.0
//
// SCRAM against the example of RFC 7677, both sides against each other, and malformed messages.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "broker/auth/scram.h"

#define NONCE  "rOprNGfwEbeRWgbNEkqO"
#define SERVER "%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0"
#define FIRST  "n,,n=user,r=" NONCE
#define SECOND "r=" NONCE SERVER ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096"
#define THIRD                      \
    "c=biws,r=" NONCE SERVER ",p=" \
    "dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="
#define LAST "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4="
#define KEYS                                                   \
    "salt=W22ZaJ0SNY7soEsUEjb6gQ==,"                           \
    "stored_key=WG5d8oPm3OtcPnkdi4Uo7BkeZkBFzpcXkuLmtbsT4qY=," \
    "server_key=wfPLwcE6nTWhTAmQ7tl2KeoiWGPlZqQxSrmfPwDl2dU=,iterations=4096"

static void assert_out(struct buf *out, const char *want)
{
    assert_int_equal(out->n, strlen(want));
    assert_memory_equal(out->p, want, out->n);
    buf_clear(out);
}

static void test_client(void **state)
{
    (void)state;
    struct scram_client c;
    struct buf out = {0};
    scram_client_begin(&c, SCRAM_SHA_256, SLICE_LIT("user"), false, SLICE_LIT(NONCE), &out);
    assert_out(&out, FIRST);
    assert_true(scram_client_prove(&c, SLICE_LIT("pencil"), SLICE_LIT(SECOND), &out));
    assert_out(&out, THIRD);
    assert_true(scram_client_end(&c, SLICE_LIT(LAST)));
    assert_false(scram_client_end(&c, SLICE_LIT("v=AAAA")));
    assert_false(scram_client_end(&c, SLICE_LIT("e=other-error")));
    scram_client_fini(&c);
    buf_fini(&out);
}

// The server answers `third` with `last`; "": it refuses it.
static void serve(const char *third, const char *last)
{
    struct scram_server s;
    struct scram_first f;
    struct scram_keys k;
    struct buf out = {0};
    assert_true(scram_keys_read(&k, SCRAM_SHA_256, SLICE_LIT(KEYS)));
    assert_true(scram_read_first(SLICE_LIT(FIRST), &f));
    scram_server_begin(&s, SCRAM_SHA_256, &k, &f, SLICE_LIT(SERVER), &out);
    assert_out(&out, SECOND);
    assert_int_equal(scram_server_end(&s, slice_str(third), &out), *last != 0);
    assert_out(&out, last);
    scram_server_fini(&s);
    buf_fini(&out);
}

static void test_server(void **state)
{
    (void)state;
    serve(THIRD, LAST);
    // As old versions of librdkafka send it.
    serve("c=biws,r=" NONCE NONCE SERVER ",p=1Y75+q7XaCGJj/r6vyQWwoNxSzV5ksS8xhp5Lqyriec=",
          "v=3svB0h5EwFJ/+WVn2GpJ5uBzW8HEv9nm1rcYAhYlm0A=");
    serve("c=biws,r=" NONCE SERVER ",p=eHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", "");
    serve("c=biws,r=" NONCE ",p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=", "");
    serve("c=biws,r=" NONCE SERVER ",p=", "");
    serve("c=biws,r=" NONCE SERVER, "");
    serve("", "");
}

static void test_first_messages(void **state)
{
    (void)state;
    static const struct {
        const char *text, *user; // user: NULL if it is malformed
    } cases[] = {
        {"n,,n=user,r=x", "user"},
        {"y,,n=user,r=x", "user"},
        {"n,,n=a=2Cb=3Dc,r=x,ext=1", "a,b=c"},
        {"n,a=user,n=user,r=x", "user"},
        {"n,a=other,n=user,r=x", NULL},
        {"n,,n=a=2,r=x", NULL},
        {"p=tls-unique,,n=user,r=x", NULL},
        {"n,,m=ext,n=user,r=x", NULL},
        {"n,,n=user", NULL},
        {"n,,n=,r=x", NULL},
        {"n,", NULL},
        {"", NULL},
    };
    struct arena a = {0};
    for (size_t i = 0; i < sizeof(cases) / sizeof(*cases); i++) {
        struct scram_first f;
        struct slice user =
            scram_read_first(slice_str(cases[i].text), &f) ? scram_user(&f, &a) : SLICE_NULL;
        assert_int_equal(user.p != NULL, cases[i].user != NULL);
        assert_true(!cases[i].user || slice_eq_str(user, cases[i].user));
    }
    arena_fini(&a);
}

static void test_stored_keys(void **state)
{
    (void)state;
    struct scram_keys k;
    assert_false(scram_keys_read(&k, SCRAM_SHA_512, SLICE_LIT(KEYS))); // they are too short
    assert_false(scram_keys_read(&k, SCRAM_SHA_256, SLICE_LIT("")));
    assert_false(scram_keys_read(&k, SCRAM_SHA_256, SLICE_LIT("salt=AA==,iterations=1")));
}

static void test_challenges(void **state)
{
    (void)state;
    static const char *const wrong[] = {
        "",
        "r=" NONCE ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096", // the server has added nothing
        "r=another,s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096",
        "r=" NONCE SERVER ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=0",
        "r=" NONCE SERVER ",s=W22ZaJ0SNY7soEsUEjb6gQ==,i=2000000000",
        "r=" NONCE SERVER ",s=*,i=4096",
        "r=" NONCE SERVER,
    };
    for (size_t i = 0; i < sizeof(wrong) / sizeof(*wrong); i++) {
        struct scram_client c;
        struct buf out = {0};
        scram_client_begin(&c, SCRAM_SHA_256, SLICE_LIT("user"), false, SLICE_LIT(NONCE), &out);
        assert_false(scram_client_prove(&c, SLICE_LIT("pencil"), slice_str(wrong[i]), &out));
        scram_client_fini(&c);
        buf_fini(&out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_client),         cmocka_unit_test(test_server),
        cmocka_unit_test(test_first_messages), cmocka_unit_test(test_stored_keys),
        cmocka_unit_test(test_challenges),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
