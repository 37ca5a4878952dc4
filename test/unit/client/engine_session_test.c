// SPDX-License-Identifier: Apache-2.0
//
// The client's engine: heartbeats, the deadline of the session, refusals, closing and credentials.
// engine_watches_test.c tests watches, engine_servers_test.c the choice of servers.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/endian.h"
#include "test/support/engine_rig.h"
#include "wire/ops.h"

#define LOST_A   "the connection to a:2181 is lost: "
#define BY_CLOCK "no request was answered for 5700 ms"

static const struct reeve_options plain;

// ---- heartbeats and the deadline of the session -------------------------------------------------

static void pings_when_it_has_nothing_to_say(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_wait(r, 1999);
    assert_false(erig_take(r, 0));
    erig_wait(r, 1);
    erig_serve(r, 0, OP_PING, 5, 0);
    for (int i = 0; i < 20; i++) {
        erig_wait(r, 2000);
        erig_serve(r, 0, OP_PING, 5, 0);
        assert_int_equal(r->frame.xid, -2);
    }
    erig_wait(r, 1000);
    erig_get(r, "/x"); // a request replaces a ping
    erig_serve(r, 0, OP_GET_DATA, 5, 0);
    erig_wait(r, 1999);
    assert_false(erig_take(r, 0));
    erig_wait(r, 1);
    assert_true(erig_take(r, 0));
    erig_expect(r, "done get /x 0\n");
    erig_free(r);
}

static void a_silent_server_is_left_and_the_session_moves(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get(r, "/x");
    erig_set(r, "/y");
    erig_wait(r, 3999);
    erig_expect(r, "");
    erig_wait(r, 1);
    erig_expect(r, "state SUSPENDED (" LOST_A "nothing was heard for 4000 ms)\n"
                   "done set /y -4 maybe_done (" LOST_A "nothing was heard for 4000 ms)\n"
                   "cut 0\ndial 0 b:2181\n");
    erig_reconnect(r);
    erig_serve(r, 0, OP_GET_DATA, 9, 0);
    erig_expect(r, "state CONNECTED 7 6000\ndone get /x 0\n");
    erig_free(r);
}

// After a pause of the process no request was open, so the silence is not the server's fault.
static void a_pause_is_no_silence(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_jump(r, 5000);
    erig_set(r, "/y");
    erig_expect(r, "");
    erig_serve(r, 0, OP_PING, 1, 0);
    erig_serve(r, 0, OP_SET_DATA, 1, 0);
    erig_expect(r, "done set /y 0\n");
    erig_jump(r, 5000); // this time the server does not answer
    erig_set(r, "/z");
    erig_wait(r, 349);
    erig_expect(r, "");
    erig_wait(r, 1); // half of the remaining time is kept for other servers
    assert_true(erig_saw(r, "state SUSPENDED (" LOST_A "nothing was heard for 5350 ms)\n"));
    assert_true(erig_saw(r, "dial 0 b:2181\n"));
    erig_free(r);
}

static void lost_by_its_own_clock(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_gone(r, 0, "connection reset");
    erig_expect(r, "state SUSPENDED (" LOST_A "connection reset)\ndial 0 b:2181\n");
    erig_get(r, "/x");
    erig_wait(r, 5699);
    assert_false(erig_saw(r, "LOST"));
    erig_forget(r);
    erig_wait(r, 1);
    assert_true(erig_saw(r, "state LOST (" BY_CLOCK ")\ndone get /x -112 (" BY_CLOCK ")\n"));
    assert_true(erig_saw(r, "state CONNECTING\n"));
    erig_free(r);
}

static void lost_before_an_answer_that_came_in_its_sleep(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_set(r, "/y");
    erig_forget(r);
    assert_true(erig_take(r, 0));
    size_t room;
    uint8_t *p = engine_recv_space(r->e, 0, &room);
    memset(p, 0, 20);
    p[3] = 16;
    p[7] = (uint8_t)r->frame.xid;
    engine_received(r->e, 0, 20);
    erig_jump(r, 5700);
    erig_expect(r, "state LOST (" BY_CLOCK ")\n"
                   "done set /y -112 maybe_done (" BY_CLOCK ")\n"
                   "watch 5 /w last -112\n"
                   "cut 0\nstate CONNECTING\ndial 0 b:2181\n");
    erig_dialed(r, 0);
    assert_true(erig_take(r, 0));
    assert_int_equal(be64_get(r->frame.body + 8), 0); // asks for a new session
    erig_free(r);
}

// A reply extends the session from the time when its request was sent, not when the reply came. An
// event does not extend it.
static void the_deadline_counts_from_the_sending(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_wait(r, 1000);
    erig_get(r, "/x"); // sent at 1000
    erig_wait(r, 1500);
    erig_get(r, "/y"); // sent at 2500
    erig_wait(r, 500);
    // At 3000; its request was sent at 1000, so the deadline is 6700.
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_event(r, 0, 3, "/x");
    erig_wait(r, 1500); // now 4500; a ping has been sent
    erig_event(r, 0, 3, "/x");
    erig_wait(r, 2100); // now 6600
    erig_event(r, 0, 3, "/x");
    erig_wait(r, 99);
    erig_expect(r, "done get /x 0\n");
    assert_true(engine_deadline(r->e).ns == r->now.ns + 1000000);
    erig_wait(r, 1);
    assert_true(erig_saw(r, "state LOST (" BY_CLOCK ")\ndone get /y -112"));
    erig_free(r);
}

static void throttled_and_auth_answers_prove_nothing(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_submit(r, &(struct reeve_request){
                       .op = REEVE_OP_ADD_AUTH, .scheme = "digest", .data = "a", .data_len = 1});
    erig_wait(r, 1900);
    assert_true(erig_take(r, 0));
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_get(r, "/x");
    erig_serve(r, 0, OP_GET_DATA, 1, REEVE_THROTTLED);
    erig_expect(r, "done add_auth 0\ndone get /x -127\n");
    erig_wait(r, 3500);
    erig_event(r, 0, 3, "/x");
    erig_wait(r, 299);
    erig_expect(r, "");
    erig_wait(r, 1);
    assert_true(erig_saw(r, "state LOST"));
    erig_free(r);
}

// Replies to pings and SetWatches extend the session like other replies, and have the last zxid.
static void other_answers_count_as_well(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    struct reeve_session s;
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_wait(r, 1000);
    erig_gone(r, 0, "");
    erig_reconnect(r);
    erig_wait(r, 1000);
    r->stuck = true;
    erig_gone(r, 0, "");
    r->stuck = false;
    erig_reconnect(r); // at 2000, when SetWatches is also sent
    erig_wait(r, 500);
    while (erig_take(r, 0)) {
    }
    erig_answer(r, 0, -8, 2, 0, NULL, 0);
    engine_get_session(r->e, &s);
    assert_int_equal(s.zxid, 2);
    erig_wait(r, 1500); // a ping at 4000
    assert_true(erig_take(r, 0));
    erig_answer(r, 0, -2, 3, 0, NULL, 0);
    engine_get_session(r->e, &s);
    assert_int_equal(s.zxid, 3);
    erig_gone(r, 0, "");
    erig_forget(r);
    erig_wait(r, 5699);
    assert_false(erig_saw(r, "LOST"));
    erig_wait(r, 1);
    assert_true(erig_saw(r, "LOST"));
    erig_free(r);
}

static void credentials_are_as_good_as_a_ping(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_wait(r, 1000);
    erig_submit(r, &(struct reeve_request){
                       .op = REEVE_OP_ADD_AUTH, .scheme = "digest", .data = "a", .data_len = 1});
    assert_true(erig_take(r, 0));
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_wait(r, 1999);
    assert_false(erig_take(r, 0));
    erig_wait(r, 1);
    erig_serve(r, 0, OP_PING, 1, 0);
    erig_free(r);
}

static void a_handshake_under_way_ends_with_the_session(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.servers = "a"});
    erig_wait(r, 1500);
    erig_gone(r, 0, "reset");
    erig_wait(r, 3000);
    erig_dialed(r, erig_link(r, NULL));
    erig_forget(r);
    erig_wait(r, 1500);
    assert_true(erig_saw(r, "state LOST"));
    erig_dialed(r, erig_link(r, NULL));
    erig_forget(r);
    erig_accept(r, erig_link(r, NULL), 8, 6000, false);
    erig_expect(r, "state CONNECTED 8 6000 renewed\n");
    erig_free(r);
}

// ---- refusals -----------------------------------------------------------------------------------

static void a_refused_session_is_lost(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_gone(r, 0, "");
    erig_set(r, "/x");
    erig_forget(r);
    erig_dialed(r, 0);
    erig_accept(r, 0, 0, 0, false);
    assert_true(erig_saw(r, "state LOST (b:2181 does not know the session any more)\n"
                            "done set /x -112 (b:2181 does not know the session any more)\n"
                            "watch 5 /w last -112\ncut 0\nstate CONNECTING\n"));
    erig_wait(r, 51);
    erig_reconnect(r);
    assert_true(erig_saw(r, "state CONNECTED 7 6000 renewed\n"));
    erig_free(r);
}

static void one_session_stays_lost(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.one_session = true});
    erig_gone(r, 0, "");
    erig_dialed(r, 0);
    erig_forget(r);
    erig_accept(r, 0, 0, 0, false);
    erig_expect(r, "state LOST (b:2181 does not know the session any more)\ncut 0\n");
    erig_get(r, "/x");
    erig_expect(r, "done get /x -112 (b:2181 does not know the session any more)\n");
    assert_true(engine_deadline(r->e).ns == INT64_MAX);
    engine_close(r->e, true);
    erig_run(r);
    erig_expect(r, "state ENDED\nover\n");
    erig_get(r, "/x");
    erig_expect(r, "done get /x -201\n");
    erig_free(r);
}

static void a_given_session_is_taken_up(void **state)
{
    (void)state;
    for (int refused = 0; refused < 2; refused++) {
        struct erig *r =
            erig_new((struct reeve_options){.session_id = 7, .session_passwd = {7, 7, 7, 7, 7, 7}});
        erig_run(r);
        erig_dialed(r, 0);
        erig_forget(r);
        erig_accept(r, 0, refused ? 0 : 7, refused ? 0 : 6000, false);
        erig_expect(r, refused ? "state LOST (a:2181 does not know the session any more)\ncut 0\n"
                                 "state CONNECTING\ndial 0 b:2181\n"
                               : "state CONNECTED 7 6000\n");
        erig_free(r);
    }
}

static void odd_handshakes_are_no_session(void **state)
{
    (void)state;
    static const struct {
        uint8_t bytes[44];
        size_t n;
    } rows[] = {
        {"HTTP/1.1 400 Bad Request", 24},
        {{0, 0, 0, 15}, 19},
        {{0xff, 0xff, 0xff, 0xff}, 4},
        {{0, 0, 0, 16, [19] = 0x89}, 20},                   // NOTREADONLY in a reply header
        {{0, 0, 0, 36, [11] = 9, [19] = 1, [23] = 17}, 40}, // the password is truncated
        // Read-only, which was not requested.
        {{0, 0, 0, 37, [11] = 9, [19] = 1, [23] = 16, [40] = 1}, 41},
        {{0, 0, 0, 36, [23] = 16}, 40}, // refused
    };
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        struct erig *r = erig_new(plain);
        erig_run(r);
        erig_dialed(r, 0);
        erig_forget(r);
        erig_send(r, 0, rows[i].bytes, rows[i].n);
        erig_expect(r, "cut 0\ndial 0 b:2181\n");
        erig_free(r);
    }
}

static void another_session_than_asked_for_is_none(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_gone(r, 0, "");
    erig_dialed(r, 0);
    erig_forget(r);
    erig_accept(r, 0, 8, 6000, false);
    erig_expect(r, "cut 0\n");
    erig_free(r);
}

// ---- closing ------------------------------------------------------------------------------------

static void close_ends_the_session_behind_what_was_asked(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_forget(r);
    erig_set(r, "/1");
    engine_close(r->e, true);
    erig_run(r);
    erig_get(r, "/late");
    erig_expect(r, "done get /late -201\n");
    erig_serve(r, 0, OP_SET_DATA, 2, -101);
    erig_serve(r, 0, OP_CLOSE_SESSION, 3, 0);
    erig_expect(r, "done set /1 -101\nstate ENDED\nwatch 5 /w last -201\ncut 0\nover\n");
    assert_true(engine_deadline(r->e).ns == INT64_MAX);
    erig_free(r);
}

static void close_waits_no_longer_than_told(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.close_timeout_ms = 300});
    erig_set(r, "/1");
    r->stuck = true;
    erig_set(r, "/2");
    engine_close(r->e, true);
    erig_wait(r, 299);
    erig_expect(r, "");
    erig_wait(r, 1);
    erig_expect(r, "state ENDED\ndone set /1 -201 maybe_done\ndone set /2 -201\ncut 0\nover\n");
    erig_free(r);
}

static void close_without_a_connection_is_at_once(void **state)
{
    (void)state;
    struct erig *r = erig_new(plain);
    erig_get(r, "/x");
    erig_forget(r);
    engine_close(r->e, true);
    erig_run(r);
    erig_expect(r, "state ENDED\ndone get /x -201\ncut 0\nover\n");
    erig_free(r);
    r = erig_connected(plain);
    erig_set(r, "/x");
    engine_close(r->e, true);
    erig_run(r);
    erig_gone(r, 0, "reset");
    erig_expect(r, "state ENDED\ndone set /x -201 maybe_done\nover\n");
    erig_free(r);
}

// If the connection is lost while closing, the session is closed at the next server, so that its
// ephemeral nodes are deleted.
static void close_ends_the_session_at_the_next_server(void **state)
{
    (void)state;
    for (int before = 0; before < 2; before++) {
        struct erig *r = erig_connected(plain);
        erig_get(r, "/x");
        if (before) {
            erig_gone(r, 0, "reset");
            engine_close(r->e, true);
            erig_run(r);
        } else {
            r->stuck = true;
            engine_close(r->e, true);
            erig_run(r);
            erig_gone(r, 0, "reset");
            r->stuck = false;
        }
        erig_expect(r, "state SUSPENDED (" LOST_A "reset)\ndial 0 b:2181\n");
        erig_reconnect(r);
        erig_serve(r, 0, OP_GET_DATA, 2, 0);
        erig_serve(r, 0, OP_CLOSE_SESSION, 3, 0);
        erig_expect(r, "state CONNECTED 7 6000\ndone get /x 0\nstate ENDED\ncut 0\nover\n");
        erig_free(r);
    }
}

static void close_gives_up_when_no_server_takes_it(void **state)
{
    (void)state;
    for (int silent = 0; silent < 2; silent++) {
        struct erig *r = erig_connected((struct reeve_options){.close_timeout_ms = 300});
        erig_wait(r, 1000);
        erig_gone(r, 0, "reset");
        erig_forget(r);
        engine_close(r->e, true);
        erig_run(r);
        if (silent) {
            erig_wait(r, 299);
            assert_false(erig_saw(r, "over"));
            erig_wait(r, 1);
        } else {
            erig_gone(r, 0, "refused");
            assert_false(erig_saw(r, "over"));
            erig_gone(r, 0, "refused");
        }
        assert_true(erig_saw(r, "state ENDED\n"));
        assert_true(erig_saw(r, "over\n"));
        erig_free(r);
    }
}

static void abandon_leaves_the_session(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_set(r, "/1");
    engine_close(r->e, false);
    erig_run(r);
    erig_expect(r, "");
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_expect(r, "done set /1 0\nstate ENDED\ncut 0\nover\n");
    assert_int_equal(r->links[0].n, 0);
    erig_free(r);
}

// ---- credentials --------------------------------------------------------------------------------

static void add_auth(struct erig *r, const char *data)
{
    erig_submit(r, &(struct reeve_request){.op = REEVE_OP_ADD_AUTH,
                                           .scheme = "digest",
                                           .data = data,
                                           .data_len = strlen(data)});
}

static void expect_auth(struct erig *r, char data)
{
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.xid, -4);
    assert_int_equal(r->frame.op, 100);
    assert_int_equal(r->frame.body[r->frame.n - 1], data);
}

static void credentials_come_first_on_every_connection(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_get(r, "/1");
    add_auth(r, "a");
    erig_get(r, "/2");
    erig_forget(r);
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.op, OP_GET_DATA);
    expect_auth(r, 'a');
    erig_answer(r, 0, -4, 0, 0, NULL, 0); // this reply comes before those of earlier requests
    erig_expect(r, "done add_auth 0\n");
    erig_gone(r, 0, "");
    add_auth(r, "b");
    erig_reconnect(r);
    expect_auth(r, 'a');
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.op, OP_SET_WATCHES);
    assert_true(erig_take(r, 0));
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.op, OP_GET_DATA);
    expect_auth(r, 'b');
    erig_forget(r);
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_expect(r, "");  // the first reply belongs to the first credentials
    erig_gone(r, 0, ""); // the second ones have no reply yet
    erig_wait(r, 51);
    erig_reconnect(r);
    expect_auth(r, 'a');
    expect_auth(r, 'b');
    erig_forget(r);
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_expect(r, "done add_auth 0\n");
    add_auth(r, "a"); // credentials that are given twice are sent once from now on
    while (erig_take(r, 0)) {
    }
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_wait(r, 1000);
    erig_gone(r, 0, "");
    erig_reconnect(r);
    expect_auth(r, 'a');
    expect_auth(r, 'b');
    assert_true(erig_take(r, 0));
    assert_int_not_equal(r->frame.op, 100);
    engine_close(r->e, true);
    erig_run(r);
    erig_wait(r, 3000);
    erig_free(r);
}

static void refused_credentials_are_the_end(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_forget(r);
    add_auth(r, "a");
    erig_set(r, "/x");
    erig_answer(r, 0, -4, 0, -115, NULL, 0);
    erig_expect(r, "state AUTH_FAILED (a:2181 refused the credentials)\n"
                   "done set /x -115 maybe_done (a:2181 refused the credentials)\n"
                   "done add_auth -115 (a:2181 refused the credentials)\n"
                   "watch 5 /w last -115\ncut 0\n");
    erig_get(r, "/y");
    erig_expect(r, "done get /y -115 (a:2181 refused the credentials)\n");
    erig_wait(r, 100000);
    erig_expect(r, "");
    erig_free(r);
}

static void unsent_credentials_that_fail_are_kept(void **state)
{
    (void)state;
    struct erig *r = erig_new((struct reeve_options){.request_timeout_ms = 100});
    add_auth(r, "a");
    erig_wait(r, 100);
    assert_true(erig_saw(r, "done add_auth -7"));
    erig_dialed(r, 0);
    erig_accept(r, 0, 7, 6000, false);
    expect_auth(r, 'a');
    erig_answer(r, 0, -4, 0, 0, NULL, 0);
    erig_free(r);
}

// ---- answers that prove nothing -----------------------------------------------------------------

static void a_request_that_is_turned_away_proves_nothing(void **state)
{
    (void)state;
    static const int32_t errors[] = {REEVE_OPERATION_TIMEOUT, REEVE_CONNECTION_LOSS,
                                     REEVE_SESSION_EXPIRED, REEVE_SESSION_MOVED,
                                     REEVE_SASL_REQUIRED};
    for (size_t i = 0; i < sizeof(errors) / sizeof(errors[0]); i++) {
        struct erig *r = erig_connected(plain);
        struct mono deadline = engine_lost_at(r->e);
        erig_wait(r, 2000);
        erig_serve(r, 0, OP_PING, 1, errors[i]);
        erig_get(r, "/x");
        erig_serve(r, 0, OP_GET_DATA, 1, errors[i]);
        assert_int_equal(engine_lost_at(r->e).ns, deadline.ns);
        erig_free(r);
    }
}

static void a_read_only_server_extends_no_session_of_the_ensemble(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.read_only = true, .servers = "a"});
    struct mono deadline = engine_lost_at(r->e);
    erig_wait(r, 1000);
    erig_gone(r, 0, "");
    erig_dialed(r, 0);
    erig_accept(r, 0, 7, 9000, true);
    erig_wait(r, 2000);
    erig_serve(r, 0, OP_PING, 1, 0);
    assert_int_equal(engine_lost_at(r->e).ns, deadline.ns);
    erig_gone(r, 0, "");
    erig_dialed(r, 0);
    erig_accept(r, 0, 7, 2000, false); // with a quorum again, and a shorter timeout
    assert_int_equal(mono_diff_ms(engine_lost_at(r->e), r->now), 1900);
    erig_free(r);
}

static void a_short_session_retries_often(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.servers = "a"});
    for (int round = 0; round < 15; round++) {
        erig_gone(r, 0, "refused");
        erig_wait(r, r->links[0].open ? 0 : 350);
        assert_true(r->links[0].open);
    }
    erig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pings_when_it_has_nothing_to_say),
        cmocka_unit_test(a_silent_server_is_left_and_the_session_moves),
        cmocka_unit_test(a_pause_is_no_silence),
        cmocka_unit_test(lost_by_its_own_clock),
        cmocka_unit_test(lost_before_an_answer_that_came_in_its_sleep),
        cmocka_unit_test(the_deadline_counts_from_the_sending),
        cmocka_unit_test(throttled_and_auth_answers_prove_nothing),
        cmocka_unit_test(other_answers_count_as_well),
        cmocka_unit_test(credentials_are_as_good_as_a_ping),
        cmocka_unit_test(a_handshake_under_way_ends_with_the_session),
        cmocka_unit_test(a_refused_session_is_lost),
        cmocka_unit_test(one_session_stays_lost),
        cmocka_unit_test(a_given_session_is_taken_up),
        cmocka_unit_test(odd_handshakes_are_no_session),
        cmocka_unit_test(another_session_than_asked_for_is_none),
        cmocka_unit_test(close_ends_the_session_behind_what_was_asked),
        cmocka_unit_test(close_waits_no_longer_than_told),
        cmocka_unit_test(close_without_a_connection_is_at_once),
        cmocka_unit_test(close_ends_the_session_at_the_next_server),
        cmocka_unit_test(close_gives_up_when_no_server_takes_it),
        cmocka_unit_test(abandon_leaves_the_session),
        cmocka_unit_test(credentials_come_first_on_every_connection),
        cmocka_unit_test(refused_credentials_are_the_end),
        cmocka_unit_test(unsent_credentials_that_fail_are_kept),
        cmocka_unit_test(a_request_that_is_turned_away_proves_nothing),
        cmocka_unit_test(a_read_only_server_extends_no_session_of_the_ensemble),
        cmocka_unit_test(a_short_session_retries_often),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
