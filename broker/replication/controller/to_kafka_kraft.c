// SPDX-License-Identifier: Apache-2.0
//
// Apache Kafka's controllers in KRaft mode get all requests through the source of the metadata.
// They learn of flawed replicas from directories.c.
#include "broker/replication/controller/to_controller.h"
#include "broker/replication/replica/manager.h"

// A broker that restarts leaves each ISR, which changes the version of the partition. So only the
// epoch of a replica that joins has to be checked (KIP-903).
static void put_epochs(const struct kreplica *p, struct kcluster_change *change)
{
    const struct kcluster_partition *state = change->topic.partitions;
    int64_t *epochs = arena_alloc(&change->mem, (size_t)state->isr_n * sizeof(*epochs));
    for (int32_t i = 0; i < state->isr_n; i++) {
        epochs[i] = kpart_replica(&p->core, state->isr[i])->in_sync ? -1 : p->proposal.joiner_epoch;
    }
    change->isr_epochs = epochs;
}

static void propose_isr(struct kreplica *p, struct kcluster_change *change)
{
    put_epochs(p, change);
    kchange_send(p->rm->admin, change);
}

static void on_resigned(void *owner, const struct kcluster_update *result)
{
    (void)result;
    ((struct kreplicas *)owner)->to_controller->may_leave = true;
}

static void leave(struct kreplicas *rm)
{
    struct kcluster_change *change = kchange_message(rm->admin, KCLUSTER_RESIGN, SLICE_NULL);
    kchange_await(rm->admin, &rm->to_controller->resignation, change, on_resigned, rm);
    kchange_send(rm->admin, change);
}

static bool has_left(const struct kreplicas *rm)
{
    return rm->to_controller->may_leave;
}

const struct kcontroller_ops kto_kafka_kraft = {
    .propose_isr = propose_isr, .run = kdirectories_run, .leave = leave, .has_left = has_left};
