// SPDX-License-Identifier: Apache-2.0
//
// Decides how a controller without a membership becomes a member. An empty disk does not tell a
// first start from a loss of data. So a quorum is founded only if all first voters have said that
// they know of no earlier one.
//
// That is safe because whatever was committed is on a majority. If a node has lost such data, then
// another first voter reports a history, unless all copies are lost.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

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
    KSTANDING_MEMBER
};

struct kreport {
    int32_t id;
    enum kstanding standing;
    struct kvoters voters; // of a founder or member
};

enum kfounding_step {
    KFOUNDING_WAIT,
    KFOUNDING_BEGIN,  // be a voter with an empty tree
    KFOUNDING_RESUME, // be a voter with the node's own data
    KFOUNDING_JOIN,   // have no vote until a leader has sent all data
    KFOUNDING_REFUSE  // the node's data would be replaced by those of a running quorum
};

struct kfounding {
    enum kfounding_step step;
    struct kvoters voters;
    const struct kreport *obstacle; // WAIT: the node that is the reason; NULL: none in particular
};

// `reports` has this node, and all others that it has asked. `first` has the first voters, each of
// which has a report. It is empty as long as they are not known.
struct kfounding kfounding_decide(int32_t self, const struct kvoters *first,
                                  const struct kreport *reports, size_t n);
