// SPDX-License-Identifier: Apache-2.0
//
// struct kbackup_rebuild: an operation that makes the log of one partition from the bucket, before
// its topic exists. It leaves a closed log, and the list of its segments in __remote_log_metadata.
// It can also fill the open log of a replica (refill.h).
#pragma once

#include "broker/replication/backup/downloads.h"
#include "broker/replication/backup/shelf.h"
#include "broker/replication/backup/survey.h"

// What the partitions of one topic share.
struct kbackup_target {
    struct kbackups *backups;
    struct ktier_partition of; // without the index
    struct plog_conf conf;
    bool accepts_holes;
    // The rest is zero for a replica, which takes the newest point, and has a slot of its own.
    struct kdownloads *downloads;
    struct kchoice_wish wish;
    int64_t until_ms; // see struct kbackup_survey
    // With a name, the log is a copy of that topic's, and takes the records of its segments.
    struct ktier_partition source;

    _Atomic enum kbackup_folder topic_folder;
    struct arena mem; // for the texts of the results
    size_t tasks;     // of kbackup_rebuild_discard() that are in flight
};

struct kbackup_rebuild {
    // Set by the caller, who zeroes the rest.
    struct kbackup_target *target;
    int32_t index;
    // Or NULL. Its log is replaced if the bucket has more, and otherwise `end` stays 0. The caller
    // discards the operation before that log is closed. The listing of the points is not older than
    // its condition.next_refill.
    struct kreplica *replica;
    bool only_lists; // the log of that replica stays as it is
    void (*done)(struct kbackup_rebuild *r);
    void *owner;

    int16_t error;
    struct slice text; // sentences about the error, or else about what is missing; null: none
    int64_t start, end, backup_ms;
    int32_t last_epoch; // no object and no record has a higher one
    int32_t aborted_transactions;

    // Private.
    struct kstore_log own, *log;
    enum { KREBUILD_NO_FOLDER, KREBUILD_OLD_FOLDER, KREBUILD_OWN_FOLDER } folder;
    struct kbackup_progress *progress; // until it is done
};

void kbackup_rebuild_begin(struct kbackup_rebuild *r);
// Deletes what it has built, before any log is opened that the caller asks for later. If it is not
// done yet, `done` follows soon with an error, or inside this call.
void kbackup_rebuild_discard(struct kbackup_rebuild *r);
