// SPDX-License-Identifier: Apache-2.0
//
// The audit log: one line for each write, also if its client has gone before the result, and no
// secret or forged field in it. test/e2e compares the lines with those of Apache's server.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/serve_rig.h"
#include "wire/jute.h"
#include "wire/ops.h"

static struct buf lines;

static void keep(void *ctx, enum log_level level, const char *line)
{
    (void)ctx;
    (void)level;
    const char *operation = strstr(line, "operation=");
    assert_non_null(operation);
    buf_fmt(&lines, "%s\n", operation);
}

static const struct logger audit = {.write = keep};

static struct rig *world(void)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.audit = &audit;
    cfg.audit_user = "zk";
    return rig_new(&cfg);
}

static void send(struct rig *r, uint32_t c, struct buf *w)
{
    rig_send(r, c, buf_slice(w));
    buf_fini(w);
}

static void expect(const char *want)
{
    buf_put_u8(&lines, 0);
    assert_string_equal((const char *)lines.p, want);
    buf_fini(&lines);
}

static void a_client_that_is_gone(void **state)
{
    (void)state;
    struct rig *r = world();
    uint32_t c = rig_client(r);
    struct buf w = {0};
    r->auto_commit = false;
    rig_put_create(&w, 1, OP_CREATE, "/a", SLICE_LIT(""), 0);
    rig_put_create(&w, 2, OP_CREATE, "/a", SLICE_LIT(""), 0);
    rig_put_set(&w, 3, "/a", SLICE_LIT("x"));
    send(r, c, &w);
    rig_hang_up(r, c);
    while (rig_commit(r)) {
    }
    expect("operation=create\tznode=/a\tznode_type=persistent\tresult=success\n"
           "operation=create\tznode=/a\tznode_type=persistent\tresult=failure\n"
           "operation=setData\tznode=/a\tresult=success\n");
    r->auto_commit = true;
    rig_put_delete(&w, 1, "/a");
    send(r, rig_client(r), &w);
    expect("operation=delete\tznode=/a\tresult=success\n");
    r->auto_commit = false; // what is never answered is freed, too
    rig_put_create(&w, 2, OP_CREATE, "/b", SLICE_LIT(""), 0);
    send(r, rig_client(r), &w);
    rig_free(&r);
}

static void acls_without_hashes(void **state)
{
    (void)state;
    struct rig *r = world();
    struct acl list[] = {{PERM_ALL, {SLICE_LIT("digest"), SLICE_LIT("ann:c2VjcmV0")}},
                         {PERM_READ, {SLICE_LIT("digest"), SLICE_LIT("a\tresult=x:y")}}};
    struct set_acl_request q = {SLICE_LIT("/"), {list, 2}, -1};
    struct buf w = {0};
    rig_put_head(&w, 1, OP_SET_ACL);
    jute_put_record(&w, &record_set_acl_request, &q);
    be32_put(w.p, (uint32_t)(w.n - 4));
    send(r, rig_client(r), &w);
    expect("operation=setAcl\tznode=/\tacl=digest:ann:x:cdrwadigest:a?result=x:x:r\t"
           "result=success\n");
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_that_is_gone),
        cmocka_unit_test(acls_without_hashes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
