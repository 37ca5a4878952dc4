// SPDX-License-Identifier: Apache-2.0
//
// The requests that a leader puts off: by themselves, and in a leader whose clock races.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "test/support/node_rig.h"
#include "wire/jute.h"
#include "wire/ops.h"

static bool put(struct backlog *b, int64_t sid, int64_t session, int32_t cxid)
{
    char text[] = "text"; // it ends with the call, as the bytes of an event do
    struct zk_id id = {slice_str(text), slice_str(text + 1)};
    return backlog_put(b, &(struct work){.sid = sid,
                                         .session = session,
                                         .cxid = cxid,
                                         .body = slice_str(text + 2),
                                         .auth = &(struct auth){&id, 1}});
}

static void expect(struct backlog *b, int32_t cxid)
{
    struct work *w = backlog_take(b);
    assert_non_null(w);
    assert_int_equal(w->cxid, cxid);
    assert_true(slice_eq_str(w->auth->ids[0].scheme, "text"));
    assert_true(slice_eq_str(w->auth->ids[0].id, "ext"));
    assert_true(slice_eq_str(w->body, "xt"));
    mem_free(w);
}

static void lines_take_turns_and_keep_their_order(void **state)
{
    (void)state;
    struct backlog b = {.sid = 1, .server_bytes_max = 1000};
    assert_false(put(&b, 1, 10, 0));
    backlog_on_proposed(&b, BACKLOG_ROUND_US);
    assert_true(put(&b, 1, 10, 1) && put(&b, 1, 10, 4) && put(&b, 1, 11, 2));
    assert_true(put(&b, 3, 30, 0) && put(&b, 2, 20, 3));
    assert_null(backlog_take(&b));
    b.spent_us = 0;
    assert_true(put(&b, 2, 21, 5));
    assert_false(put(&b, 1, 12, 0));
    backlog_forget(&b, 3);
    for (int32_t cxid = 1; cxid <= 5; cxid++) {
        expect(&b, cxid);
    }
    assert_null(backlog_take(&b));
    assert_int_equal(b.bytes, 0);
}

static void time_is_ignored_only_above_what_the_servers_may_have_in_process(void **state)
{
    (void)state;
    struct backlog b = {.sid = 1};
    backlog_on_proposed(&b, BACKLOG_IN_FLIGHT_US);
    assert_true(put(&b, 1, 10, 1));
    b.server_bytes_max = b.bytes;
    assert_true(put(&b, 2, 20, 2) && put(&b, 3, 30, 3));
    assert_false(backlog_wants_turn(&b));
    assert_null(backlog_take(&b));
    assert_true(put(&b, 3, 30, 4));
    assert_true(backlog_wants_turn(&b));
    expect(&b, 1);
    assert_null(backlog_take(&b));
    backlog_fini(&b);
    assert_int_equal(b.learners, 0);
}

static struct mono racing_clock(struct env *e)
{
    static int64_t ms;
    return mono_add_ms(e->now, ms += BACKLOG_IN_FLIGHT_US / 1000);
}

static void a_leader_proposes_slow_requests_of_a_follower_one_by_one(void **state)
{
    enum { REQUESTS = 5 };
    (void)state;
    struct nrig *r = nrig_new(1, 3, 0, NULL);
    uint32_t follower = nrig_lead(r, 2);
    r->f->ops.clock = racing_clock;
    struct buf b = {0};
    for (int32_t i = 1; i <= REQUESTS; i++) {
        qpacket_put_request(&b, &(struct learner_request){i, i, OP_CREATE_SESSION},
                            SLICE_LIT("\0\0\x10\0"), &(struct id_vec){NULL, -1});
    }
    nrig_put(r, follower, buf_slice(&b));
    for (int32_t i = 1; i <= REQUESTS; i++) {
        struct qpacket k;
        nrig_expect(r, follower, QPACKET_PROPOSAL, &k);
        assert_int_equal(be64_get(k.data.p), i);
        assert_int_equal(nrig_sent(r, follower).n, 0);
        nrig_send(r, follower, QPACKET_ACK, k.zxid, SLICE_NULL);
        nrig_expect(r, follower, QPACKET_COMMIT, &k);
        nrig_pass(r, 1);
    }
    buf_fini(&b);
    nrig_free(&r);
}

static bool renewal_waits(struct backlog *b, int64_t session)
{
    return backlog_put(
        b, &(struct work){.type = WORK_RENEW, .sid = 2, .session = session, .takes_early = true});
}

static void a_renewal_waits_only_for_requests_of_its_session(void **state)
{
    (void)state;
    struct backlog b = {.sid = 1, .server_bytes_max = 10000, .is_held = true};
    assert_true(put(&b, 2, 7, 1));
    assert_false(renewal_waits(&b, 8));
    assert_true(put(&b, 2, 8, 2));
    assert_true(renewal_waits(&b, 8));
    b.is_held = false;
    expect(&b, 1);
    assert_false(renewal_waits(&b, 7));
    expect(&b, 2);
    assert_true(renewal_waits(&b, 8));
    mem_free(backlog_take(&b));
    assert_true(renewal_waits(&b, 8));
    backlog_fini(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lines_take_turns_and_keep_their_order),
        cmocka_unit_test(a_renewal_waits_only_for_requests_of_its_session),
        cmocka_unit_test(time_is_ignored_only_above_what_the_servers_may_have_in_process),
        cmocka_unit_test(a_leader_proposes_slow_requests_of_a_follower_one_by_one),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
