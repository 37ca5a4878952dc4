// SPDX-License-Identifier: Apache-2.0
//
// metrics.listener of a node that is only a controller. On other nodes the broker serves it.
#include "broker/cluster/quorum/parts.h"
#include "broker/inbound/monitor/node_metrics.h"

enum { MEASURE_MS = 5000 };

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

static void measure(struct env_job *job)
{
    struct kquorum *q = job->owner;
    q->metrics.measured = plog_space_of(job->env, q->set->quorum_dir);
}

static void on_timer(void *quorum)
{
    struct kquorum *q = quorum;
    if (!kloop_is_stopping(&q->loop)) {
        q->metrics.measures = true;
        q->metrics.job = (struct env_job){.run = measure, .owner = q};
        q->env->ops->job(q->env, ENV_LANE_READ, &q->metrics.job);
    }
}

void kquorum_metrics_on_job(struct kquorum *q)
{
    q->metrics.measures = false;
    q->metrics.space = q->metrics.measured;
    kloop_after(&q->loop, &q->metrics.timer, MEASURE_MS);
}

void kquorum_metrics_open(struct kquorum *q)
{
    struct kquorum_metrics *m = &q->metrics;
    m->monitor = (struct kmonitor){.loop = &q->loop,
                                   .write_metrics = write_metrics,
                                   .why_not_ready = why_not_ready,
                                   .owner = q};
    kmonitor_open(&m->monitor, q->set);
    if (m->monitor.http) {
        ktimer_init(&m->timer, on_timer, q);
        kloop_after(&q->loop, &m->timer, 0);
    }
}
