// SPDX-License-Identifier: Apache-2.0
#include "sim/check_tree.h"

#include <inttypes.h>

#include "base/mem.h"
#include "node/node.h"
#include "sim/check_local.h"
#include "sim/check_session.h"
#include "sim/client.h"
#include "sim/host.h"
#include "sim/world.h"
#include "tree/tree.h"
#include "wire/txn.h"

enum { COMPARE_EVERY = 400, EQUAL_MS = 2000 };

struct check_tree *check_tree_new(void)
{
    struct check_tree *c = mem_zalloc(sizeof(*c));
    c->model = model_new();
    return c;
}

void check_tree_free(struct check_tree **cp)
{
    struct check_tree *c = *cp;
    *cp = NULL;
    model_free(&c->model);
    arena_fini(&c->arena);
    committed_fini(&c->committed);
    mem_free(c->led);
    mem_free(c);
}

void check_tree_rewind(struct check_tree *c, int64_t zxid)
{
    model_rewind(c->model, zxid);
    c->committed.n = committed_count(&c->committed, zxid);
    c->answered = c->epoch = 0;
    c->led_n = 0;
}

// ---- one record of the log -------------------------------------------------------------------

// In an ensemble, another createSession says that the client has connected again.
static void on_renewal(struct world *w, struct model_session *s, const struct txn *t)
{
    if (s->closed || t->hdr.cxid || w->hosts_n == 1) {
        report_fail(&w->report, "session 0x%" PRIx64 " is created %s", s->id,
                    s->closed ? "after its end" : "twice");
    }
    s->timeout_ms = t->body.create_session.timeout_ms;
    w->check->model->zxid = t->hdr.zxid;
    w->fig.reached[REACHED_RENEWAL]++;
}

static void on_create_session(struct check_tree *c, struct world *w, const struct txn *t)
{
    struct model *m = c->model;
    struct model_session *s = model_session(m, t->hdr.client_id);
    if (s && !s->created) {
        check_local_upgraded(w, s, t->hdr.zxid);
        return;
    }
    if (s) {
        on_renewal(w, s, t);
        return;
    }
    s = model_add_session(m, t->hdr.client_id, t->body.create_session.timeout_ms);
    s->created = m->zxid = t->hdr.zxid;
    s->heard_ns = hosts_awake_ns(w);
    w->fig.sessions++;
}

static void on_expiry(struct check_tree *c, struct world *w, const struct txn *t)
{
    struct model_session *s = model_session(c->model, t->hdr.client_id);
    if (!s || !s->created || s->closed) {
        report_fail(&w->report, "expiry of session 0x%" PRIx64 ", which is not alive",
                    t->hdr.client_id);
        return;
    }
    check_session_expired(w, s, t->hdr.zxid);
    decide_close(c->model, s->id, t->hdr.zxid);
}

// Whether the error says that the session has moved, or, if it is closed now, that it has expired:
// it was closed at its new server before a late request of the old one.
static bool says_moved(const struct txn *t, bool closed)
{
    const struct txn_body *b = t->hdr.type == OP_MULTI && t->parts_n ? &t->parts[0] : &t->body;
    for (int32_t i = 1; t->hdr.type == OP_MULTI && i < t->parts_n; i++) {
        b = t->parts[i].type == OP_ERROR && t->parts[i].error.err == ZK_SESSIONMOVED ? &t->parts[i]
                                                                                     : b;
    }
    return b->type == OP_ERROR &&
           (b->error.err == ZK_SESSIONMOVED || (closed && b->error.err == ZK_SESSIONEXPIRED));
}

// Like Apache, the server checks the mode and the TTL of a new node before the session.
static bool says_malformed(const struct txn *t)
{
    const struct txn_body *b = t->hdr.type == OP_MULTI && t->parts_n ? &t->parts[0] : &t->body;
    return b->type == OP_ERROR &&
           (b->error.err == ZK_MARSHALLINGERROR || b->error.err == ZK_BADARGUMENTS ||
            b->error.err == ZK_UNIMPLEMENTED);
}

// The error that an observer master causes if the client has moved between it and
// one of its observers.
static bool says_late(const struct world *w, const struct txn *t)
{
    return w->conf.observer_masters && t->hdr.type == OP_ERROR &&
           t->body.error.err == ZK_BADARGUMENTS;
}

// Whether this request may fail because its session has moved. It may still be in flight when its
// client has gone to another server. Or the client asked several servers for its session, and the
// leader learns of the first request last (ZOOKEEPER-710).
static bool may_have_moved(const struct world *w, const struct ask *q)
{
    unsigned asked = w->clients[q->who.client]->asked_hosts;
    return w->hosts_n > 1 && !q->decided && (q->state == ASK_LOST || (asked & (asked - 1)));
}

// Whether the record is a late copy of the request that has no effect. An observer that changes its
// master submits a write again, so the history may also have what became of its first copy.
static bool is_void(const struct world *w, const struct ask *q, const struct txn *t,
                    const struct model_session *s)
{
    bool is_nothing = (q->type == OP_MULTI && q->parts_n == 0) || says_malformed(t) ||
                      (t->hdr.type == OP_CLOSE_SESSION && s->closed);
    if (q->by_master && (says_moved(t, s->closed) || (q->decided && is_nothing))) {
        return true;
    }
    return may_have_moved(w, q) && (says_late(w, t) || says_moved(t, s->closed));
}

static void on_void(struct world *w, struct ask *q, const struct txn *t,
                    const struct model_session *s)
{
    // No client is told of this refusal, and the second copy may follow it.
    bool stays_open = q->by_master && !s->closed && says_moved(t, false);
    w->fig.reached[REACHED_MOVED_WRITE]++;
    w->check->model->zxid = t->hdr.zxid;
    if (!q->decided && !stays_open) {
        q->decided = true;
        q->zxid = t->hdr.zxid;
        q->err = says_late(w, t) ? ZK_BADARGUMENTS
                 : s->closed     ? ZK_SESSIONEXPIRED
                                 : ZK_SESSIONMOVED;
    }
}

static void on_request(struct check_tree *c, struct world *w, const struct txn *t)
{
    struct ask *q = clients_find(w, t->hdr.client_id, t->hdr.cxid);
    struct model_session *s = model_session(c->model, t->hdr.client_id);
    if (!q || !s) {
        if (t->hdr.type == OP_ERROR &&
            (t->hdr.client_id == 0 || clients_chaos(w, t->hdr.client_id))) {
            // A container or TTL node was deleted too late, or it is noise of a chaos client.
            c->model->zxid = t->hdr.zxid;
        } else {
            report_fail(&w->report,
                        "the log has a request nobody made: session 0x%" PRIx64 " cxid %d type %d",
                        t->hdr.client_id, t->hdr.cxid, t->hdr.type);
        }
        return;
    }
    if (is_void(w, q, t, s)) {
        on_void(w, q, t, s);
        return;
    }
    if (t->hdr.zxid <= q->after_zxid) {
        report_fail(&w->report,
                    "request %d of session 0x%" PRIx64 " is executed at 0x%" PRIx64
                    ", and was sent after the answer to 0x%" PRIx64,
                    q->xid, s->id, t->hdr.zxid, q->after_zxid);
        return;
    }
    // The server looks at no session for an empty multi or a malformed request.
    bool late_nothing =
        ((q->type == OP_MULTI && q->parts_n == 0) || says_malformed(t)) && may_have_moved(w, q);
    bool is_late = q->xid <= s->last_xid && !late_nothing && !check_local_may_be_late(w, q);
    if (q->decided || q->refused || is_late) {
        report_fail(&w->report, "request %d of session 0x%" PRIx64 " is executed %s", q->xid, s->id,
                    q->decided   ? "twice"
                    : q->refused ? "though it was refused"
                                 : "out of order");
        return;
    }
    s->last_xid = q->xid > s->last_xid ? q->xid : s->last_xid;
    decide(c->model, q, t->hdr.zxid, t->hdr.time);
    if (!late_nothing) {
        check_conn_executed(w, q);
    }
    bool failed = t->hdr.type == OP_ERROR;
    if (failed != (q->err != ZK_OK) || (failed && t->body.error.err != q->err)) {
        report_fail(&w->report, "request %d of session 0x%" PRIx64 ": the log says %s, expected %s",
                    q->xid, s->id, failed ? zkerr_name(t->body.error.err) : "OK",
                    zkerr_name(q->err));
    }
}

static void say_applied(struct world *w, const struct txn *t)
{
    struct buf text = {0};
    if (!w->report.silent) {
        txn_fmt(&text, t);
        report_line(&w->report, "applied %.*s", (int)text.n, (const char *)text.p);
    }
    buf_fini(&text);
}

void check_tree_record(struct check_tree *c, struct world *w, struct slice entry)
{
    struct txn t;
    enum err e = txn_decode(entry, SIZE_MAX, &c->arena, &t);
    if (e) {
        report_fail(&w->report, "a log record does not decode: %s", err_text(e));
        return;
    }
    say_applied(w, &t);
    w->fig.commits++;
    if (t.hdr.type == OP_CREATE_SESSION) {
        on_create_session(c, w, &t);
    } else if (t.hdr.type == OP_CLOSE_SESSION && t.hdr.cxid == 0) {
        on_expiry(c, w, &t);
    } else if (t.hdr.type == OP_DELETE_CONTAINER) {
        if (!decide_reap(c->model, t.body.del.path, t.hdr.zxid)) {
            report_fail(&w->report, "%.*s is reaped and was not due", SLICE_ARG(t.body.del.path));
        }
    } else {
        on_request(c, w, &t);
    }
    arena_reset(&c->arena);
}

// ---- from the hosts --------------------------------------------------------------------------

void check_tree_follow(struct check_tree *c, struct host *h)
{
    trail_follow(h);
    if (h->trail.serving && ++c->follows % COMPARE_EVERY == 0) {
        check_tree_compare(c, h);
    }
}

void check_tree_boot(struct check_tree *c, struct host *h)
{
    trail_follow(h);
    if (h->trail.serving && !h->w->report.failed) {
        check_tree_compare(c, h);
    }
}

void check_tree_told(struct check_tree *c, struct host *h, int64_t zxid)
{
    (void)c;
    trail_claim(h, zxid);
}

void check_tree_equal(struct check_tree *c, struct world *w)
{
    struct host *leader = trail_leader(w);
    if (!leader) {
        report_fail(&w->report, "there is no leader, and nothing is wrong any more");
        return;
    }
    for (uint32_t i = 0; i < w->hosts_n && !w->report.failed; i++) {
        struct host *h = w->hosts[i];
        const struct committed_entry *e = &c->committed.v[h->trail.at];
        if (!h->node || !h->trail.serving) {
            report_fail(&w->report, "host %u does not serve, and nothing is wrong any more", i);
        } else if (h->trail.at < c->committed.n && e->seen_ns + EQUAL_MS * SIM_MS < w->now_ns) {
            report_fail(&w->report,
                        "host %u is at 0x%" PRIx64 ", 0x%" PRIx64 " was applied elsewhere %" PRId64
                        " ms ago, and nothing is wrong any more",
                        i, h->trail.zxid, e->zxid, (w->now_ns - e->seen_ns) / SIM_MS);
        } else {
            check_tree_compare(c, h);
        }
    }
}
