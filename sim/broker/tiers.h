// SPDX-License-Identifier: Apache-2.0
//
// struct tiers: a cluster with --tiered, whose topics move their segments to the store within
// seconds. The steady topic keeps all records, and the scratch topic may have a retention.
//
//   tiers.c      the settings, the administrator's changes, the faults of the store
//   copies.c     which segments are in the store
//   gaps.c       what a replica has only in the store
//   backups.c    the restore points
//   historian.c  a consumer of old records
//
// The truth follows __remote_log_metadata like any topic. A copy counts while that topic has it as
// copied, and its three objects are in the store with the committed batches. The checks are:
// - A segment is recorded as copied only if it is whole, and has only committed batches.
// - The records between the start of a log and its first segment are in copies that count. So no
//   segment leaves a disk too early, and no object is deleted that a replica relies on.
// - An object is deleted only with its topic, or after a leader has recorded that. The record does
//   not count if a later leader has written before it.
// - A replica has the leader epochs and the open transactions of those records, too.
// - The start of a log passes a record only if retention or DeleteRecords allows it.
// - A restore point has the committed batches in its packs, and the ledger agrees with it. While it
//   is kept, the store has these packs and the segments before them.
// - At rest all closed segments are copied, the disks keep to the local retention, no deleted
//   record is back from the store, and the store has no objects that nobody needs. The newest
//   restore point has everything, and no gap.
#pragma once

#include "broker/storage/tier/record.h"
#include "broker/wire/api.h"
#include "sim/broker/truth.h"

#define TIERS_PREFIX "sim/"

enum { TIERS_SETTINGS_MAX = 4, TIERS_DAY_MS = 86400000 };

struct broker;
struct cluster;
struct plog;
struct point;
struct s3_object;
struct store;
struct user;

struct copy {
    struct partition *of;
    char *name; // of its objects, without the suffix
    uint8_t id[KTIER_ID];
    int64_t start, end;
    int32_t leader_epoch; // of the broker that began it
    int8_t state;
    bool is_whole;
    int64_t doomed_ns; // when its deletion was recorded
};

// A segment whose objects are all in the store, whether it is recorded or not.
struct stored {
    char *name;
    uint8_t topic_id[KTIER_ID];
    int32_t index;
    int64_t start, end;
};

struct tiers {
    struct store *store;

    // Drawn from the seed.
    bool begins_late; // the steady topic becomes tiered during the storm
    bool pauses;      // its copies are turned off and on
    bool drops;       // the scratch topic leaves the store, and loses the records there
    bool opts;        // topics join and leave the backup
    bool has_outage;  // the run has STAGE_OUTAGE
    int64_t retention_bytes, retention_ms; // of the scratch topic; -1: none
    int32_t backup_ms, backup_retention_ms;

    bool is_steady_tiered, is_paused; // as the administrator has last been told
    bool asks_pause;
    bool may_have_opted_out;      // the compacted topic
    bool is_opting, asks_opt_out; // in her last request
    int64_t clock_ahead_ms;       // no broker's time of day has been further ahead
    uint64_t boots[BROKERS_MAX];
    int64_t skipped_ns[BROKERS_MAX]; // when it last skipped metadata, by a start or a snapshot

    struct copy *copies;
    size_t copies_n, copies_cap;
    struct stored *stored;
    size_t stored_n, stored_cap;
    struct point *points; // those in the store, the newest first
};

// tiers.c. These do nothing without --tiered.
void tiers_begin(struct cluster *c);
void tiers_put_settings(struct cluster *c, struct buf *text); // of one broker
// Of a new topic. Returns how many there are.
int32_t tiers_topic_settings(const struct cluster *c, int topic, struct arena *mem,
                             struct create_topics_request_config v[TIERS_SETTINGS_MAX]);
bool tiers_configure(struct user *admin); // false: it has sent no request
void tiers_on_configured(struct user *admin, const struct incremental_alter_configs_response *a);
bool tiers_explain_error(const struct user *u); // it may have asked for a damaged object
void tiers_look(struct cluster *c);
// Whether no allowed loss or drill has ended the checks of a partition.
bool tiers_follow_truth(const struct cluster *c, const struct partition *p);
// Whether an object of a deleted partition may stay.
bool tiers_excuse_leftover(const struct cluster *c, const struct partition *p,
                           const struct s3_object *o);
bool tiers_are_at_rest(const struct cluster *c, struct buf *why); // only with --tiered

// copies.c
void copies_init(struct cluster *c);
void copies_fini(struct tiers *t);
void copies_on_batch(struct cluster *c, const struct kbatch *b); // of __remote_log_metadata
// The first offset from `from` on that is in no copy which counts.
int64_t copies_end(const struct tiers *t, const struct partition *p, int64_t from);
// The same for the segments in the store, whether they are recorded or not.
int64_t copies_stored_end(const struct cluster *c, const uint8_t topic_id[KTIER_ID], int32_t index,
                          int64_t from);
// NULL: the truth has not followed that topic.
struct partition *copies_partition(const struct cluster *c, const uint8_t topic_id[KTIER_ID],
                                   int32_t index);
// Whether these bytes are the committed batches between two offsets.
bool copies_are_committed(const struct partition *p, struct slice log, int64_t start, int64_t end);
bool copies_are_at_rest(const struct cluster *c, struct buf *why);
// Calls each() with the plain log of each segment of a partition whose objects are all there,
// whether it is recorded or not.
void copies_walk(void *cluster, struct ledger_partition p, ledger_segment_fn *each, void *ctx);

// gaps.c
int64_t gaps_latest_wall_ms(struct cluster *c); // that any broker may have seen
void gaps_check_log(struct cluster *c, struct partition *p, int32_t id, const struct plog *log);
void gaps_check_all(struct cluster *c, const struct partition *p); // after the loss of a copy
bool gaps_are_at_rest(const struct cluster *c, struct buf *why);

// backups.c. These take any object.
void backups_on_put(struct cluster *c, const struct s3_object *o);
void backups_on_delete(struct cluster *c, const struct s3_object *o);
bool backups_may_keep(const struct cluster *c, const struct s3_object *o);
// These are about segments. One that ends there may be needed by a point.
void backups_on_lost_segment(struct cluster *c, const struct ktier_partition *of);
bool backups_hold(const struct cluster *c, const struct partition *of, int64_t end);
bool backups_are_at_rest(const struct cluster *c, struct buf *why);
void backups_fini(struct tiers *t);

struct backups_choice {
    int64_t at_ms;  // 0: she names no time
    int64_t round;  // of the point that she expects
    char name[128]; // as a broker has told her
};

// After a total loss. It draws a kept point, and passes the rest on to ledger_on_total_loss().
struct backups_choice backups_choose(struct cluster *c, bool (*is_backed_up)(const char *topic),
                                     int64_t until_ns);
