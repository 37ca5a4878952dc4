// SPDX-License-Identifier: Apache-2.0
//
// struct krounds: decides when this broker leads a round of the backup, and keeps the newest
// restore point between its rounds. docs/decisions/0048 has the design.
//
// The broker that has led the last round leads the next one. The others wait a little longer, in
// the order of their ids, so no election is needed, and no broker has to be up. Two leaders at once
// do no harm, because they only add objects.
#pragma once

#include "broker/backup/expiry.h"

struct kround;

// The newest point, as far as this broker knows.
struct knewest {
    bool is_loaded;
    struct buf
        bytes;     // empty: the bucket has none. It may have later times and gaps than its object
    int64_t round; // the highest that was used; -1: none
    // Of the object.
    bool is_stored;
    uint32_t digest;
    int32_t gap_count;
};

struct krounds {
    struct kparticipant *participant;

    // For round.c.
    struct kremote *remote;
    struct knewest newest;
    struct kdraft_survey survey;
    struct buf cluster; // an encoded saved_cluster
    uint64_t cluster_version;
    int64_t clock_offset_ms; // from this broker's clock to the median of all
    // A point whose write has failed. The next round begins with it, so its packs are not in vain.
    struct buf unwritten;
    struct kpoint_name unwritten_name;
    int retries; // since the last point, because of gaps

    // Private.
    struct kround *round;
    struct kexpiry *expiry;
    bool has_expired; // its results wait for the end of the round
    struct arena survey_mem;
    bool seeks_old_format, is_urgent;
    int failures; // in a row
    struct mono not_before, next_expiry, flush_began, flush_ends;
    struct mono steady_since; // the clock of krounds_now_ms() has last jumped
    int64_t steady_since_ms;  // that time, by its last reading
    struct mono started;
    struct ktransfer search; // for points, if the backup is off
    bool is_searching, has_points;
    struct ktimer timer;
    char gaps[KFINDING_TEXT_MAX], gone[KFINDING_TEXT_MAX], expiry_failure[KBUCKET_WHY_MAX];
};

void krounds_init(struct krounds *all); // the caller has set `participant`
void krounds_fini(struct krounds *all); // when the transfers are idle, and before the client goes
// The broker stops, and wants a last round. With `is_final` it takes no more records from now on.
// False: it needs none.
bool krounds_flush(struct krounds *all, bool is_final);
bool krounds_are_flushed(const struct krounds *all);
void krounds_end_flush(struct krounds *all); // logs it if the round has not succeeded
void krounds_find(const struct krounds *all, struct kfindings *to);

int64_t krounds_interval_ms(const struct krounds *all);
// The time by which points are dated and expire. One broker with a wrong clock does not change it.
int64_t krounds_now_ms(const struct krounds *all);
