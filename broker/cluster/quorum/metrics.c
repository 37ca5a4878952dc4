// SPDX-License-Identifier: Apache-2.0
//
// metrics.listener of a node that is only a controller. On other nodes the broker serves it.
#include "broker/cluster/quorum/parts.h"
#include "broker/inbound/monitor/node_metrics.h"

static bool write_metrics(void *quorum, struct prom *p)
{
    const struct kquorum *q = quorum;
    knode_put_quorum(p, &q->port, false);
    knode_put_disks(p, &(struct kdisk){q->set->metadata_dir, q->metrics.space}, 1);
    knode_put_logins(p, kauth_count(&q->auth), q->env->now);
    return true;
}

static const char *why_not_ready(void *quorum)
{
    const struct kquorum *q = quorum;
    if (q->has_failed) {
        return "this controller has failed; see its log";
    }
    if (q->port.is_excluded) {
        return "the other controllers have another history; see this controller's log";
    }
    if (q->port.is_unreachable) {
        return "no other voter can connect to this controller";
    }
    return q->port.leader < 0 ? "this controller has not caught up with a leader" : NULL;
}

// ---- the disk

static void measure(void *quorum, struct env *env)
{
    struct kquorum *q = quorum;
    q->metrics.measured = plog_space_of(env, q->set->quorum_dir);
}

static void on_measured(void *quorum)
{
    struct kquorum *q = quorum;
    q->metrics.space = q->metrics.measured;
}

void kquorum_metrics_open(struct kquorum *q)
{
    struct kquorum_metrics *m = &q->metrics;
    m->monitor = (struct kmonitor){.loop = &q->loop,
                                   .write_metrics = write_metrics,
                                   .why_not_ready = why_not_ready,
                                   .measure = measure,
                                   .on_measured = on_measured,
                                   .owner = q};
    kmonitor_open(&m->monitor, q->set);
}
