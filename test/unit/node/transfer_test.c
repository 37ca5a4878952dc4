// SPDX-License-Identifier: Apache-2.0
//
// A leader votes for a named successor only when that one has its whole log.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "test/support/node_rig.h"
#include "wire/ops.h"

struct world {
    struct nrig *r;
    uint32_t two, three;
    int64_t probe;
};

static void ack(struct world *w, uint32_t conn, int64_t zxid)
{
    nrig_send(w->r, conn, QPACKET_ACK, zxid, SLICE_NULL);
}

// Server 2 is to take over. The probe and one more write are committed without it.
static int setup(void **state)
{
    static struct world w;
    w.r = nrig_new(1, 3, 0, "tickTime=2000\n");
    w.two = nrig_lead(w.r, 2);
    w.three = nrig_learner(w.r, 3, false, 0);
    w.probe = leader_next_zxid(w.r->n->role.leader);
    assert_null(node_transfer(w.r->n, 2));
    nrig_ask(w.r, OP_ERROR, SLICE_NULL);
    ack(&w, w.three, w.probe);
    ack(&w, w.three, w.probe + 1);
    *state = &w;
    return 0;
}

static int teardown(void **state)
{
    nrig_free(&((struct world *)*state)->r);
    return 0;
}

static void pause_with_a_write(struct world *w)
{
    nrig_note(w->r, 2, (struct note){.state = NOTE_FOLLOWING, .leader = 1});
    ack(w, w->two, w->probe);
    nrig_ask(w->r, OP_ERROR, SLICE_NULL);
    assert_int_equal(leader_next_zxid(w->r->n->role.leader), w->probe + 2);
}

static void expect_failure(struct world *w, const char *part)
{
    const char *why = node_transfer_failure(w->r->n);
    assert_true(why && strstr(why, part));
}

static void the_vote_beats_every_log_and_the_outcome_is_the_true_one(void **state)
{
    struct world *w = *state;
    struct note n = {0};
    pause_with_a_write(w);
    ack(w, w->two, w->probe + 1);
    while (nrig_next_note(w->r, 3, &n)) {
    }
    assert_int_equal(n.leader, 2);
    assert_int_equal(n.zxid, w->probe + 2);
    assert_non_null(node_transfer(w->r->n, 3));

    nrig_note(w->r, 3, (struct note){.leader = 2, .zxid = n.zxid, .peer_epoch = 1});
    nrig_pass(w->r, PROBATION_LEARNER_MS + 500); // server 2 has died
    nrig_follow(w->r, 3);
    expect_failure(w, "server 3 leads");
}

static void writes_go_on_if_the_successor_stops(void **state)
{
    struct world *w = *state;
    pause_with_a_write(w);
    nrig_pass(w->r, 2200);
    expect_failure(w, "it lags behind");
    assert_int_equal(leader_next_zxid(w->r->n->role.leader), w->probe + 3);
}

static void a_successor_must_answer_on_the_election_port(void **state)
{
    struct world *w = *state;
    ack(w, w->two, w->probe);
    assert_string_equal(node_transfer(w->r->n, 3), "another transfer is under way");
    nrig_pass(w->r, 2200);
    expect_failure(w, "cannot connect");
    assert_true(role_leads(&w->r->n->role));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_vote_beats_every_log_and_the_outcome_is_the_true_one),
        TEST(writes_go_on_if_the_successor_stops),
        TEST(a_successor_must_answer_on_the_election_port),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
