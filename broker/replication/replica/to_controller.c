// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/to_controller.h"

#include "broker/metadata/rules.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/to_znodes.h"

static const struct kcontroller_ops *ops_of(const struct kreplicas *rm)
{
    static const struct kcontroller_ops *const ops[KCONTROLLER_KINDS] = {
        [KCONTROLLER_OWN] = &kto_own,
        [KCONTROLLER_KAFKA_ZK] = &kto_kafka_zk,
        [KCONTROLLER_KAFKA_KRAFT] = &kto_kafka_kraft};
    return ops[krules_of(rm->meta)->kind];
}

void kto_controller_init(struct kreplicas *rm)
{
    rm->to_controller.call = (struct kpeers_call){.use = KPEERS_TO_CONTROLLER, .owner = rm};
    rm->to_controller.target = -1;
    TAILQ_INIT(&rm->to_controller.due);
    TAILQ_INIT(&rm->to_controller.sent);
    TAILQ_INIT(&rm->to_controller.barred);
}

void kto_controller_fini(struct kreplicas *rm)
{
    kto_znodes_fini(rm);
    kloop_cancel(rm->loop, &rm->to_controller.retry);
    kchange_cancel(rm->admin, &rm->to_controller.resignation);
}

void kto_controller_propose_isr(struct kreplica *p, struct kcluster_change *change)
{
    ops_of(p->rm)->propose_isr(p, change);
}

void kto_controller_leave(struct kreplicas *rm)
{
    ops_of(rm)->leave(rm);
}

bool kto_controller_has_left(const struct kreplicas *rm)
{
    return ops_of(rm)->has_left(rm);
}

void kto_controller_run(struct kreplicas *rm)
{
    ops_of(rm)->run(rm);
}
