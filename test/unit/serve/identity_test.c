// SPDX-License-Identifier: Apache-2.0
//
// A client with Kerberos: its requests wait while a token is being looked at, and those of others
// do not. A result that comes too late changes nothing.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/serve_rig.h"
#include "wire/ops.h"

static const struct login kerberos = {.kerberos = true};

static struct rig *world(void)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.sasl.login = &kerberos;
    cfg.sasl.naming.drop_realm = true;
    cfg.sasl.naming.default_realm = "R";
    cfg.sasl.super_users = slice_of("app", 4);
    return rig_new(&cfg);
}

static void send(struct rig *r, uint32_t c, struct buf *w)
{
    rig_send(r, c, buf_slice(w));
    buf_fini(w);
}

static void answer(struct rig *r, enum env_gss_result result, const char *text)
{
    serve_on_token(r->serve, r->token_conn, r->token_tag, result, slice_str(text), r->now, r->wall);
    rig_settle(r);
}

static void requests_wait_for_the_token(void **state)
{
    (void)state;
    struct rig *r = world();
    struct rig_reply reply;
    uint32_t a = rig_client(r), b = rig_client(r);
    struct buf w = {0};
    rig_put_path(&w, 1, OP_SASL, "first");
    rig_put_path(&w, 2, OP_SASL, "second");
    rig_put_head(&w, 3, OP_WHO_AM_I);
    send(r, a, &w);
    rig_put_head(&w, 1, OP_WHO_AM_I);
    send(r, b, &w);
    assert_false(rig_next(r, a, &reply));
    assert_true(rig_next(r, b, &reply));
    answer(r, ENV_GSS_MORE, "token");
    assert_true(rig_next(r, a, &reply));
    assert_true(slice_eq(reply.body, SLICE_LIT("\0\0\0\5token")));
    assert_false(rig_next(r, a, &reply));
    answer(r, ENV_GSS_DONE, "app@R");
    assert_true(rig_next(r, a, &reply));
    assert_true(slice_eq(reply.body, SLICE_LIT("\377\377\377\377")));
    assert_true(rig_next(r, a, &reply));
    assert_int_equal(be32_get(reply.body.p), 3); // ip, sasl:app and super
    rig_free(&r);
}

static void a_late_result_is_ignored(void **state)
{
    (void)state;
    struct rig *r = world();
    struct rig_reply reply;
    uint32_t a = rig_client(r);
    struct buf w = {0};
    rig_put_path(&w, 1, OP_SASL, "first");
    send(r, a, &w);
    uint64_t tag = r->token_tag;
    answer(r, ENV_GSS_FAILED, "No key table entry found");
    assert_true(rig_next(r, a, &reply));
    assert_int_equal(reply.err, ZK_AUTHFAILED);
    assert_true(rig_eof(r, a));
    r->token_tag = tag;
    answer(r, ENV_GSS_DONE, "app@R");
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(requests_wait_for_the_token),
        cmocka_unit_test(a_late_result_is_ignored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
