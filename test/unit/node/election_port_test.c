// SPDX-License-Identifier: Apache-2.0
//
// The election port by itself: where it listens, and that its two cores are never entered while the
// actions of a step are being carried out (the cores check that).
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "node/election_port.h"
#include "test/support/fake_env.h"

struct kit {
    struct fake_env *f;
    struct work_queue work;
    struct own_host own;
    struct election_port *e;
    int elections;
    enum note_state elected; // what the last one made of this server
    int64_t elected_leader;
};

static struct kit *kit_new(void)
{
    struct kit *k = calloc(1, sizeof(*k));
    k->f = fake_env_new(3);
    struct election_port_settings s = {
        .fle = {.sid = 1, .wait_min_ms = 200, .wait_max_ms = 1000, .finalize_wait_ms = 200},
        .links = {.sid = 1, .dial_ms = 500, .hello_ms = 1000},
        .listen_tries = 3};
    own_host_init(&k->own, &k->f->env, &(struct config){0}, 1);
    k->e = election_port_new(&k->f->env, &k->work, &k->own, &s);
    return k;
}

// As node.c runs the queue.
static void run(struct kit *k)
{
    const struct work *w;
    while ((w = work_take(&k->work)) != NULL) {
        if (w->type == WORK_VOTE) {
            election_port_send(k->e, w);
        } else if (w->type == WORK_VOTE_SENT) {
            election_port_sent(k->e, w->conn);
        } else if (w->type == WORK_ELECTED) {
            k->elected = w->state;
            k->elected_leader = w->vote->leader;
            k->elections++;
        }
        election_port_check(k->e);
    }
}

static void kit_free(struct kit *k)
{
    run(k);
    election_port_free(&k->e);
    own_host_fini(&k->own);
    work_fini(&k->work);
    fake_env_free(&k->f);
    free(k);
}

static void on_time(struct kit *k)
{
    own_host_on_time(&k->own);
    election_port_on_time(k->e);
    run(k);
}

static void look(struct kit *k)
{
    election_port_look(k->e, 5, 0);
    run(k);
}

static void leave(struct kit *k)
{
    election_port_close(k->e);
    run(k);
}

// When the port or the lookup of its name is to be tried again.
static int64_t next_in_ms(struct kit *k)
{
    struct mono at, other;
    bool set = election_port_next(k->e, &at);
    if (own_host_next(&k->own, &other) && (!set || other.ns < at.ns)) {
        at = other;
        set = true;
    }
    assert_true(set);
    return mono_diff_ms(at, k->f->env.now);
}

// The answers to all lookups come.
static void resolve(struct kit *k)
{
    struct env_event ev;
    while (fake_net_looked_up(&k->f->net, &ev)) {
        own_host_on_looked_up(&k->own, &ev);
        on_time(k);
    }
}

static void set_members(struct kit *k, const char *text, bool restart)
{
    struct members *m;
    assert_int_equal(members_parse(slice_str(text), &m), ERR_OK);
    election_port_set_members(k->e, m, NULL, restart);
    run(k);
    members_free(&m);
    resolve(k);
}

static const char three[] = "server.1=h1:2001:3001\nserver.2=h2:2002:3002\nserver.3=h3:2003:3003";
static const char moved[] = "server.1=moved:2001:3101\nserver.2=h2:2002:3002\nversion=7";
static const char without[] = "server.2=h2:2002:3002\nserver.3=h3:2003:3003\nversion=8";

static void the_port_moves_with_the_membership(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    uint32_t at, again;
    set_members(k, three, false);
    assert_true(fake_net_listener(&k->f->net, 3001, &at));
    assert_true(election_port_listens(k->e, at));
    set_members(k, three, true);
    assert_true(fake_net_listener(&k->f->net, 3001, &again));
    assert_int_equal(at, again); // it stayed open
    set_members(k, moved, true);
    assert_false(fake_net_listener(&k->f->net, 3001, &at));
    assert_true(fake_net_listener(&k->f->net, 3101, &at));
    assert_int_equal(k->f->net.listeners[at].at.ip[3], 9);
    set_members(k, without, true); // whoever left answers where it was
    assert_true(fake_net_listener(&k->f->net, 3101, &at));
    leave(k);
    assert_int_equal(fake_net_listeners(&k->f->net), 0);
    kit_free(k);
}

static void a_taken_port_is_tried_again(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    k->f->net.taken_port = 3001;
    set_members(k, three, false);
    assert_int_equal(fake_net_listeners(&k->f->net), 0);
    assert_int_equal(next_in_ms(k), 1000);
    fake_env_pass_ms(k->f, 1000);
    on_time(k);
    assert_int_equal(fake_net_listeners(&k->f->net), 0);
    k->f->net.taken_port = 0;
    fake_env_pass_ms(k->f, 999);
    on_time(k);
    assert_int_equal(fake_net_listeners(&k->f->net), 0); // not before its time
    fake_env_pass_ms(k->f, 1);
    on_time(k);
    assert_int_equal(fake_net_listeners(&k->f->net), 1);
    kit_free(k);
}

// electionPortBindRetry
static void a_port_that_stays_taken_is_given_up(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    k->f->net.taken_port = 3001;
    set_members(k, three, false);
    for (int failed = 1; failed <= 3; failed++) {
        assert_int_equal(election_port_gave_up(k->e), failed == 3);
        fake_env_pass_ms(k->f, 1000);
        on_time(k);
    }
    k->f->net.taken_port = 0;
    fake_env_pass_ms(k->f, 1000);
    on_time(k);
    assert_false(election_port_gave_up(k->e));
    kit_free(k);
}

static void a_name_that_does_not_resolve_is_tried_again(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    set_members(k, "server.1=nowhere:2001:3001\nserver.2=h2:2002:3002", false);
    assert_int_equal(fake_net_listeners(&k->f->net), 0);
    assert_true(fake_env_logged(k->f, "server.1=nowhere: this name is not known here"));
    for (int i = 0; i < 3; i++) {
        buf_clear(&k->f->log);
        assert_int_equal(next_in_ms(k), 1000);
        fake_env_pass_ms(k->f, 1000);
        on_time(k);
        assert_int_equal(k->f->net.lookups_n, 1);
        resolve(k);
        assert_int_equal(k->f->log.n, 0); // said once
    }
    kit_free(k);
}

// The port opens when the resolver answers; nothing else waits for it.
static void a_resolver_that_hangs(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    k->f->net.hangs = true;
    set_members(k, three, false);
    look(k);
    assert_int_equal(k->f->net.dialed, 2);
    fake_env_pass_ms(k->f, 5000);
    on_time(k);
    assert_int_equal(k->f->net.lookups_n, 1);
    assert_int_equal(fake_net_listeners(&k->f->net), 0);
    k->f->net.hangs = false;
    resolve(k);
    assert_int_equal(fake_net_listeners(&k->f->net), 1);
    kit_free(k);
}

// What cannot be opened is said once a minute, by the name of the line that says so.
static void a_failure_is_said_at_a_bounded_rate(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    k->f->net.taken_port = 3001;
    set_members(k, three, false);
    assert_true(fake_env_logged(k->f,
                                "server.1=h1: cannot open the election port at 127.0.0.1:3001: "
                                "another program listens there"));
    buf_clear(&k->f->log);
    for (int i = 0; i < 59; i++) {
        fake_env_pass_ms(k->f, 1000);
        on_time(k);
    }
    assert_int_equal(k->f->log.n, 0);
    fake_env_pass_ms(k->f, 1000);
    on_time(k);
    assert_true(fake_env_logged(k->f, "cannot open the election port"));
    kit_free(k);
}

static void event(struct kit *k, struct env_event ev)
{
    ev.now = k->f->env.now;
    election_port_on_env(k->e, &ev);
    run(k);
}

static uint32_t accept_from(struct kit *k, int64_t sid)
{
    struct buf b = {0};
    uint32_t listener, conn = fake_net_conn(&k->f->net);
    assert_true(fake_net_listener(&k->f->net, 3001, &listener));
    event(k, (struct env_event){.type = ENV_ACCEPT, .conn = conn, .accept.listener = listener});
    note_hello_encode(&b, sid, false, SLICE_LIT("h9:3009"));
    event(k, (struct env_event){.type = ENV_DATA, .conn = conn, .data = buf_slice(&b)});
    buf_fini(&b);
    return conn;
}

static void a_server_that_connects_is_looked_up(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    set_members(k, three, false);
    accept_from(k, 3);
    assert_int_equal(k->f->net.lookups_n, 1);
    assert_string_equal(k->f->net.lookups[0].host, "h3");
    resolve(k);
    kit_free(k);
}

static void put_note(struct kit *k, uint32_t conn, const struct note *n)
{
    struct buf b = {0}, frame = {0};
    note_encode(&b, n);
    buf_put_i32(&frame, (int32_t)b.n);
    buf_put_slice(&frame, buf_slice(&b));
    event(k, (struct env_event){.type = ENV_DATA, .conn = conn, .data = buf_slice(&frame)});
    buf_fini(&b);
    buf_fini(&frame);
}

// The vote, its echo and what the echo brings go through both cores in one event.
static void votes_make_an_outcome(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    set_members(k, three, false);
    look(k);
    assert_int_equal(k->f->net.dialed, 2); // to both others
    uint32_t conn = accept_from(k, 2);
    assert_int_equal(k->f->net.conns[conn].unacked_ms, 500); // no vote is lost for longer
    put_note(k, conn,
             &(struct note){.state = NOTE_LOOKING,
                            .leader = 2,
                            .zxid = 6,
                            .election_epoch = 1,
                            .config = slice_str(three)});
    assert_true(k->f->net.conns[conn].sent.n > 0);
    assert_int_equal(k->elections, 0); // better ones may come
    fake_env_pass_ms(k->f, 250);
    on_time(k);
    assert_int_equal(k->elections, 1);
    assert_int_equal(k->elected_leader, 2);
    assert_int_equal(k->elected, NOTE_FOLLOWING);
    kit_free(k);
}

static void a_broken_notification_costs_no_connection(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    set_members(k, three, false);
    look(k);
    uint32_t conn = accept_from(k, 2);
    static const uint8_t bad[] = {0, 0, 0, 3, 1, 2, 3};
    event(k,
          (struct env_event){.type = ENV_DATA, .conn = conn, .data = slice_of(bad, sizeof(bad))});
    assert_true(fake_env_logged(k->f, "a notification of server 2 is broken"));
    assert_false(k->f->net.conns[conn].closing);
    kit_free(k);
}

static void who_leaves_lets_go_of_all(void **state)
{
    (void)state;
    struct kit *k = kit_new();
    set_members(k, three, false);
    look(k);
    uint32_t conn = accept_from(k, 2);
    leave(k);
    assert_true(k->f->net.conns[conn].closing);
    assert_int_equal(fake_net_dials(&k->f->net), 0);
    kit_free(k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_port_moves_with_the_membership),
        cmocka_unit_test(a_taken_port_is_tried_again),
        cmocka_unit_test(a_port_that_stays_taken_is_given_up),
        cmocka_unit_test(a_name_that_does_not_resolve_is_tried_again),
        cmocka_unit_test(a_resolver_that_hangs),
        cmocka_unit_test(a_failure_is_said_at_a_bounded_rate),
        cmocka_unit_test(a_server_that_connects_is_looked_up),
        cmocka_unit_test(votes_make_an_outcome),
        cmocka_unit_test(a_broken_notification_costs_no_connection),
        cmocka_unit_test(who_leaves_lets_go_of_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
