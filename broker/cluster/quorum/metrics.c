// SPDX-License-Identifier: Apache-2.0
//
// Counts what a controller does with its log, and serves metrics.listener on a node that is only a
// controller. On other nodes the broker serves it.
#include "broker/cluster/quorum/parts.h"

// ---- the log

// The low half of a zxid counts the transactions of its epoch.
static int64_t count_between(int64_t from, int64_t to)
{
    return to <= from ? 0 : to >> 32 == from >> 32 ? to - from : to & UINT32_MAX;
}

// One transaction at a time is timed.
static void time_commit(struct kquorum *q, const struct node_progress *now)
{
    struct kquorum_metrics *m = &q->metrics;
    if (m->timed_zxid && now->applied >= m->timed_zxid) {
        q->port.log.commit_us += (q->env->now.ns - m->timed_since.ns) / 1000;
        q->port.log.commits++;
        m->timed_zxid = 0;
    }
    if (!m->timed_zxid && now->appended > m->seen.appended) {
        m->timed_zxid = now->appended;
        m->timed_since = q->env->now;
    }
}

void kquorum_metrics_publish(struct kquorum *q)
{
    struct kquorum_log *to = &q->port.log;
    const struct node_progress *was = &q->metrics.seen;
    if (!q->set->metrics.name || !kquorum_node(q)) {
        return;
    }
    struct node_progress now = node_progress(kquorum_node(q));
    int64_t added = to->exists ? count_between(was->appended, now.appended) : 0;
    if (q->member.view.is_elected) {
        to->appended += added;
        time_commit(q, &now);
    } else {
        q->metrics.timed_zxid = 0;
        to->fetched += added;
        to->bytes_in += now.bytes_in - was->bytes_in;
        to->bytes_out += now.bytes_out - was->bytes_out;
        to->packets_in += now.packets_in - was->packets_in;
        to->packets_out += now.packets_out - was->packets_out;
    }
    to->is_voter = kvoters_have(&q->member.voters, q->id);
    to->vote = to->is_voter && now.vote >= 0 && now.vote <= INT32_MAX ? (int32_t)now.vote : -1;
    to->end = now.appended;
    to->committed = q->member.view.serving ? now.applied : to->committed;
    to->exists = true;
    q->metrics.seen = now;
}

// ---- the listener

static bool write_metrics(void *quorum, struct prom *p)
{
    struct kquorum *q = quorum;
    kquorum_findings_put_metrics(q, p);
    knode_put_quorum(p, &q->port, false);
    knode_put_raft(p, &q->port, q->port.leader, &q->metrics.meters, q->env->now);
    knode_put_connections(p, &q->net);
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
    m->meters = knode_meters_at(q->env->now);
    kmonitor_open(&m->monitor, q->set);
}
