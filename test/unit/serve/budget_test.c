// SPDX-License-Identifier: Apache-2.0
//
// The memory of all connections, in a server with the smallest budget.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "serve/serve_internal.h"
#include "test/support/serve_rig.h"
#include "tree/node.h"
#include "wire/jute.h"
#include "wire/ops.h"

enum { NODE = 200000, CROWD = 40 };

static uint8_t zeros[1000000];
static int64_t delivered[RIG_CONNS];

static int64_t read_delivered(void *ctx, uint32_t conn)
{
    (void)ctx;
    return delivered[conn];
}

static void send(struct rig *r, uint32_t conn, struct buf *b)
{
    rig_send(r, conn, buf_slice(b));
    buf_fini(b);
    serve_check(r->serve);
    assert_true(r->serve->budget.used <= BUDGET_MIN);
}

static struct rig_reply expect(struct rig *r, uint32_t conn, int32_t xid, enum zkerr err)
{
    struct rig_reply reply;
    assert_true(rig_next(r, conn, &reply));
    assert_int_equal(reply.xid, xid);
    assert_int_equal(reply.err, err);
    return reply;
}

static uint32_t client(struct rig *r, bool reads)
{
    uint32_t conn = rig_accept(r, 1);
    assert_true(rig_connect(r, conn, 20000));
    rig_slow(r, conn, !reads);
    return conn;
}

// Connection 0 is a client that reads.
static int setup(void **state)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.client_cnxns_max = 0;
    cfg.memory_limit = 4 * (size_t)BUDGET_MIN;
    cfg.probes.delivered = read_delivered;
    memset(delivered, 0, sizeof(delivered));
    struct rig *r = *state = rig_new(&cfg);
    struct buf b = {0};
    rig_put_create(&b, 1, OP_CREATE, "/a", slice_of(zeros, NODE), 0);
    send(r, client(r, true), &b);
    expect(r, 0, 1, ZK_OK);
    return 0;
}

static int teardown(void **state)
{
    struct rig *r = *state;
    for (uint32_t i = 0; i < r->clients_high; i++) {
        rig_hang_up(r, i);
    }
    assert_int_equal(r->serve->budget.used, 0);
    rig_free(&r);
    return 0;
}

static void pass(struct rig *r, int64_t ms)
{
    for (; ms > 0; ms -= BUDGET_PROBE_MS) {
        rig_advance(r, BUDGET_PROBE_MS);
        serve_check(r->serve);
        assert_true(r->serve->budget.used <= BUDGET_MIN);
    }
}

static void put_multi_read(struct buf *b, int32_t xid, int reads)
{
    size_t at = b->n;
    rig_put_head(b, xid, OP_MULTI_READ);
    for (int i = 0; i < reads; i++) {
        jute_put_record(b, &record_multi_header, &(struct multi_header){OP_GET_DATA, false, -1});
        jute_put_bytes(b, SLICE_LIT("/a"));
        jute_put_bool(b, false);
    }
    jute_put_record(b, &record_multi_header, &(struct multi_header){-1, true, -1});
    be32_put(b->p + at, (uint32_t)(b->n - at - 4));
}

static uint32_t ask(struct rig *r, bool reads, int times)
{
    struct buf b = {0};
    uint32_t conn = client(r, reads);
    put_multi_read(&b, 1, times);
    send(r, conn, &b);
    return conn;
}

static size_t unsent_of_all(const struct rig *r)
{
    size_t n = 0;
    for (uint32_t i = 0; i < r->clients_high; i++) {
        n += r->clients[i].unsent.n;
    }
    return n;
}

static void a_client_that_reads_is_served_while_others_hoard(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < CROWD; i++) {
        ask(r, false, 10);
    }
    assert_in_range(unsent_of_all(r), BUDGET_MIN / 4, BUDGET_MIN / 2);
    struct buf b = {0};
    rig_put_read(&b, 2, OP_GET_DATA, "/a", false);
    send(r, 0, &b);
    assert_true(expect(r, 0, 2, ZK_OK).body.n > NODE);
    assert_int_equal(r->serve->budget.evictions, 0);
}

static void waiting_responses_all_arrive_if_their_clients_read(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < CROWD; i++) {
        ask(r, false, 5);
    }
    assert_true(r->serve->waiting[WAIT_RESPONSE].n > CROWD / 2);
    for (uint32_t i = 1; i <= CROWD; i++) {
        rig_slow(r, i, false);
        assert_true(expect(r, i, 1, ZK_OK).body.n > 5 * (size_t)NODE);
    }
    assert_int_equal(r->serve->budget.evictions, 0);
}

static void a_hoarder_is_closed_only_for_one_that_waits(void **state)
{
    struct rig *r = *state;
    uint32_t hoarder = ask(r, false, 15);
    pass(r, 2 * (int64_t)BUDGET_STALL_MS);
    assert_false(rig_eof(r, hoarder));
    uint32_t reader = ask(r, true, 15);
    pass(r, BUDGET_PROBE_MS);
    assert_true(rig_eof(r, hoarder));
    expect(r, reader, 1, ZK_OK);
}

static void trickle(struct rig *r, int seconds)
{
    for (; seconds > 0; seconds--) {
        for (uint32_t i = 0; i < r->clients_high; i++) {
            delivered[i] += BUDGET_SMALL;
        }
        pass(r, 1000);
    }
}

static void a_slow_reader_stays_until_another_read_would_time_out(void **state)
{
    struct rig *r = *state;
    uint32_t slow = ask(r, false, 15);
    trickle(r, 30); // longer than its session timeout
    uint32_t other = ask(r, true, 15);
    trickle(r, 4);
    assert_false(rig_eof(r, slow));
    trickle(r, 2);
    expect(r, other, 1, ZK_OK);
    assert_true(rig_eof(r, slow));
}

static void a_read_passes_a_crowd_of_slow_readers_whose_oldest_stay(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < CROWD; i++) {
        ask(r, false, 4);
    }
    uint32_t other = ask(r, true, 4);
    for (int32_t xid = 1; xid <= 3; xid++) {
        struct buf b = {0};
        trickle(r, 7);
        expect(r, other, xid, ZK_OK);
        put_multi_read(&b, xid + 1, 4);
        send(r, other, &b);
    }
    rig_slow(r, 1, false);
    expect(r, 1, 1, ZK_OK);
    assert_int_equal(r->serve->budget.refusals, 0);
}

static void a_read_that_waits_sets_no_watch_and_sees_no_later_write(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < CROWD; i++) {
        ask(r, false, 1);
    }
    struct buf b = {0};
    rig_put_path(&b, 2, OP_SYNC, "/");
    rig_put_read(&b, 3, OP_GET_DATA, "/a", true);
    rig_put_read(&b, 3, OP_GET_DATA, "/a", true);
    rig_put_set(&b, 4, "/a", SLICE_LIT("short"));
    send(r, 0, &b);
    expect(r, 0, 2, ZK_OK);
    assert_int_equal(rig_rest(r, 0).n, 0);
    assert_int_equal(watch_count(r->serve->watches), 0);
    pass(r, BUDGET_STALL_MS + 2 * BUDGET_PROBE_MS);
    assert_true(expect(r, 0, 3, ZK_OK).body.n > NODE);
    assert_true(expect(r, 0, 3, ZK_OK).body.n > NODE);
    expect(r, 0, -1, ZK_OK);
    expect(r, 0, 4, ZK_OK);
}

// The node is small when the reads are queued, so the writes behind them are submitted.
static void reads_between_writes_stay_within_the_budget(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    for (int i = 0; i < CROWD; i++) {
        client(r, false);
    }
    r->auto_commit = false;
    rig_put_create(&b, 2, OP_CREATE, "/b", slice_of(zeros, NODE), 0);
    send(r, 0, &b);
    for (uint32_t i = 1; i <= CROWD; i++) {
        rig_put_delete(&b, 1, "/none");
        for (int k = 0; k < 10; k++) {
            rig_put_read(&b, 2, OP_GET_DATA, "/b", false);
        }
        rig_put_delete(&b, 3, "/none");
        send(r, i, &b);
    }
    while (rig_commit(r)) {
        assert_true(unsent_of_all(r) <= BUDGET_MIN);
    }
    assert_true(r->serve->budget.evictions > 0);
    expect(r, 0, 2, ZK_OK);
}

static void reads_of_a_node_that_has_grown_are_refused_before_a_write(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    rig_put_set(&b, 2, "/a", SLICE_LIT("short"));
    send(r, 0, &b);
    expect(r, 0, 2, ZK_OK);
    r->auto_commit = false;
    rig_put_set(&b, 3, "/a", slice_of(zeros, NODE));
    for (int i = 0; i < 30; i++) {
        put_multi_read(&b, 4, 15);
    }
    rig_put_read(&b, 5, OP_EXISTS, "/a", false);
    rig_put_delete(&b, 6, "/a");
    send(r, 0, &b);
    while (rig_commit(r)) {
    }
    expect(r, 0, 3, ZK_OK);
    for (int i = 0; i < 30; i++) {
        expect(r, 0, 4, i < 2 ? ZK_OK : ZK_OPERATIONTIMEOUT);
    }
    expect(r, 0, 5, ZK_OK);
    expect(r, 0, 6, ZK_OK);
}

static void read_between_writes(struct rig *r, int reads)
{
    struct buf b = {0};
    uint32_t conn = client(r, true);
    r->auto_commit = false;
    rig_put_set(&b, 1, "/b", slice_of(zeros, NODE));
    for (int i = 0; i < reads; i++) {
        rig_put_read(&b, 2, OP_GET_DATA, "/b", false);
    }
    rig_put_delete(&b, 3, "/b");
    send(r, conn, &b);
    r->serve->pace.round = PACE_ROUND; // others have used up the time
    rig_settle(r);
    expect(r, conn, 1, ZK_OK);
    for (int i = 0; i < reads; i++) {
        expect(r, conn, 2, ZK_OK);
    }
    expect(r, conn, 3, ZK_OK);
}

// As from a snapshot, so that serve sees no transaction.
static void load_node(struct rig *r, size_t bytes)
{
    node_create(r->tree, r->tree->root, SLICE_LIT("/b"),
                &(struct node_init){.data = slice_of(zeros, bytes), .acl = ACL_ID_OPEN});
}

static void a_busy_server_answers_reads_between_writes(void **state)
{
    load_node(*state, 0);
    read_between_writes(*state, 15);
}

static void a_write_waits_behind_the_first_reads_of_a_large_node(void **state)
{
    load_node(*state, NODE);
    read_between_writes(*state, 50);
}

static void a_client_reads_back_more_than_the_budget_between_its_writes(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    rig_put_set(&b, 2, "/a", SLICE_LIT("short"));
    send(r, 0, &b);
    expect(r, 0, 2, ZK_OK);
    r->auto_commit = false;
    rig_slow(r, 0, true);
    for (int i = 0; i < 30; i++) {
        rig_put_set(&b, 3, "/a", slice_of(zeros, NODE));
        rig_put_read(&b, 4, OP_GET_DATA, "/a", false);
    }
    send(r, 0, &b);
    while (rig_commit(r)) {
    }
    rig_slow(r, 0, false);
    while (rig_commit(r)) {
    }
    for (int i = 0; i < 30; i++) {
        expect(r, 0, 3, ZK_OK);
        expect(r, 0, 4, ZK_OK);
    }
}

// The sanitizer reports it if the server goes on reading the request, which it has freed.
static void a_queued_set_watches_ends_when_its_notifications_close_the_client(void **state)
{
    struct rig *r = *state;
    enum { PATHS = 170000 };
    ask(r, false, 15);
    uint32_t conn = client(r, false);
    struct buf b = {0};
    r->auto_commit = false;
    rig_put_delete(&b, 1, "/none");
    size_t at = b.n;
    rig_put_head(&b, -8, OP_SET_WATCHES);
    buf_put_i64(&b, 0);
    buf_put_i32(&b, PATHS);
    for (int i = 0; i < PATHS; i++) {
        jute_put_bytes(&b, SLICE_LIT("/b"));
    }
    buf_put_i32(&b, 0);
    buf_put_i32(&b, 0);
    be32_put(b.p + at, (uint32_t)(b.n - at - 4));
    send(r, conn, &b);
    assert_true(rig_commit(r));
    assert_true(rig_eof(r, conn));
    assert_int_equal(r->serve->budget.evictions, 1);
}

static void unread_notifications_close_only_those_that_do_not_read(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    static char path[10000] = "/";
    memset(path + 1, 'p', sizeof(path) - 2);
    for (uint32_t i = 0; i <= CROWD; i++) {
        rig_put_int(&b, 1, OP_ADD_WATCH, "/", 1);
        send(r, i ? client(r, false) : 0, &b);
    }
    expect(r, 0, 1, ZK_OK);
    for (int i = 0; i < BUDGET_MIN / (int)sizeof(path); i++) {
        rig_put_create(&b, 2, OP_CREATE, path, SLICE_LIT(""), 2);
        send(r, 0, &b);
        expect(r, 0, -1, ZK_OK);
        expect(r, 0, 2, ZK_OK);
        assert_true(unsent_of_all(r) <= BUDGET_MIN);
    }
    assert_in_range(r->serve->budget.evictions, CROWD / 2, CROWD);
}

static void send_in_chunks(struct rig *r, uint32_t conn, struct slice bytes)
{
    for (size_t n; bytes.n; bytes = slice_skip(bytes, n)) {
        n = bytes.n < LIMIT_READ_CHUNK ? bytes.n : LIMIT_READ_CHUNK;
        rig_send(r, conn, slice_head(bytes, n));
        serve_check(r->serve);
    }
}

static void incomplete_requests_do_not_keep_a_writer_out(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    rig_put_set(&b, 2, "/a", slice_of(zeros, 400000));
    for (int i = 0; i < CROWD; i++) {
        send_in_chunks(r, client(r, true), slice_of(b.p, b.n - 1));
    }
    assert_true(r->serve->budget.used <= BUDGET_MIN);
    send_in_chunks(r, 0, buf_slice(&b));
    pass(r, BUDGET_STALL_MS + 2 * BUDGET_PROBE_MS);
    expect(r, 0, 2, ZK_OK);
    buf_fini(&b);
}

static void watch_long_paths(struct rig *r, uint32_t conn, int n)
{
    static char path[100000];
    struct buf b = {0};
    for (int i = 0; i < n; i++) {
        memset(path, 'p', sizeof(path) - 1);
        path[snprintf(path, 20, "/%d", i)] = 'p';
        rig_put_read(&b, 2, OP_EXISTS, path, true);
        send(r, conn, &b);
    }
    serve_on_turn(r->serve, r->now, r->wall);
    rig_settle(r);
}

static void the_client_with_most_watches_is_closed(void **state)
{
    struct rig *r = *state;
    uint32_t greedy = client(r, true);
    watch_long_paths(r, 0, 2);
    watch_long_paths(r, greedy, 100);
    assert_true(rig_eof(r, greedy));
    assert_false(rig_eof(r, 0));
    assert_int_equal(watch_count(r->serve->watches), 2);
}

static void a_word_with_a_huge_response_is_refused(void **state)
{
    struct rig *r = *state;
    for (int i = 0; i < CROWD; i++) {
        watch_long_paths(r, client(r, true), 1);
    }
    uint32_t conn = rig_accept(r, 1);
    rig_send(r, conn, SLICE_LIT("wchc"));
    assert_true(slice_has_prefix(rig_rest(r, conn), SLICE_LIT("wchc is not executed")));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_client_that_reads_is_served_while_others_hoard),
        TEST(waiting_responses_all_arrive_if_their_clients_read),
        TEST(a_hoarder_is_closed_only_for_one_that_waits),
        TEST(a_slow_reader_stays_until_another_read_would_time_out),
        TEST(a_read_passes_a_crowd_of_slow_readers_whose_oldest_stay),
        TEST(a_read_that_waits_sets_no_watch_and_sees_no_later_write),
        TEST(reads_between_writes_stay_within_the_budget),
        TEST(reads_of_a_node_that_has_grown_are_refused_before_a_write),
        TEST(a_busy_server_answers_reads_between_writes),
        TEST(a_write_waits_behind_the_first_reads_of_a_large_node),
        TEST(a_client_reads_back_more_than_the_budget_between_its_writes),
        TEST(a_queued_set_watches_ends_when_its_notifications_close_the_client),
        TEST(unread_notifications_close_only_those_that_do_not_read),
        TEST(incomplete_requests_do_not_keep_a_writer_out),
        TEST(the_client_with_most_watches_is_closed),
        TEST(a_word_with_a_huge_response_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
