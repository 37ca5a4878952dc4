// SPDX-License-Identifier: Apache-2.0
//
// Decides how a controller without a membership becomes a member. An empty disk does not tell a
// first start from a loss of data. So a quorum is founded only if all first voters have said that
// they know of no earlier one.
//
// That is safe because whatever was committed is on a majority. If a node has lost such data, then
// another first voter reports a history, unless all copies are lost.
//
// On the directories of Kafka, the voter with the newest metadata log founds the quorum alone and
// then adds the others. It waits until the logs of the other voters cannot change any more. A voter
// that the others take for lost may do the same, so an import is served only when most of Kafka's
// voters have joined it (takeover.c).
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "broker/cluster/kraft/image.h"

enum { KVOTERS_MAX = 64 };

struct kvoters {
    int64_t version;          // 0: no leader has confirmed them yet
    int32_t ids[KVOTERS_MAX]; // ascending
    size_t n;
};

bool kvoters_have(const struct kvoters *v, int32_t id);
bool kvoters_add(struct kvoters *v, int32_t id); // false: there is no room. It may be there already
void kvoters_remove(struct kvoters *v, int32_t id);
bool kvoters_are_same(const struct kvoters *a, const struct kvoters *b); // apart from the version

// What a node is to the quorum. The numbers are sent in Hello.
enum kstanding {
    KSTANDING_UNKNOWN, // it has not answered
    KSTANDING_BROKER,  // it is no controller
    KSTANDING_EMPTY,
    KSTANDING_LOST,    // it has no data, but belongs to a cluster that has had some
    KSTANDING_HOLDER,  // it has data and no membership, as after a restore
    KSTANDING_FOUNDER, // it is a member of a quorum that has no history yet
    KSTANDING_MEMBER,
    KSTANDING_KAFKA,  // it has Kafka's directories, on which Kafka can still start
    KSTANDING_GUARDED // it has Kafka's directories, and has guarded them
};

struct kreport {
    int32_t id;
    enum kstanding standing;
    struct kvoters voters; // of a founder or member; before a takeover, those of Kafka
    // The end of Kafka's metadata log: the node's own before a takeover, and then the one that was
    // imported. Offset 0: there is none.
    struct kraft_position kraft_end;
    int64_t kraft_committed; // an offset that its broker knows to be committed
    bool has_newer_folders;  // than the log of the node that has this report
    bool serves;             // a member that takes the sessions of brokers
    bool is_blank;           // a member that has not fetched the metadata yet
    bool disowns;            // such a member, whose import does not expect this node's partitions
    bool is_awaited;         // a takeover waits until it runs reeve-broker
};

enum kfounding_step {
    KFOUNDING_WAIT,
    KFOUNDING_BEGIN,  // be a voter with an empty tree
    KFOUNDING_RESUME, // be a voter with the node's own data
    KFOUNDING_JOIN,   // have no vote until a leader has sent all data
    KFOUNDING_REFUSE, // the node's data would be replaced by those of a running quorum
    KFOUNDING_GUARD,  // keep Kafka from starting, and decide again
    KFOUNDING_IMPORT  // be the only voter, with the metadata of the node's KRaft log
};

// Why a takeover waits.
enum kreason {
    KREASON_NONE,    // this node is no voter with a log, and none has answered
    KREASON_SILENT,  // the obstacle has not answered
    KREASON_OTHER,   // the obstacle is a voter, and its standing is the reason
    KREASON_NEWER,   // the obstacle has a newer log, so it decides
    KREASON_AHEAD,   // the obstacle is no voter with a newer log, but has seen newer metadata
    KREASON_MINORITY // too few voters have a log
};

struct kfounding {
    enum kfounding_step step;
    struct kvoters voters;
    const struct kreport *obstacle; // WAIT: the node that is the reason; NULL: none in particular
    enum kreason reason;
    struct kraft_position origin; // JOIN and IMPORT: the end of the imported log, if there is one
};

// `reports` has this node, and all others that it has asked. `first` has the first voters, each of
// which has a report. It is empty as long as they are not known.
struct kfounding kfounding_decide(int32_t self, const struct kvoters *first,
                                  const struct kreport *reports, size_t n);
// The same for a node on Kafka's directories. Each of its voters has a report. A broker only waits,
// joins or refuses. The obstacle of REFUSE is the member whose metadata are not the right ones.
struct kfounding kfounding_take_over(int32_t self, const struct kreport *reports, size_t n);
