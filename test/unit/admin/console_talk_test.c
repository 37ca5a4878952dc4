// SPDX-License-Identifier: Apache-2.0
//
// The bytes with which the console changes data, and how it reads the answers.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "admin/console_talk.h"
#include "wire/jute.h"

static const char *put(const char *what, const char *query, struct buf *b)
{
    struct http_fields fields = {.authorization = SLICE_LIT("digest a:b c")};
    struct http_request r = {
        .query = slice_str(query), .fields = &fields, .body = SLICE_LIT("data")};
    buf_clear(b);
    return console_talk_put(&r, slice_str(what), b);
}

static struct slice next_frame(struct slice *in)
{
    assert_true(in->n >= 4);
    struct slice frame = slice_of(in->p + 4, be32_get(in->p));
    assert_true(in->n >= 4 + frame.n);
    *in = slice_skip(*in, 4 + frame.n);
    return frame;
}

static void whole_conversation(void **state)
{
    (void)state;
    struct buf b = {0};
    assert_null(put("create", "path=%2Fa%20b&acl=digest:u:h=:rw,%20auth::a&sequential=1", &b));
    struct slice in = buf_slice(&b);
    assert_int_equal(next_frame(&in).n, 45);
    struct slice auth = next_frame(&in);
    assert_int_equal((int32_t)be32_get(auth.p), -4);
    assert_memory_equal(auth.p + auth.n - 5, "a:b c", 5);
    struct slice frame = next_frame(&in);
    struct arena mem = {0};
    struct create_request c;
    struct jute_in j = jute_in(slice_skip(frame, 8), 1000);
    jute_get_record(&j, &record_create_request, &c, &mem);
    assert_int_equal(j.err, ERR_OK);
    assert_true(slice_eq_str(c.path, "/a b"));
    assert_true(slice_eq_str(c.data, "data"));
    assert_int_equal(c.flags, 2);
    assert_int_equal(c.acl.n, 2);
    assert_int_equal(c.acl.v[0].perms, PERM_READ | PERM_WRITE);
    assert_true(slice_eq_str(c.acl.v[0].id.id, "u:h="));
    assert_true(slice_eq_str(c.acl.v[1].id.scheme, "auth"));
    assert_true(slice_eq_str(c.acl.v[1].id.id, ""));
    assert_int_equal(c.acl.v[1].perms, PERM_ADMIN);
    assert_int_equal((int32_t)be32_get(next_frame(&in).p + 4), -11);
    assert_int_equal(in.n, 0);
    arena_fini(&mem);
    buf_fini(&b);
}

static void wrong_requests(void **state)
{
    (void)state;
    struct buf b = {0};
    assert_non_null(put("create", "x=1", &b));
    assert_non_null(put("create", "path=/a&acl=world:anyone", &b));
    assert_non_null(put("create", "path=/a&acl=world:anyone:x", &b));
    assert_non_null(put("create", "path=/a&acl=", &b));
    assert_non_null(put("set", "path=/a&version=-1", &b));
    assert_non_null(put("set", "path=/a&version=99999999999", &b));
    assert_non_null(put("rename", "path=/a", &b));
    assert_null(put("set", "path=/a&version=3", &b));
    assert_null(put("delete", "path=/a", &b));
    assert_null(put("acl", "path=/a&acl=world:anyone:r", &b));
    buf_fini(&b);
}

static void put_reply(struct buf *b, int32_t xid, int32_t err, const char *path)
{
    buf_put_i32(b, (int32_t)(16 + (path ? 4 + strlen(path) : 0)));
    buf_put_i32(b, xid);
    buf_put_i64(b, 7);
    buf_put_i32(b, err);
    if (path) {
        jute_put_bytes(b, slice_str(path));
    }
}

static void answers(void **state)
{
    (void)state;
    struct buf b = {0};
    struct slice path;
    assert_int_equal(console_talk_read(buf_slice(&b), &path), ZK_CONNECTIONLOSS);
    buf_put_i32(&b, 4);
    buf_put_i32(&b, 0); // stands for the answer to the handshake
    put_reply(&b, -4, 0, NULL);
    assert_int_equal(console_talk_read(buf_slice(&b), &path), ZK_CONNECTIONLOSS);
    size_t n = b.n;
    put_reply(&b, 1, 0, "/a0001");
    assert_int_equal(console_talk_read(buf_slice(&b), &path), ZK_OK);
    assert_true(slice_eq_str(path, "/a0001"));
    assert_int_equal(console_talk_read(slice_head(buf_slice(&b), b.n - 1), &path),
                     ZK_CONNECTIONLOSS);
    b.n = n;
    put_reply(&b, 1, ZK_NODEEXISTS, NULL);
    assert_int_equal(console_talk_read(buf_slice(&b), &path), ZK_NODEEXISTS);
    assert_true(slice_is_null(path));
    b.n = 8;
    put_reply(&b, -4, ZK_AUTHFAILED, NULL);
    assert_int_equal(console_talk_read(buf_slice(&b), &path), ZK_AUTHFAILED);
    buf_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(whole_conversation),
                                       cmocka_unit_test(wrong_requests), cmocka_unit_test(answers)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
