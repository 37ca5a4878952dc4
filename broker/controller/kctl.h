// SPDX-License-Identifier: Apache-2.0
//
// struct kctl: the controller of a Kafka cluster for one term. It decides who leads each partition
// and who is in sync, carries out reassignments and deletions of topics, and tells the brokers. A
// pure function: event in, actions out.
//
//   caller                                          kctl
//     BROKERS, TOPIC, ..., LOADED ->
//                                                 <- WRITE: a znode
//     WRITTEN (done, in conflict, or unknown) ->
//                                                 <- TELL a broker what has changed for it
//     TOLD (it has obeyed, or cannot be reached) ->
//
// What is to be done follows from the state alone: after each event the partitions that it concerns
// are compared with what they should be. So a write that was lost, or was refused because somebody
// was faster, needs no memory: the next TOPIC shows what is there, and the comparison begins anew.
//
// - The state that a broker is told is never older than this term, although the caller's copy of
//   the znodes may be: before that, the version of the znode is checked.
// - Every change of a leader, of the in-sync replicas or of the replicas raises the leader epoch.
//   Only a change that the leader has proposed (ALTER) does not.
// - A broker has one TELL at a time. The next one has everything that has changed meanwhile.
//
// The caller guarantees:
// - A write takes effect only if /controller_epoch is that of this term and the node has the given
//   version. If the former fails, the term is over, and the struct is freed.
// - After a write that was not DONE, the topic is told again.
// - BROKERS comes before the first TOPIC, and again whenever they change.
#pragma once

#include "broker/base/update.h"

struct kctl;
struct kctl_topic;

struct kctl_broker_is {
    int32_t id;
    int64_t epoch; // czxid of its registration
    // The epoch of its first registration after it may have lost records; 0: never. Where
    // a partition's state is older, other in-sync replicas are preferred, in a new leader epoch.
    int64_t lost;
    bool reports; // the conditions of its replicas
};

enum kctl_write_type {
    KCTL_STATE,      // .../partitions/N/state; `version` -1: it is to be made
    KCTL_CHECK,      // nothing is written; has the same node still this version?
    KCTL_ASSIGNMENT, // /brokers/topics/T
    KCTL_REMOVE,     // all nodes of a topic, its settings, and the wish to delete it
    KCTL_REASSIGNED, // /admin/reassign_partitions is to be deleted
    KCTL_PREFERRED   // /admin/preferred_replica_election is to be deleted
};

struct kctl_write {
    enum kctl_write_type type;
    struct kctl_topic *owner; // the struct's own
    int32_t partition, version;
    struct slice topic;
    struct kcluster_partition state;         // STATE
    const struct kcluster_topic *assignment; // ASSIGNMENT
};

enum kctl_outcome {
    KCTL_DONE,
    KCTL_CONFLICT, // somebody else has changed the node
    KCTL_UNKNOWN   // the answer was lost, or the write was not possible
};

enum kctl_event_type {
    KCTL_BROKERS,    // brokers: all that are registered
    KCTL_TOPIC,      // topic: as its znodes are
    KCTL_GONE,       // name: of a topic whose znode is gone
    KCTL_REASSIGN,   // wishes: what /admin/reassign_partitions says; none: it does not exist
    KCTL_PREFER,     // wishes: what /admin/preferred_replica_election says
    KCTL_ELECT,      // wishes: the same from a request
    KCTL_UNCLEAN,    // wishes: if they have no leader, a replica that is not in sync is to lead
    KCTL_OFFLINE,    // offline: replicas that a broker cannot use, because their disk has failed
    KCTL_CONDITIONS, // conditions: all that one broker reports
    KCTL_RETELL,     // told.broker: it is told everything again, to learn which replicas those are
    KCTL_LOADED,     // everything was told once; decisions begin
    KCTL_WRITTEN,    // written: one write, or several with the same outcome
    KCTL_TOLD,       // told
    KCTL_AGAIN,      // some time has passed: brokers that could not be reached are told again
    KCTL_BALANCE,    // partitions go back to their preferred leaders, if many are elsewhere
    KCTL_LEAVE, // leave: a broker is about to stop. Its ANSWER comes when nothing depends on it
    KCTL_ALTER  // alter: a leader proposes other in-sync replicas
};

struct kctl_event {
    enum kctl_event_type type;
    union {
        struct {
            const struct kctl_broker_is *brokers;
            int32_t brokers_n;
        };
        const struct kcluster_topic *topic;
        struct slice name;
        struct {
            const struct kcluster_target *targets;
            int32_t targets_n;
            bool wished; // the znode exists
        };
        struct {
            const struct kctl_write *writes; // as they were given; what they point to may be gone
            size_t writes_n;
            enum kctl_outcome outcome; // of each
        } written;
        struct {
            int32_t broker;
            int64_t epoch;
            bool good;
        } told;
        struct {
            int32_t broker;
            int64_t epoch;
            const struct kcluster_target *replicas;
            int32_t replicas_n;
            bool all; // it can use the others, whatever it has said before
        } offline;
        struct {
            int32_t broker;
            int64_t epoch;
            bool waits; // it has just started, and others that were down with it may follow
            const struct kcluster_condition *replicas;
            int32_t replicas_n;
        } conditions;
        struct {
            uint64_t ask; // > 0
            int32_t broker;
            int64_t epoch;
        } leave;
        struct {
            uint64_t ask;
            int32_t broker;
            int64_t epoch; // of the broker; -1: not known
            struct slice topic;
            int32_t partition, leader_epoch, version;
            const int32_t *isr;
            int32_t isr_n;
        } alter;
    };
};

enum kctl_action_type { KCTL_WRITE, KCTL_TELL, KCTL_ANSWER };

// What it points to lives until the next step.
struct kctl_action {
    enum kctl_action_type type;
    union {
        struct kctl_write write;
        struct {
            int32_t broker;
            int64_t epoch;
            // It has all that is known: the first one to this broker, or the first after RETELL.
            bool first;
            const struct kctl_item *items;
            int32_t items_n;
        } tell;
        struct {
            uint64_t ask;
            int16_t error;
            // ALTER: the partition as it is. LEAVE: the partitions that it still leads.
            const struct kctl_item *items;
            int32_t items_n;
        } answer;
    };
};

// The actions of one step, in order. The caller keeps it for the next step.
struct kctl_out {
    struct kctl_action *actions;
    size_t n, cap;
    struct arena mem;
};

// unclean: unclean.leader.election.enable of topics that do not set it.
struct kctl *kctl_new(bool unclean, uint64_t seed);
void kctl_free(struct kctl **c);
void kctl_out_fini(struct kctl_out *out);
void kctl_step(struct kctl *c, const struct kctl_event *ev, struct kctl_out *out);
void kctl_check(const struct kctl *c); // its invariants

// Whether writes for the topic are under way; the same, or the last TOPIC lacked some of them.
bool kctl_is_writing(const struct kctl *c, struct slice topic);
bool kctl_is_late(const struct kctl *c, struct slice topic);
// Whether writes are under way for any topic.
bool kctl_is_busy(const struct kctl *c);
