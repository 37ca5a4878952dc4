// SPDX-License-Identifier: Apache-2.0
//
// struct klag: measures the lag of the groups that this broker coordinates, once in each
// metrics.group.lag.interval.ms. A scrape only reads the last result, so it never waits for another
// broker, and many scrapes cost no more requests than one.
//
// A round takes the partitions of __consumer_offsets one after the other, each in its own turn:
//
//   list the groups' positions -> ask the share coordinators -> ask the leaders -> add up
//
// The leaders are asked once in a round for each topic, however many groups read it.
#pragma once

#include "broker/base/names.h"
#include "broker/coordination/runtime/end_offsets.h"
#include "broker/coordination/runtime/share_task.h"

// The lag of a group in the partitions of one topic in which it has a position.
struct klag_row {
    struct slice group, topic; // on the heap
    int64_t lag;               // -1: that of some partition is unknown
};

struct klag_rows {
    struct klag_row *v; // all have a known lag
    size_t n, cap;
    size_t omitted; // because they are unknown, or exceed a limit
};

struct klag {
    struct kcoordinators *rt;
    struct ktimer timer;
    struct klag_rows result;
    struct mono measured; // when the round of the result began

    // Of the round.
    struct klag_rows rows;
    struct mono began;
    struct knames topics; // struct klag_topic
    struct arena round_mem;
    int32_t partition;
    bool skips_shares; // a share coordinator is unavailable, and each attempt would take long

    // Of the partition.
    struct klag_row *sums;
    struct klag_position *positions;
    size_t sums_n, sums_cap, positions_n, positions_cap, items_cap, ends_cap;
    const void *group;   // identifies the group that is being listed
    uint64_t group_mark; // grows with each group
    bool is_group_label; // its id can be the value of a label
    struct kshare_task shares;
    struct kend_offsets ends;
    struct arena mem;
};

void klag_start(struct klag *l, struct kcoordinators *rt); // *l is zeroed
void klag_fini(struct klag *l);                            // after the coordinators and the peers
// NULL: lag is not measured, or the last round is too old.
const struct klag_rows *klag_result(const struct klag *l);

// The lag of a share partition whose log ends at `end`. -1: it is unknown.
int64_t klag_of_share(const struct kshare_state_result *is, int64_t end);
