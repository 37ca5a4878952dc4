// SPDX-License-Identifier: Apache-2.0
//
// The client's engine: read-only servers, and a new list of servers.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/endian.h"
#include "test/support/engine_rig.h"
#include "wire/ops.h"

#define LOST_A "the connection to a:2181 is lost: "

static const struct reeve_options plain;

// ---- read-only servers --------------------------------------------------------------------------

static void a_read_only_client_looks_for_better(void **state)
{
    (void)state;
    struct erig *r = erig_new((struct reeve_options){.read_only = true});
    erig_run(r);
    erig_dialed(r, 0);
    erig_accept(r, 0, 5, 6000, true);
    erig_expect(r, "dial 0 a:2181\nstate READ_ONLY 5 6000\n");
    erig_get_watch(r, "/w");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_forget(r);
    erig_wait(r, 100);
    erig_expect(r, "dial 1 b:2181\n");
    erig_dialed(r, 1);
    assert_int_equal(r->links[1].n, 4);
    assert_memory_equal(r->links[1].p, "isro", 4);
    erig_send(r, 1, "ro", 2);
    erig_expect(r, "cut 1\n");
    erig_wait(r, 200);
    erig_expect(r, "dial 1 b:2181\n");
    erig_dialed(r, 1);
    erig_send(r, 1, "r", 1);
    erig_set(r, "/pending"); // the client moves after this is answered
    erig_send(r, 1, "w", 1);
    erig_expect(r, "cut 1\n");
    erig_set(r, "/held");
    erig_serve(r, 0, OP_SET_DATA, 1, -119);
    erig_expect(r, "done set /pending -119\n"
                   "state SUSPENDED (moving to b:2181, which is not read-only)\ncut 0\n"
                   "dial 0 b:2181\n");
    erig_dialed(r, 0);
    assert_int_equal(be64_get(r->links[0].p + 20), 0); // a new session, not the read-only one
    erig_accept(r, 0, 9, 6000, false);
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.op, OP_SET_WATCHES);
    erig_answer(r, 0, -8, 1, 0, NULL, 0);
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_expect(r, "state CONNECTED 9 6000 renewed\ndone set /held 0\n");
    erig_wait(r, 1900);
    assert_false(erig_saw(r, "dial"));
    erig_free(r);
}

static void a_probe_ends_with_the_connection(void **state)
{
    (void)state;
    for (int asked = 0; asked < 2; asked++) {
        struct erig *r = erig_new((struct reeve_options){.read_only = true});
        erig_run(r);
        erig_dialed(r, 0);
        erig_accept(r, 0, 5, 6000, true);
        erig_wait(r, 100);
        if (asked) {
            erig_dialed(r, 1);
        }
        erig_forget(r);
        erig_gone(r, 0, "reset");
        erig_expect(r, "state SUSPENDED (" LOST_A "reset)\ncut 1\ndial 0 b:2181\n");
        erig_free(r);
    }
}

static void a_probe_that_hears_nothing_ends(void **state)
{
    (void)state;
    struct erig *r = erig_new((struct reeve_options){.read_only = true});
    erig_run(r);
    erig_dialed(r, 0);
    erig_accept(r, 0, 5, 60000, true);
    erig_wait(r, 100);
    erig_dialed(r, 1);
    erig_forget(r);
    erig_send(r, 1, "r", 1);
    erig_wait(r, 1999);
    erig_expect(r, "");
    erig_wait(r, 1);
    erig_expect(r, "cut 1\ndial 1 b:2181\n"); // the next probe was already due
    erig_dialed(r, 1);
    erig_send(r, 1, "null", 4); // this server does not serve
    erig_expect(r, "cut 1\n");
    erig_wait(r, 1000);
    erig_dialed(r, 1);
    erig_gone(r, 1, "");
    assert_false(erig_saw(r, "SUSPENDED"));
    erig_free(r);
}

static void a_probe_backs_off(void **state)
{
    (void)state;
    struct erig *r = erig_new((struct reeve_options){.read_only = true, .servers = "a,b,c"});
    erig_run(r);
    erig_dialed(r, 0);
    erig_accept(r, 0, 5, 6000, true);
    int probes = 0;
    for (int i = 0; i < 12000; i++) {
        for (uint32_t k = 1; k < ENGINE_LINKS_MAX; k++) {
            if (r->links[k].open) {
                probes++;
                erig_gone(r, k, "connection refused");
            }
        }
        while (erig_take(r, 0)) {
            erig_answer(r, 0, -2, 1, 0, NULL, 0);
        }
        erig_wait(r, 10);
    }
    assert_in_range(probes, 9, 16); // within two minutes
    erig_free(r);
}

static void a_session_of_a_quorum_is_kept_for_one(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.read_only = true});
    erig_gone(r, 0, "");
    erig_dialed(r, 0);
    assert_int_equal(be64_get(r->links[0].p + 20), 7);
    erig_gone(r, 0, ""); // a read-only server closes the connection of such a session
    assert_false(erig_saw(r, "LOST"));
    erig_wait(r, 6000);
    assert_true(erig_saw(r, "LOST"));
    erig_dialed(r, erig_link(r, NULL));
    erig_forget(r);
    erig_accept(r, erig_link(r, NULL), 0, 6000, true);
    erig_expect(r, "state READ_ONLY 0 6000\n");
    erig_free(r);
}

// If a server grants sessions of one millisecond, the client does not open new ones in a fast loop.
static void sessions_that_end_at_once_are_no_hot_loop(void **state)
{
    (void)state;
    struct erig *r = erig_new((struct reeve_options){.servers = "a"});
    erig_run(r);
    int sessions = 0;
    for (int64_t t = 0; t < 20000; t++) {
        if (r->links[0].open && !r->links[0].up) {
            erig_dialed(r, 0);
            erig_accept(r, 0, 100 + ++sessions, 1, false);
            erig_forget(r);
        }
        erig_wait(r, 1);
    }
    assert_in_range(sessions, 20, 80);
    erig_free(r);
}

// ---- a new list of servers ----------------------------------------------------------------------

static void a_new_list_moves_in_order(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    assert_int_equal(engine_set_servers(r->e, "x y"), REEVE_BAD_ARGUMENTS);
    assert_int_equal(engine_set_servers(r->e, "a,b"), REEVE_OK);
    erig_run(r);
    erig_expect(r, "");
    erig_set(r, "/1");
    assert_int_equal(engine_set_servers(r->e, "c"), REEVE_OK);
    erig_run(r);
    erig_set(r, "/2");
    erig_expect(r, "");
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_expect(r, "done set /1 0\nstate SUSPENDED (leaving a:2181 for the new list of servers)\n"
                   "cut 0\ndial 0 c:2181\n");
    erig_reconnect(r);
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_expect(r, "state CONNECTED 7 6000\ndone set /2 0\n");
    erig_free(r);
}

// Only the last list counts. It also cancels a move that an earlier list has started.
static void a_list_may_be_taken_back(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    erig_set(r, "/1");
    assert_int_equal(engine_set_servers(r->e, "c"), REEVE_OK);
    erig_run(r);
    erig_set(r, "/2"); // held back for the next server
    assert_int_equal(engine_set_servers(r->e, "a"), REEVE_OK);
    erig_run(r);
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_serve(r, 0, OP_SET_DATA, 2, 0);
    erig_expect(r, "done set /1 0\ndone set /2 0\n");
    erig_free(r);
}

static void a_new_list_while_dialing_starts_over(void **state)
{
    (void)state;
    for (int handshake = 0; handshake < 2; handshake++) {
        struct erig *r = erig_new(plain);
        erig_run(r);
        if (handshake) {
            erig_dialed(r, 0);
        }
        assert_int_equal(engine_set_servers(r->e, "c:1"), REEVE_OK);
        erig_run(r);
        erig_expect(r, "dial 0 a:2181\ncut 0\ndial 0 c:1\n");
        erig_free(r);
    }
}

static void a_held_client_takes_its_session_to_other_servers(void **state)
{
    (void)state;
    struct erig *r = erig_connected(plain);
    struct reeve_allocator allocator = erig_allocator(r);
    struct reeve_request q = reeve_request_of(REEVE_OP_DELETE, "/passes");
    struct call *passing;
    engine_hold(r->e, true);
    erig_set(r, "/write");
    erig_get(r, "/read");
    assert_false(erig_take(r, 0));
    assert_int_equal(call_new(&allocator, "", 1000, &q, &passing), REEVE_OK);
    passing->passes = true;
    passing->submitted = r->now;
    r->submitted++;
    engine_submit(r->e, passing);
    erig_run(r);
    erig_serve(r, 0, OP_DELETE, 1, 0);
    assert_false(erig_take(r, 0));
    erig_forget(r);

    engine_change_servers(r->e, true);
    erig_run(r);
    assert_true(erig_saw(r, "done set /write -4"));
    erig_reconnect(r);
    assert_false(erig_take(r, erig_link(r, NULL)));
    engine_hold(r->e, false);
    erig_run(r);
    erig_serve(r, erig_link(r, NULL), OP_GET_DATA, 2, 0);
    assert_true(erig_saw(r, "done get /read 0"));
    erig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_read_only_client_looks_for_better),
        cmocka_unit_test(a_probe_ends_with_the_connection),
        cmocka_unit_test(a_probe_that_hears_nothing_ends),
        cmocka_unit_test(a_probe_backs_off),
        cmocka_unit_test(a_session_of_a_quorum_is_kept_for_one),
        cmocka_unit_test(sessions_that_end_at_once_are_no_hot_loop),
        cmocka_unit_test(a_new_list_moves_in_order),
        cmocka_unit_test(a_list_may_be_taken_back),
        cmocka_unit_test(a_new_list_while_dialing_starts_over),
        cmocka_unit_test(a_held_client_takes_its_session_to_other_servers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
