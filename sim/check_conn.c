// SPDX-License-Identifier: Apache-2.0
#include "sim/check_conn.h"

#include <inttypes.h>

#include "node/node.h"
#include "sim/check_local.h"
#include "sim/check_tree.h"
#include "sim/client.h"
#include "sim/host.h"
#include "sim/world.h"

// NULL: the client has no connection with a session that this host keeps open.
static const struct model_session *session_at(const struct client *c, const struct host *h)
{
    if (c->state != CLIENT_LIVE || c->host != h->index || c->chaos || c->is_read_only) {
        return NULL;
    }
    const struct link *l = &c->w->net.links[c->link];
    bool is_open = !l->broken && l->end[ACCEPTOR].open && !l->end[ACCEPTOR].closing;
    return is_open ? model_session(c->w->check->model, c->session) : NULL;
}

static void check_held(struct host *h, const struct client *c)
{
    const struct model_session *s = session_at(c, h);
    int64_t from_ns =
        h->outage.from_ns > h->paused_until_ns ? h->outage.from_ns : h->paused_until_ns;
    int64_t ms = (h->w->now_ns - from_ns) / SIM_MS;
    if (s && ms > s->timeout_ms * 2 / 3) {
        report_fail(&h->w->report,
                    "host %u has not served for %" PRId64
                    " ms, and still holds client %u with a timeout of %d ms",
                    h->index, ms, c->index, s->timeout_ms);
    }
}

void check_conn_turn(struct host *h)
{
    struct outage *o = &h->outage;
    bool serves = node_view(h->node).has_lease;
    if (!serves && o->is_over) {
        *o = (struct outage){.from_ns = h->w->now_ns, .from_zxid = h->trail.zxid};
    } else if (serves && !o->is_over) {
        o->is_over = true;
        o->to_ns = h->w->now_ns;
        o->to_zxid = h->trail.zxid;
    }
    for (uint32_t i = 0; i < h->w->clients_n && !serves && !h->stopping; i++) {
        check_held(h, h->w->clients[i]);
    }
}

// Whether another server is the better choice for a client that waits so long.
static bool is_long(const struct host *h, const struct model_session *s, int64_t ns)
{
    int64_t ms = ns / SIM_MS;
    return ms >= s->timeout_ms * 2 / 5 || ms >= h->cfg.sync_limit * h->cfg.tick_ms * 4 / 5;
}

void check_conn_closes(struct host *h, uint32_t link)
{
    struct world *w = h->w;
    const struct end *peer = &w->net.links[link].end[DIALER];
    const struct client *c = peer->is_host ? NULL : w->clients[peer->who];
    const struct model_session *s = c && c->link == link ? session_at(c, h) : NULL;
    if (!s || s->closed || c->closing || h->stopping) {
        return;
    }
    bool was_away = w->faults.hiccup_host == h->index && is_long(h, s, w->faults.hiccup_ns);
    bool others_serve = !h->outage.is_over && trail_leader(w) && trail_leader(w) != h;
    if (was_away || (others_serve && c->first < c->asks_n) ||
        is_long(h, s, w->now_ns - c->confirmed_ns)) {
        w->fig.reached[REACHED_LET_GO] += !h->outage.is_over;
    } else if (faults_are_mild(w) && !c->open_hellos) {
        report_fail(&w->report,
                    "host %u closes the connection of client %u, which has waited only %" PRId64
                    " ms of its %d",
                    h->index, c->index, (w->now_ns - c->confirmed_ns) / SIM_MS, s->timeout_ms);
    }
}

// Any server may close a session, as with Apache.
void check_conn_executed(struct world *w, const struct ask *q)
{
    const struct model_session *s = model_session(w->check->model, q->session);
    if (w->hosts_n > 1 && q->xid <= s->final_xid && q->type != OP_CLOSE_SESSION &&
        !check_local_may_be_late(w, q)) {
        report_fail(&w->report,
                    "request %d of session 0x%" PRIx64 " is executed at 0x%" PRIx64
                    ", after its client got a result on another connection",
                    q->xid, s->id, q->zxid);
    }
}

void check_conn_count(struct client *c, const struct ask *q, int64_t zxid)
{
    const struct outage *o = &c->w->hosts[c->host]->outage;
    uint64_t *reached = c->w->fig.reached;
    struct model_session *s = model_session(c->w->check->model, c->session);
    if (s && q && !c->is_read_only && q->type != OP_PING && q->type != OP_SET_WATCHES &&
        q->type != OP_SET_WATCHES2 && !check_local_closed(c, q)) {
        s->final_xid = s->former_xid;
    }
    if (!o->is_over || c->live_since_ns > o->from_ns) {
        return;
    }
    reached[REACHED_KEPT] += c->kept_ns != o->from_ns;
    c->kept_ns = o->from_ns;
    if (!q) {
        reached[REACHED_KEPT_WATCH] += zxid > o->from_zxid && zxid <= o->to_zxid;
    } else if (q->sent_ns < o->from_ns && ask_is_write(q) && zxid > o->from_zxid) {
        reached[zxid <= o->to_zxid ? REACHED_FOUND_WRITE : REACHED_LATER_WRITE]++;
    }
}
