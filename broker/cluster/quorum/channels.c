// SPDX-License-Identifier: Apache-2.0
//
// A channel carries no requests of Kafka, so nothing on it is authorized, and its login cannot be
// repeated on it. The controller keeps a grant for each channel instead. It closes the channel when
// the metadata no longer admit the node, or when the login expires.
//
// A node renews the grant by a Hello on another connection, with a new login as the same user and
// from the same address. So the channel stays open, and no election follows.
//
// The other side of a channel that this node has dialed does not log in. So a controller also keeps
// a grant for the last Hello of each other controller, and has no channel to one that has lost it.
#include "base/hash.h"
#include "base/mem.h"
#include "broker/base/text.h"
#include "broker/cluster/quorum/parts.h"
#include "broker/config/listeners.h"
#include "tree/tree.h"

enum { RENEW_AGAIN_MS = 100 };

struct kgrant {
    LIST_ENTRY(kgrant) link;
    struct kquorum *q;
    uint32_t conn;         // 0: it is for the last Hello of a controller
    struct kapplicant who; // owns its user and groups
    struct ktimer expiry;
};

struct kdialed {
    LIST_ENTRY(kdialed) link;
    struct kquorum *q;
    uint32_t conn;
    int32_t node_id;
    struct ktimer due;   // for the next login
    struct kqcall *call; // or NULL
};

// ---- the side that has accepted

static bool rights_can_change(const struct kquorum *q)
{
    return kauthorizer_is_on(&q->auth) || klisteners_use(q->meta.set).sasl;
}

static void free_grant(struct kgrant *g)
{
    kloop_cancel(&g->q->loop, &g->expiry);
    LIST_REMOVE(g, link);
    mem_free((char *)g->who.user);
    ktext_drop(&g->who.groups);
    mem_free(g);
}

static void withdraw(struct kgrant *g, const char *why)
{
    log_some(&g->q->log, LOG_WARN, LOG_MANY, hash_bytes(0, slice_str(g->who.ip)),
             "closed a connection of node %d at %s on the controller listener: %s", g->who.node_id,
             g->who.ip, why);
    g->q->env->ops->cut(g->q->env, g->conn);
    free_grant(g);
}

static void on_expiry(void *grant)
{
    withdraw(grant, "it has not authenticated again before its token expired, or within "
                    "connections.max.reauth.ms");
}

static struct kgrant *add_grant(struct kquorum *q, const struct kconn *c, int32_t node_id)
{
    struct kgrant *g = mem_alloc(sizeof(*g));
    *g = (struct kgrant){.q = q, .who = kapplicant_of(c, node_id)};
    g->who.user = g->who.user ? mem_text(slice_str(g->who.user)) : NULL;
    g->who.groups = ktext_keep(g->who.groups);
    LIST_INSERT_HEAD(&q->channels.grants, g, link);
    return g;
}

static struct kgrant *last_hello_of(const struct kquorum *q, int32_t node_id)
{
    struct kgrant *g = LIST_FIRST(&q->channels.grants);
    while (g && (g->conn || g->who.node_id != node_id)) {
        g = LIST_NEXT(g, link);
    }
    return g;
}

void kchannels_on_accepted(struct kquorum *q, const struct kconn *c, int32_t node_id)
{
    struct kgrant *g = add_grant(q, c, node_id);
    g->conn = c->id;
    ktimer_init(&g->expiry, on_expiry, g);
    // The passwords of PLAIN do not change while this node runs, so a new login would succeed.
    if (c->login.until.ns && c->login.mechanism != KSASL_PLAIN) {
        kloop_at(&q->loop, &g->expiry, c->login.until);
    }
}

void kchannels_on_hello(struct kquorum *q, const struct kconn *c, int32_t node_id)
{
    if (!rights_can_change(q)) {
        return;
    }
    struct kgrant *g = last_hello_of(q, node_id);
    if (g) {
        free_grant(g);
    }
    if (node_id != q->id && knodes_find(&q->nodes, node_id)) {
        add_grant(q, c, node_id);
    }
    LIST_FOREACH (g, &q->channels.grants, link) {
        if (g->expiry.place && g->expiry.at.ns < c->login.until.ns && g->who.node_id == node_id &&
            g->who.listener == c->listener && g->who.mechanism == c->login.mechanism &&
            strcmp(g->who.user, c->login.user) == 0 && strcmp(g->who.ip, c->ip) == 0) {
            ktext_set(&g->who.groups, c->login.groups);
            kloop_at(&q->loop, &g->expiry, c->login.until);
        }
    }
}

static void cut_dialed(struct kquorum *q, int32_t node_id)
{
    const struct kdialed *r;
    LIST_FOREACH (r, &q->channels.dialed, link) {
        if (r->node_id == node_id) {
            q->env->ops->cut(q->env, r->conn);
        }
    }
}

// A pause of a millisecond for each grant bounds the cost while the metadata change often.
void kchannels_run(struct kquorum *q)
{
    struct kchannels *all = &q->channels;
    if (!rights_can_change(q) || all->pause.place || !ktree_has_metadata(q) ||
        all->zxid == tree_zxid(node_tree(q->member.node))) {
        return;
    }
    all->zxid = tree_zxid(node_tree(q->member.node));
    kadmit_on_metadata(q);
    struct arena mem = {0};
    int64_t n = 0;
    for (struct kgrant *g = LIST_FIRST(&all->grants), *next; g; g = next, n++) {
        next = LIST_NEXT(g, link);
        const char *why = kadmit_node(q, &g->who, &mem);
        if (why && g->conn) {
            withdraw(g, why);
        } else if (!g->conn && !knodes_find(&q->nodes, g->who.node_id)) {
            free_grant(g);
        } else if (why) {
            cut_dialed(q, g->who.node_id);
        }
        arena_reset(&mem);
    }
    arena_fini(&mem);
    kloop_after(&q->loop, &all->pause, n);
}

// ---- the side that has dialed

static void free_dialed(struct kdialed *r)
{
    if (r->call && !kloop_is_stopping(&r->q->loop)) { // a stop cancels all calls
        kqcall_cancel(r->call);
    }
    kloop_cancel(&r->q->loop, &r->due);
    LIST_REMOVE(r, link);
    mem_free(r);
}

static void on_renewed(struct kqcall *c, enum kqcall_result result, uint32_t conn,
                       const struct hello_status *status)
{
    (void)conn, (void)status;
    struct kdialed *r = c->owner;
    struct mono soon = mono_add_ms(r->q->env->now, RENEW_AGAIN_MS), due = c->peer.login_due;
    r->call = NULL;
    kloop_at(&r->q->loop, &r->due, result == KQCALL_OPEN && due.ns > soon.ns ? due : soon);
}

static void renew(void *dialed)
{
    struct kdialed *r = dialed;
    const struct knode *node = knodes_find(&r->q->nodes, r->node_id);
    if (node && !kloop_is_stopping(&r->q->loop)) {
        r->call = kqcall_begin(r->q, knode_target(node), r->node_id, KCHANNEL_NONE,
                               r->q->set->quorum_timeout_ms);
        r->call->done = on_renewed;
        r->call->owner = r;
    }
}

const char *kchannels_check_target(struct kquorum *q, int32_t node_id, struct arena *mem)
{
    const struct kgrant *g = last_hello_of(q, node_id);
    return g ? kadmit_node(q, &g->who, mem) : NULL;
}

void kchannels_on_dialed(struct kquorum *q, const struct kpeer *p, int32_t node_id)
{
    struct kdialed *r = mem_alloc(sizeof(*r));
    *r = (struct kdialed){.q = q, .conn = p->conn, .node_id = node_id};
    LIST_INSERT_HEAD(&q->channels.dialed, r, link);
    ktimer_init(&r->due, renew, r);
    if (p->login_due.ns && q->meta.set->listeners[0].sasl.own_mechanism != KSASL_PLAIN) {
        kloop_at(&q->loop, &r->due, p->login_due);
    }
}

// ---- both

// conn 0: all of them.
static void forget(struct kquorum *q, uint32_t conn)
{
    for (struct kgrant *g = LIST_FIRST(&q->channels.grants), *next; g; g = next) {
        next = LIST_NEXT(g, link);
        if (!conn || g->conn == conn) {
            free_grant(g);
        }
    }
    for (struct kdialed *r = LIST_FIRST(&q->channels.dialed), *next; r; r = next) {
        next = LIST_NEXT(r, link);
        if (!conn || r->conn == conn) {
            free_dialed(r);
        }
    }
}

void kchannels_on_closed(struct kquorum *q, uint32_t conn)
{
    forget(q, conn);
}

void kchannels_fini(struct kquorum *q)
{
    forget(q, 0);
}
