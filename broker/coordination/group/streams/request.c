// SPDX-License-Identifier: Apache-2.0
//
// The checks of a StreamsGroupHeartbeat that need no group. Kafka:
// GroupCoordinatorService.throwIfStreamsGroupHeartbeatRequestIsInvalid
#include "broker/base/text.h"
#include "broker/coordination/group/streams/streams.h"
#include "broker/limits.h"

static bool has_pattern(const struct streams_topology *t)
{
    bool has = false;
    for (int32_t i = 0; t && i < t->subtopologies_n; i++) {
        has = has || t->subtopologies[i].source_topic_regex_n;
    }
    return has;
}

static const char *fault_of(const struct streams_group_heartbeat_request *q)
{
    bool joins = q->member_epoch == KMODERN_JOIN;
    int lists = !!q->active_tasks + !!q->standby_tasks + !!q->warmup_tasks;
    const struct {
        bool applies;
        const char *text;
    } faults[] = {
        {has_pattern(q->topology), "Regular expressions for source topics are not supported yet."},
        {ktext_is_blank(q->member_id), "MemberId can't be empty."},
        {ktext_is_blank(q->group_id), "GroupId can't be empty."},
        {ktext_is_blank(q->instance_id), "InstanceId can't be empty."},
        {ktext_is_blank(q->rack_id), "RackId can't be empty."},
        {joins && q->rebalance_timeout_ms == -1,
         "RebalanceTimeoutMs must be provided in first request."},
        {joins && (!q->active_tasks || q->active_tasks_n),
         "ActiveTasks must be empty when (re-)joining."},
        {joins && (!q->standby_tasks || q->standby_tasks_n),
         "StandbyTasks must be empty when (re-)joining."},
        {joins && (!q->warmup_tasks || q->warmup_tasks_n),
         "WarmupTasks must be empty when (re-)joining."},
        {joins && !q->topology, "Topology must be non-null when (re-)joining."},
        {q->member_epoch == KMODERN_STATIC_LEAVE && !q->instance_id.p, "InstanceId can't be null."},
        {q->member_epoch < KMODERN_STATIC_LEAVE,
         "MemberEpoch must be greater than or equal to -2."},
        {lists && lists < KSTREAMS_ROLES, "If one task-type is non-null, all must be non-null."},
        {q->client_tags_n > KLIMIT_CLIENT_TAGS,
         "The member exceeds a limit (" KLIMIT_NAME(CLIENT_TAGS) ")."},
    };
    for (size_t i = 0; i < sizeof(faults) / sizeof(*faults); i++) {
        if (faults[i].applies) {
            return faults[i].text;
        }
    }
    return NULL;
}

static const char *fault_of_topology(const struct streams_topology *t, struct arena *mem)
{
    const char *limit = ktopology_check_size(t);
    if (limit) {
        return arena_fmt(mem, "The topology exceeds a limit (%s).", limit);
    }
    if (t->epoch < 0) { // it would pass for a stale topology, which is not compared
        return "The topology epoch is negative.";
    }
    for (int32_t i = 0; i < t->subtopologies_n; i++) {
        for (int32_t k = 0; k < t->subtopologies[i].state_changelog_topics_n; k++) {
            const struct streams_topic_info *x = &t->subtopologies[i].state_changelog_topics[k];
            if (x->partitions) {
                return arena_fmt(mem,
                                 "Changelog topic %.*s must have an undefined partition count, but "
                                 "it is set to %d.",
                                 SLICE_ARG(kmsg_shorten(x->name)), x->partitions);
            }
        }
    }
    return NULL;
}

int16_t kstreams_check_request(struct kgroup_coord *c,
                               const struct streams_group_heartbeat_request *q,
                               struct slice *message)
{
    const char *fault = fault_of(q);
    // A client that is about to join again takes the epoch of a late response for its own. Kafka's
    // INVALID_REQUEST would end the application. After this error it joins with the epoch 0.
    if (!fault && q->topology && q->member_epoch != KMODERN_JOIN) {
        *message = SLICE_LIT("Topology can only be provided when (re-)joining.");
        return KERR_FENCED_MEMBER_EPOCH;
    }
    const char *of_topology =
        !fault && q->topology ? fault_of_topology(q->topology, &c->frame.mem) : NULL;
    if (!fault && !of_topology) {
        return KERR_NONE;
    }
    *message = slice_str(fault ? fault : of_topology);
    return fault ? KERR_INVALID_REQUEST : KERR_STREAMS_INVALID_TOPOLOGY;
}
