// SPDX-License-Identifier: Apache-2.0
//
// A Kafka cluster in one process, to test the controller's core: a coordination service with
// sessions, and nodes that are broker and candidate for the controller at once. Everything travels
// in messages, which wait until the test delivers or loses them. Each node has its own, late copy
// of the znodes.
//
// After every write of a state and every message to a broker these are checked: leader epochs only
// rise; an epoch has one leader; a leader was in sync, unless the topic allows others; a controller
// that was deposed changes nothing; no broker gets a state that was outdated when the term began.
// Even seeds have eligible leader replicas, and brokers that crash or only stop. There, a leader
// may also come from the ELR unless it has crashed, and the ELR gets all that is committed.
// Such a leader may be dead, so the replicas that it replaces must stay listed.
// The first violation is kept in `why`.
#pragma once

#include "base/rng.h"
#include "broker/cluster/controller/kctl.h"

enum {
    KW_NODES = 4,
    KW_TOPICS = 3,
    KW_PARTITIONS = 3,
    KW_EPOCHS = 8192,
    KW_NAME = 3,
    KW_REQUESTS = 64,
    KW_MIN_INSYNC = 2
};

// Bugs of the caller, which the checks must find.
enum kw_plant {
    KW_NO_PLANT,
    KW_EPOCH_IGNORED,   // a write does not depend on /controller_epoch
    KW_VERSION_IGNORED, // nor on the version of the node
    KW_CHECKS_SKIPPED,  // a KCTL_CHECK is always good
    KW_LOST_IS_DONE,    // a lost response counts as a success
    KW_TOPIC_NOT_REFED, // after a write has failed
    KW_LOST_IS_SENT,    // a message to a broker that was lost counts as delivered
    KW_ISR_FORGOTTEN,   // the leader of a state is a replica that is not in sync
    KW_EPOCH_KEPT,      // the leader epoch does not rise
    KW_ELR_IGNORED,     // a leader with a lower minimum commits in a state with an ELR
    KW_CRASH_HIDDEN,    // the controller is not told of crashes
    KW_PLANTS
};

struct kw_list {
    int32_t n, id[2 * KW_NODES];
};

struct kw_state {
    int32_t version, leader, epoch; // version -1: there is no such node
    struct kw_list isr, elr;
    int64_t written, elr_since;
};

struct kw_topic {
    int64_t created; // 0: it does not exist
    int32_t version, partitions_n;
    bool deleting, unclean;
    struct kw_list replicas[KW_PARTITIONS], adding[KW_PARTITIONS], removing[KW_PARTITIONS];
    struct kw_state state[KW_PARTITIONS];
};

struct kw_admin_znode {
    int64_t at; // when the znode was made; 0: it does not exist
    int topic, partition;
    struct kw_list replicas;
};

// The znodes.
struct kw_tree {
    int controller; // node; -1: none
    int32_t epoch;
    int64_t brokers[KW_NODES]; // epochs; 0: not registered
    int64_t lost[KW_NODES];    // the first epoch after the last crash
    bool has_elr;              // the feature is on
    struct kw_topic topics[KW_TOPICS];
    struct kw_admin_znode reassign, prefer;
};

// What a broker has of a partition.
struct kw_replica {
    int64_t topic; // created; 0: it has no files
    bool leads;
    struct kw_state state;
    struct kw_list replicas; // as the controller has sent them
    struct kw_list proposed; // awaits its response
};

struct kw_node {
    bool up, cut;      // cut: from the coordination service
    int64_t session;   // as it believes; 0: none. The service may have ended it
    struct kctl *core; // NULL: it does not control
    int32_t epoch;     // of its term
    int64_t terms;     // so far
    struct kw_tree copy;
    bool refeed[KW_TOPICS];
    struct kw_tree floor;     // the znodes when its term began
    int32_t controller_epoch; // the greatest that it has heard of
    struct kw_replica replicas[KW_TOPICS][KW_PARTITIONS];
    int32_t leaders[KW_TOPICS][KW_PARTITIONS]; // its metadata; -1: none
    bool stopping, crashed;
};

struct kw_message;

struct kw {
    struct rng rng;
    enum kw_plant plant;
    bool with_elr;     // this history uses the feature
    bool keeps_elr;    // and has never turned it off
    bool calm;         // nothing is lost
    int32_t proposing; // a leader of this epoch, by the controller, just now; -1: none
    int64_t zxid;
    struct kw_tree tree;
    int64_t sessions[KW_NODES]; // as the service knows them; 0: none
    struct kw_node nodes[KW_NODES];
    struct kw_message *messages;
    size_t messages_n, messages_cap;
    struct kctl_out out;
    int32_t leaders[KW_TOPICS][KW_PARTITIONS][KW_EPOCHS]; // + 1; 0: none
    struct {
        int broker, topic, partition; // topic -1: ControlledShutdown
        int64_t session;
    } requests[KW_REQUESTS];
    uint64_t requests_n;
    uint32_t elections, terms, conflicts, deletions, reassignments, departures, eligible_leaders;
    uint32_t dead_leaders; // from the ELR
    const char *why;       // what is wrong; NULL: nothing
};

void kw_init(struct kw *w, uint64_t seed, enum kw_plant plant);
void kw_fini(struct kw *w);
void kw_act(struct kw *w);  // something happens
void kw_heal(struct kw *w); // everything lives, until nothing happens any more
void kw_check_healed(struct kw *w);
