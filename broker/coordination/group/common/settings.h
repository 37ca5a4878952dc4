// SPDX-License-Identifier: Apache-2.0
//
// What the group coordinator is given, and the positions that it reports.
#pragma once

#include "broker/base/features.h"
#include "broker/base/group_config.h"
#include "broker/coordination/frame/step.h"

// What the coordinator reads of its broker during a step. These functions change nothing.
struct kgroup_view {
    const void *of; // their first argument
    const struct kfeatures *features;
    struct kgroup_config (*config)(const void *of, struct slice group_id);
    // Returns the largest batch that a partition of __consumer_offsets takes, or 0 if it takes none
    // now, because it has too few replicas in sync or its disk is full.
    size_t (*batch_max)(const void *of, int32_t partition);
    bool (*may_describe)(const void *of, const char *user, struct slice user_groups,
                         const char *host, struct slice topic);
};

struct kgroup_settings {
    uint64_t seed; // random: for tables
    uint64_t salt; // random: member ids follow from both, so they do not give the seed away
    int32_t session_min_ms;     // group.min.session.timeout.ms
    int32_t session_max_ms;     // group.max.session.timeout.ms
    int32_t initial_delay_ms;   // group.initial.rebalance.delay.ms
    int32_t members_max;        // group.max.size
    int32_t metadata_max;       // offset.metadata.max.bytes, which counts UTF-16 units
    int64_t retention_ms;       // offsets.retention.minutes
    int64_t retention_check_ms; // offsets.retention.check.interval.ms
    int64_t pattern_refresh_ms; // group.consumer.regex.refresh.interval.ms
    int64_t share_repair_ms;    // group.share.initialize.retry.interval.ms
    struct kgroup_view view;
    size_t memory_limit; // for kbudget_share()
};

// A partition that a group reads.
struct kgroup_position {
    struct slice group, topic;
    int32_t partition;
    int64_t offset;                       // that is committed, unless:
    const struct kmsg_uuid *shared_topic; // a share coordinator has the position
    struct slice metadata;                // of the commit
};

typedef void kgroup_position_fn(void *ctx, const struct kgroup_position *p);
