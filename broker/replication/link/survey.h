// SPDX-License-Identifier: Apache-2.0
//
// struct klink_survey: compares the mirrors that are about to end with what the user has asked the
// link for. It notes the topics that have no mirror, and the offsets that lack before the mirrors'
// ends. The ends are left to its parent.
#pragma once

#include "broker/replication/link/job.h"

// The same partitions in the same order, with their names at each site.
struct klink_partitions {
    struct list_offsets_request own, at_source;
};

struct klink_survey {
    struct klink_job job;               // first
    struct klink_partitions partitions; // of the mirrors whose source is there
    const char *obstacle;               // to a promotion, or NULL

    // Private.
    struct kcall *listing, *own_starts, *source_starts, *expired;
    struct klink_job *search;
    struct list_offsets_request *kept; // asks for the first record that has not expired
    bool has_late_starts;
};

struct klink_survey *klink_survey(struct klink_job *parent, int32_t timeout_ms);

void klink_partitions_init(struct klink_partitions *p, struct ktask *t, int32_t topics_max);
void klink_partitions_add(struct klink_partitions *p, struct ktask *t, struct slice own,
                          struct slice at_source, int32_t partitions_n);
// A copy of one of the two requests that asks for this timestamp.
struct list_offsets_request *klink_partitions_at(const struct list_offsets_request *all,
                                                 struct ktask *t, int64_t timestamp);
// The offset of a partition in the response to such a request. If that has an error, it fails `t`.
int64_t klink_offset_in(struct ktask *t, const struct kcall *c, int32_t topic, int32_t partition);
