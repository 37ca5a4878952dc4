// SPDX-License-Identifier: Apache-2.0
//
// Keeps a server that the others cannot reach from blocking them (docs/decisions/0052).
#include "node/node_parts.h"

static void get_leader_facts(const struct node *n, struct probation_facts *f)
{
    struct disk_epochs epochs;
    disk_get_epochs(n->storage.disk, &epochs);
    int64_t epoch = role_epoch(&n->role);
    f->saves = epochs.accepted < epoch ? 1 : epochs.current < epoch ? 2 : 0;
    f->patience_min_ms = n->cfg->max_wait_for_epoch_ms;
    for (const struct peer_conn *c = n->quorum_port.peers.first; c; c = c->next) {
        for (int i = 0; !c->closing && i <= c->epochs_saved; i++) {
            f->saved[i] |= probation_bit(n->membership.committed, c->sid);
        }
    }
}

static void get_learner_facts(const struct node *n, struct probation_facts *f)
{
    const struct quorum_port *p = &n->quorum_port;
    f->is_deaf = !p->has_heard;
    f->is_excused =
        mono_diff_ms(n->env->now, p->heard_at) < 2 * n->tick_ms || !disk_settled(n->storage.disk);
}

static void tick_probation(struct node *n)
{
    struct probation_facts f = {.tick_ms = n->tick_ms};
    if (n->role.leader) {
        get_leader_facts(n, &f);
    } else {
        get_learner_facts(n, &f);
    }
    const char *why = election_port_tick_probation(n->election_port, &f);
    if (why) {
        role_resign(&n->role, why);
    }
}

void node_election_tick(struct node *n)
{
    if (n->member && role_exists(&n->role) && !n->role.over && !n->role.serving) {
        tick_probation(n);
    }
}
