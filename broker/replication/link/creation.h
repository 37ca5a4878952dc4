// SPDX-License-Identifier: Apache-2.0
//
// Creates mirrors: checks the topics, finds their starts at the source, reserves their names, and
// creates them. A name is reserved first, so no producer ever writes to a mirror.
#pragma once

#include "broker/replication/link/job.h"

struct klink_newcomer {
    struct slice name; // first
    const struct metadata_response_topic *theirs;
    struct kconfig settings;
    struct slice min_in_sync; // of the source, or null
    int64_t tombstones_ms;
    bool has_start;  // the link's start applies to it
    bool is_refused; // the result; a trouble says why

    // Private.
    struct klink_write *reservation; // or NULL
    bool is_dropped;
    struct slice starts;
};

// `v` is sorted by name, and must outlast the child.
void klink_create_mirrors(struct klink_job *parent, struct klink_newcomer *v, int32_t n);
// The time at which the link was told to start at the end, or 0.
int64_t klink_end_given_ms(const struct klink_conf *conf);
// Warns if a mirror has fewer replicas than its source, or will have, unless the link says so.
void klink_check_replicas(struct klink_job *j, const struct klink_conf *conf, struct slice name,
                          const struct metadata_response_topic *theirs);
