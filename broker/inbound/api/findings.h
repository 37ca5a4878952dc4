// SPDX-License-Identifier: Apache-2.0
//
// struct kfinder: asks the parts of the broker for their findings. It looks by a timer, and
// whenever a client asks. Each look goes to the tracker, which has the events and the gauges.
//
// DescribeLogDirs carries the findings in tagged fields. `reeve kafka status` sends that request to
// each broker anyway, it needs Describe on the cluster, and a broker that does not know the tags
// ignores them.
//
// A survey of the disks is a job, and lists folders. So the timer begins one seldom, and its looks
// use the last result. They also go on while a disk hangs.
#pragma once

#include "broker/base/tracker.h"
#include "broker/inbound/api/handlers.h"
#include "broker/storage/store/store.h"

struct kfinder {
    struct khandlers *handlers;
    void (*find_above)(void *owner, struct kfindings *to); // what only higher parts know
    void *owner;

    struct ktracker tracker;
    struct ktimer timer;
    struct kfindings of_disks;
    struct kstore_task survey;
    struct kfindings surveyed; // belongs to the job
    bool surveys;
    struct mono survey_at;
    size_t losses; // at the beginning of the last survey
};

void kfinder_init(struct kfinder *f); // the caller has set the first group
void kfinder_fini(struct kfinder *f); // when the store is idle

void kfindings_of_disks(struct kstore *store, struct kfindings *to);      // in a job
void kfindings_of_links(const struct khandlers *h, struct kfindings *to); // link_findings.c
// Takes over the findings of the disks, adds the others, and puts all into the response.
void kfindings_put(struct krequest *r, struct kfindings *of_disks,
                   struct describe_log_dirs_response *out);
