// SPDX-License-Identifier: Apache-2.0
//
// Plans new offsets for a group, and stores them if `execute` is set. With `execute`, the task
// fails with NON_EMPTY_GROUP while the group has members. A partition with a failure keeps its
// offset, and the others are changed.
//
// To store exactly what a plan has shown, send its partitions back with KMANAGE_TO_LISTED.
#pragma once

#include "broker/operate/manage/groups.h"

enum kmanage_reset_to {
    KMANAGE_TO_EARLIEST,
    KMANAGE_TO_LATEST,
    KMANAGE_TO_OFFSET, // `value`
    KMANAGE_TO_TIME,   // the first record at or after `value` (ms since 1970), or else the end
    KMANAGE_TO_SHIFT,  // the present offset plus `value`
    KMANAGE_TO_LISTED, // the offset of each target
};

struct kmanage_reset_target {
    struct slice topic;
    int32_t partition; // -1: all of the topic
    int64_t offset;    // for KMANAGE_TO_LISTED
};

struct kmanage_reset_change {
    struct kmanage_position at; // before the change; it also has the failure of the change
    int64_t new_offset;         // -1: unknown
    bool is_clamped;            // the wanted offset is outside the log, so this is the nearest one
};

struct kmanage_reset {
    struct ktask task;
    struct slice group;
    enum kmanage_reset_to to;
    int64_t value;
    const struct kmanage_reset_target *targets; // none: each partition in which it has an offset
    int32_t targets_n;
    bool is_share; // a group that does not exist becomes a share group
    bool execute;

    enum kmanage_group_type type;
    bool exists, is_running;
    bool has_state; // a streams group with state stores, which keep what they have
    struct kmanage_reset_change *changes; // sorted
    int32_t changes_n;

    struct kmanage_reset_work *work; // private
};

void kmanage_reset_begin(struct kmanage_reset *op);

// {"group": "billing", "type": "classic", "exists": true, "running": false, "executed": false,
//  "has_state": false,
//  "partitions": [{"topic": "orders", "partition": 0, "offset": 80, "new_offset": 0,
//    "start_offset": 0, "end_offset": 200, "clamped": false, "error": null}]}
void kmanage_reset_json(struct json *j, const struct kmanage_reset *op);
