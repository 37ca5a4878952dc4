// SPDX-License-Identifier: Apache-2.0
//
// What a whole leader does as time passes, with two followers that the test plays: when it expires
// their sessions, and when it hands over because of its disk.
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/endian.h"
#include "serve/roster_internal.h"
#include "test/support/node_rig.h"
#include "test/support/serve_rig.h"
#include "wire/ops.h"

enum { T = 200, L = LEASE_TIMEOUTS * T, STEP = T / LEASE_TICKS, TIMEOUT = 3000 };
enum { SLACK = 2 * NRIG_TICK_MS };

struct follower {
    int64_t sid; // also the id of its session
    uint32_t conn;
    bool is_mute, hangs, lags, has_no_lease;
    int64_t proposed, acked, committed;
    struct buf rows;
    int64_t renewed; // the zxid of the response to its REVALIDATE; 0: none has come
    bool reads_wait;
};

struct world {
    struct nrig *r;
    struct follower of[2];
    int64_t ms;
};

static void join(struct nrig *r, struct follower *f)
{
    uint8_t more[8];
    be32_put(more, f->has_no_lease ? 0 : T);
    be32_put(more + 4, QPACKET_KNOWS_FLAGS | QPACKET_MINDS_LAG);
    f->conn = nrig_accept(r, NRIG_QUORUM + 1);
    nrig_send_record(r, f->conn, QPACKET_FOLLOWERINFO, 0, &record_learner_info,
                     &(struct learner_info){f->sid, QPACKET_PROTOCOL, 0}, slice_of(more, 8));
}

static void answer(struct nrig *r, struct follower *f, const struct qpacket *k)
{
    struct lease_grant g;
    struct sessions_head h;
    if (k->type == QPACKET_LEADERINFO) {
        nrig_send_record(r, f->conn, QPACKET_ACKEPOCH, 0, &record_ack_epoch, &(struct ack_epoch){0},
                         SLICE_NULL);
    } else if (k->type == QPACKET_NEWLEADER) {
        f->proposed = f->acked = k->zxid;
        nrig_send(r, f->conn, QPACKET_ACK, k->zxid, SLICE_NULL);
    } else if (k->type == QPACKET_PROPOSAL) {
        f->proposed = k->zxid;
    } else if (k->type == QPACKET_COMMIT) {
        f->committed = k->zxid;
    } else if (k->type == QPACKET_REVALIDATE) {
        f->renewed = k->zxid;
        f->reads_wait = k->data.n > QPACKET_VALID_LEN && k->data.p[QPACKET_VALID_LEN];
    } else if (k->type == QPACKET_PING && !f->lags) {
        nrig_send(r, f->conn, QPACKET_PING, k->zxid, SLICE_LIT(""));
    } else if (k->type == QPACKET_RECEIVED && f->sid == 3) {
        nrig_send(r, f->conn, QPACKET_RECEIVED, -k->zxid, SLICE_NULL);
    } else if (k->type == QPACKET_LEASE) {
        assert_int_equal(qpacket_get(k->data, &record_lease_grant, &g, NULL), ERR_OK);
        nrig_send_record(r, f->conn, QPACKET_LEASE, 0, &record_lease_reply,
                         &(struct lease_reply){.echo_ns = g.stamp_ns}, SLICE_NULL);
    } else if (k->type == QPACKET_SESSIONS) {
        assert_int_equal(qpacket_get(k->data, &record_sessions_head, &h, NULL), ERR_OK);
        h = (struct sessions_head){ROSTER_REPORT, f->sid, h.time_ns, 0};
        nrig_send_record(r, f->conn, QPACKET_SESSIONS, f->committed, &record_sessions_head, &h,
                         buf_slice(&f->rows));
        buf_clear(&f->rows);
    }
}

static void play(struct nrig *r, struct follower *f)
{
    for (struct qpacket k; nrig_open(r, f->conn) && nrig_next(r, f->conn, &k);) {
        answer(r, f, &k);
    }
    while (!f->hangs && f->acked < f->proposed && nrig_open(r, f->conn)) {
        nrig_send(r, f->conn, QPACKET_ACK, ++f->acked, SLICE_NULL);
    }
}

static void pass(struct world *w, int64_t ms)
{
    for (int64_t end = w->ms + ms; w->ms < end; w->ms += STEP) {
        for (int i = 0; i < 2; i++) {
            if (!w->of[i].is_mute) {
                play(w->r, &w->of[i]);
            }
        }
        nrig_pass(w->r, STEP);
    }
}

static void open_session(struct world *w, struct follower *f)
{
    uint8_t timeout[4];
    be32_put(timeout, TIMEOUT);
    nrig_send_record(w->r, f->conn, QPACKET_REQUEST, -1, &record_learner_request,
                     &(struct learner_request){f->sid, 0, OP_CREATE_SESSION}, slice_of(timeout, 4));
    pass(w, 3 * STEP);
    jute_put_record(&f->rows, &record_sessions_row, &(struct sessions_row){f->sid, ROW_CLAIMED, 0});
}

static void expect_expiry(struct world *w, const struct follower *f, int64_t ms)
{
    while (w->ms <= ms + SLACK &&
           session_get(tree_sessions_const(w->r->n->storage.tree), f->sid, NULL)) {
        pass(w, STEP);
    }
    assert_in_range(w->ms, ms, ms + SLACK);
}

static int setup(void **state)
{
    const char *lines = *state ? *state : "suspicionTimeout=200\nsyncLimit=50\n";
    struct world *w = *state = test_calloc(1, sizeof(*w));
    w->r = nrig_new(1, 3, 0, lines);
    nrig_elect(w->r, 1);
    for (int i = 0; i < 2; i++) {
        w->of[i].sid = 2 + i;
        join(w->r, &w->of[i]);
    }
    pass(w, 2 * L);
    w->ms = 0;
    return 0;
}

static int teardown(void **state)
{
    struct world *w = *state;
    w->r->hold_jobs = false;
    nrig_free(&w->r);
    buf_fini(&w->of[0].rows);
    buf_fini(&w->of[1].rows);
    test_free(w);
    return 0;
}

enum loss { MUTE, CLOSED, DEAD };

static void lose_follower(struct world *w, enum loss loss)
{
    open_session(w, &w->of[0]);
    open_session(w, &w->of[1]);
    pass(w, TIMEOUT / 2);
    int64_t replied_ms = w->ms - STEP;
    w->of[1].is_mute = true;
    if (loss != MUTE) {
        nrig_hang_up(w->r, w->of[1].conn);
        nrig_hang_up(w->r, w->r->votes[3]);
        pass(w, 2 * STEP);
    }
    if (loss == DEAD) {
        nrig_refuse(w->r, NRIG_ELECTION + 3);
    }
    expect_expiry(w, &w->of[0], TIMEOUT + 3 * STEP);
    int64_t end_ms = replied_ms + (loss == DEAD ? 0 : LEASE_LEARNER_TIMEOUTS * T) + TIMEOUT;
    expect_expiry(w, &w->of[1], end_ms);
    assert_true(w->ms < end_ms + T);
}

static void the_session_of_a_mute_follower_outlasts_its_lease(void **state)
{
    lose_follower(*state, MUTE);
}

static void so_it_does_if_the_connection_is_reset(void **state)
{
    lose_follower(*state, CLOSED);
}

static void the_lease_of_a_dead_follower_costs_nothing(void **state)
{
    lose_follower(*state, DEAD);
}

static void without_leases_a_session_counts_from_its_last_report(void **state)
{
    struct world *w = *state;
    struct follower *f = &w->of[1];
    f->has_no_lease = true;
    join(w->r, f);
    pass(w, 2 * L);
    open_session(w, f);
    pass(w, L);
    quorum_port_cut(&w->r->n->quorum_port, f->sid, "it does not take what it is sent", false);
    node_run(w->r->n);
    expect_expiry(w, f, w->ms - L + TIMEOUT);
}

static void sessions_expire_although_each_tick_is_late(void **state)
{
    enum { LATE = 300 };
    struct world *w = *state;
    const struct session_table *sessions = tree_sessions_const(w->r->n->storage.tree);
    open_session(w, &w->of[0]);
    for (; session_get(sessions, w->of[0].sid, NULL); pass(w, STEP)) {
        assert_true(w->ms < 3 * TIMEOUT);
        fake_env_pass_ms(w->r->f, LATE);
        w->ms += LATE;
    }
    assert_true(w->ms >= TIMEOUT);
}

// The session of the first follower moves to the second one.
static void renew(struct world *w, int64_t zxid)
{
    nrig_send_record(w->r, w->of[1].conn, QPACKET_REVALIDATE, zxid, &record_session_touch,
                     &(struct session_touch){w->of[0].sid, TIMEOUT}, SLICE_NULL);
}

// Forwards a client's frame, and frees it.
static void forward(struct world *w, const struct follower *f, struct buf *frame)
{
    struct learner_request q = {f->sid, 1, (int32_t)be32_get(frame->p + 8)};
    nrig_send_record(w->r, f->conn, QPACKET_REQUEST, -1, &record_learner_request, &q,
                     slice_skip(buf_slice(frame), 12));
    buf_fini(frame);
}

static void open_session_and_hang(struct world *w)
{
    open_session(w, &w->of[0]);
    w->r->hold_jobs = w->of[0].hangs = w->of[1].hangs = true;
}

static void a_renewal_needs_a_quorum_but_no_disk(void **state)
{
    struct world *w = *state;
    open_session_and_hang(w);
    renew(w, QPACKET_ANSWER_EARLY);
    nrig_pass(w->r, 3 * STEP);
    play(w->r, &w->of[1]);
    assert_int_equal(w->of[1].renewed, 0);
    pass(w, 2 * STEP);
    assert_int_equal(w->of[1].renewed, w->of[1].proposed);
    assert_false(w->of[1].reads_wait);
    w->of[0].hangs = w->of[1].hangs = false;
    pass(w, T);
    assert_int_equal(w->of[1].renewed, w->of[1].committed); // no second response
}

static void an_earlier_release_gets_no_early_response(void **state)
{
    struct world *w = *state;
    open_session_and_hang(w);
    renew(w, -1);
    renew(w, QPACKET_ANSWER_EARLY); // as from another observer of that follower
    pass(w, L);
    assert_int_equal(w->of[1].renewed, 0);
    w->of[0].hangs = w->of[1].hangs = false;
    pass(w, T);
    assert_int_equal(w->of[1].renewed, -1);
}

static void reads_wait_for_a_lock_in_flight(void **state)
{
    struct world *w = *state;
    struct buf b = {0};
    open_session_and_hang(w);
    rig_put_create(&b, 1, OP_CREATE, "/lock", SLICE_LIT(""), 1);
    forward(w, &w->of[0], &b);
    renew(w, QPACKET_ANSWER_EARLY);
    pass(w, L);
    assert_int_equal(w->of[1].renewed, w->of[1].proposed);
    assert_true(w->of[1].reads_wait);
}

// The first follower returns no mark, so the leader's window for it stays full. The leader and the
// second follower commit the end of its session.
static void a_backlog_delays_no_expiry(void **state)
{
    static const uint8_t data[WINDOW_BASE_MAX];
    struct world *w = *state;
    open_session(w, &w->of[0]);
    open_session(w, &w->of[1]);
    for (int i = 0; i < 3; i++) {
        struct buf b = {0};
        rig_put_set(&b, 1, "/", slice_of(data, sizeof(data)));
        forward(w, &w->of[1], &b);
    }
    expect_expiry(w, &w->of[0], TIMEOUT + 3 * STEP);
    assert_true(w->of[0].proposed < w->of[1].proposed);
}

static void a_leader_whose_disk_hangs_hands_over(void **state)
{
    struct world *w = *state;
    w->r->hold_jobs = true;
    open_session(w, &w->of[0]);
    pass(w, 9 * T);
    assert_false(role_leads(&w->r->n->role));
}

static void it_serves_its_clients_until_a_learner_needs_its_files(void **state)
{
    struct world *w = *state;
    w->r->hold_jobs = true;
    uint32_t client = nrig_client(w->r, TIMEOUT);
    pass(w, 10 * T);
    assert_true(role_leads(&w->r->n->role));
    assert_true(nrig_open(w->r, client));
    w->of[1].is_mute = true;
    join(w->r, &w->of[1]);
    pass(w, 2 * STEP);
    assert_false(role_leads(&w->r->n->role));
}

static void a_follower_whose_disk_hangs_stays_but_is_not_counted(void **state)
{
    struct world *w = *state;
    w->of[1].hangs = true;
    open_session(w, &w->of[0]);
    pass(w, 2 * w->r->cfg.sync_limit * NRIG_TICK_MS);
    assert_true(nrig_open(w->r, w->of[1].conn));
    assert_int_equal(leader_figures(w->r->n->role.leader).synced_followers, 1);
    w->of[1].hangs = false;
    pass(w, STEP);
    assert_int_equal(leader_figures(w->r->n->role.leader).synced_followers, 2);
}

static void a_leader_gives_way_if_all_its_links_lag(void **state)
{
    struct world *w = *state;
    int64_t sync_ms = w->r->cfg.sync_limit * NRIG_TICK_MS;
    for (int i = 0; i < 2; i++) {
        assert_true(role_leads(&w->r->n->role));
        w->of[i].lags = true;
        pass(w, sync_ms + L);
    }
    assert_int_equal(w->r->n->role.run, RUN_SETTLING);
    pass(w, sync_ms);
    assert_int_equal(w->r->n->role.run, RUN_LOOKING);
}

// The followers' disks finish one more sync than the leader's, and recover first.
static void it_stays_if_all_disks_hang(void **state)
{
    struct world *w = *state;
    w->r->hold_jobs = true;
    open_session(w, &w->of[0]);
    w->of[0].hangs = w->of[1].hangs = true;
    open_session(w, &w->of[1]);
    pass(w, 9 * T);
    w->of[0].hangs = w->of[1].hangs = false;
    pass(w, T);
    assert_true(role_leads(&w->r->n->role));
}

static void a_leader_that_was_left_in_silence_steps_down_at_once(void **state)
{
    struct world *w = *state;
    w->of[0].is_mute = w->of[1].is_mute = true;
    pass(w, T + 3 * STEP);
    for (int i = 0; i < 2; i++) {
        assert_true(role_leads(&w->r->n->role));
        nrig_hang_up(w->r, w->of[i].conn);
        pass(w, STEP);
    }
    assert_false(role_leads(&w->r->n->role));
}

static void a_needed_follower_may_reconnect(void **state)
{
    struct world *w = *state;
    pass(w, 3 * STEP); // past the look for a quorum that each tick has
    w->of[1].is_mute = true;
    nrig_hang_up(w->r, w->of[1].conn);
    nrig_hang_up(w->r, w->of[0].conn);
    pass(w, 2 * STEP);
    join(w->r, &w->of[0]);
    pass(w, 2 * L);
    assert_true(role_leads(&w->r->n->role));
}

// A proxy that ends closes its connections and refuses new ones, like a dead server.
static void a_leader_that_may_be_taken_for_dead_answers_nobody(void **state)
{
    struct world *w = *state;
    nrig_hang_up(w->r, w->of[0].conn);
    assert_int_equal(w->r->n->clients.mode, SERVE_FULL);
    nrig_hang_up(w->r, w->of[1].conn);
    assert_int_equal(w->r->n->clients.mode, SERVE_OFF);
    join(w->r, &w->of[0]);
    assert_int_equal(w->r->n->clients.mode, SERVE_FULL);
}

static void the_disks_of_controllers_get_the_time_of_an_election(void **state)
{
    struct world *w = *state;
    open_session_and_hang(w);
    open_session(w, &w->of[1]);
    pass(w, w->r->cfg.init_limit * NRIG_TICK_MS - SLACK);
    assert_true(role_leads(&w->r->n->role));
    pass(w, 2 * SLACK);
    assert_false(role_leads(&w->r->n->role));
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, setup, teardown)

int main(void)
{
    static char long_ticks[] = "suspicionTimeout=200\ntickTime=1000\n";
    static char controllers[] = "suspicionTimeout=200\nsyncLimit=10\ninitLimit=100\n";
    const struct CMUnitTest tests[] = {
        TEST(the_session_of_a_mute_follower_outlasts_its_lease),
        TEST(so_it_does_if_the_connection_is_reset),
        TEST(a_leader_whose_disk_hangs_hands_over),
        TEST(a_follower_whose_disk_hangs_stays_but_is_not_counted),
        TEST(a_leader_gives_way_if_all_its_links_lag),
        TEST(it_stays_if_all_disks_hang),
        TEST(a_leader_that_was_left_in_silence_steps_down_at_once),
        TEST(a_leader_that_may_be_taken_for_dead_answers_nobody),
        TEST(a_needed_follower_may_reconnect),
        TEST(without_leases_a_session_counts_from_its_last_report),
        TEST(the_lease_of_a_dead_follower_costs_nothing),
        TEST(a_renewal_needs_a_quorum_but_no_disk),
        TEST(an_earlier_release_gets_no_early_response),
        TEST(reads_wait_for_a_lock_in_flight),
        TEST(a_backlog_delays_no_expiry),
        TEST(it_serves_its_clients_until_a_learner_needs_its_files),
        cmocka_unit_test_prestate_setup_teardown(sessions_expire_although_each_tick_is_late, setup,
                                                 teardown, long_ticks),
        cmocka_unit_test_prestate_setup_teardown(
            the_disks_of_controllers_get_the_time_of_an_election, setup, teardown, controllers),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
