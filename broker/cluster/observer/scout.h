// SPDX-License-Identifier: Apache-2.0
//
// struct kscout: decides which controller to ask next, and whose the controllers are.
//
// It walks through all addresses in rounds, and follows a controller that names the leader. A
// controller that was silent is avoided for a while, even if the others still name it.
//
// During a takeover both kinds of controller may answer. The kind that the directories expect wins
// at once, and the other kind only after a whole round. Kafka's must have a leader to win at once.
// Ours win a round without any answer if they are expected, for broker/cluster/quorum has more
// addresses.
#pragma once

#include "broker/cluster/observer/observer.h"

enum { KSCOUT_HOST_MAX = 255, KSCOUT_ADDRESSES_MAX = 64 };

struct kscout_address {
    int32_t id; // -1: unknown
    char host[KSCOUT_HOST_MAX + 1];
    uint16_t port;
};

// How an attempt at the present address has ended.
enum kscout_outcome {
    KSCOUT_FAILED,  // there is no controller, or it cannot be used
    KSCOUT_SILENT,  // it has not answered in time
    KSCOUT_REEVE,   // it is a reeve-broker
    KSCOUT_FOREIGN, // it is Kafka's, and belongs to another cluster
    KSCOUT_KAFKA,   // it is Kafka's, and does not lead in our epoch
    KSCOUT_LEADS
};

struct kscout_event {
    enum kscout_outcome outcome;
    struct mono now;
    // Only with KSCOUT_KAFKA: what it says of the leader. Its port is 0 if it has given no address.
    int32_t epoch;
    struct kscout_address leader;
};

struct kscout {
    enum kfinding expected, finding;
    enum kfinding other; // the finding if this round brings nothing better
    bool has_met_own;    // in this round, a controller of Kafka has accepted the cluster id
    struct kscout_address all[KSCOUT_ADDRESSES_MAX];
    size_t n, configured, cursor;
    struct kscout_address at;     // whom to ask
    struct kscout_address leader; // the last one that has answered as the leader; port 0: none
    int32_t epoch;                // the highest that is known to have had a leader
    struct kscout_address silent;
    struct mono silent_until;
    int64_t timeout_ms, patience_ms; // the latter applies to the next connection
    int64_t pause_ms;                // before the next attempt
    int misses;                      // rounds without a leader
    bool follows_hint;
};

// The caller then adds at least one address.
void kscout_init(struct kscout *s, enum kfinding expected, int64_t timeout_ms);
// Ignores an address that is known or unusable, or for which there is no room.
void kscout_add(struct kscout *s, struct kscout_address a, bool is_configured);
void kscout_forget_learned(struct kscout *s);
void kscout_step(struct kscout *s, const struct kscout_event *ev);

// Its port is 0 if the host or the port is invalid.
struct kscout_address kscout_address(int32_t id, struct slice host, int32_t port);
bool kscout_is_same(const struct kscout_address *a, const struct kscout_address *b);
