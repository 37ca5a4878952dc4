// SPDX-License-Identifier: Apache-2.0
#include "node/node_handover.h"

#include "node/node_parts.h"

enum {
    COMMIT_MS = 100,     // what was proposed may take so long; learners go on to send requests
    PATIENCE_MS = 10000, // all others leave in this time, see DRAIN_PART
    DRAIN_PART = 20,     // this part of the clients, and one, leave in a tick
    ASIDE_MS = 500       // far more than an election among connected servers takes
};

size_t node_live_followers(const struct node *n)
{
    const struct leader *l = n->role.leader;
    size_t live = 0;
    for (size_t i = 0; i < leader_peers(l); i++) {
        struct leader_peer p = leader_peer_at(l, i);
        live += p.is == LEARNER_IS_LIVE && !p.observer;
    }
    return live;
}

// Whether more than half of the voters are synchronised followers. With weights or groups this is
// not exactly a quorum; then this server may be elected again.
static bool others_can_elect(const struct node *n)
{
    return 2 * node_live_followers(n) > n->membership.committed->voters_n;
}

const char *node_hand_over(struct node *n)
{
    if (!n->member) {
        return "this server stands alone";
    }
    if (n->state != NODE_RUNNING || !role_leads(&n->role)) {
        return "this server does not lead";
    }
    if (!others_can_elect(n)) {
        return "the other servers cannot elect a leader: too few of them are synchronised";
    }
    if (!n->handover.begun) {
        log_info(&n->env->log, "handing the leadership over, as asked");
        n->handover.begun = true;
        n->handover.by = mono_add_ms(n->env->now, COMMIT_MS);
        serve_hold_writes(n->clients.serve, true);
    }
    return NULL;
}

void node_continue_handover(struct node *n)
{
    struct handover *h = &n->handover;
    bool leads = role_leads(&n->role);
    if (!h->begun || (leads && (leader_in_flight(n->role.leader) > 0 || n->backlog.first) &&
                      n->env->now.ns < h->by.ns)) {
        return;
    }
    if (leads) {
        election_port_close(n->election_port); // the others need not wait for this server's vote
        role_resign(&n->role, "the leadership is handed over");
        node_run(n);
        role_stand_aside(&n->role, ASIDE_MS);
    }
    h->begun = false;
    serve_hold_writes(n->clients.serve, n->writes_held);
}

// ---- clients ------------------------------------------------------------------------------------

static const char *drain(struct node *n)
{
    if (!n->member) {
        return "this server stands alone: its clients have no other one";
    }
    if (!serve_drains(n->clients.serve)) {
        log_info(&n->env->log, "moving the clients to other servers, as asked");
        n->handover.patient_until = mono_add_ms(n->env->now, PATIENCE_MS);
        n->handover.drained = false;
        serve_drain(n->clients.serve, true);
        (void)node_hand_over(n); // a leader that nobody can follow stays one
    }
    return NULL;
}

static const char *resume(struct node *n)
{
    if (!serve_drains(n->clients.serve)) {
        return "this server is not being drained";
    }
    log_info(&n->env->log, "taking clients again, as asked");
    serve_drain(n->clients.serve, false);
    return NULL;
}

void node_drain_on_tick(struct node *n)
{
    struct handover *h = &n->handover;
    if (!serve_drains(n->clients.serve) || h->drained) {
        return;
    }
    bool impatient = n->env->now.ns >= h->patient_until.ns;
    size_t some = 1 + n->clients.n / DRAIN_PART;
    h->drained = serve_drain_some(n->clients.serve, some, impatient) == 0;
    if (h->drained) {
        log_info(&n->env->log, "no client is left");
    }
}

const char *node_maintain(struct node *n, const char *command)
{
    return strcmp(command, "drain") == 0    ? drain(n)
           : strcmp(command, "resume") == 0 ? resume(n)
                                            : node_hand_over(n);
}
