// SPDX-License-Identifier: Apache-2.0
//
// Two servers get the same requests, and one of them answers early what it can. Neither the clients
// nor the statistics may show a difference.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "serve/serve_internal.h"
#include "test/support/serve_rig.h"
#include "wire/ops.h"

enum { CLIENTS = 3, STEPS = 400, SEEDS = 30 };

// Returns how many requests were answered early.
static int64_t send_early(struct rig *r, uint32_t conn, struct slice bytes)
{
    struct env_answered a = {0};
    struct buf out = {0};
    serve_answer_early(r->serve, conn, bytes, &out, &a);
    buf_put_slice(&r->clients[conn].got, buf_slice(&out));
    buf_fini(&out);
    if (a.taken) {
        serve_on_answered(r->serve, conn, bytes, &a, r->now);
    }
    rig_send(r, conn, slice_skip(bytes, a.taken));
    return a.replies.n;
}

static void put_any(struct rng *rng, int32_t xid, struct buf *b)
{
    static const char *const paths[] = {"/", "/a", "/a/b", "/keeper", "no path"};
    static const int32_t reads[] = {OP_GET_DATA, OP_EXISTS, OP_GET_CHILDREN, OP_GET_CHILDREN2};
    const char *path = paths[rng_below(rng, 5)];
    uint64_t kind = rng_below(rng, 24);
    if (kind == 0) {
        rig_put_create(b, xid, OP_CREATE, path, SLICE_LIT("new"), 0);
    } else if (kind == 1) {
        rig_put_set(b, xid, path, SLICE_LIT("changed"));
    } else if (kind == 2) {
        rig_put_delete(b, xid, path);
    } else if (kind < 5) {
        rig_put_head(b, xid, kind == 3 ? OP_PING : OP_GET_DATA); // the latter is cut short
    } else {
        rig_put_read(b, xid, reads[kind % 4], path, kind < 9);
    }
}

static void assert_alike(struct rig *plain, struct rig *early, uint32_t conn)
{
    assert_string_equal(rig_rest_hex(plain, conn), rig_rest_hex(early, conn));
    assert_memory_equal(&conn_get(&plain->serve->conns, conn)->stats,
                        &conn_get(&early->serve->conns, conn)->stats,
                        offsetof(struct conn_stats, latency_max));
}

static void run_both(uint64_t seed)
{
    struct rng rng = {seed};
    struct rig *plain = rig_new(NULL), *early = rig_new(NULL);
    struct buf waiting[CLIENTS] = {0};
    uint32_t conns[CLIENTS];
    int64_t answered = 0;
    for (int i = 0; i < CLIENTS; i++) {
        conns[i] = rig_client(plain);
        assert_int_equal(rig_client(early), conns[i]);
    }
    plain->auto_commit = early->auto_commit = false;
    for (int32_t xid = 1; xid < STEPS; xid++) {
        size_t i = rng_below(&rng, CLIENTS);
        struct buf *b = &waiting[i];
        put_any(&rng, xid, b);
        if (rng_below(&rng, 2)) {
            struct slice part =
                slice_head(buf_slice(b), rng_below(&rng, 4) ? b->n : rng_below(&rng, b->n));
            rig_send(plain, conns[i], part);
            answered += send_early(early, conns[i], part);
            buf_consume(b, part.n);
        } else {
            assert_int_equal(rig_commit(plain), rig_commit(early));
        }
        assert_alike(plain, early, conns[i]);
    }
    assert_true(answered > STEPS / 10);
    assert_memory_equal(&plain->serve->stats, &early->serve->stats, sizeof(struct stats));
    for (int i = 0; i < CLIENTS; i++) {
        buf_fini(&waiting[i]);
    }
    rig_free(&plain);
    rig_free(&early);
}

static void early_answers_are_those_of_the_step(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        run_both(seed);
    }
}

// Groups end at every position, and a read with a watch ends the early answers.
static void a_long_pipeline_is_answered_up_to_its_first_other_request(void **state)
{
    (void)state;
    struct rig *plain = rig_new(NULL), *early = rig_new(NULL);
    uint32_t conn = rig_client(plain);
    assert_int_equal(rig_client(early), conn);
    static const char *const paths[] = {"/zookeeper/quota", "/zookeeper/none", "/zookeeper"};
    for (int32_t reads = 1; reads <= 2 * TREE_FIND_MAX + 1; reads++) {
        struct buf b = {0};
        for (int32_t i = 0; i < reads + 2; i++) {
            rig_put_read(&b, i + 1, i % 2 ? OP_EXISTS : OP_GET_DATA, paths[i % 3], i == reads);
        }
        rig_send(plain, conn, buf_slice(&b));
        assert_int_equal(send_early(early, conn, buf_slice(&b)), reads);
        assert_alike(plain, early, conn);
        buf_fini(&b);
    }
    rig_free(&plain);
    rig_free(&early);
}

static int64_t read_root(struct rig *r, uint32_t conn)
{
    struct buf b = {0};
    rig_put_read(&b, 7, OP_GET_DATA, "/", false);
    int64_t answered = send_early(r, conn, buf_slice(&b));
    buf_fini(&b);
    return answered;
}

static void a_reply_does_not_overtake_a_notification(void **state)
{
    (void)state;
    struct rig *r = rig_new(NULL);
    uint32_t conn = rig_client(r);
    notify_one(r->serve, conn_get(&r->serve->conns, conn), 3, SLICE_LIT("/"));
    assert_int_equal(read_root(r, conn), 0);
    struct rig_reply reply;
    assert_true(rig_next(r, conn, &reply) && reply.xid == -1);
    assert_true(rig_next(r, conn, &reply) && reply.xid == 7);
    assert_int_equal(read_root(r, conn), 1);
    rig_free(&r);
}

static void a_session_and_the_enforced_identity_are_needed(void **state)
{
    (void)state;
    struct serve_config cfg;
    rig_defaults(&cfg);
    struct rig *r = rig_new(&cfg);
    assert_int_equal(read_root(r, rig_accept(r, 1)), 0);
    rig_free(&r);
    cfg.enforce_auth = true;
    cfg.enforce_auth_schemes = "digest";
    r = rig_new(&cfg);
    uint32_t conn = rig_client(r);
    assert_int_equal(read_root(r, conn), 0);
    assert_true(rig_eof(r, conn));
    rig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(early_answers_are_those_of_the_step),
        cmocka_unit_test(a_long_pipeline_is_answered_up_to_its_first_other_request),
        cmocka_unit_test(a_reply_does_not_overtake_a_notification),
        cmocka_unit_test(a_session_and_the_enforced_identity_are_needed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
