// SPDX-License-Identifier: Apache-2.0
//
// The reassignments that are going on, with their progress and with the reason if one cannot end.
#pragma once

#include "broker/operate/manage/topics.h"

struct kmanage_reassignment {
    struct slice topic;
    int32_t partition;
    const int32_t *from, *to, *adding, *removing;
    int32_t from_n, to_n, adding_n, removing_n;
    const struct kmanage_partition *now; // NULL: the user may not see the topic, or it is gone
    int64_t total_bytes, copied_bytes;   // of all new replicas; -1: unknown
    const char *stuck;                   // a sentence, or NULL
};

// {"reassignments": [{"topic": "orders", "partition": 3, "from": [1, 2], "to": [1, 4],
//   "adding": [4], "removing": [2], "leader": 1, "isr": [1, 2],
//   "total_bytes": 70000, "copied_bytes": 35000, "stuck": null or "broker 4 is down"}]}
struct kmanage_reassignments {
    struct ktask task;
    const struct slice *also; // topics that `topics` has although nothing of them moves
    int32_t also_n;

    struct kmanage_reassignment *v; // sorted by topic and partition
    int32_t n;
    struct kmanage_topics topics; // with sizes, and newer than the list. Empty if it has no names

    struct kcall *call; // private
};

void kmanage_reassignments_begin(struct kmanage_reassignments *op);
void kmanage_reassignments_json(struct json *j, const struct kmanage_reassignments *op);
// Returns NULL if there is none.
const struct kmanage_reassignment *kmanage_reassignment_find(const struct kmanage_reassignments *op,
                                                             struct slice topic, int32_t index);

// How many bytes moves may add to a disk. They leave a reserve, because a full disk stops all its
// replicas. -1: it is unknown.
int64_t kmanage_disk_room(int64_t free_bytes, int64_t total_bytes);
// The same for all disks of a broker that take replicas. op->topics must not be empty.
int64_t kmanage_reassignments_room(const struct kmanage_reassignments *op, int32_t broker);

// Why a partition of op->topics cannot get the replicas `to` now, in the task's arena, or NULL. The
// replicas that stay must be in sync: otherwise a move could end with fewer copies of the records.
const char *kmanage_reassignment_obstacle(struct kmanage_reassignments *op,
                                          const struct kmanage_partition *p, const int32_t *from,
                                          int32_t from_n, const int32_t *to, int32_t to_n);
