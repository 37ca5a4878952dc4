// SPDX-License-Identifier: Apache-2.0
#include "sim/check_local.h"

#include <inttypes.h>

#include "node/node_parts.h"
#include "serve/serve_internal.h"
#include "sim/check_tree.h"
#include "sim/client.h"
#include "sim/host.h"
#include "sim/world.h"

static void fail(struct client *c, int64_t session, const char *what)
{
    report_fail(&c->w->report, "client %u with session 0x%" PRIx64 ": host %u %s", c->index,
                session, c->host, what);
}

static bool is_at_home(const struct client *c, const struct model_session *s)
{
    return s->local.host == c->host && s->local.boot == c->hello_boot;
}

// ---- local sessions --------------------------------------------------------------------------

void check_local_accepted(struct client *c, int64_t session, int32_t timeout_ms)
{
    struct world *w = c->w;
    struct model_session *s = model_session(w->check->model, session);
    bool is_new = !c->session && (w->conf.local_sessions || c->is_read_only);
    if (c->is_read_only && !(w->conf.read_only && client_allows_read_only(c))) {
        fail(c, session, "is read-only, which is not allowed");
    } else if (is_new && s) {
        fail(c, session, "gives out the id of another session");
    } else if (is_new) {
        s = model_add_session(w->check->model, session, timeout_ms);
        s->local = (struct model_local){.was = true, .host = c->host, .boot = c->hello_boot};
        w->fig.reached[REACHED_LOCAL]++;
    } else if (s && !s->created && !is_at_home(c, s)) {
        fail(c, session, "accepts the local session of another process");
    } else if (s && !s->created && !w->conf.local_sessions && !c->is_read_only) {
        fail(c, session, "accepts a session of the read-only mode after its end");
    } else if (s && s->created && c->is_read_only) {
        fail(c, session, "is read-only and accepts a global session");
    }
}

void check_local_refused(struct client *c, const struct model_session *s)
{
    const struct world *w = c->w;
    if (w->now_ns >= s->deadline_ns) {
        return;
    }
    if (s->local.was && w->conf.local_sessions && is_at_home(c, s) && !s->local.may_upgrade) {
        fail(c, s->id, "has ended that local session before its timeout");
    } else if (c->is_read_only && s->created && (!s->local.was || s->created <= c->last_zxid)) {
        fail(c, s->id, "is read-only and says that this living session has expired");
    }
}

static bool is_ephemeral(const struct ask *q)
{
    return (q->type == OP_CREATE || q->type == OP_CREATE2 || q->type == OP_CREATE_IF_NOT_EXISTS) &&
           (q->flags == 1 || q->flags == 3);
}

bool check_local_is_ephemeral(const struct ask *q)
{
    bool asks = is_ephemeral(q);
    for (int32_t i = 0; i < q->parts_n; i++) {
        asks |= is_ephemeral(&q->parts[i]);
    }
    return asks;
}

void check_local_asked(struct client *c, const struct ask *q)
{
    if (c->w->conf.local_upgrade && !c->is_read_only && check_local_is_ephemeral(q)) {
        model_session(c->w->check->model, q->session)->local.may_upgrade = true;
    }
}

void check_local_upgraded(struct world *w, struct model_session *s, int64_t zxid)
{
    if (!s->local.may_upgrade) {
        report_fail(&w->report, "local session 0x%" PRIx64 " becomes global without a reason",
                    s->id);
    }
    s->created = w->check->model->zxid = zxid;
    w->fig.reached[REACHED_UPGRADE]++;
}

bool check_local_closed(struct client *c, const struct ask *q)
{
    return q->type == OP_CLOSE_SESSION && !q->decided &&
           !model_session(c->w->check->model, q->session)->created;
}

// The leader has no owner for a local session, so it cannot refuse what comes the former way.
bool check_local_may_be_late(struct world *w, const struct ask *q)
{
    const struct model_session *s = model_session(w->check->model, q->session);
    return q->by_master && q->state == ASK_LOST && (!s->created || s->created > q->sent_zxid) &&
           s->local.was && excuse(w, EXCUSE_LATE_LOCAL_WRITE);
}

void check_local_end(struct host *h)
{
    size_t n = expiry_count(h->node->clients.serve->locals);
    if (n) {
        report_fail(&h->w->report, "host %u has %zu local sessions that were left long ago",
                    h->index, n);
    }
}

// ---- the read-only mode ----------------------------------------------------------------------

bool check_local_read_only(struct client *c, struct ask *q, const struct reply_header *h)
{
    struct world *w = c->w;
    const struct outage *o = &w->hosts[c->host]->outage;
    bool is_change = (ask_is_write(q) && q->type != OP_CLOSE_SESSION) || q->type == OP_SYNC;
    if (c->read_only_zxid < 0) {
        c->read_only_zxid = h->zxid;
        c->reads_committed = !h->zxid || committed_has(&w->check->committed, h->zxid);
    }
    if (h->zxid < c->read_only_zxid) {
        fail(c, c->session, "is read-only, and its state goes back");
    } else if (o->is_over && o->to_ns < q->sent_ns) {
        fail(c, c->session, "has a lease, and still responds as a read-only server");
    } else if (is_change != (h->err == ZK_NOTREADONLY) || q->decided) {
        fail(c, c->session, is_change ? "is read-only and accepts a change" : "refuses a read");
    }
    q->refused = is_change;
    w->fig.reached[is_change            ? REACHED_READ_ONLY_WRITE
                   : c->reads_committed ? REACHED_READ_ONLY_READ
                                        : REACHED_UNCOMMITTED_READ]++;
    return !is_change && c->reads_committed;
}
