// SPDX-License-Identifier: Apache-2.0
//
// Many notifications for many watchers, in a server with the smallest budget. The tests decide
// when a round ends.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rng.h"
#include "serve/serve_internal.h"
#include "test/support/serve_rig.h"
#include "wire/ops.h"

enum { OWNER, OTHER, WATCHER, WATCHERS = 60, NODES = 500, PATH = 500, DELETED = 2 };

static struct buf requests;

static void send(struct rig *r, uint32_t conn)
{
    rig_send(r, conn, buf_slice(&requests));
    buf_fini(&requests);
}

static void turn(struct rig *r)
{
    serve_on_turn(r->serve, r->now, r->wall);
    rig_settle(r);
    serve_check(r->serve);
}

static void finish(struct rig *r)
{
    while (serve_wants_turn(r->serve)) {
        turn(r);
    }
}

static struct rig_reply expect(struct rig *r, uint32_t conn, int32_t xid)
{
    struct rig_reply reply;
    assert_true(rig_next(r, conn, &reply));
    assert_int_equal(reply.xid, xid);
    return reply;
}

static void expect_deletions(struct rig *r, uint32_t conn)
{
    for (int i = 0; i < NODES; i++) {
        assert_int_equal(be32_get(expect(r, conn, -1).body.p), DELETED);
    }
}

// A copy of the deletions for each watcher would take twice the budget.
static int setup(void **state)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.client_cnxns_max = 0;
    cfg.has_elections = true;
    cfg.memory_limit = 4 * (size_t)BUDGET_MIN;
    struct rig *r = *state = rig_new(&cfg);
    for (uint32_t i = 0; i < WATCHER + WATCHERS; i++) {
        assert_int_equal(rig_client(r), i);
    }
    for (int i = 0; i < NODES; i++) {
        char path[PATH + 1];
        snprintf(path, sizeof(path), "/%0*d", PATH - 1, i);
        rig_put_create(&requests, 1, OP_CREATE, path, SLICE_LIT(""), 1);
        send(r, OWNER);
    }
    for (uint32_t i = WATCHER; i < WATCHER + WATCHERS; i++) {
        rig_put_int(&requests, 1, OP_ADD_WATCH, "/", 1);
        send(r, i);
        expect(r, i, 1);
    }
    r->one_round = true;
    return 0;
}

static int teardown(void **state)
{
    struct rig *r = *state;
    assert_int_equal(r->serve->budget.evictions, 0);
    for (uint32_t i = 0; i < r->clients_high; i++) {
        rig_hang_up(r, i);
    }
    finish(r);
    assert_int_equal(r->serve->budget.used, 0);
    rig_free(&r);
    return 0;
}

static void close_session(struct rig *r, uint32_t conn)
{
    rig_put_head(&requests, 9, OP_CLOSE_SESSION);
    send(r, conn);
}

static void set_root(struct rig *r, uint32_t conn)
{
    rig_put_set(&requests, 3, "/", SLICE_LIT(""));
    send(r, conn);
}

static void all_watchers_get_everything_in_turns(void **state)
{
    struct rig *r = *state;
    close_session(r, OWNER);
    for (int64_t sent = 0; serve_wants_turn(r->serve); turn(r)) {
        assert_in_range(r->serve->stats.watch_bytes - sent, 0, BUDGET_MIN / 4);
        assert_in_range(r->serve->budget.used, 0, 3 * NODES * PATH);
        sent = r->serve->stats.watch_bytes;
    }
    for (uint32_t i = WATCHER; i < WATCHER + WATCHERS; i++) {
        expect_deletions(r, i);
        assert_int_equal(rig_rest(r, i).n, 0);
    }
}

static void the_memory_of_an_event_does_not_grow_with_its_watchers(void **state)
{
    enum { EVENTS = 100 * FANOUT_BATCH };
    struct rig *r = *state;
    r->one_round = false;
    for (uint32_t i = WATCHER; i < WATCHER + WATCHERS; i++) {
        rig_slow(r, i, true);
    }
    for (int i = 0; i < EVENTS; i++) {
        set_root(r, OTHER); // a batch each
    }
    assert_in_range(r->serve->budget.shared, 1, EVENTS * (sizeof(struct fanout_batch) + 64));
    rig_slow(r, WATCHER, false);
    for (int i = 1; i <= EVENTS; i++) {
        assert_int_equal(expect(r, WATCHER, -1).zxid, r->zxid - EVENTS + i);
    }
}

static void a_client_with_few_notifications_waits_for_no_turn(void **state)
{
    struct rig *r = *state;
    rig_put_read(&requests, 1, OP_GET_CHILDREN, "/", true);
    send(r, OTHER);
    expect(r, OTHER, 1);
    close_session(r, OWNER);
    set_root(r, OTHER);
    expect(r, OTHER, -1);
    expect(r, OTHER, 3);
}

static bool is_answered_early(struct rig *r, uint32_t conn)
{
    struct buf out = {0};
    struct env_answered a = {0};
    rig_put_read(&requests, 1, OP_EXISTS, "/", false);
    serve_answer_early(r->serve, conn, buf_slice(&requests), &out, &a);
    buf_fini(&requests);
    buf_fini(&out);
    return a.taken > 0;
}

static void no_early_answer_overtakes_a_notification(void **state)
{
    struct rig *r = *state;
    set_root(r, OTHER);
    assert_false(is_answered_early(r, WATCHER)); // the batch is open
    close_session(r, OWNER);
    turn(r);
    assert_false(is_answered_early(r, WATCHER)); // it has debts
    assert_true(is_answered_early(r, OTHER));
    finish(r);
    assert_true(is_answered_early(r, WATCHER));
}

static void a_closed_connection_gets_the_rest_if_it_reads(void **state)
{
    struct rig *r = *state;
    rig_slow(r, WATCHER + 1, true);
    close_session(r, OWNER);
    close_session(r, WATCHER);
    close_session(r, WATCHER + 1);
    set_root(r, OTHER);
    finish(r);
    expect_deletions(r, WATCHER);
    expect(r, WATCHER, 9);
    assert_int_equal(rig_rest(r, WATCHER).n, 0);
    assert_true(rig_eof(r, WATCHER));
    assert_false(rig_eof(r, WATCHER + 1));
    rig_advance(r, LIMIT_CLOSE_MS);
    assert_true(rig_eof(r, WATCHER + 1));
}

static void a_kept_connection_gets_its_notifications_afterwards(void **state)
{
    struct rig *r = *state;
    close_session(r, OWNER);
    serve_interrupt(r->serve, 1000, r->now);
    finish(r);
    assert_int_equal(r->clients[WATCHER].got.n, r->clients[WATCHER].read);
    rig_mode(r, SERVE_FULL);
    finish(r);
    expect_deletions(r, WATCHER);
}

static void a_connection_that_is_let_go_gets_none(void **state)
{
    struct rig *r = *state;
    close_session(r, OWNER);
    serve_interrupt(r->serve, 1000, r->now);
    rig_advance(r, 1000);
    finish(r);
    assert_true(rig_eof(r, WATCHER));
    assert_int_equal(rig_rest(r, WATCHER).n, 0);
}

static void a_writer_cannot_outrun_the_notifications(void **state)
{
    struct rig *r = *state;
    static char path[50000] = "/"; // each write causes three turns
    memset(path + 1, 'p', sizeof(path) - 2);
    for (int i = 0; i < 12; i++) {
        rig_put_create(&requests, 1, OP_CREATE, path, SLICE_LIT(""), 2);
        send(r, OTHER);
        do {
            turn(r);
        } while (!rig_rest(r, OTHER).n);
        assert_in_range(r->serve->budget.shared, 0, 6 * sizeof(path));
    }
    assert_true(r->serve->pace.waits > 0);
}

// Each write is one event for those that watch. So the zxid of each frame is known in advance.
static void responses_and_notifications_keep_their_order(void **state)
{
    enum { SOME = 6, STEPS = 3000 };
    struct rig *r = *state;
    struct rng rng = {7};
    struct buf want[SOME] = {0};
    bool removed[SOME] = {0};
    close_session(r, OWNER);
    for (int step = 0; step < STEPS; step++) {
        uint32_t i = (uint32_t)rng_below(&rng, SOME), what = (uint32_t)rng_below(&rng, 100);
        if (what == 0) {
            turn(r);
        } else if (what < 4) {
            rig_slow(r, WATCHER + i, what == 1);
        } else if (what < 80) {
            set_root(r, OTHER);
            while (!rig_rest(r, OTHER).n) { // the writer may have to wait
                turn(r);
            }
            for (int k = 0; k < SOME; k++) {
                buf_put(&want[k], &(int64_t){-r->zxid}, removed[k] ? 0 : sizeof(int64_t));
            }
        } else if (!core_output_is_full(r->serve, conn_get(&r->serve->conns, WATCHER + i))) {
            if (what == 80) {
                removed[i] = !removed[i];
                rig_put_int(&requests, 1, removed[i] ? OP_REMOVE_WATCHES : OP_ADD_WATCH, "/",
                            removed[i] ? 3 : step % 2);
            } else {
                rig_put_read(&requests, 1, OP_EXISTS, "/", !removed[i]);
            }
            send(r, WATCHER + i);
            buf_put(&want[i], &r->zxid, sizeof(int64_t));
        }
    }
    for (uint32_t i = 0; i < SOME; i++) {
        rig_slow(r, WATCHER + i, false);
        finish(r);
        expect_deletions(r, WATCHER + i);
        for (size_t at = 0; at < want[i].n; at += sizeof(int64_t)) {
            int64_t zxid;
            memcpy(&zxid, want[i].p + at, sizeof(zxid));
            assert_int_equal(expect(r, WATCHER + i, zxid < 0 ? -1 : 1).zxid,
                             zxid < 0 ? -zxid : zxid);
        }
        assert_int_equal(rig_rest(r, WATCHER + i).n, 0);
        buf_fini(&want[i]);
    }
}

static void an_event_may_have_more_groups_than_a_batch(void **state)
{
    struct rig *r = *state;
    char path[4 * NOTIFY_GROUPS + 1] = "";
    for (size_t n = 0; n < sizeof(path) - 1; n += 2) {
        memcpy(path + n, "/a", sizeof("/a"));
        rig_put_create(&requests, 1, OP_CREATE, path, SLICE_LIT(""), 0);
        rig_put_int(&requests, 2, OP_ADD_WATCH, path, 1);
        send(r, n == sizeof(path) - 5 ? OTHER : OWNER); // the parent's group is the last one
        finish(r);
    }
    (void)rig_rest(r, OWNER);
    (void)rig_rest(r, OTHER);
    rig_put_delete(&requests, 1, path);
    send(r, WATCHER);
    finish(r);
    assert_int_equal(r->serve->stats.watch_deleted.sum, WATCHERS + 2);
    for (uint32_t i = OWNER; i <= OTHER; i++) {
        expect(r, i, -1);
        assert_int_equal(rig_rest(r, i).n, 0);
    }
}

static void the_metrics_count_each_connection_once(void **state)
{
    struct rig *r = *state;
    const struct stats *stats = &r->serve->stats;
    rig_put_create(&requests, 1, OP_CREATE, "/a", SLICE_LIT(""), 0);
    for (uint32_t i = OTHER; i <= WATCHER; i++) {
        rig_put_int(&requests, 2, OP_ADD_WATCH, "/a", 0);
        rig_put_int(&requests, 3, OP_ADD_WATCH, "/a", 1);
        send(r, i);
    }
    rig_put_read(&requests, 1, OP_EXISTS, "/a", true);
    send(r, WATCHER + 1);
    for (int gone = 0; gone < 3; gone++) { // all in one batch
        int64_t before = stats->watch_changed.sum;
        rig_put_set(&requests, 1, "/a", SLICE_LIT(""));
        send(r, OWNER);
        assert_int_equal(stats->watch_changed.sum - before, WATCHERS + 1 - gone);
        rig_hang_up(r, WATCHER + 1 + (uint32_t)gone);
    }
    rig_put_create(&requests, 1, OP_CREATE, "/a/b", SLICE_LIT(""), 0);
    send(r, OWNER);
    assert_int_equal(stats->watch_children.sum, 2);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(all_watchers_get_everything_in_turns),
        TEST(the_memory_of_an_event_does_not_grow_with_its_watchers),
        TEST(a_client_with_few_notifications_waits_for_no_turn),
        TEST(no_early_answer_overtakes_a_notification),
        TEST(a_closed_connection_gets_the_rest_if_it_reads),
        TEST(a_kept_connection_gets_its_notifications_afterwards),
        TEST(a_connection_that_is_let_go_gets_none),
        TEST(a_writer_cannot_outrun_the_notifications),
        TEST(responses_and_notifications_keep_their_order),
        TEST(an_event_may_have_more_groups_than_a_batch),
        TEST(the_metrics_count_each_connection_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
