// SPDX-License-Identifier: Apache-2.0
//
// struct ktakeover: what a node finds in the directories that Kafka has left, before any loop runs.
// broker/cluster/quorum decides with the other nodes what becomes of it (docs/decisions/0033).
#pragma once

#include "broker/cluster/format/format.h"
#include "broker/cluster/takeover/folders.h"
#include "broker/cluster/takeover/import.h"

struct ktakeover {
    bool is_guarded;           // an earlier start has got that far
    struct kraft_position end; // of its metadata log; offset 0: it has none
    int64_t committed;         // an offset that Kafka has committed; 0: none is known
    struct buf folders;        // of its partitions (folders.h)

    // The rest is for a controller. Each one prepares the import, and so finds all obstacles.
    const struct kcontroller *voters; // as Kafka last had them
    size_t voters_n;
    int32_t *brokers; // those that have replicas, or were not fenced
    size_t brokers_n;
    int32_t *lost; // of takeover.lost.nodes
    size_t lost_n;
    size_t topics_n;
    int64_t partitions_n;
    struct kfolders_judge judge; // only with a log
    struct kimport import;
    struct arena mem;
};

// Whether the directories need a takeover, or the rest of one.
bool ktakeover_is_due(const struct kformat *f);
// Locks all directories, so no broker of Kafka runs or starts. It changes nothing else, unless it
// completes a guard. *f gets the voters and the users of the log, with which the nodes find each
// other and log in; they live in *t. Logs why it refuses.
must_check enum err ktakeover_init(struct ktakeover *t, struct env *env, const struct ksettings *s,
                                   struct kformat *f);
// On a combined node only Kafka's broker takes the locks. Its controller starts earlier and ends
// later, so the log can change until there is a guard. ERR_BUSY: it has. Blocks, and logs why.
must_check enum err ktakeover_check_log(const struct ktakeover *t, struct env *env,
                                        const struct ksettings *s);
// Whether the import fits on the disk. After the guard, a full disk would keep both programs from
// starting. Blocks, and logs why not.
must_check enum err ktakeover_check_room(const struct ktakeover *t, struct env *env,
                                         const struct ksettings *s);
void ktakeover_shrink(struct ktakeover *t); // frees what is large; the decision has been made
void ktakeover_fini(struct ktakeover *t);

// These two block, and change the quorum's directory, which must have no membership yet.
must_check enum err ktakeover_write_snapshot(const struct ktakeover *t, struct env *env,
                                             const struct ksettings *s);
must_check enum err ktakeover_remove_snapshot(const struct ktakeover *t, struct env *env,
                                              const struct ksettings *s);
