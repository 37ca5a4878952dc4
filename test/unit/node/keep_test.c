// SPDX-License-Identifier: Apache-2.0
//
// The connection of a client through an election, on a whole follower whose leaders the test plays.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "serve/session_id.h"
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

static void without_writes_in_flight_a_return_waits_for_no_commit(void **state)
{
    struct world *w = *state;
    fail_over(w, 1, QPACKET_DIFF);
    rig_put_read(&w->requests, 2, OP_EXISTS, "/", false);
    ask(w);
    expect(w, 2);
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

static void a_write_of_a_closed_connection_is_not_carried_out(void **state)
{
    struct world *w = *state;
    lose_leader(w);
    ask_set(w, 2);
    assert_false(w->r->f->net.conns[w->client].paused); // or the close would go unnoticed
    nrig_hang_up(w->r, w->client);
    elect(w, 2, QPACKET_DIFF);
    establish(w, QPACKET_RECORDS_RENEWALS);
    assert_int_equal(forwarded(w, NULL).type, 0);
}

// ---- renewals on slow disks ---------------------------------------------------------------------

static void connect_as(struct world *w, int64_t session, bool read_only)
{
    uint8_t password[SESSION_PASSWORD_LEN];
    session_password(session, password);
    struct connect_request q = {.timeout_ms = TIMEOUT_MS,
                                .session_id = session,
                                .passwd = slice_of(password, sizeof(password))};
    w->client = nrig_accept(w->r, NRIG_CLIENTS);
    buf_put_i32(&w->requests, 0);
    jute_put_record(&w->requests, &record_connect_request, &q);
    jute_put_bool(&w->requests, read_only);
    be32_put(w->requests.p, (uint32_t)w->requests.n - 4);
    ask(w);
}

// Otherwise the renewal would take the session from the client's next connection.
static void the_close_of_a_held_handshake_is_noticed(void **state)
{
    struct world *w = *state;
    lose_leader(w);
    connect_as(w, w->session, false);
    expect_silence(w);
    assert_false(w->r->f->net.conns[w->client].paused);
}

// The renewal is proposed and answered, but not committed.
static void reconnect(struct world *w, bool reads_wait)
{
    connect_as(w, w->session, false);
    propose(w, w->session, 0, (struct txn_body){OP_CREATE_SESSION, .create_session = {TIMEOUT_MS}});
    nrig_send_record(w->r, w->leader, QPACKET_REVALIDATE, w->zxid, &record_revalidate_answer,
                     &(struct revalidate_answer){w->session, true}, slice_of(&reads_wait, 1));
    expect(w, 0);
}

static void ask_read(struct world *w, int32_t xid)
{
    rig_put_read(&w->requests, xid, OP_EXISTS, "/", false);
    ask(w);
}

static void ask_ping(struct world *w)
{
    rig_put_head(&w->requests, XID_PING, OP_PING);
    ask(w);
}

static void a_renewed_session_reads_and_writes_before_the_commit(void **state)
{
    struct world *w = *state;
    reconnect(w, false);
    ask_read(w, 1);
    expect(w, 1);
    ask_set(w, 2);
    assert_int_equal(forwarded(w, NULL).cxid, 2);
    commit(w);
    expect_silence(w);
    propose_set(w, w->session, 2);
    commit(w);
    assert_int_equal(expect(w, 2), w->zxid);
}

static void a_former_write_precedes_its_reads_and_answers_none_of_its_writes(void **state)
{
    struct world *w = *state;
    propose_set(w, w->session, 2); // of a connection on another server
    reconnect(w, true);
    ask_ping(w);
    expect(w, XID_PING);
    ask_read(w, 1);
    expect_silence(w);
    tell(w, QPACKET_COMMIT, w->zxid - 1);
    commit(w);
    assert_int_equal(expect(w, 1), w->zxid);
    propose_set(w, w->session, 2);
    reconnect(w, true);
    ask_set(w, 2);
    tell(w, QPACKET_COMMIT, w->zxid - 1);
    commit(w);
    expect_silence(w);
}

static void a_renewal_that_the_next_leader_lacks_ends_it(void **state)
{
    struct world *w = *state;
    reconnect(w, false);
    ask_set(w, 1);
    w->zxid--;
    fail_over(w, 2, QPACKET_TRUNC);
    expect_closed(w);
    assert_int_equal(forwarded(w, NULL).type, 0);
}

// ---- a silent leader ----------------------------------------------------------------------------

enum { T = 1000, LEASE_MS = LEASE_LEARNER_TIMEOUTS * T };

static void grant_last_lease(struct world *w)
{
    struct lease_grant g = {.end_ns = mono_add_ms(w->r->n->env->now, LEASE_MS).ns,
                            .suspects = true};
    nrig_send_record(w->r, w->leader, QPACKET_LEASE, 0, &record_lease_grant, &g, SLICE_NULL);
}

// Time passes, in which the other follower answers each poll.
static void pass_beside(struct world *w, enum poll_stance stance, int64_t ms)
{
    struct buf b = {0};
    buf_put_i32(&b, 0);
    poll_encode(&b, &(struct poll_message){.stance = stance, .epoch = w->epoch});
    be32_put(b.p, (uint32_t)b.n - 4);
    for (; ms > 0; ms -= 100) {
        nrig_put(w->r, w->r->votes[2], buf_slice(&b));
        nrig_pass(w->r, 100);
    }
    buf_fini(&b);
}

static void a_leader_that_a_quorum_misses_is_left(void **state)
{
    struct world *w = *state;
    grant_last_lease(w);
    pass_beside(w, POLL_READY, T - 100);
    assert_true(nrig_open(w->r, w->leader));
    pass_beside(w, POLL_READY, 200);
    assert_false(nrig_open(w->r, w->leader));
    expect_silence(w);
}

static void a_suspected_leader_is_recommended_to_nobody(void **state)
{
    struct world *w = *state;
    struct note note;
    grant_last_lease(w);
    pass_beside(w, POLL_WAITS, T + 100);
    while (nrig_next_note(w->r, 2, &note)) {
    }
    nrig_note(w->r, 2, (struct note){.state = NOTE_LOOKING, .leader = 2, .election_epoch = 2});
    assert_true(nrig_next_note(w->r, 2, &note));
    assert_int_equal(note.state, NOTE_LOOKING);
}

static void on_a_slow_disk_it_is_left_later(void **state)
{
    enum { SYNC_MS = 3000 };
    struct world *w = *state;
    grant_last_lease(w);
    w->r->hold_jobs = true;
    pass_beside(w, POLL_READY, T / 2 + SYNC_MS);
    w->r->hold_jobs = false;
    pass_beside(w, POLL_READY, SYNC_MS - T);
    assert_true(nrig_open(w->r, w->leader));
    pass_beside(w, POLL_READY, T);
    assert_false(nrig_open(w->r, w->leader));
}

static void alone_it_serves_until_its_lease_ends_and_then_lets_go(void **state)
{
    struct world *w = *state;
    grant_last_lease(w);
    pass_beside(w, POLL_SERVES, LEASE_MS - 100);
    ask_read(w, 2);
    expect(w, 2);
    pass_beside(w, POLL_SERVES, 200);
    assert_false(nrig_open(w->r, w->leader));
    ask_ping(w);
    pass_beside(w, POLL_SERVES, T);
    expect_silence(w);
    ask_read(w, 3);
    pass_beside(w, POLL_SERVES, 100);
    expect_closed(w);
}

static void wait_without_lease(struct world *w, enum poll_stance other)
{
    grant_last_lease(w);
    pass_beside(w, other, LEASE_MS);
    ask_read(w, 2);
    pass_beside(w, other, T / 2 + 100);
}

static void a_cut_off_server_lets_a_waiting_client_go(void **state)
{
    wait_without_lease(*state, POLL_UNKNOWN);
    expect_closed(*state);
}

static void it_keeps_it_while_nobody_serves(void **state)
{
    struct world *w = *state;
    wait_without_lease(w, POLL_WAITS);
    pass_beside(w, POLL_WAITS, T);
    grant_last_lease(w);
    expect(w, 2);
}

static void a_hung_log_ends_idle_connections_too(void **state)
{
    struct world *w = *state;
    w->r->hold_jobs = true;
    propose_set(w, OTHER_SESSION, 1);
    nrig_pass(w->r, 9 * T);
    lose_leader(w);
    pass_beside(w, POLL_SERVES, T / 2 + 100);
    w->r->hold_jobs = false;
    expect_closed(w);
}

static void a_follower_that_lags_leaves_with_a_last_report(void **state)
{
    struct world *w = *state;
    struct sessions_head head = {.kind = ROSTER_ASK};
    for (int s = 0; s <= w->r->cfg.sync_limit * NRIG_TICK_MS / 1000; s++) {
        head.time_ns = s * INT64_C(1000000000);
        nrig_send_record(w->r, w->leader, QPACKET_SESSIONS, w->zxid + 1, &record_sessions_head,
                         &head, SLICE_NULL);
    }
    assert_false(nrig_open(w->r, w->leader));
    for (struct qpacket k; nrig_next(w->r, w->leader, &k);) {
        if (k.type == QPACKET_SESSIONS) {
            assert_int_equal(qpacket_get(k.data, &record_sessions_head, &head, NULL), ERR_OK);
        }
    }
    assert_int_equal(head.kind, ROSTER_LOST);
    expect_closed(w);
}

static void a_controller_asks_not_to_be_dropped_for_its_disk(void **state)
{
    struct world *w = *state;
    w->r->cfg.embedded = members_copy(w->r->n->membership.committed);
    fail_over(w, 2, QPACKET_DIFF);
    assert_true(w->flags & QPACKET_MINDS_LAG);
}

// ---- readonlymode.enabled -----------------------------------------------------------------------

static void the_read_only_mode_closes_only_connections_that_accept_it(void **state)
{
    struct world *w = *state;
    uint32_t writer = w->client;
    w->r->cfg.read_only = true;
    connect_as(w, 0, true);
    w->session = forwarded(w, NULL).session_id;
    commit_session(w);
    expect(w, 0);
    grant_last_lease(w);
    nrig_pass(w->r, LEASE_MS + 2100);
    assert_int_equal(w->r->n->clients.mode, SERVE_READ_ONLY);
    expect_closed(w);
    w->client = writer;
    ask_set(w, 2);
    elect(w, 2, QPACKET_DIFF);
    establish(w, QPACKET_RECORDS_RENEWALS);
    assert_int_equal(forwarded(w, NULL).cxid, 2);
}

static void after_a_crash_of_the_leader_it_begins_in_two_seconds(void **state)
{
    struct world *w = *state;
    w->r->cfg.read_only = true;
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
        TEST(without_writes_in_flight_a_return_waits_for_no_commit),
        TEST(a_read_behind_a_lost_sync_does_not_see_a_later_write),
        TEST(a_write_keeps_the_identities_that_it_had),
        TEST(a_new_session_is_asked_for_again),
        TEST(a_moved_session_gets_no_write_repeated),
        TEST(a_moved_session_gets_no_ping_answered),
        TEST(a_leader_that_records_no_renewals_ends_them),
        TEST(a_snapshot_ends_them),
        TEST(a_second_leader_may_take_back_what_the_first_has_sent),
        TEST(a_client_is_let_go_with_half_of_its_timeout_left),
        TEST(a_write_of_a_closed_connection_is_not_carried_out),
        TEST(a_renewed_session_reads_and_writes_before_the_commit),
        TEST(a_former_write_precedes_its_reads_and_answers_none_of_its_writes),
        TEST(a_renewal_that_the_next_leader_lacks_ends_it),
        TEST(a_leader_that_a_quorum_misses_is_left),
        TEST(a_suspected_leader_is_recommended_to_nobody),
        TEST(on_a_slow_disk_it_is_left_later),
        TEST(alone_it_serves_until_its_lease_ends_and_then_lets_go),
        TEST(a_cut_off_server_lets_a_waiting_client_go),
        TEST(it_keeps_it_while_nobody_serves),
        TEST(a_follower_that_lags_leaves_with_a_last_report),
        TEST(a_controller_asks_not_to_be_dropped_for_its_disk),
        TEST(the_close_of_a_held_handshake_is_noticed),
        TEST(a_hung_log_ends_idle_connections_too),
        TEST(the_read_only_mode_closes_only_connections_that_accept_it),
        TEST(after_a_crash_of_the_leader_it_begins_in_two_seconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
