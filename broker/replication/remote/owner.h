// SPDX-License-Identifier: Apache-2.0
//
// struct kowner: finds out whether the prefix in the bucket belongs to this cluster. Only then the
// broker writes or deletes there.
//
// A cluster is known by its id and by the topic id of its __remote_log_metadata, because a cluster
// with another list of segments must not touch the objects, whatever its id is. A look at the claim
// (claim.h) permits writes for one lease from the look's beginning. A new claim counts only if it
// is still there after its wait_ms. That outlasts the lease of an earlier owner, and a rival's
// write on a store that ignores conditions. Neither rule compares the clocks of two clusters.
#pragma once

#include "broker/base/findings.h"
#include "broker/replication/remote/claim.h"
#include "broker/replication/remote/transfer.h"

struct kremote;

enum kowner_state {
    KOWNER_UNKNOWN,  // no look has succeeded
    KOWNER_SETTLING, // the claim is this cluster's, and its wait has not ended
    KOWNER_OURS,
    KOWNER_ANOTHERS
};

struct kowner {
    struct ktransfer transfer; // first
    enum kowner_state state;
    struct kprefix_claim claim; // as last read, unless the state is unknown

    // Private.
    struct kowner_look {
        const char *prefix;
        struct kprefix_claim own, found;
        struct mono began;
        bool shows_life;
    } look; // belongs to the transfer while is_looking
    bool is_looking, is_due;
    bool is_asked;               // since the last look began
    bool has_topic, speaks;      // as of `version`
    uint8_t id[KTIER_ID];        // of that topic
    uint64_t version;            // of the metadata
    struct mono permitted_until; // if the state is KOWNER_OURS
    struct mono settles;         // if it is KOWNER_SETTLING
    struct mono next_look;       // none begins earlier
    struct mono next_sign;       // of life
    int failures;                // in a row
    char why[KBUCKET_WHY_MAX];   // of the last failure
    struct ktimer timer;
};

void kowner_init(struct kremote *r);
void kowner_fini(struct kremote *r);
void kowner_run(struct kremote *r); // in each round
// Whether a recent look has shown that the prefix is this cluster's. Ask before each transfer that
// writes or deletes. After `false`, ask again within a second or so.
bool kowner_permits(struct kremote *r);
void kowner_find(const struct kremote *r, struct kfindings *to);

void kowner_refresh(struct kremote *r); // looks at once, because the claim may have changed
// Whether this broker writes what the cluster writes only once. That is the leader of partition 0
// of __remote_log_metadata.
bool kowner_speaks(struct kremote *r);
// The claim of this cluster on a free prefix. False: __remote_log_metadata does not exist yet.
bool kowner_own_claim(struct kremote *r, struct kprefix_claim *c);
// For how long after its last sign of life the owner of this claim may still be running.
int64_t kowner_silence_ms(const struct kprefix_claim *c);
