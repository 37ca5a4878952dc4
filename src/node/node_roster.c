// SPDX-License-Identifier: Apache-2.0
//
// Connects serve/roster.h to the history, the clients and the quorum port (docs/decisions/0041). An
// observer master only passes the packets on, and tells the leader when its observers come and go.
//
// This file reads the clock itself, for the reason that node_lease.c gives.
#include "base/endian.h"
#include "node/node_parts.h"
#include "wire/jute.h"

// Without leases, a leader that is cut off notices that so much later than its followers.
enum { STEP_DOWN_TICKS = 2 };

static struct mono read_clock(const struct node *n)
{
    return n->env->ops->clock(n->env);
}

void node_roster_init(struct node *n)
{
    int64_t lease_ms = LEASE_TIMEOUTS * config_suspicion_ms(n->cfg);
    struct roster_settings s = {.lease_ms = lease_ms ? lease_ms : STEP_DOWN_TICKS * n->cfg->tick_ms,
                                .sync_ms = n->cfg->sync_limit * n->cfg->tick_ms,
                                .seed = n->env->seed};
    roster_init(&n->roster, &s);
}

bool node_roster_is_used(const struct node *n)
{
    return n->role.serving && !n->role.over && role_records_renewals(&n->role);
}

void node_roster_applied(struct node *n, const struct txn *txn)
{
    if (txn->hdr.type == OP_CREATE_SESSION && n->member) {
        roster_on_create(&n->roster, txn->hdr.client_id, txn->body.create_session.timeout_ms,
                         txn->hdr.zxid, read_clock(n));
    } else if (txn->hdr.type == OP_CLOSE_SESSION) {
        roster_on_close(&n->roster, txn->hdr.client_id);
    }
}

struct hearing {
    struct roster *roster;
    struct mono now;
    struct buf *rows;
};

static void hear(void *ctx, const struct serve_touch *t)
{
    const struct hearing *h = ctx;
    roster_on_heard(h->roster, t->session, t->zxid, h->now, h->rows);
}

static void hear_clients(struct node *n, struct buf *rows)
{
    serve_touched(n->clients.serve, hear, &(struct hearing){&n->roster, read_clock(n), rows});
}

void node_roster_begin(struct node *n)
{
    const struct tree *tree = n->storage.tree;
    n->reports.is_due = n->role.leader != NULL;
    if (!node_roster_is_used(n)) {
        return;
    }
    roster_begin(&n->roster, tree_sessions_const(tree), role_epoch(&n->role), tree_zxid(tree),
                 read_clock(n));
    hear_clients(n, NULL);
    if (n->role.leader) {
        roster_lead(&n->roster, n->proposer.expiry, read_clock(n));
    }
}

// ---- packets out --------------------------------------------------------------------------------

static void send(struct node *n, int64_t sid, const struct roster_packet *p)
{
    size_t most = n->quorum_port.peers.bytes_max / 2 / ROSTER_ROW_LEN * ROSTER_ROW_LEN;
    struct slice rest = p->rows;
    struct buf b = {0};
    most = most ? most : ROSTER_ROW_LEN;
    do {
        struct sessions_head head = p->head;
        size_t len = rest.n < most ? rest.n : most;
        head.kind = len < rest.n ? ROSTER_PART : head.kind;
        buf_clear(&b);
        jute_put_record(&b, &record_sessions_head, &head);
        if (len) {
            buf_put_slice(&b, slice_of(rest.p, len));
            rest = slice_skip(rest, len);
        }
        struct zab_packet k = {.type = QPACKET_SESSIONS, .zxid = p->zxid, .data = buf_slice(&b)};
        quorum_port_send(&n->quorum_port, sid, &k, SLICE_NULL);
    } while (rest.n);
    buf_fini(&b);
}

static void send_down(struct node *n, const struct roster_packet *p)
{
    for (const struct peer_conn *c = n->quorum_port.peers.first; c; c = c->next) {
        if (c->reports && !c->closing) {
            send(n, c->sid, p);
        }
    }
}

static void pass_up(struct node *n, int64_t from, const struct roster_packet *p)
{
    if (n->role.leader) {
        roster_on_packet(&n->roster, from, p, read_clock(n));
        n->reports.is_due |= p->head.kind == ROSTER_SERVES;
    } else if (node_roster_is_used(n)) {
        send(n, n->role.leader_sid, p);
    }
}

// ---- learners come and go -----------------------------------------------------------------------

void node_roster_join(struct node *n, int64_t sid, enum roster_kind step)
{
    struct peer_conn *c = peers_of_sid(&n->quorum_port.peers, sid);
    if (c && c->knows_flags) {
        c->reports = step == ROSTER_SERVES;
        pass_up(n, sid,
                &(struct roster_packet){.head = {.kind = (int32_t)step, .sid = sid},
                                        .zxid = tree_zxid(n->storage.tree)});
    }
}

// A learner without a lease serves until it sees the connection end, or for syncLimit in silence.
void node_roster_lose(struct node *n, int64_t sid, bool is_closed)
{
    struct mono now = read_clock(n), end = lease_end_of(&n->lease, sid);
    if (end.ns == INT64_MAX) {
        end = mono_add_ms(now, is_closed ? 0 : n->roster.s.sync_ms);
    }
    int64_t left_ns = end.ns == INT64_MIN ? INT64_MIN : end.ns - now.ns;
    pass_up(n, sid, &(struct roster_packet){.head = {ROSTER_LOST, sid, left_ns, 0}});
}

// This server has ended the learner's newest connection, which the learner may not know.
static bool was_cut(const struct node *n, int64_t sid)
{
    const struct peer_conn *c = n->quorum_port.peers.first;
    while (c && c->sid != sid) {
        c = c->next;
    }
    return c && c->closing;
}

// ---- packets in ---------------------------------------------------------------------------------

static void on_ask(struct node *n, const struct roster_packet *p)
{
    roster_on_ask(&n->roster, p, read_clock(n));
    send_down(n, p);
    if (p->head.kind == ROSTER_ASK) {
        n->reports.is_due = true;
        n->reports.asked_ns = p->head.time_ns;
    }
}

bool node_roster_on_peer(struct node *n, const struct work *w)
{
    const struct role_event *ev = w->event;
    bool is_below = n->role.leader || w->observer;
    if (is_below && (ev->type == ROLE_IN_PEER_UP || ev->type == ROLE_IN_PEER_DOWN)) {
        node_roster_lose(n, ev->sid, !was_cut(n, ev->sid));
    }
    if (ev->type != ROLE_IN_PACKET || ev->packet->type != QPACKET_SESSIONS) {
        return false;
    }
    struct roster_packet p = {.zxid = ev->packet->zxid};
    if (!node_roster_is_used(n) ||
        qpacket_get(ev->packet->data, &record_sessions_head, &p.head, &p.rows)) {
        return true;
    }
    if (is_below) {
        pass_up(n, ev->sid, &p);
    } else {
        on_ask(n, &p);
    }
    return true;
}

// ---- time ---------------------------------------------------------------------------------------

static bool has_others(const struct node *n)
{
    bool has = false;
    for (const struct peer_conn *c = n->quorum_port.peers.first; c; c = c->next) {
        has |= c->sid != PEER_UNKNOWN && !c->closing && !c->knows_flags;
    }
    return has;
}

static void ask(struct node *n)
{
    int64_t zxid = tree_zxid(n->storage.tree);
    hear_clients(n, NULL);
    struct roster_ask a = roster_ask(&n->roster, zxid, has_others(n), read_clock(n));
    send_down(n, &(struct roster_packet){a.head, zxid, buf_slice(&a.rows)});
    for (size_t at = 0; at < a.evictions.n; at += sizeof(int64_t)) {
        work_put(&n->work, (struct work){.type = WORK_RENEW,
                                         .sid = n->clients.sid,
                                         .session = (int64_t)be64_get(a.evictions.p + at),
                                         .evicts = true});
    }
    buf_fini(&a.rows);
    buf_fini(&a.evictions);
}

static void report(struct node *n)
{
    struct sessions_head head = {ROSTER_REPORT, n->membership.sid, n->reports.asked_ns, 0};
    struct buf rows = {0};
    hear_clients(n, &rows);
    roster_report(&n->roster, read_clock(n), &rows);
    send(n, n->role.leader_sid,
         &(struct roster_packet){head, tree_zxid(n->storage.tree), buf_slice(&rows)});
    buf_fini(&rows);
}

// A report waits for the turn, because serve hears of the answers of the socket threads only in the
// course of a round.
void node_roster_turn(struct node *n)
{
    if (!n->reports.is_due || !node_roster_is_used(n)) {
        return;
    }
    n->reports.is_due = false;
    if (n->role.leader) {
        ask(n);
    } else {
        report(n);
    }
}

// Deadlines are multiples of tickTime. The leader asks right after each, and halfway between. It
// looks at a deadline one tick of the node later, when the reports have usually come.
struct mono node_roster_tick(struct node *n)
{
    struct mono before = n->reports.ticked_at, now = n->env->now;
    int64_t half_ns = n->cfg->tick_ms * 1000000 / 2;
    n->reports.ticked_at = now;
    if (!node_roster_is_used(n)) {
        return now;
    }
    if (n->leased ==
        LEASED) { // all ticks of a busy server are late, and sessions must still expire
        struct mono at = read_clock(n);
        roster_on_service(&n->roster, mono_diff_ms(at, before) <= n->cfg->tick_ms ? before : at,
                          at);
    }
    if (n->role.leader) {
        n->reports.is_due |= before.ns / half_ns != now.ns / half_ns;
        hear_clients(n, NULL);
        for (size_t i = 0; i < n->lease.peers_n; i++) {
            int64_t sid = n->lease.peers[i].sid;
            roster_on_lease(&n->roster, sid, lease_end_of(&n->lease, sid));
        }
    }
    return before;
}
