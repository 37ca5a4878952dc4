// SPDX-License-Identifier: Apache-2.0
//
// What topics have in the store of tiered storage, from Reeve's own fields of DescribeLogDirs.
#pragma once

#include "broker/operate/manage/manage.h"

// Of a partition, as its leader has it, or of a whole topic. -1: it has none, or it is unknown.
struct kmanage_tier {
    bool is_used;    // it is tiered, or has a backup; false: the rest is not set
    bool is_loading; // a leader does not know the remote segments yet
    int64_t remote_bytes, remote_segments;
    int64_t upload_lag_bytes, upload_lag_ms; // of the closed segments that wait for their upload
    int64_t backup_bytes, backup_lag_ms;
    struct slice trouble; // why the last transfer has failed, or empty
};

struct kmanage_tier kmanage_tier_of(const struct describe_log_dirs_response_tier *x);
// Adds a partition to its topic: the sum of sizes, the longest lag, and the first trouble.
void kmanage_tier_add(struct kmanage_tier *sum, const struct kmanage_tier *t);
const char *kmanage_tier_state(const struct kmanage_tier *t); // "ok", "loading" or "failing"

// Nothing unless it is used, and else
//   "tier": {"state": "ok", "remote_bytes": 9000, "remote_segments": 9, "upload_lag_bytes": 0,
//     "upload_lag_ms": 0, "backup_bytes": 300, "backup_lag_ms": 1200, "trouble": null}
void kmanage_tier_json(struct json *j, const struct kmanage_tier *t);
