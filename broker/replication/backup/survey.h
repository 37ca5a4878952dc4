// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup_survey: finds out from the objects alone what the bucket has of one partition.
// Without a state, as in a bucket of Kafka's, the manifests of the segments tell it.
#pragma once

#include "broker/outbound/bucket/bucket.h"
#include "broker/replication/backup/state.h"
#include "broker/storage/tier/list.h"

struct kbackup_survey {
    // Set by the caller, who zeroes the rest.
    const char *prefix;
    struct ktier_partition of;
    bool is_tiered;
    bool keeps_holes; // the log begins before them, or its leader would delete those segments

    // The log to be built has tiered segments from `start` to `copied_end`, and then the pieces.
    int64_t start, copied_end;
    struct kbackup_state state; // `writes` is 0 if there is none; it has only pieces to be used
    struct ktier_list list;     // the segments that can be read
    struct plog_epochs epochs;
    struct buf producers; // their snapshot at `copied_end`, if that is above `start`
    int32_t last_epoch;   // the highest that any object shows; -1: none
    struct buf missing;   // sentences about what is known to be lost
    bool has_hole;        // retention cannot explain all of that

    // Private.
    enum { KSURVEY_STATE, KSURVEY_NAMES, KSURVEY_MANIFESTS } stage;
    struct kbackup_object *objects;
    size_t objects_n, objects_cap, objects_read;
    struct kbackup_flaw {
        int64_t start;
        char why[KBUCKET_WHY_MAX]; // "": there is none
    } low, high;                   // of the segments that cannot be used, the first and the last
};

// It blocks like the calls of the bucket. After an error, another call goes on where it has failed.
must_check enum err kbackup_survey_run(struct kbackup_survey *s, struct kbucket_call *c);
// Adds a sentence to `missing`, unless that is long enough.
void kbackup_survey_miss(struct kbackup_survey *s, const char *sentence);
void kbackup_survey_fini(struct kbackup_survey *s);
