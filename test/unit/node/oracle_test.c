// SPDX-License-Identifier: Apache-2.0
//
// Two voters with an oracle (oraclePath): server 1, whole, with its file; the test plays server 2.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/fle_rig.h"
#include "test/support/node_rig.h"

#define FILE_NAME "/data/oracle"

enum { ANSWER_LEN = 41 }; // of a new session

static struct nrig *begin(const char *says)
{
    struct nrig *r = nrig_new(1, 2, 0, "oraclePath=" FILE_NAME "\n");
    if (says) {
        fake_env_plant(r->f, FILE_NAME, slice_str(says));
    }
    return r;
}

// Whether a client gets a session, which is a write.
static bool writes(struct nrig *r)
{
    uint32_t client = nrig_client(r, 10000);
    nrig_pass(r, NRIG_TICK_MS);
    return nrig_sent(r, client).n == ANSWER_LEN;
}

static void without_permission_nobody_leads_alone(void **state)
{
    (void)state;
    static const char *const no[] = {NULL, "", "0\n", "yes\n", " 1"};
    for (size_t i = 0; i < sizeof(no) / sizeof(no[0]); i++) {
        struct nrig *r = begin(no[i]);
        nrig_pass(r, 10000);
        assert_int_equal(r->n->role.run, RUN_LOOKING);
        nrig_free(&r);
    }
}

static void who_may_go_on_alone_leads_after_a_while(void **state)
{
    (void)state;
    struct nrig *r = begin("1\n");
    nrig_pass(r, 900);
    assert_int_equal(r->n->role.run, RUN_LOOKING); // the other one has this long to speak
    nrig_pass(r, 300 + 2 * NRIG_TICK_MS);
    assert_true(role_leads(&r->n->role));
    assert_true(writes(r));
    nrig_free(&r);
}

static void a_leader_goes_on_while_it_may(void **state)
{
    (void)state;
    struct nrig *r = begin("1\n");
    uint32_t follower = nrig_lead(r, 2);
    nrig_pass(r, NRIG_TICK_MS);
    assert_false(writes(r)); // the follower is there, so its ACK is needed
    int64_t before = tree_zxid(r->n->storage.tree);
    nrig_hang_up(r, follower);
    nrig_pass(r, 4 * NRIG_TICK_MS);
    assert_true(role_leads(&r->n->role));
    assert_true(tree_zxid(r->n->storage.tree) > before); // what had waited is committed
    assert_true(writes(r));
    fake_env_plant(r->f, FILE_NAME, SLICE_LIT("0\n"));
    nrig_pass(r, 2 * NRIG_TICK_MS);
    assert_int_equal(r->n->role.run, RUN_LOOKING);
    nrig_free(&r);
}

static void who_comes_back_counts_again(void **state)
{
    (void)state;
    struct nrig *r = begin("1");
    nrig_pass(r, 1200 + 2 * NRIG_TICK_MS);
    assert_true(writes(r));
    int64_t committed = role_committed(&r->n->role);
    uint32_t follower = nrig_learner(r, 2, false, 0);
    assert_false(writes(r));
    nrig_send(r, follower, QPACKET_ACK, committed + 1, SLICE_NULL);
    assert_int_equal(role_committed(&r->n->role), committed + 1);
    nrig_free(&r);
}

static void a_file_that_does_not_answer_is_a_no(void **state)
{
    (void)state;
    struct nrig *r = begin("1");
    nrig_pass(r, 1200 + 2 * NRIG_TICK_MS);
    assert_true(role_leads(&r->n->role));
    r->hold_jobs = true;
    nrig_pass(r, 1000 + 3 * NRIG_TICK_MS);
    assert_false(role_leads(&r->n->role));
    r->hold_jobs = false;
    nrig_free(&r);
}

// No quorum can confirm a leader that goes on alone.
static void a_server_of_the_pair_is_followed_at_its_word(void **state)
{
    (void)state;
    static const char pair[] = "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2:observer\nversion=0";
    struct fle_settings s = {
        .sid = 1, .wait_min_ms = 200, .wait_max_ms = 60000, .finalize_wait_ms = 200};
    for (int oracle = 0; oracle < 2; oracle++) {
        for (int sid = 1; sid <= 3; sid += 2) {
            struct fle_rig r;
            s.sid = sid;
            s.oracle = oracle;
            fle_rig_open_with(&r, &s, pair);
            fle_rig_start(&r, 7, 0);
            fle_rig_hear(&r, 2, NOTE_FOLLOWING, 2, 9, 5, 1);
            assert_false(r.elected);
            fle_rig_hear(&r, 2, NOTE_LEADING, 2, 9, 5, 1);
            assert_int_equal(r.elected, oracle);
            fle_rig_close(&r);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_permission_nobody_leads_alone),
        cmocka_unit_test(who_may_go_on_alone_leads_after_a_while),
        cmocka_unit_test(a_leader_goes_on_while_it_may),
        cmocka_unit_test(who_comes_back_counts_again),
        cmocka_unit_test(a_file_that_does_not_answer_is_a_no),
        cmocka_unit_test(a_server_of_the_pair_is_followed_at_its_word),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
