// SPDX-License-Identifier: Apache-2.0
//
// The connection of a client through an election, on a whole follower whose leaders the test plays.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "test/support/node_rig.h"
#include "test/support/serve_rig.h"

enum { LEADER = 3, TIMEOUT_MS = 12000, XID_NOTIFICATION = -1, XID_PING = -2, OTHER_SESSION = 7 };

struct world {
    struct nrig *r;
    uint32_t leader, client;
    int64_t session;
    int64_t epoch, zxid; // of the leader, and of its last proposal
    uint32_t flags;      // of the last FOLLOWERINFO
    struct buf requests; // for ask()
};

// ---- the leader ---------------------------------------------------------------------------------

static void tell(struct world *w, enum qpacket_type type, int64_t zxid)
{
    nrig_send(w->r, w->leader, type, zxid, SLICE_NULL);
}

static void lose_leader(struct world *w)
{
    nrig_hang_up(w->r, w->leader);
}

// Elects a leader, and goes on up to its opening packet.
static void elect(struct world *w, int64_t epoch, enum qpacket_type opening)
{
    struct qpacket k;
    nrig_elect(w->r, LEADER);
    w->leader = nrig_dialed(w->r, NRIG_QUORUM + LEADER);
    w->epoch = epoch;
    nrig_expect(w->r, w->leader, QPACKET_FOLLOWERINFO, &k);
    w->flags = qpacket_get_flags(&k);
    nrig_send_record(w->r, w->leader, QPACKET_LEADERINFO, zxid_of_epoch(epoch), &record_leader_info,
                     &(struct leader_info){QPACKET_PROTOCOL}, SLICE_NULL);
    tell(w, opening, w->zxid);
}

static void establish(struct world *w, uint8_t flags)
{
    const uint8_t data[] = {0, 0, 0, flags};
    tell(w, QPACKET_NEWLEADER, zxid_of_epoch(w->epoch));
    nrig_send(w->r, w->leader, QPACKET_UPTODATE, -1, slice_of(data, sizeof(data)));
    assert_true(w->r->n->role.serving);
    w->zxid = zxid_epoch(w->zxid) < w->epoch ? zxid_of_epoch(w->epoch) : w->zxid;
}

static void fail_over(struct world *w, int64_t epoch, enum qpacket_type opening)
{
    lose_leader(w);
    elect(w, epoch, opening);
    establish(w, QPACKET_RECORDS_RENEWALS);
}

static void propose(struct world *w, int64_t session, int32_t cxid, struct txn_body body)
{
    struct buf b = {0};
    struct txn t = {.hdr = {.client_id = session, .cxid = cxid, .type = body.type}, .body = body};
    t.hdr.zxid = ++w->zxid;
    txn_encode(&b, &t);
    nrig_send(w->r, w->leader, QPACKET_PROPOSAL, w->zxid, buf_slice(&b));
    buf_fini(&b);
}

static void propose_set(struct world *w, int64_t session, int32_t cxid)
{
    propose(w, session, cxid,
            (struct txn_body){OP_SET_DATA, .set_data = {SLICE_LIT("/"), SLICE_LIT("x"), 1}});
}

static void commit(struct world *w)
{
    tell(w, QPACKET_COMMIT, w->zxid);
}

static void commit_session(struct world *w)
{
    propose(w, w->session, 0, (struct txn_body){OP_CREATE_SESSION, .create_session = {TIMEOUT_MS}});
    commit(w);
}

// The next request that was forwarded. Its type is 0 if there is none.
static struct learner_request forwarded(struct world *w, int32_t *identities)
{
    struct learner_request q = {0};
    for (struct qpacket k; !q.type && nrig_next(w->r, w->leader, &k);) {
        if (k.type == QPACKET_REQUEST) {
            assert_int_equal(qpacket_get(k.data, &record_learner_request, &q, NULL), ERR_OK);
        }
        if (identities) {
            *identities = k.authinfo.n;
        }
    }
    return q;
}

// ---- the client ---------------------------------------------------------------------------------

static void ask(struct world *w)
{
    nrig_put(w->r, w->client, buf_slice(&w->requests));
    buf_clear(&w->requests);
}

static void ask_set(struct world *w, int32_t xid)
{
    rig_put_set(&w->requests, xid, "/", SLICE_LIT("x"));
    ask(w);
}

// Returns the zxid of the next frame.
static int64_t expect(struct world *w, int32_t xid)
{
    struct slice s = nrig_sent(w->r, w->client);
    assert_true(s.n >= 20);
    assert_int_equal((int32_t)be32_get(s.p + 4), xid);
    w->r->f->net.conns[w->client].read += 4 + be32_get(s.p);
    return (int64_t)be64_get(s.p + 8);
}

static void expect_silence(struct world *w)
{
    assert_true(nrig_open(w->r, w->client));
    assert_int_equal(nrig_sent(w->r, w->client).n, 0);
}

static void expect_closed(struct world *w)
{
    assert_false(nrig_open(w->r, w->client));
    assert_int_equal(nrig_sent(w->r, w->client).n, 0);
}

// The client watches the root.
static int setup(void **state)
{
    static struct world world;
    struct world *w = *state = &world;
    *w = (struct world){.r = nrig_new(1, 3, 0, "maxSessionTimeout=20000\nsyncLimit=50\n")};
    elect(w, 1, QPACKET_DIFF);
    establish(w, QPACKET_RECORDS_RENEWALS);
    w->client = nrig_client(w->r, TIMEOUT_MS);
    w->session = forwarded(w, NULL).session_id;
    commit_session(w);
    expect(w, 0);
    rig_put_read(&w->requests, 1, OP_GET_DATA, "/", true);
    ask(w);
    expect(w, 1);
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    buf_fini(&w->requests);
    nrig_free(&w->r);
    return 0;
}

// ---- connections that stay ----------------------------------------------------------------------

static void pings_and_notifications_wait_for_the_new_leader(void **state)
{
    struct world *w = *state;
    assert_false(w->flags & QPACKET_WANTS_LOG);
    lose_leader(w);
    rig_put_head(&w->requests, XID_PING, OP_PING);
    ask(w);
    elect(w, 2, QPACKET_DIFF);
    assert_true(w->flags & QPACKET_WANTS_LOG);
    propose_set(w, OTHER_SESSION, 1);
    commit(w);
    expect_silence(w);
    establish(w, QPACKET_RECORDS_RENEWALS);
    expect(w, XID_NOTIFICATION);
    expect(w, XID_PING);
    expect_silence(w);
}

static void only_writes_that_the_history_lacks_are_submitted_again(void **state)
{
    struct world *w = *state;
    ask_set(w, 2);
    ask_set(w, 3);
    propose_set(w, w->session, 2);
    int64_t zxid = w->zxid;
    fail_over(w, 2, QPACKET_DIFF);
    expect(w, XID_NOTIFICATION);
    assert_int_equal(expect(w, 2), zxid);
    assert_int_equal(forwarded(w, NULL).cxid, 3);
    assert_int_equal(forwarded(w, NULL).type, 0);
    expect_silence(w);
}

static void a_truncated_write_is_not_shown(void **state)
{
    struct world *w = *state;
    ask_set(w, 2);
    propose_set(w, w->session, 2);
    w->zxid--;
    fail_over(w, 2, QPACKET_TRUNC);
    expect_silence(w);
    assert_int_equal(forwarded(w, NULL).cxid, 2);
    propose_set(w, w->session, 2);
    commit(w);
    expect(w, XID_NOTIFICATION);
    assert_int_equal(expect(w, 2), w->zxid);
}

static void the_same_leader_may_still_have_the_write(void **state)
{
    struct world *w = *state;
    ask_set(w, 2);
    fail_over(w, 1, QPACKET_DIFF);
    assert_int_equal(forwarded(w, NULL).type, OP_SYNC);
    propose_set(w, w->session, 2);
    commit(w);
    tell(w, QPACKET_SYNC, 0);
    expect(w, XID_NOTIFICATION);
    expect(w, 2);
    assert_int_equal(forwarded(w, NULL).type, 0);
}

static void a_read_behind_a_lost_sync_does_not_see_a_later_write(void **state)
{
    struct world *w = *state;
    int64_t before = w->zxid;
    rig_put_path(&w->requests, 2, OP_SYNC, "/");
    rig_put_read(&w->requests, 3, OP_GET_DATA, "/", false);
    ask_set(w, 4);
    propose_set(w, w->session, 4);
    fail_over(w, 2, QPACKET_DIFF);
    assert_int_equal(expect(w, 2), before);
    assert_int_equal(expect(w, 3), before);
    expect(w, XID_NOTIFICATION);
    assert_int_equal(expect(w, 4), before + 1);
}

static void a_write_keeps_the_identities_that_it_had(void **state)
{
    struct world *w = *state;
    int32_t first = 0, second = 0;
    ask_set(w, 2);
    rig_put_auth(&w->requests, -4, "digest", SLICE_LIT("user:password"));
    ask_set(w, 3);
    fail_over(w, 2, QPACKET_DIFF);
    assert_int_equal(forwarded(w, &first).cxid, 2);
    assert_int_equal(forwarded(w, &second).cxid, 3);
    assert_int_equal(second, first + 1);
}

static void a_new_session_is_asked_for_again(void **state)
{
    struct world *w = *state;
    w->client = nrig_client(w->r, TIMEOUT_MS);
    w->session = forwarded(w, NULL).session_id;
    fail_over(w, 2, QPACKET_DIFF);
    assert_int_equal(forwarded(w, NULL).session_id, w->session);
    commit_session(w);
    expect(w, 0);
}

// ---- connections that end -----------------------------------------------------------------------

static void a_moved_session_gets_no_write_repeated(void **state)
{
    struct world *w = *state;
    ask_set(w, 2);
    lose_leader(w);
    elect(w, 2, QPACKET_DIFF);
    commit_session(w);
    establish(w, QPACKET_RECORDS_RENEWALS);
    expect_closed(w);
    assert_int_equal(forwarded(w, NULL).type, 0);
}

static void a_moved_session_gets_no_ping_answered(void **state)
{
    struct world *w = *state;
    commit_session(w);
    rig_put_head(&w->requests, XID_PING, OP_PING);
    ask(w);
    expect_closed(w);
}

static void a_leader_that_records_no_renewals_ends_them(void **state)
{
    struct world *w = *state;
    lose_leader(w);
    elect(w, 2, QPACKET_DIFF);
    establish(w, 0);
    expect_closed(w);
}

static void a_snapshot_ends_them(void **state)
{
    struct world *w = *state;
    propose_set(w, OTHER_SESSION, 1);
    lose_leader(w);
    elect(w, 2, QPACKET_SNAP);
    expect_closed(w);
}

static void a_second_leader_may_take_back_what_the_first_has_sent(void **state)
{
    struct world *w = *state;
    lose_leader(w);
    elect(w, 2, QPACKET_DIFF);
    propose_set(w, OTHER_SESSION, 1);
    commit(w);
    lose_leader(w);
    w->zxid--;
    elect(w, 3, QPACKET_TRUNC);
    expect_closed(w);
}

static void a_client_is_let_go_with_half_of_its_timeout_left(void **state)
{
    struct world *w = *state;
    nrig_pass(w->r, 1000);
    lose_leader(w);
    rig_put_head(&w->requests, XID_PING, OP_PING);
    ask(w);
    nrig_pass(w->r, TIMEOUT_MS / 2 - 1100);
    expect_silence(w);
    nrig_pass(w->r, 200);
    expect_closed(w);
}

// ---- readonlymode.enabled -----------------------------------------------------------------------

static void stall_leader(struct world *w)
{
    w->r->cfg.read_only = true;
    nrig_send_record(w->r, w->leader, QPACKET_LEASE, 0, &record_lease_grant,
                     &(struct lease_grant){.end_ns = INT64_MAX, .suspects = true}, SLICE_NULL);
    nrig_pass(w->r, TIMEOUT_MS / 2 - 500);
    assert_false(nrig_open(w->r, w->leader));
    expect_silence(w);
}

static void after_a_stall_the_read_only_mode_waits_for_kept_connections(void **state)
{
    struct world *w = *state;
    stall_leader(w);
    nrig_pass(w->r, 1000);
    expect_closed(w);
    assert_int_equal(w->r->n->clients.mode, SERVE_READ_ONLY);
}

static void after_a_crash_of_the_leader_it_does_not(void **state)
{
    struct world *w = *state;
    stall_leader(w);
    elect(w, 2, QPACKET_DIFF);
    establish(w, QPACKET_RECORDS_RENEWALS);
    ask_set(w, 2);
    lose_leader(w);
    nrig_pass(w->r, 2500);
    assert_int_equal(w->r->n->clients.mode, SERVE_READ_ONLY);
}

int main(void)
{
#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(pings_and_notifications_wait_for_the_new_leader),
        TEST(only_writes_that_the_history_lacks_are_submitted_again),
        TEST(a_truncated_write_is_not_shown),
        TEST(the_same_leader_may_still_have_the_write),
        TEST(a_read_behind_a_lost_sync_does_not_see_a_later_write),
        TEST(a_write_keeps_the_identities_that_it_had),
        TEST(a_new_session_is_asked_for_again),
        TEST(a_moved_session_gets_no_write_repeated),
        TEST(a_moved_session_gets_no_ping_answered),
        TEST(a_leader_that_records_no_renewals_ends_them),
        TEST(a_snapshot_ends_them),
        TEST(a_second_leader_may_take_back_what_the_first_has_sent),
        TEST(a_client_is_let_go_with_half_of_its_timeout_left),
        TEST(after_a_stall_the_read_only_mode_waits_for_kept_connections),
        TEST(after_a_crash_of_the_leader_it_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
