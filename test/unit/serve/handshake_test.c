// SPDX-License-Identifier: Apache-2.0
//
// The options that ClickHouse asks for in its ConnectRequest, and connections with 64-bit xids.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/serve_rig.h"
#include "wire/ops.h"

// As ClickHouse 26 sends it. The length is 45 whatever follows the version.
#define CONNECT(version)                                          \
    "0000002d" version "0000000000000000000075300000000000000000" \
    "000000100000000000000000000000000000000001"

static void expect_session(struct rig *r, uint32_t c)
{
    struct slice got = rig_rest(r, c);
    assert_int_equal(got.n, 41);
    assert_int_equal(be32_get(got.p + 4), 11);
    assert_int_equal(be32_get(got.p + 8), 30000);
}

static uint32_t wide_client(struct rig *r)
{
    uint32_t c = rig_accept(r, 1);
    rig_send_hex(r, c, CONNECT("0000000b00"));
    expect_session(r, c);
    return c;
}

// Gives the frames 64-bit xids, and adds `base` to those that are not special.
static struct buf widened(struct slice frames, int64_t base)
{
    struct buf b = {0};
    while (frames.n) {
        uint32_t n = be32_get(frames.p);
        int32_t xid = (int32_t)be32_get(frames.p + 4);
        buf_put_i32(&b, (int32_t)n + 4);
        buf_put_i64(&b, xid < 0 ? xid : base + xid);
        buf_put(&b, frames.p + 8, n - 4);
        frames = slice_skip(frames, 4 + n);
    }
    return b;
}

static void converse(int64_t base, bool refuse)
{
    struct buf w = {0};
    rig_put_auth(&w, -4, "digest", SLICE_LIT("a:b"));
    rig_put_read(&w, 1, OP_EXISTS, "/a", true);
    rig_put_create(&w, 2, OP_CREATE, "/a", SLICE_LIT("one"), 0);
    rig_put_read(&w, 3, OP_GET_DATA, "/a", true);
    rig_put_path(&w, 4, OP_SYNC, "/a");
    rig_put_set(&w, 5, "/a", SLICE_LIT("two"));
    rig_put_head(&w, -2, OP_PING);
    rig_put_delete(&w, 6, "/none");
    rig_put_path(&w, 7, OP_SASL, "");
    rig_put_head(&w, 8, OP_CLOSE_SESSION);
    struct rig *usual = rig_new(NULL), *wide = rig_new(NULL);
    uint32_t a = rig_client(usual), b = wide_client(wide);
    usual->refuse = wide->refuse = refuse;
    struct buf requests = widened(buf_slice(&w), base);
    rig_send(usual, a, buf_slice(&w));
    rig_send(wide, b, buf_slice(&requests));
    struct buf expected = widened(rig_rest(usual, a), base);
    assert_true(expected.n >= 240); // ten headers
    assert_true(slice_eq(rig_rest(wide, b), buf_slice(&expected)));
    assert_true(rig_eof(wide, b));
    buf_fini(&expected);
    buf_fini(&requests);
    buf_fini(&w);
    rig_free(&usual);
    rig_free(&wide);
}

// The lower halves pass through 0 and the special xids.
static void only_the_xids_differ(void **state)
{
    (void)state;
    const int64_t bases[] = {0, INT32_MAX - 3, (int64_t)UINT32_MAX - 4, INT64_MAX - 8};
    for (size_t i = 0; i < sizeof(bases) / sizeof(bases[0]); i++) {
        converse(bases[i], false);
        converse(bases[i], true);
    }
}

static void the_request_may_come_in_pieces_and_wait(void **state)
{
    (void)state;
    struct rig *r = rig_new(NULL);
    uint32_t c = rig_accept(r, 1);
    serve_hold_writes(r->serve, true);
    for (const char *hex = CONNECT("0000000b00"); *hex; hex += 2) {
        rig_send_hex(r, c, (char[]){hex[0], hex[1], 0});
    }
    assert_int_equal(rig_rest(r, c).n, 0);
    serve_hold_writes(r->serve, false);
    rig_settle(r);
    expect_session(r, c);
    rig_send_hex(r, c, "0000000cfffffffffffffffe0000000b");
    assert_string_equal(rig_rest_hex(r, c), "00000014fffffffffffffffe000000000000000100000000");
    rig_send_hex(r, c, "00000008fffffffe0000000b"); // this header is too short now
    assert_true(rig_eof(r, c));
    rig_free(&r);
}

static void readers_do_not_take_half_an_xid_for_an_opcode(void **state)
{
    (void)state;
    struct rig *r = rig_new(NULL);
    struct buf out = {0};
    struct env_answered a = {0};
    serve_answer_early(r->serve, wide_client(r), SLICE_LIT("\0\0\0\14\0\0\0\0\0\0\0\13\0\0\0\153"),
                       &out, &a);
    assert_int_equal(a.taken, 0);
    rig_free(&r);
}

static void other_options_get_no_session(void **state)
{
    (void)state;
    const char *const requests[] = {CONNECT("0000000a"), CONNECT("0000000b01"),
                                    CONNECT("0000000c0000"), CONNECT("0000000c0100")};
    for (size_t i = 0; i < sizeof(requests) / sizeof(requests[0]); i++) {
        struct rig *r = rig_new(NULL);
        uint32_t c = rig_accept(r, 1);
        rig_send_hex(r, c, requests[i]);
        struct slice got = rig_rest(r, c);
        assert_int_equal(got.n, 41);
        assert_int_equal(be64_get(got.p + 4), 0); // the version and the timeout
        assert_true(rig_eof(r, c));
        assert_int_equal(tree_zxid(r->tree), 0);
        rig_free(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_the_xids_differ),
        cmocka_unit_test(the_request_may_come_in_pieces_and_wait),
        cmocka_unit_test(readers_do_not_take_half_an_xid_for_an_opcode),
        cmocka_unit_test(other_options_get_no_session),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
