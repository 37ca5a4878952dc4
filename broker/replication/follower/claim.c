// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/follower/claim.h"

#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/metadata/links.h"
#include "broker/replication/follower/fetcher.h"
#include "broker/replication/replica/manager.h"

// Kafka and earlier releases would leave the follower waiting. A missing broker is soon replaced.
static bool would_be_heard(const struct kmetadata *meta, const struct kcluster_partition *state)
{
    const struct kcluster_broker *controller = kbrokers_find(meta, meta->controller);
    bool would = !controller || controller->answers;
    for (int32_t i = 0; i < state->isr_n; i++) {
        const struct kcluster_broker *b = kbrokers_find(meta, state->isr[i]);
        would &= !b || b->reports;
    }
    return would;
}

bool kclaim_is_possible(const struct kreplica *p, const struct fetch_response_partition *diverged)
{
    const struct kcluster_partition *state = kleaders_latest(p->topic, p->index);
    const struct kpart_log *log = &p->core.log;
    int32_t epoch = diverged->diverging_epoch.epoch;
    int64_t at = diverged->diverging_epoch.end_offset;
    if (!state->lossy_epoch || epoch < 0 || at >= log->end || log->start == log->end ||
        diverged->high_watermark > at) {
        return false;
    }
    if (kmirror_of(p->rm->meta, p->topic).state == KMIRROR_REWINDING) { // the cut is on purpose
        return false;
    }
    struct plog_epoch ours = plog_epochs_end(&p->epochs, epoch, log->end);
    bool continues = at == diverged->log_start_offset || (ours.epoch == epoch && ours.start >= at);
    bool is_refuted = p->claim.state == KCLAIM_REFUTED && p->claim.epoch == p->core.epoch;
    return continues && plog_epochs_at(&p->epochs, log->end - 1) < state->lossy_epoch &&
           !is_refuted && !kreplica_is_damaged(p) && !p->topic->conf.unclean_election &&
           !kcluster_relies_on(state, p->rm->self) && would_be_heard(p->rm->meta, state);
}

void kclaim_check(struct kreplica *p, int64_t at)
{
    if (p->claim.epoch != p->core.epoch || p->claim.at != at) {
        p->claim = (struct kclaim){.epoch = p->core.epoch, .at = at};
    }
    p->follow.seek = KSEEK_CLAIM;
    kfetcher_set_state(p, KFOLLOW_OUT_OF_RANGE);
}

void kclaim_on_end(struct kreplica *p, int64_t end)
{
    bool holds = end == p->claim.at;
    if (holds && p->claim.state != KCLAIM_HOLDS) {
        log_some(&p->rm->env->log, LOG_WARN, LOG_MANY, 0,
                 "%.*s-%d: the leader, broker %d, lacks the records from offset %lld to %lld; "
                 "this replica has them, and asks to lead",
                 SLICE_ARG(p->topic->image->name), p->index, p->core.leader, (long long)end,
                 (long long)p->core.log.end - 1);
    }
    p->claim.state = holds ? KCLAIM_HOLDS : KCLAIM_REFUTED;
    kcondition_review(p);
    kfetcher_retry(p);
}
