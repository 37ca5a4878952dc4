// SPDX-License-Identifier: Apache-2.0
//
// The answer of /readyz, which has two readers:
//
// - A rolling restart stops the next broker when this one is ready. So a start ends only when this
//   broker can take over from any other.
// - A load balancer sends no client to a broker that is not ready. So after the start only faults
//   of this broker count. A loss of the controllers would hit all brokers at once.
#include "broker/inbound/api/query.h"
#include "broker/metadata/brokers.h"
#include "broker/server/parts.h"

static const char *find_disk_fault(const struct kbroker *b)
{
    for (size_t i = 0; i < b->store.dirs_n; i++) {
        if (!b->store.dirs_failed[i] && !b->store.dirs_full[i]) {
            return b->loop.health.is_unwell ? "a disk hangs" : NULL;
        }
    }
    return b->store.space.full_n ? "the disk is full" : "the disk has failed";
}

static const char *find_fault(const struct kbroker *b)
{
    const char *of_disk = find_disk_fault(b);
    if (b->loop.phase != KPHASE_RUNNING) {
        return "this broker is stopping";
    }
    if (!b->meta.ready) {
        return "the cluster has not accepted this broker yet";
    }
    if (of_disk) {
        return of_disk;
    }
    if (!kbrokers_find(&b->meta, b->meta.self.id)) {
        return "this broker has lost its registration";
    }
    if (b->heartbeats.is_suspect) {
        return "the other brokers count this one as failed";
    }
    return kheartbeats_is_stranded(b) ? "this broker is cut off from the whole cluster" : NULL;
}

// ---- the start

// A replica that a reassignment adds, or that has no leader or no usable log, is not waited for. It
// may take for ever, and the cluster did not rely on it before the restart either.
static bool lags(const struct kbroker *b, const struct kreplica *r,
                 const struct kcluster_partition *p)
{
    int32_t self = b->meta.self.id;
    if (r->state != KREPLICA_OPEN || b->store.dirs_full[r->log.dir] ||
        !kbrokers_find(&b->meta, p->leader) ||
        !kcluster_ids_have(p->replicas, p->replicas_n, self) ||
        kcluster_ids_have(p->adding, p->adding_n, self)) {
        return false;
    }
    return p->before_crash || !kcluster_ids_have(p->isr, p->isr_n, self);
}

static const char *find_unready_replica(const struct kbroker *b)
{
    const char *why = NULL;
    const struct kreplica *p;
    TAILQ_FOREACH (p, &b->replicas.all, link) {
        const struct kcluster_topic *t = p->topic->image;
        if (p->index >= t->partitions_n) {
            continue;
        }
        if (p->state == KREPLICA_OPENING) {
            return "this broker is opening its logs";
        }
        if (!why && !t->deleting && lags(b, p, &t->partitions[p->index])) {
            why = "this broker's replicas have not caught up with their leaders";
        }
    }
    return why;
}

static const char *find_unfinished_start(const struct kbroker *b)
{
    const struct kcoordinators *c = &b->coordinators;
    const char *of_replicas = find_unready_replica(b);
    if (of_replicas) {
        return of_replicas;
    }
    if (kcoordinator_is_loading(&c->groups) || kcoordinator_is_loading(&c->txns) ||
        kcoordinator_is_loading(&c->shares)) {
        return "this broker is loading groups or transactions";
    }
    if (b->handlers.quorum && b->handlers.quorum->is_excluded) {
        return "the other controllers have another history; see this node's log";
    }
    // With zookeeper.connect, the controllers may wait for `reeve-broker move`.
    if (b->handlers.quorum && b->set->is_controller && !*b->set->zookeeper_connect &&
        b->handlers.quorum->leader < 0) {
        return "this node's controller has not caught up with a leader";
    }
    if (b->handlers.quorum && b->handlers.quorum->is_unreachable) {
        return "no other voter can connect to this node's controller";
    }
    return NULL;
}

const char *kmetrics_why_not_ready(struct kbroker *b)
{
    const char *why = find_fault(b);
    if (!why && !b->metrics.has_started) {
        why = find_unfinished_start(b);
        b->metrics.has_started = !why;
    }
    return why;
}
