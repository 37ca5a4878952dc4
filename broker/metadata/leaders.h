// SPDX-License-Identifier: Apache-2.0
//
// The leader and the ISR of a partition. A controller of Apache Kafka sends them in LeaderAndIsr
// and also writes them into the znodes, which arrive as updates. The newer of the two counts. The
// requests are faster, and reach a broker that is cut off from the coordination service.
//
// These functions need the index of a partition that the topic has.
#pragma once

#include "broker/base/update.h"

struct kmetadata;
struct ktopic;

const struct kcluster_partition *kleaders_latest(const struct ktopic *t, int32_t index);
// The same, or NULL if this broker must not act on it: the replica is stopped or doubted.
const struct kcluster_partition *kleaders_in_force(const struct ktopic *t, int32_t index);
bool kleaders_deletes(const struct ktopic *t, int32_t index); // StopReplica deletes the log
// Takes the state from a controller's message if it is newer. replicas_n 0: they are not known.
void kleaders_update(struct ktopic *t, int32_t index, int32_t self, struct kcluster_partition sent);

// Whether the first n partitions exist and have leaders that serve. t may be NULL.
bool kleaders_are_ready(const struct kmetadata *meta, const struct ktopic *t, int32_t n);
bool kleaders_include_self(const struct kmetadata *meta); // whether this broker leads any partition
bool kleaders_rely_on_self(const struct kmetadata *meta); // whether any leader has it in its ISR

// ---- how many partitions each broker leads, according to the updates

struct kleader {
    int32_t id; // -1 stands for the partitions without a leader
    int64_t partitions;
    int64_t lasting;        // those whose topic is not being deleted
    int64_t unpreferred;    // the lasting ones that prefer another leader
    int64_t with_successor; // the lasting ones that another broker can take over
};

struct kleaders {
    struct kleader *v; // sorted by id
    size_t n, cap;
};

// Adds a partition to the counts if `sign` is 1, and takes it out if that is -1.
void kleaders_count(struct kleaders *all, const struct kcluster_topic *t, int32_t index, int sign);
struct kleader kleaders_get(const struct kleaders *all, int32_t id); // all zero: it leads nothing
void kleaders_fini(struct kleaders *all);
