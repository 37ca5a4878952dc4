// SPDX-License-Identifier: Apache-2.0
//
// Our controller is sent nothing. It reads the ISR, the flaws and the registrations in the znodes.
#include "broker/metadata/leaders.h"
#include "broker/replication/controller/to_znodes.h"
#include "broker/replication/replica/manager.h"

static void propose_isr(struct kreplica *p, struct kcluster_change *change)
{
    kto_znodes_propose_isr(p, change, false);
}

static void run(struct kreplicas *rm)
{
    struct kto_controller *c = rm->to_controller;
    if (!kto_znodes_run(rm)) {
        return;
    }
    kto_znodes_write(rm, &c->due); // they were meant for a controller of Apache Kafka
    if (c->leaves) {
        c->leaves = false;
        kchange_send(rm->admin, kcluster_change_new(KCLUSTER_RESIGN, 0));
    }
}

// The quorum may end with this node, and then nobody could take it out of an ISR.
static bool has_left(const struct kreplicas *rm)
{
    return kto_znodes_has_left(rm) && !(rm->set->is_controller && kleaders_rely_on_self(rm->meta));
}

const struct kcontroller_ops kto_own = {
    .propose_isr = propose_isr, .run = run, .leave = kto_znodes_leave, .has_left = has_left};
