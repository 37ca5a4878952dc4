// SPDX-License-Identifier: Apache-2.0
//
// The turns of connections. The clock of these tests moves only when it is read.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "serve/serve_internal.h"
#include "test/support/serve_rig.h"
#include "wire/jute.h"
#include "wire/ops.h"

enum { CHILDREN = 2000, REQUESTS = 20, SLOW_MS = 10 };

static int64_t step_ns;
static struct mono clock_now;

static struct mono read_clock(void *ctx)
{
    (void)ctx;
    clock_now.ns += step_ns;
    return clock_now;
}

static void send(struct rig *r, uint32_t conn, struct buf *b)
{
    rig_send(r, conn, buf_slice(b));
    buf_fini(b);
    serve_check(r->serve);
}

static int responses(struct rig *r, uint32_t conn)
{
    int n = 0;
    for (struct rig_reply reply; rig_next(r, conn, &reply);) {
        n++;
    }
    return n;
}

static void next_round(struct rig *r)
{
    serve_on_turn(r->serve, r->now, r->wall);
    rig_advance(r, 0);
    serve_check(r->serve);
}

// Connection 0 has created /t with its children.
static int setup(void **state)
{
    struct serve_config cfg;
    rig_defaults(&cfg);
    cfg.keeper_operations = true;
    cfg.probes.clock = read_clock;
    step_ns = 0;
    struct rig *r = *state = rig_new(&cfg);
    clock_now = r->now;
    struct buf b = {0};
    rig_put_create(&b, 1, OP_CREATE, "/t", SLICE_LIT(""), 0);
    for (int i = 0; i < CHILDREN; i++) {
        rig_put_create(&b, 1, OP_CREATE, "/t/c", SLICE_LIT(""), 2);
    }
    send(r, rig_client(r), &b);
    assert_int_equal(responses(r, 0), 1 + CHILDREN);
    next_round(r);
    r->one_round = true;
    return 0;
}

static int teardown(void **state)
{
    rig_free((struct rig **)state);
    return 0;
}

// A list of the ephemeral children: much work for a short response.
static void put_lists(struct buf *b, int n)
{
    for (int i = 0; i < n; i++) {
        size_t at = b->n;
        rig_put_read(b, 1, OP_FILTERED_LIST, "/t", false);
        buf_put_u8(b, 2);
        be32_put(b->p + at, (uint32_t)(b->n - at - 4));
    }
}

static void expect_one_in_each_round(struct rig *r, int n)
{
    for (int i = 0; i < n; i++) {
        assert_true(serve_wants_turn(r->serve));
        next_round(r);
        assert_int_equal(responses(r, 0), 1);
    }
}

static void slow_reads_with_short_responses_take_turns(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    step_ns = SLOW_MS * 1000000L;
    put_lists(&b, REQUESTS);
    send(r, 0, &b);
    assert_int_equal(responses(r, 0), 1);
    expect_one_in_each_round(r, REQUESTS - 1);
    assert_false(serve_wants_turn(r->serve));
    assert_false(r->clients[0].paused);
}

static void without_a_clock_the_work_is_counted(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    put_lists(&b, 1000);
    send(r, 0, &b);
    assert_in_range(responses(r, 0), 1, 500);
    assert_true(serve_wants_turn(r->serve));
}

static void parts_of_a_microsecond_add_up(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    for (int i = 0; i < 1000; i++) {
        buf_put_i32(&b, 8);
        buf_put_i32(&b, 1);
        buf_put_i32(&b, OP_WHO_AM_I);
    }
    step_ns = 900;
    clock_now = r->now;
    rig_send(r, 0, buf_slice(&b));
    buf_fini(&b);
    assert_int_equal(responses(r, 0), 1000);
    assert_in_range(r->serve->pace.round, 890, 1100);
}

static void reads_between_two_writes_take_turns(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    r->auto_commit = false;
    rig_put_set(&b, 1, "/t", SLICE_LIT("first"));
    put_lists(&b, REQUESTS);
    rig_put_set(&b, 1, "/t", SLICE_LIT("second"));
    send(r, 0, &b);
    step_ns = SLOW_MS * 1000000L;
    assert_true(rig_commit(r));
    assert_int_equal(responses(r, 0), 2);
    expect_one_in_each_round(r, REQUESTS - 2);
    assert_false(rig_commit(r));
    expect_one_in_each_round(r, 1);
    next_round(r);
    assert_true(rig_commit(r));
    assert_int_equal(responses(r, 0), 1);
}

static void a_write_waits_only_behind_heavy_reads(void **state)
{
    static const uint8_t data[WEIGHT_QUEUED_MAX];
    struct rig *r = *state;
    struct buf b = {0};
    rig_put_create(&b, 1, OP_CREATE, "/large", slice_of(data, sizeof(data)), 0);
    send(r, 0, &b);
    r->auto_commit = false;
    rig_put_set(&b, 1, "/t", SLICE_LIT(""));
    rig_put_read(&b, 1, OP_GET_DATA, "/t", false);
    put_lists(&b, 1);
    rig_put_set(&b, 1, "/t", SLICE_LIT(""));
    rig_put_read(&b, 1, OP_GET_DATA, "/large", false);
    rig_put_set(&b, 1, "/t", SLICE_LIT(""));
    send(r, 0, &b);
    assert_int_equal(r->log_n - r->log_at, 2);
    rig_settle(r);
    assert_int_equal(responses(r, 0), 7);
}

static void a_light_request_passes_many_slow_connections(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    for (int i = 0; i < REQUESTS; i++) {
        rig_client(r);
    }
    step_ns = SLOW_MS * 1000000L;
    int answered = 0;
    for (uint32_t i = 1; i <= REQUESTS; i++) {
        put_lists(&b, 1);
        send(r, i, &b);
        answered += responses(r, i);
    }
    assert_in_range(answered, 1, PACE_ROUND / 1000 / SLOW_MS + 1);
    rig_put_read(&b, 1, OP_GET_DATA, "/t", false);
    send(r, 0, &b);
    assert_int_equal(responses(r, 0), 1);
    next_round(r); // what has arrived during the long round comes first
    for (uint32_t i = (uint32_t)answered + 1; i <= REQUESTS; i++) {
        assert_int_equal(responses(r, i), 0);
        next_round(r);
        assert_int_equal(responses(r, i), 1);
    }
}

static void one_costly_write_is_in_process_at_a_time(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    uint32_t other = rig_client(r);
    r->auto_commit = false;
    for (int i = 0; i < REQUESTS; i++) {
        rig_put_int(&b, 1, OP_REMOVE_RECURSIVE, "/t", CHILDREN); // one too few
    }
    send(r, 0, &b);
    rig_put_set(&b, 1, "/t", SLICE_LIT(""));
    send(r, other, &b);
    assert_int_equal(r->log_n - r->log_at, 2);
    for (int i = 0; i < REQUESTS; i++) {
        rig_settle(r);
        assert_int_equal(responses(r, 0), 1);
        next_round(r);
    }
    assert_int_equal(responses(r, other), 1);
}

static void put_sets_in_multi(struct buf *b, const char *path)
{
    size_t at = b->n;
    rig_put_head(b, 1, OP_MULTI);
    for (int i = 0; i < CHILDREN; i++) {
        jute_put_record(b, &record_multi_header, &(struct multi_header){OP_SET_DATA, false, -1});
        jute_put_record(b, &record_set_data_request,
                        &(struct set_data_request){slice_str(path), SLICE_LIT("some data"), -1});
    }
    jute_put_record(b, &record_multi_header, &(struct multi_header){-1, true, -1});
    be32_put(b->p + at, (uint32_t)(b->n - at - 4));
}

static void a_multi_with_many_notifications_is_costly(void **state)
{
    struct rig *r = *state;
    struct buf b = {0};
    uint32_t watcher = 0;
    rig_put_create(&b, 1, OP_CREATE, "/t/watched", SLICE_LIT(""), 0);
    rig_put_create(&b, 2, OP_CREATE, "/other", SLICE_LIT(""), 0);
    send(r, 0, &b);
    for (int i = 0; i < REQUESTS; i++) {
        watcher = rig_client(r);
        rig_put_int(&b, 1, OP_ADD_WATCH, i % 2 ? "/t" : "/t/watched", i % 2); // 1: recursive
        send(r, watcher, &b);
        assert_int_equal(responses(r, watcher), 1);
    }
    r->auto_commit = false;
    for (int i = 0; i < 4; i++) {
        put_sets_in_multi(&b, i % 2 ? "/other" : "/t/watched");
    }
    send(r, 0, &b);
    assert_int_equal(r->log_n - r->log_at, 2); // the one without watchers has not waited
    assert_true(r->serve->throttle.in_process_bytes > NOTIFY_WEIGHT * NOTIFY_COSTLY_BYTES);
    for (int i = 0; i < 2; i++) {
        rig_settle(r);
        next_round(r);
        assert_int_equal(responses(r, watcher), CHILDREN);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(slow_reads_with_short_responses_take_turns),
        TEST(without_a_clock_the_work_is_counted),
        TEST(parts_of_a_microsecond_add_up),
        TEST(reads_between_two_writes_take_turns),
        TEST(a_write_waits_only_behind_heavy_reads),
        TEST(a_light_request_passes_many_slow_connections),
        TEST(one_costly_write_is_in_process_at_a_time),
        TEST(a_multi_with_many_notifications_is_costly),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
