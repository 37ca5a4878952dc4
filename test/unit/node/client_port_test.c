// SPDX-License-Identifier: Apache-2.0
//
// The port for clients when a reconfiguration gives this server's line another client part: it
// moves, it closes if the new port is busy, and it never waits for the resolver.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "config/address.h"
#include "test/support/node_rig.h"

static int64_t version = 5;

static struct nrig *begin(void)
{
    struct nrig *r = nrig_new(1, 3, 0, "reconfigEnabled=true\n");
    r->n->client_port.is_static = false; // as if its line had had a client part before
    return r;
}

// A membership with this client part of server 1 is committed.
static void commit(struct nrig *r, const char *client)
{
    struct buf text = {0};
    struct members *m;
    buf_fmt(&text,
            "server.1=h1:2001:3001:participant;%s\nserver.2=h2:2002:3002:participant;2181\n"
            "version=%x",
            client, (unsigned)++version);
    assert_int_equal(members_parse(buf_slice(&text), &m), ERR_OK);
    client_port_move(&r->n->client_port, members_find(m, 1));
    members_free(&m);
    buf_fini(&text);
}

static void expect_at(struct nrig *r, const char *want)
{
    struct buf got = {0};
    assert_true(r->f->net.listeners[r->n->client_port.listener].open);
    address_fmt(&r->f->net.listeners[r->n->client_port.listener].at, &got);
    buf_put_u8(&got, 0);
    assert_string_equal((const char *)got.p, want);
    buf_fini(&got);
}

static void moves_to_addresses_and_names(void **state)
{
    (void)state;
    struct nrig *r = begin();
    size_t listeners = fake_net_listeners(&r->f->net);
    commit(r, "127.0.0.7:4000");
    expect_at(r, "127.0.0.7:4000");
    commit(r, "127.0.0.8:4000"); // the same port, free once the other is closed
    expect_at(r, "127.0.0.8:4000");
    commit(r, "4000");
    expect_at(r, "every address, port 4000");
    commit(r, "localhost:4000");
    expect_at(r, "localhost:4000");
    commit(r, "moved:4001");
    expect_at(r, "localhost:4000"); // until the name is known
    nrig_go(r);
    expect_at(r, "127.0.0.9:4001");
    assert_int_equal(fake_net_listeners(&r->f->net), listeners);
    nrig_free(&r);
}

static void a_resolver_that_hangs_stops_nothing(void **state)
{
    (void)state;
    struct nrig *r = begin();
    nrig_lead(r, 2);
    r->f->net.hangs = true;
    commit(r, "moved:4001");
    nrig_pass(r, 1000);
    assert_true(r->n->role.serving);
    uint32_t client = nrig_accept(r, NRIG_CLIENTS);
    nrig_put(r, client, SLICE_LIT("ruok"));
    assert_true(slice_eq_str(nrig_sent(r, client), "imok"));
    commit(r, "h5:4002"); // the answer for the former name does not count
    r->f->net.hangs = false;
    nrig_go(r);
    expect_at(r, "127.0.0.5:4002");
    nrig_free(&r);
}

static void a_move_that_fails(void **state)
{
    (void)state;
    struct nrig *r = begin();
    commit(r, "127.0.0.7:4000");
    size_t listeners = fake_net_listeners(&r->f->net);
    r->f->net.taken_port = 4001;
    commit(r, "127.0.0.7:4001");
    assert_int_equal(fake_net_listeners(&r->f->net), listeners - 1);
    assert_true(fake_env_logged(r->f, "cannot serve clients at 127.0.0.7:4001: another program"));
    assert_true(fake_env_logged(r->f, "no new client can connect"));
    commit(r, "127.0.0.7:4000");
    expect_at(r, "127.0.0.7:4000");
    commit(r, "nowhere:4002");
    nrig_go(r);
    expect_at(r, "127.0.0.7:4000");
    assert_true(fake_env_logged(r->f, "the client address nowhere of this server's new line"));
    // Another program takes the port in the moment in which it is free.
    r->f->net.taken_port = 4000;
    commit(r, "127.0.0.8:4000");
    assert_int_equal(r->n->client_port.listener, LISTENER_NONE);
    r->f->net.taken_port = 0;
    commit(r, "127.0.0.8:4000");
    expect_at(r, "127.0.0.8:4000");
    nrig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(moves_to_addresses_and_names),
        cmocka_unit_test(a_resolver_that_hangs_stops_nothing),
        cmocka_unit_test(a_move_that_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
