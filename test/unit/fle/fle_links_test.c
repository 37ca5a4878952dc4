// SPDX-License-Identifier: Apache-2.0
//
// The connections of the election port: each rule with one server.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "fle/links.h"

static const char text[] = "server.1=h1:21831:21841\nserver.2=h2:21832:21842\n"
                           "server.3=h3:21833:21843\nserver.4=h4:21834:21844:observer\nversion=1";

static struct members *parse(const char *s)
{
    struct members *m;
    assert_int_equal(members_parse(slice_str(s), &m), ERR_OK);
    return m;
}

struct rig {
    struct links *links;
    struct mono now;
    struct links_out out;
};

static void step(struct rig *r, struct links_event ev)
{
    ev.now = r->now;
    links_step(r->links, &ev, &r->out);
    links_check(r->links);
}

static void set_members(struct rig *r, const char *committed, const char *last_seen)
{
    struct members *c = parse(committed), *l = last_seen ? parse(last_seen) : NULL;
    step(r,
         (struct links_event){.type = LINKS_MEMBERS, .members = {.committed = c, .last_seen = l}});
    members_free(&c);
    members_free(&l);
}

static void open_rig(struct rig *r, int64_t sid)
{
    struct links_settings s = {sid, false, 5000, 10000};
    *r = (struct rig){.links = links_new(&s)};
    set_members(r, text, NULL);
}

static void send(struct rig *r, int64_t sid, const char *message)
{
    step(r, (struct links_event){.type = LINKS_SEND,
                                 .send = {.sid = sid, .bytes = slice_str(message)}});
}

static void accept(struct rig *r, uint32_t conn)
{
    step(r, (struct links_event){.type = LINKS_ACCEPTED, .conn = conn});
    assert_int_equal(r->out.n, 0);
}

static void data(struct rig *r, uint32_t conn, struct slice s)
{
    step(r, (struct links_event){.type = LINKS_DATA, .conn = conn, .data = s});
}

static void hello_from(struct rig *r, uint32_t conn, int64_t sid, const char *addresses)
{
    struct buf b = {0};
    note_hello_encode(&b, sid, false, slice_str(addresses));
    data(r, conn, buf_slice(&b));
    buf_fini(&b);
}

static void conn_event(struct rig *r, enum links_event_type type, uint32_t conn)
{
    step(r, (struct links_event){.type = type, .conn = conn});
}

static void dialed(struct rig *r, uint64_t dial, uint32_t conn)
{
    step(r, (struct links_event){.type = LINKS_DIALED, .dial = dial, .conn = conn});
}

static const struct links_action *action(const struct rig *r, size_t i, enum links_action_type type)
{
    assert_true(i < r->out.n);
    assert_int_equal(r->out.actions[i].type, type);
    return &r->out.actions[i];
}

static uint64_t check_dial(const struct rig *r, size_t i, int64_t sid, const char *host,
                           uint16_t port)
{
    const struct links_action *a = action(r, i, LINKS_DIAL);
    assert_int_equal(a->sid, sid);
    assert_true(slice_eq_str(a->addrs[0].host, host));
    assert_int_equal(a->addrs[0].port, port);
    return a->dial;
}

static void check_write(const struct rig *r, size_t i, uint32_t conn, const char *message)
{
    const struct links_action *a = action(r, i, LINKS_WRITE);
    assert_int_equal(a->conn, conn);
    assert_int_equal(be32_get(a->bytes.p), strlen(message));
    assert_true(slice_eq_str(slice_skip(a->bytes, 4), message));
}

static void check_close(const struct rig *r, size_t i, uint32_t conn)
{
    assert_int_equal(action(r, i, LINKS_CLOSE)->conn, conn);
}

static void the_larger_keeps_what_it_dialed(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 2);
    send(&r, 1, "one");
    assert_int_equal(r.out.n, 1);
    uint64_t d = check_dial(&r, 0, 1, "h1", 21841);
    send(&r, 1, "two"); // replaces the waiting message; the same dial is used
    assert_int_equal(r.out.n, 0);
    dialed(&r, d, 7);
    assert_int_equal(r.out.n, 2);
    // The initial message of server 2 as captured, with another host name.
    static const char hello[] = "\xff\xff\xff\xff\xff\xff\0\0\0\0\0\0\0\0\0\2\0\0\0\10h2:21842";
    assert_true(slice_eq(action(&r, 0, LINKS_WRITE)->bytes, slice_of(hello, sizeof(hello) - 1)));
    check_write(&r, 1, 7, "two");
    assert_true(links_is_up(r.links, 1));
    send(&r, 1, "three"); // the message before is still being sent
    assert_int_equal(r.out.n, 0);
    send(&r, 1, "four");
    conn_event(&r, LINKS_DRAINED, 7);
    assert_int_equal(r.out.n, 1);
    check_write(&r, 0, 7, "four");
    conn_event(&r, LINKS_DRAINED, 7);
    assert_int_equal(r.out.n, 0);
    conn_event(&r, LINKS_CLOSED, 7);
    d = check_dial(&r, 0, 1, "h1", 21841); // it may not have received the last message
    dialed(&r, d, 8);
    check_write(&r, 1, 8, "four");
    conn_event(&r, LINKS_DRAINED, 8);
    conn_event(&r, LINKS_CLOSED, 8);
    assert_int_equal(r.out.n, 0); // that message is repeated only once; the next one connects again
    send(&r, 1, "five");
    d = check_dial(&r, 0, 1, "h1", 21841);
    step(&r, (struct links_event){.type = LINKS_DIAL_FAILED, .dial = d});
    assert_int_equal(action(&r, 0, LINKS_DOWN)->sid, 1);
    links_free(&r.links);
}

static void the_smaller_knocks_and_is_dialed_back(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 1);
    send(&r, 2, "one");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 7);
    assert_int_equal(r.out.n, 2);
    action(&r, 0, LINKS_WRITE);
    check_close(&r, 1, 7);
    assert_int_equal(links_conns(r.links), 0);
    accept(&r, 8);
    hello_from(&r, 8, 2, "h2:21842");
    assert_int_equal(r.out.n, 1);
    check_write(&r, 0, 8, "one");
    conn_event(&r, LINKS_DRAINED, 8);
    accept(&r, 9); // it connects again: repeat the message that it may have missed
    hello_from(&r, 9, 2, "h2:21842");
    assert_int_equal(r.out.n, 2);
    check_close(&r, 0, 8);
    check_write(&r, 1, 9, "one");
    conn_event(&r, LINKS_CLOSED, 8); // a late event of the old connection
    assert_true(links_is_up(r.links, 2));
    send(&r, 3, "x");
    uint64_t d = check_dial(&r, 0, 3, "h3", 21843);
    accept(&r, 10);
    // Server 3 connects by itself, and a connection of ours would close that one.
    hello_from(&r, 10, 3, "h3:21843");
    assert_int_equal(r.out.n, 2);
    assert_int_equal(action(&r, 0, LINKS_UNDIAL)->dial, d);
    check_write(&r, 1, 10, "x");
    links_free(&r.links);
}

// A process was just killed. The kernel still accepted the connection, but nobody connects back.
static void a_knock_that_nobody_answers_is_repeated_once(void **state)
{
    (void)state;
    struct rig r;
    struct mono at;
    open_rig(&r, 1);
    accept(&r, 5);
    hello_from(&r, 5, 2, "h2:21842");
    data(&r, 5, SLICE_LIT("\0\0\0\1x"));
    conn_event(&r, LINKS_CLOSED, 5);
    r.now = mono_add_ms(r.now, LINKS_RETRY_MS);
    send(&r, 2, "one");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 7);
    check_close(&r, 1, 7);
    assert_true(links_next(r.links, &at));
    assert_int_equal(mono_diff_ms(at, r.now), LINKS_RETRY_MS);
    r.now = at;
    step(&r, (struct links_event){.type = LINKS_TIMER});
    uint64_t d = check_dial(&r, 0, 2, "h2", 21842);
    step(&r, (struct links_event){.type = LINKS_DIAL_FAILED, .dial = d});
    assert_int_equal(action(&r, 0, LINKS_DOWN)->sid, 2);
    assert_false(links_next(r.links, &at));
    send(&r, 2, "two"); // it runs again but is slow: two attempts and no third
    for (uint32_t conn = 8; conn < 10; conn++) {
        dialed(&r, check_dial(&r, 0, 2, "h2", 21842), conn);
        r.now = mono_add_ms(r.now, LINKS_RETRY_MS);
        step(&r, (struct links_event){.type = LINKS_TIMER});
    }
    assert_int_equal(r.out.n, 0);
    accept(&r, 10);
    hello_from(&r, 10, 2, "h2:21842");
    check_write(&r, 0, 10, "two");
    assert_false(links_next(r.links, &at));
    links_free(&r.links);
}

// Its connection is closed, but its port stays open for a moment, or even for good.
static void a_dying_server_is_dialed_again_soon_but_not_for_ever(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 1);
    accept(&r, 5);
    hello_from(&r, 5, 2, "h2:21842");
    data(&r, 5, SLICE_LIT("\0\0\0\1x"));
    send(&r, 2, "one");
    conn_event(&r, LINKS_CLOSED, 5);
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 6);
    assert_true(links_next(r.links, &r.now));
    assert_int_equal(mono_diff_ms(r.now, (struct mono){0}), LINKS_QUICK_RETRY_MS);
    for (uint32_t conn = 7; links_next(r.links, &r.now); conn++) {
        assert_true(mono_diff_ms(r.now, (struct mono){0}) / LINKS_RETRY_MS < 3);
        step(&r, (struct links_event){.type = LINKS_TIMER});
        dialed(&r, check_dial(&r, 0, 2, "h2", 21842), conn);
    }
    links_free(&r.links);
}

// The larger server closes a connection for each knock that arrives late.
static void a_late_knock_causes_no_further_ones(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 1);
    send(&r, 2, "one");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 4);
    assert_false(links_next(r.links, &r.now));
    accept(&r, 5);
    hello_from(&r, 5, 2, "h2:21842");
    data(&r, 5, SLICE_LIT("\0\0\0\1x"));
    send(&r, 2, "two");
    conn_event(&r, LINKS_CLOSED, 5);
    assert_int_equal(r.out.n, 0);
    assert_false(links_next(r.links, &r.now));
    send(&r, 2, "three");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 6);
    assert_false(links_next(r.links, &r.now));
    links_free(&r.links);
}

static void lose_a_message(struct rig *r, uint32_t conn)
{
    accept(r, conn);
    hello_from(r, conn, 2, "h2:21842");
    send(r, 2, "one");
    conn_event(r, LINKS_CLOSED, conn);
}

static void only_a_needless_retry_pauses_further_ones(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 1);
    lose_a_message(&r, 1);
    uint64_t d = check_dial(&r, 0, 2, "h2", 21842);
    step(&r, (struct links_event){.type = LINKS_DIAL_FAILED, .dial = d});
    lose_a_message(&r, 2);
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 3);
    r.now = mono_add_ms(r.now, LINKS_RETRY_PAUSE_MS - 1);
    lose_a_message(&r, 4);
    assert_int_equal(r.out.n, 0);
    r.now = mono_add_ms(r.now, 1);
    lose_a_message(&r, 5);
    check_dial(&r, 0, 2, "h2", 21842);
    links_free(&r.links);
}

static void a_smaller_one_that_knocks_is_dialed_where_it_says(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 3);
    send(&r, 1, "one");
    dialed(&r, check_dial(&r, 0, 1, "h1", 21841), 4);
    accept(&r, 5); // server 1 has restarted, so the old connection is dead
    hello_from(&r, 5, 1, "elsewhere:9");
    assert_int_equal(r.out.n, 3);
    check_close(&r, 0, 5);
    check_close(&r, 1, 4);
    uint64_t d = check_dial(&r, 2, 1, "elsewhere", 9);
    accept(&r, 6); // once more, while that dial is in flight
    hello_from(&r, 6, 1, "elsewhere:9");
    assert_int_equal(r.out.n, 1);
    accept(&r, 7); // its address has changed, so that dial is cancelled
    hello_from(&r, 7, 1, "0.0.0.0:9");
    assert_int_equal(r.out.n, 3);
    assert_int_equal(action(&r, 1, LINKS_UNDIAL)->dial, d);
    uint64_t again = check_dial(&r, 2, 1, "h1", 21841);
    dialed(&r, d, 10); // the cancelled dial connects after all
    assert_int_equal(r.out.n, 1);
    check_close(&r, 0, 10);
    dialed(&r, again, 11);
    check_write(&r, 1, 11, "one");
    links_free(&r.links);
}

static void strangers(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 3);
    accept(&r, 1);
    hello_from(&r, 1, 9, "x:1"); // unknown and larger: accepted
    assert_true(links_is_up(r.links, 9));
    send(&r, 9, "hi");
    check_write(&r, 0, 1, "hi");
    conn_event(&r, LINKS_CLOSED, 1);
    send(&r, 9, "hi"); // it cannot be dialed, because its address is unknown
    assert_int_equal(r.out.n, 0);
    accept(&r, 2);
    hello_from(&r, 2, NOTE_ANONYMOUS, "x:1"); // gets an id and is dialed
    check_close(&r, 0, 2);
    check_dial(&r, 1, -1, "x", 1);
    accept(&r, 3);
    hello_from(&r, 3, NOTE_ANONYMOUS, "x:1");
    dialed(&r, check_dial(&r, 1, -2, "x", 1), 30);
    assert_true(links_is_up(r.links, -2));
    accept(&r, 4);
    hello_from(&r, 4, 3, "x:1"); // claims the sid of this server
    check_close(&r, 0, 4);
    accept(&r, 5);
    hello_from(&r, 5, -5, "x:1");
    check_close(&r, 0, 5);
    accept(&r, 6);
    data(&r, 6, slice_of("\xff\xff\xff\xff\xff\xff\0\5", 8)); // an unknown protocol
    check_close(&r, 0, 6);
    accept(&r, 7);
    data(&r, 7, slice_of("\0\0\0\0\0\0\0\2", 8)); // the protocol before 3.5
    check_close(&r, 0, 7);
    check_dial(&r, 1, 2, "h2", 21842);
    uint32_t conn = 40; // the number of dials to unknown servers is limited
    for (int dials = 1; dials < LINKS_STRANGER_DIALS_MAX; dials++) {
        accept(&r, ++conn);
        hello_from(&r, conn, NOTE_ANONYMOUS, "x:1");
        assert_int_equal(r.out.n, 2);
    }
    accept(&r, ++conn);
    hello_from(&r, conn, NOTE_ANONYMOUS, "x:1");
    assert_int_equal(r.out.n, 1);
    check_close(&r, 0, conn);
    links_free(&r.links);
}

static void any_cut_of_the_bytes_is_the_same(void **state)
{
    (void)state;
    struct buf b = {0};
    note_hello_encode(&b, 3, false, slice_str("h3:21843"));
    buf_put(&b, "\0\0\0\3abc\0\0\0\1d", 12);
    for (size_t size = 1; size <= b.n; size++) {
        struct rig r;
        struct buf got = {0};
        open_rig(&r, 1);
        accept(&r, 5);
        for (size_t at = 0; at < b.n; at += size) {
            size_t n = b.n - at < size ? b.n - at : size;
            data(&r, 5, slice_of(b.p + at, n));
            for (size_t i = 0; i < r.out.n; i++) {
                const struct links_action *a = action(&r, i, LINKS_DELIVER);
                assert_int_equal(a->sid, 3);
                buf_put_slice(&got, a->bytes);
                buf_put_u8(&got, '.');
            }
        }
        assert_true(slice_eq_str(buf_slice(&got), "abc.d."));
        buf_fini(&got);
        links_free(&r.links);
    }
    buf_fini(&b);
}

static void a_frame_beyond_its_bound_ends_the_connection(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 1);
    accept(&r, 5);
    hello_from(&r, 5, 3, "h3:21843");
    data(&r, 5, slice_of("\0\0\0\1x\0\10\0\1", 9));
    assert_int_equal(r.out.n, 2);
    action(&r, 0, LINKS_DELIVER);
    check_close(&r, 1, 5);
    assert_false(links_is_up(r.links, 3));
    data(&r, 5, slice_of("x", 1)); // these bytes were still in flight
    assert_int_equal(r.out.n, 0);
    conn_event(&r, LINKS_DRAINED, 5);
    conn_event(&r, LINKS_CLOSED, 5);
    assert_int_equal(r.out.n, 0);
    links_free(&r.links);
}

static void the_silent_time_out_alone(void **state)
{
    (void)state;
    struct rig r;
    struct mono at;
    open_rig(&r, 3);
    assert_false(links_next(r.links, &at));
    send(&r, 1, "x"); // this server does not respond
    uint64_t d = check_dial(&r, 0, 1, "h1", 21841);
    r.now = mono_add_ms(r.now, 1000);
    accept(&r, 5); // and sends nothing
    send(&r, 2, "y");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 6);
    check_write(&r, 1, 6, "y"); // neither of the two blocks this
    assert_true(links_next(r.links, &at));
    assert_int_equal(mono_diff_ms(at, r.now), 4000);
    r.now = at;
    conn_event(&r, LINKS_TIMER, 0);
    assert_int_equal(r.out.n, 2);
    assert_int_equal(action(&r, 0, LINKS_UNDIAL)->dial, d);
    assert_int_equal(action(&r, 1, LINKS_DOWN)->sid, 1);
    send(&r, 1, "z");
    check_dial(&r, 0, 1, "h1", 21841);
    r.now = mono_add_ms(r.now, 6000);
    conn_event(&r, LINKS_TIMER, 0);
    assert_int_equal(r.out.n, 3);
    check_close(&r, 0, 5);
    assert_false(links_next(r.links, &at));
    for (uint32_t i = 0; i < LINKS_HELLOS_MAX; i++) {
        accept(&r, 100 + i);
    }
    conn_event(&r, LINKS_ACCEPTED, 99); // one too many, so the oldest is closed
    assert_int_equal(r.out.n, 1);
    check_close(&r, 0, 100);
    links_free(&r.links);
}

static void memberships(void **state)
{
    (void)state;
    struct rig r;
    open_rig(&r, 3);
    set_members(&r, text, "server.3=h3:1:2\nserver.1=h1:1:2\nserver.5=h5:1:2|i5:3:4\nversion=2");
    assert_int_equal(r.out.n, 1); // the new server is dialed at once
    uint64_t five = check_dial(&r, 0, 5, "h5", 2);
    assert_int_equal(r.out.actions[0].addrs_n, 2);
    send(&r, 1, "x");
    uint64_t one = check_dial(&r, 0, 1, "h1", 21841);
    assert_int_equal(r.out.actions[0].addrs_n, 2); // the present address and the future one
    assert_int_equal(r.out.actions[0].addrs[1].port, 2);
    send(&r, 2, "x");
    dialed(&r, check_dial(&r, 0, 2, "h2", 21842), 9);
    accept(&r, 10);
    conn_event(&r, LINKS_RESET, 0);
    assert_int_equal(r.out.n, 4);
    check_close(&r, 0, 9);
    check_close(&r, 1, 10);
    assert_int_equal(action(&r, 2, LINKS_UNDIAL)->dial, five);
    assert_int_equal(action(&r, 3, LINKS_UNDIAL)->dial, one);
    accept(&r, 11); // old messages are not repeated
    hello_from(&r, 11, 5, "h5:2");
    assert_int_equal(r.out.n, 0);
    links_free(&r.links);
    struct links_settings s = {1, true, 5000, 10000};
    r = (struct rig){.links = links_new(&s)};
    set_members(&r, "server.1=[::1]:1:2|b:3:4\nserver.2=c:5:6", NULL);
    send(&r, 2, "x");
    dialed(&r, check_dial(&r, 0, 2, "c", 6), 1);
    struct slice hello = action(&r, 0, LINKS_WRITE)->bytes;
    assert_true(slice_eq_str(slice_skip(hello, 20), "[::1]:2|b:4"));
    assert_int_equal(hello.p[7], 1);
    links_free(&r.links);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_larger_keeps_what_it_dialed),
        cmocka_unit_test(the_smaller_knocks_and_is_dialed_back),
        cmocka_unit_test(a_knock_that_nobody_answers_is_repeated_once),
        cmocka_unit_test(a_dying_server_is_dialed_again_soon_but_not_for_ever),
        cmocka_unit_test(a_late_knock_causes_no_further_ones),
        cmocka_unit_test(only_a_needless_retry_pauses_further_ones),
        cmocka_unit_test(a_smaller_one_that_knocks_is_dialed_where_it_says),
        cmocka_unit_test(strangers),
        cmocka_unit_test(any_cut_of_the_bytes_is_the_same),
        cmocka_unit_test(a_frame_beyond_its_bound_ends_the_connection),
        cmocka_unit_test(the_silent_time_out_alone),
        cmocka_unit_test(memberships),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
