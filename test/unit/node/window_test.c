// SPDX-License-Identifier: Apache-2.0
//
// A backlog on a paced connection, with a link of a given speed and delay.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "node/peers.h"
#include "test/support/fake_env.h"

enum { PACKET = 50000, PACKETS = 400, STEP_MS = 50 };

// Both ends are connections of one env, and the test moves the bytes between them.
struct link {
    struct fake_env *f;
    struct peers p;
    struct peer_conn *from, *to;
    int64_t ms, arrived, leases, lease_delay_ms;
};

static void move(struct link *l, struct peer_conn *from, struct peer_conn *to, size_t most)
{
    struct arena a = {0};
    struct slice bytes = buf_slice(&l->f->net.conns[from->conn].sent);
    size_t *read = &l->f->net.conns[from->conn].read;
    size_t n = bytes.n - *read < most ? bytes.n - *read : most;
    if (n) {
        peers_put(to, slice_of(bytes.p + *read, n));
        *read += n;
    }
    for (struct qpacket k; n && peers_next(to, &a, &k) == ERR_OK;) {
        if (k.type == QPACKET_RECEIVED) {
            peers_on_received(&l->p, to, k.zxid);
        } else if (k.type == QPACKET_LEASE) {
            assert_int_equal(k.zxid, l->leases++ * STEP_MS);
            l->lease_delay_ms =
                l->ms - k.zxid > l->lease_delay_ms ? l->ms - k.zxid : l->lease_delay_ms;
        } else {
            assert_int_equal(k.zxid, l->arrived++);
        }
    }
    arena_fini(&a);
}

// A round trip takes two steps.
static void drain(struct link *l, size_t bytes_per_s)
{
    for (; l->arrived < PACKETS; l->ms += STEP_MS) {
        assert_true(l->ms < 600000);
        l->f->env.now = mono_add_ms(l->f->env.now, STEP_MS);
        peers_send(l->from, &(struct zab_packet){.type = QPACKET_LEASE, .zxid = l->ms}, 1,
                   SLICE_NULL);
        peers_flush(&l->p);
        move(l, l->from, l->to, bytes_per_s / 1000 * STEP_MS);
        move(l, l->to, l->from, SIZE_MAX);
    }
}

static int setup(void **state)
{
    static const uint8_t data[PACKET];
    struct link *l = *state = test_calloc(1, sizeof(*l));
    l->f = fake_env_new(3);
    peers_init(&l->p, &l->f->env, NULL, 1000, PACKET);
    l->from = peers_add(&l->p, fake_net_conn(&l->f->net), 1);
    l->to = peers_add(&l->p, fake_net_conn(&l->f->net), 2);
    peers_pace(l->from);
    for (int i = 0; i < PACKETS; i++) {
        qpacket_put(peers_out(l->from), QPACKET_PROPOSAL, i, slice_of(data, PACKET));
    }
    return 0;
}

static int teardown(void **state)
{
    struct link *l = *state;
    peers_fini(&l->p);
    fake_env_free(&l->f);
    test_free(l);
    return 0;
}

static void leases_overtake_and_a_slow_link_stays_full(void **state)
{
    struct link *l = *state;
    drain(l, 1000000);
    assert_in_range(l->lease_delay_ms, 1, 1000);
    assert_in_range(l->ms, PACKET * PACKETS / 1000, PACKET * PACKETS / 980);
    assert_int_equal(peers_backlog(l->from), 0);
}

static void a_narrow_link_delays_no_lease_for_its_whole_length(void **state)
{
    struct link *l = *state;
    drain(l, 100000);
    assert_in_range(l->lease_delay_ms, 1, 2000);
    assert_in_range(l->ms, PACKET * PACKETS / 100, PACKET * PACKETS / 98);
}

static void the_window_of_a_fast_link_grows(void **state)
{
    struct link *l = *state;
    drain(l, 1000000000);
    assert_in_range(l->ms, 1, 8 * 2 * STEP_MS);
}

static void a_mark_that_was_not_sent_opens_nothing(void **state)
{
    struct link *l = *state;
    peers_on_received(&l->p, l->from, -INT64_MAX);
    peers_on_received(&l->p, l->from, INT64_MIN);
    peers_flush(&l->p);
    assert_true(peers_backlog(l->from) > PACKET * PACKETS - 2 * PACKET);
}

static void the_backlog_leaves_before_the_connection_is_closed(void **state)
{
    struct link *l = *state;
    peers_close(&l->p, l->from);
    move(l, l->from, l->to, SIZE_MAX);
    assert_int_equal(l->arrived, PACKETS);
}

// Sends packets until the window is full, and lets them arrive `ms` later. Returns their bytes.
static int64_t round_trip(struct window *w, struct mono *now, size_t len, int most, int64_t ms)
{
    static const uint8_t data[PACKET];
    struct buf out = {0};
    int64_t before = w->sent;
    while (most-- && !out.n) {
        buf_put(&out, data, len);
        for (struct buf *b; (b = window_next(w, &out, false, *now)) != NULL;) {
            buf_clear(b);
        }
    }
    buf_fini(&out);
    *now = mono_add_ms(*now, ms);
    window_on_mark(w, w->marked, *now);
    return w->sent - before;
}

static void a_long_link_has_the_largest_base_until_it_proves_narrow(void **state)
{
    struct mono now = ((struct link *)*state)->f->env.now;
    struct window w;
    window_init(&w);
    for (int i = 0; i < 20; i++) {
        round_trip(&w, &now, 20, 1, 600);
    }
    for (int i = 1; i <= 3; i++) {
        assert_true(round_trip(&w, &now, PACKET, PACKETS, 600) >= i * WINDOW_BASE_MAX);
    }
    round_trip(&w, &now, PACKET, PACKETS, 3000);
    assert_int_equal(w.base, WINDOW_BASE_MIN);
    window_fini(&w);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(leases_overtake_and_a_slow_link_stays_full),
        TEST(a_narrow_link_delays_no_lease_for_its_whole_length),
        TEST(the_window_of_a_fast_link_grows),
        TEST(a_long_link_has_the_largest_base_until_it_proves_narrow),
        TEST(a_mark_that_was_not_sent_opens_nothing),
        TEST(the_backlog_leaves_before_the_connection_is_closed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
