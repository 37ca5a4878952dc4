// SPDX-License-Identifier: Apache-2.0
//
// Operations that a server does not know. Servers before 3.6 answer UNIMPLEMENTED and close the
// connection, so the engine asks each server once.
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "test/support/engine_rig.h"
#include "wire/ops.h"

enum { UNKNOWN = REEVE_UNIMPLEMENTED };

static const struct reeve_options one_server = {.servers = "a"};

static void submit_watch(struct erig *r, const char *path)
{
    struct reeve_request q = {.op = REEVE_OP_ADD_WATCH,
                              .path = path,
                              .kind = REEVE_WATCH_RECURSIVE,
                              .watch = {erig_watch_fn, r}};
    erig_submit(r, &q);
}

// An old server refuses the next request and closes the connection.
static void refuse(struct erig *r, uint32_t link, int32_t op)
{
    erig_serve(r, link, op, 1, UNKNOWN);
    erig_gone(r, link, "");
}

static void reconnect(struct erig *r)
{
    erig_wait(r, 500);
    erig_reconnect(r);
    erig_forget(r);
}

static void a_server_is_asked_once(void **state)
{
    (void)state;
    struct erig *r = erig_connected(one_server);
    submit_watch(r, "/x");
    refuse(r, 0, OP_ADD_WATCH);
    assert_true(erig_saw(r, "done add_watch /x -6\nstate SUSPENDED"));
    assert_true(erig_saw(r, "it does not know an operation"));
    reconnect(r);
    submit_watch(r, "/y");
    submit_watch(r, "/z");
    assert_false(erig_take(r, 0));
    erig_expect(r, "done add_watch /y -6\ndone add_watch /z -6\n");
    // Another operation is asked separately.
    erig_submit(r, &(struct reeve_request){.op = REEVE_OP_WHO_AM_I});
    refuse(r, 0, OP_WHO_AM_I);
    erig_free(r);
}

static void what_is_answered_here_keeps_its_place(void **state)
{
    (void)state;
    struct erig *r = erig_connected(one_server);
    submit_watch(r, "/x");
    refuse(r, 0, OP_ADD_WATCH);
    reconnect(r);
    erig_get(r, "/before");
    submit_watch(r, "/y");
    erig_get(r, "/behind");
    erig_expect(r, "");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_expect(r, "done get /before 0\ndone add_watch /y -6\ndone get /behind 0\n");
    erig_free(r);
}

// Servers before 3.6 refuse an operation at once, before they answer earlier requests.
static void a_refusal_overtakes_answers(void **state)
{
    (void)state;
    struct erig *r = erig_connected(one_server);
    erig_get(r, "/before");
    submit_watch(r, "/x");
    erig_set(r, "/behind");
    assert_true(erig_take(r, 0));
    assert_true(erig_take(r, 0));
    erig_answer(r, 0, r->frame.xid, 1, UNKNOWN, NULL, 0);
    assert_true(erig_saw(r, "it does not know an operation"));
    assert_true(erig_saw(r, "done set /behind -4 maybe_done"));
    reconnect(r);
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    erig_expect(r, "done get /before 0\ndone add_watch /x -6\n");
    erig_free(r);
}

static void other_servers_are_asked(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.servers = "a,b"});
    submit_watch(r, "/x");
    refuse(r, 0, OP_ADD_WATCH);
    reconnect(r);
    uint32_t b = erig_link(r, "b:2181");
    submit_watch(r, "/y");
    assert_true(erig_take(r, b));
    assert_int_equal(r->frame.op, OP_ADD_WATCH);
    erig_answer(r, b, r->frame.xid, 2, 0, "\0\0\0", 4);
    erig_expect(r, "done add_watch /y 0 watching\n");
    erig_free(r);
}

// After a loss for another reason the server is asked again, because it may have been upgraded.
static void a_server_is_asked_again_after_another_loss(void **state)
{
    (void)state;
    struct erig *r = erig_connected(one_server);
    submit_watch(r, "/x");
    refuse(r, 0, OP_ADD_WATCH);
    reconnect(r);
    erig_gone(r, 0, "");
    reconnect(r);
    submit_watch(r, "/x");
    assert_true(erig_take(r, 0));
    assert_int_equal(r->frame.op, OP_ADD_WATCH);
    erig_answer(r, 0, r->frame.xid, 2, 0, "\0\0\0", 4);
    erig_expect(r, "done add_watch /x 0 watching\n");
    erig_free(r);
}

static void set_watches2(struct erig *r, uint32_t link, int32_t err)
{
    assert_true(erig_take(r, link));
    assert_int_equal(r->frame.op, OP_SET_WATCHES2);
    erig_answer(r, link, r->frame.xid, 2, err, NULL, 0);
}

// A client with a persistent watch moves away from a newer server. It looks for another server that
// knows such watches. If there is none, the watch ends.
static void persistent_watches_end_at_an_older_server(void **state)
{
    (void)state;
    struct erig *r = erig_connected((struct reeve_options){.servers = "a,b"});
    erig_get_watch(r, "/one-shot");
    erig_serve(r, 0, OP_GET_DATA, 1, 0);
    submit_watch(r, "/x");
    assert_true(erig_take(r, 0));
    erig_answer(r, 0, r->frame.xid, 2, 0, "\0\0\0", 4);
    erig_gone(r, 0, "");
    reconnect(r);
    uint32_t b = erig_link(r, "b:2181");
    set_watches2(r, b, UNKNOWN);
    erig_wait(r, 500);
    uint32_t a = erig_link(r, "a:2181");
    erig_gone(r, a, "connection refused");
    erig_wait(r, 200);
    b = erig_link(r, "b:2181");
    erig_forget(r);
    erig_reconnect(r);
    erig_expect(r, "state CONNECTED 7 6000\nwatch 5 /x last -6\n");
    assert_true(erig_take(r, b));
    assert_int_equal(r->frame.op, OP_SET_WATCHES);
    erig_answer(r, b, r->frame.xid, 2, 0, NULL, 0);
    erig_free(r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_server_is_asked_once),
        cmocka_unit_test(what_is_answered_here_keeps_its_place),
        cmocka_unit_test(a_refusal_overtakes_answers),
        cmocka_unit_test(other_servers_are_asked),
        cmocka_unit_test(a_server_is_asked_again_after_another_loss),
        cmocka_unit_test(persistent_watches_end_at_an_older_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
