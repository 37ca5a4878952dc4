// SPDX-License-Identifier: Apache-2.0
//
// ClickHouse Keeper's form of multiRead: who gets it, its results, its watches and its limits.
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "limits.h"
#include "serve/serve_internal.h"
#include "test/support/serve_rig.h"
#include "wire/jute.h"
#include "wire/ops.h"

static struct rig *r;
static struct buf w; // the request that is being built

static void send(uint32_t c)
{
    be32_put(w.p, (uint32_t)w.n - 4);
    rig_send(r, c, buf_slice(&w));
    buf_clear(&w);
}

static struct rig_reply call(uint32_t c)
{
    struct rig_reply reply;
    send(c);
    assert_true(rig_next(r, c, &reply));
    return reply;
}

static void create(const char *path, struct slice data, int32_t flags)
{
    rig_put_create(&w, 1, OP_CREATE, path, data, flags);
    assert_int_equal(call(rig_client(r)).err, ZK_OK);
}

static uint32_t client(bool read_only, const char *reads)
{
    uint32_t c = rig_renew(r, 0, read_only);
    rig_rest(r, c);
    rig_put_read(&w, 1, OP_GET_DATA, reads, false);
    assert_int_equal(call(c).err, ZK_OK);
    return c;
}

static uint32_t clickhouse(void)
{
    return client(true, "/keeper/feature_flags");
}

static int setup(void **state)
{
    (void)state;
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.keeper_operations = true;
    r = rig_new(&cfg);
    create("/a", SLICE_LIT("data"), 0);
    create("/a/e", SLICE_LIT("ephemeral"), 1);
    struct acl unreadable = {PERM_WRITE, {SLICE_LIT("world"), SLICE_LIT("anyone")}};
    rig_put_head(&w, 1, OP_CREATE);
    jute_put_record(
        &w, &record_create_request,
        &(struct create_request){.path = SLICE_LIT("/secret"), .acl = {.v = &unreadable, .n = 1}});
    return call(rig_client(r)).err;
}

static int teardown(void **state)
{
    (void)state;
    serve_check(r->serve);
    rig_free(&r);
    buf_fini(&w);
    return 0;
}

static void put_header(struct buf *b, int32_t op, bool done, int32_t err)
{
    jute_put_record(b, &record_multi_header, &(struct multi_header){op, done, err});
}

// `rest` is what follows the path.
static void put_part(int32_t op, const char *path, struct slice rest)
{
    if (w.n == 0) {
        rig_put_head(&w, 2, OP_MULTI_READ);
    }
    put_header(&w, op, false, -1);
    jute_put_bytes(&w, slice_str(path));
    buf_put_slice(&w, rest);
}

static struct slice results(uint32_t c)
{
    put_header(&w, -1, true, -1);
    struct rig_reply reply = call(c);
    assert_int_equal(reply.err, ZK_OK);
    return reply.body;
}

static int32_t type_of_failure(uint32_t c, int32_t op)
{
    put_part(op, "/none", SLICE_LIT("\0"));
    return (int32_t)be32_get(results(c).p);
}

static void only_clickhouse_gets_its_form(void **state)
{
    (void)state;
    assert_int_equal(type_of_failure(clickhouse(), OP_GET_DATA), OP_GET_DATA);
    assert_int_equal(type_of_failure(client(true, "/keeper/api_version"), OP_GET_DATA),
                     OP_GET_DATA);
    assert_int_equal(type_of_failure(client(true, "/keeper/pages"), OP_GET_DATA), OP_ERROR);
    uint32_t curious = client(false, "/keeper/feature_flags");
    assert_int_equal(type_of_failure(curious, OP_EXISTS), OP_EXISTS);
    assert_int_equal(type_of_failure(curious, OP_GET_DATA), OP_ERROR);
    assert_int_equal(type_of_failure(curious, OP_GET_CHILDREN), OP_ERROR);
}

static void a_look_at_the_flags_node_is_no_sign_of_clickhouse(void **state)
{
    (void)state;
    uint32_t c = client(true, "/a");
    rig_put_read(&w, 1, OP_EXISTS, "/keeper/feature_flags", false);
    assert_int_equal(call(c).err, ZK_OK);
    assert_int_equal(type_of_failure(c, OP_GET_DATA), OP_ERROR);

    c = rig_renew(r, conn_get(&r->serve->conns, c)->session, true);
    rig_rest(r, c);
    rig_put_read(&w, 1, OP_GET_DATA, "/keeper/feature_flags", false);
    assert_int_equal(call(c).err, ZK_OK);
    assert_int_equal(type_of_failure(c, OP_GET_DATA), OP_ERROR);
}

static void a_client_may_know_the_flags_from_elsewhere(void **state)
{
    (void)state;
    assert_int_equal(type_of_failure(client(true, "/a"), OP_EXISTS), OP_EXISTS);
    uint32_t c = rig_client(r);
    put_part(OP_GET_DATA, "/none", SLICE_LIT("\0"));
    put_part(OP_EXISTS, "/none", SLICE_LIT("\0"));
    put_part(OP_FILTERED_LIST, "/none", SLICE_LIT("\0\0"));
    assert_int_equal(results(c).n, 4 * 9); // only headers
}

static void each_result_is_that_of_the_read_alone(void **state)
{
    (void)state;
    static const char *const paths[] = {"/a", "/none", "/secret", "/", "/keeper"};
    const struct {
        int32_t op;
        struct slice rest;
    } reads[] = {{OP_EXISTS, SLICE_LIT("\0")},
                 {OP_GET_DATA, SLICE_LIT("\0")},
                 {OP_GET_CHILDREN, SLICE_LIT("\0")},
                 {OP_GET_CHILDREN2, SLICE_LIT("\0")},
                 {OP_FILTERED_LIST, SLICE_LIT("\0\1")},
                 {OP_FILTERED_LIST, SLICE_LIT("\0\7")},
                 {OP_LIST_DETAILS, SLICE_LIT("\0\0\1\1")},
                 {OP_LIST_RECURSIVE, SLICE_LIT("\0\0\0\2")}};
    enum { PATHS = sizeof(paths) / sizeof(paths[0]), READS = sizeof(reads) / sizeof(reads[0]) };
    uint32_t c = clickhouse();
    struct buf expected = {0};
    int denied = 0;
    for (int i = 0; i < READS * PATHS; i++) {
        int32_t op = reads[i / PATHS].op;
        rig_put_path(&w, 1, op, paths[i % PATHS]);
        buf_put_slice(&w, reads[i / PATHS].rest);
        struct rig_reply alone = call(c);
        put_header(&expected, op == OP_FILTERED_LIST ? OP_GET_CHILDREN2 : op, false, alone.err);
        buf_put_slice(&expected, alone.body);
        denied += alone.err == ZK_NOAUTH;
    }
    assert_int_equal(denied, 9); // each valid read of /secret, and two lists of its parent
    put_header(&expected, -1, true, -1);
    for (int i = 0; i < READS * PATHS; i++) {
        put_part(reads[i / PATHS].op, paths[i % PATHS], reads[i / PATHS].rest);
    }
    assert_true(slice_eq(results(c), buf_slice(&expected)));
    buf_fini(&expected);
}

enum { CHILDREN = 1, DATA = 2 }; // the types of checkWatches

static bool watches(uint32_t c, const char *path, int32_t type)
{
    rig_put_int(&w, 3, OP_CHECK_WATCHES, path, type);
    return call(c).err == ZK_OK;
}

static void parts_set_watches_as_they_do_alone(void **state)
{
    (void)state;
    uint32_t c = clickhouse(), apache = rig_client(r);
    put_part(OP_GET_DATA, "/a/e", SLICE_LIT("\1"));
    put_part(OP_GET_DATA, "/a", SLICE_LIT("\0"));
    put_part(OP_FILTERED_LIST, "/a", SLICE_LIT("\1\0"));
    put_part(OP_EXISTS, "/later", SLICE_LIT("\1"));
    put_part(OP_GET_DATA, "/none", SLICE_LIT("\1"));
    put_part(OP_EXISTS, "/secret", SLICE_LIT("\1"));
    results(c);
    assert_true(watches(c, "/a/e", DATA));
    assert_true(watches(c, "/a", CHILDREN));
    assert_true(watches(c, "/later", DATA));
    assert_false(watches(c, "/none", DATA));
    assert_false(watches(c, "/secret", DATA));

    put_part(OP_GET_DATA, "/a", SLICE_LIT("\1"));
    put_part(OP_DELETE, "/a", SLICE_LIT("\0\0\0\0"));
    struct rig_reply malformed = call(c);
    assert_int_equal(malformed.err, ZK_MARSHALLINGERROR);
    assert_int_equal(malformed.body.n, 0);
    assert_false(watches(c, "/a", DATA));

    put_part(OP_GET_DATA, "/a", SLICE_LIT("\1"));
    results(apache);
    assert_false(watches(apache, "/a", DATA));
}

// Of a last operation that has failed. Only the final header follows it.
static int32_t last_error(struct slice body)
{
    return (int32_t)be32_get(body.p + body.n - 13);
}

static const uint8_t megabyte[1024 * 1024];

static void the_parts_share_one_limit(void **state)
{
    (void)state;
    create("/a/large", slice_of(megabyte, 1000000), 0);
    uint32_t c = clickhouse();
    for (int i = 0; i < 100; i++) {
        put_part(OP_LIST_DETAILS, "/a", SLICE_LIT("\0\0\0\1"));
    }
    put_part(OP_EXISTS, "/a", SLICE_LIT("\1"));
    struct slice got = results(c);
    assert_in_range(got.n, LIMIT_LIST_BYTES - sizeof(megabyte), LIMIT_LIST_BYTES);
    assert_int_equal(last_error(got), ZK_SYSTEMERROR);
    assert_false(watches(c, "/a", DATA));
}

static void watches_count_as_work(void **state)
{
    (void)state;
    for (uint32_t c = clickhouse(), n = 60000; n <= 120000; n *= 2) {
        for (uint32_t i = 0; i < n; i++) {
            put_part(OP_EXISTS, "/a", SLICE_LIT("\1"));
        }
        put_part(OP_EXISTS, "/none", SLICE_LIT("\0"));
        assert_int_equal(last_error(results(c)), n == 60000 ? ZK_NONODE : ZK_SYSTEMERROR);
    }
}

static void readers_leave_the_flags_to_the_step(void **state)
{
    (void)state;
    struct buf out = {0};
    struct env_answered a = {0};
    rig_put_read(&w, 1, OP_GET_DATA, "/a", false);
    rig_put_read(&w, 2, OP_GET_DATA, "/keeper/feature_flags", false);
    serve_answer_early(r->serve, rig_client(r), buf_slice(&w), &out, &a);
    assert_int_equal(a.replies.n, 1);
    buf_fini(&out);
}

static bool is_announced(uint32_t c, const char *limit)
{
    rig_put_read(&w, 1, OP_GET_DATA, "/keeper/max_request_size", false);
    struct jute_in in = jute_in(call(c).body, 100);
    return slice_eq_str(jute_get_bytes(&in), limit);
}

static void no_request_of_the_announced_size_costs_the_connection(void **state)
{
    (void)state;
    uint32_t c = clickhouse(), other = client(false, "/keeper/feature_flags");
    assert_true(is_announced(c, "8388608"));
    assert_true(is_announced(other, "1048575"));
    for (int i = 0; i < 100000; i++) {
        put_part(OP_EXISTS, "/a", SLICE_LIT("\0"));
    }
    assert_int_equal(results(c).n, 100000 * (9 + JUTE_STAT_LEN) + 9);
    rig_put_set(&w, 3, "/a", slice_of(megabyte, sizeof(megabyte)));
    assert_int_equal(call(c).err, ZK_BADARGUMENTS);
    assert_false(rig_eof(r, c));
    rig_send_hex(r, c, "00800001");
    assert_true(rig_eof(r, c));
    rig_send_hex(r, other, "00100000");
    assert_true(rig_eof(r, other));
}

#define T(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(only_clickhouse_gets_its_form),
        T(a_look_at_the_flags_node_is_no_sign_of_clickhouse),
        T(a_client_may_know_the_flags_from_elsewhere),
        T(each_result_is_that_of_the_read_alone),
        T(parts_set_watches_as_they_do_alone),
        T(the_parts_share_one_limit),
        T(watches_count_as_work),
        T(readers_leave_the_flags_to_the_step),
        T(no_request_of_the_announced_size_costs_the_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
