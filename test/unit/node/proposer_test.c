// SPDX-License-Identifier: Apache-2.0
//
// The deadline of a session that a standalone server renews with a shorter timeout, and sessions
// that a leader must not take for local ones.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "test/support/node_rig.h"
#include "wire/ops.h"

enum { LONG_MS = 4000, SHORT_MS = 400 };

static void expect_lifetime(bool restarts, int64_t ms)
{
    struct nrig *r = nrig_new(1, 0, 0, NULL);
    const struct session_table *sessions = tree_sessions_const(r->n->storage.tree);
    uint32_t conn = nrig_client(r, LONG_MS);
    struct work renewal = {.session = (int64_t)be64_get(nrig_sent(r, conn).p + 12),
                           .timeout_ms = SHORT_MS};
    nrig_hang_up(r, conn);
    if (restarts) {
        proposer_begin(&r->n->proposer);
    }
    assert_true(proposer_renew(&r->n->proposer, &renewal));
    assert_true(proposer_renew(&r->n->proposer, &renewal)); // the response was lost
    nrig_pass(r, ms);
    assert_true(session_get(sessions, renewal.session, NULL));
    nrig_pass(r, 2 * NRIG_TICK_MS);
    assert_false(session_get(sessions, renewal.session, NULL));
    nrig_free(&r);
}

static void a_timeout_that_the_client_has_chosen_applies_at_once(void **state)
{
    (void)state;
    expect_lifetime(false, SHORT_MS);
}

static void a_restart_with_lower_limits_brings_no_deadline_forward(void **state)
{
    (void)state;
    expect_lifetime(true, LONG_MS);
}

// ---- with local sessions ------------------------------------------------------------------------

#define SESSION     ((int64_t)2 << 56)
#define TIMEOUT     SLICE_LIT("\0\0\x0f\xa0")
#define SET_OF_ROOT SLICE_LIT("\0\0\0\1/\0\0\0\0\xff\xff\xff\xff")

// Returns the zxid of the proposal.
static int64_t forward(struct nrig *r, int64_t session, int32_t op, struct slice body)
{
    work_put(
        &r->n->work,
        (struct work){.type = WORK_REQUEST, .sid = 2, .session = session, .op = op, .body = body});
    node_run(r->n);
    nrig_go(r);
    return r->n->proposer.prepared_zxid;
}

static int32_t version_of_root(struct nrig *r)
{
    struct node_stat st;
    tree_node_stat(r->n->storage.tree, tree_find(r->n->storage.tree, SLICE_LIT("/")), &st);
    return st.version;
}

static void a_session_that_has_ended_is_not_local(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, "localSessionsEnabled=true\n");
    uint32_t conn = nrig_lead(r, 2);
    nrig_send(r, conn, QPACKET_ACK, forward(r, SESSION, OP_CREATE_SESSION, TIMEOUT), SLICE_NULL);
    nrig_send(r, conn, QPACKET_ACK, forward(r, SESSION, OP_CLOSE_SESSION, SLICE_NULL), SLICE_NULL);
    nrig_send(r, conn, QPACKET_ACK, forward(r, SESSION, OP_SET_DATA, SET_OF_ROOT), SLICE_NULL);
    assert_int_equal(version_of_root(r), 0);
    nrig_send(r, conn, QPACKET_ACK, forward(r, SESSION + 1, OP_SET_DATA, SET_OF_ROOT), SLICE_NULL);
    assert_int_equal(version_of_root(r), 1);
    nrig_free(&r);
}

static void a_write_behind_an_upgrade_counts_as_in_flight(void **state)
{
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, "localSessionsEnabled=true\n");
    uint32_t conn = nrig_lead(r, 2);
    int64_t upgrade = forward(r, SESSION, OP_CREATE_SESSION, TIMEOUT);
    int64_t write = forward(r, SESSION, OP_SET_DATA, SET_OF_ROOT);
    nrig_send(r, conn, QPACKET_ACK, upgrade, SLICE_NULL);
    assert_int_equal(expiry_last_write(r->n->proposer.expiry, SESSION), write);
    nrig_free(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_timeout_that_the_client_has_chosen_applies_at_once),
        cmocka_unit_test(a_restart_with_lower_limits_brings_no_deadline_forward),
        cmocka_unit_test(a_session_that_has_ended_is_not_local),
        cmocka_unit_test(a_write_behind_an_upgrade_counts_as_in_flight),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
