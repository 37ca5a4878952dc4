// SPDX-License-Identifier: Apache-2.0
//
// struct kshares: runs the share partitions (broker/coordination/share_partition) of the partitions
// that this broker leads, and serves the members of share groups from them. Kafka:
// SharePartitionManager.
//
//   fetch.h -> session.h -> partition.h -> listing.h   where the batches are in the log
//                                       -> letters.h   dead letters
//                                       -> runtime/share_state.h
//
// A completion or an event of a replica only marks a partition or a fetch as due. All further work
// happens in kshares_run(), so nothing is re-entered, and the changes of a round share one write.
#pragma once

#include "broker/coordination/share_partition/kshare.h"
#include "broker/replication/replica/manager.h"

enum { KSHARES_BUCKETS = 256 };
LIST_HEAD(kshare_sessions, kshare_session);

struct kshares {
    struct env *env;
    struct kloop *loop;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kreplicas *replicas;
    struct kcoordinators *coordinators;

    struct knames sessions, partitions;
    struct kshare_sessions by_connection[KSHARES_BUCKETS];
    TAILQ_HEAD(, kshare_fetch) due_fetches;
    TAILQ_HEAD(, kshare_partition) due_partitions;
    TAILQ_HEAD(, klisting) listings; // that are complete, oldest first
    size_t listings_n;
    size_t letters_n; // batches of dead letters in flight
    uint64_t last_member;
    size_t bytes; // of the sessions, slots and partitions
    struct kshare_tally tally;
    int64_t failed_writes, failed_letters;
    struct arena scratch;
};

void kshares_init(struct kshares *rt); // the caller has set all members up to `coordinators`
void kshares_fini(struct kshares *rt); // after all connections and logs are closed
void kshares_run(struct kshares *rt);  // in each round
void kshares_on_metadata(struct kshares *rt, const struct kmetadata_delta *d);
// Ends the sessions that a connection has opened, and releases their records.
void kshares_on_closed(struct kshares *rt, uint64_t connection);
bool kshares_have_session(struct kshares *rt, uint64_t connection);

// Returns the list that has the sessions of a connection, among others.
static inline struct kshare_sessions *kshares_bucket(struct kshares *rt, uint64_t connection)
{
    return &rt->by_connection[connection % KSHARES_BUCKETS];
}

static inline bool kshares_are_due(const struct kshares *rt)
{
    return !TAILQ_EMPTY(&rt->due_partitions) || !TAILQ_EMPTY(&rt->due_fetches);
}

// Whether the sessions and partitions may grow by so many bytes.
static inline bool kshares_have_room(const struct kshares *rt, size_t bytes)
{
    return rt->bytes + bytes <=
           kbudget_share(rt->loop->budget.memory_limit, KLIMIT_SHARE_SESSIONS_BYTES);
}
