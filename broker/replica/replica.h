// SPDX-License-Identifier: Apache-2.0
//
// struct kreplica: the replica of a partition on this broker.
#pragma once

#include "broker/admin/change.h"
#include "broker/metadata/topics.h"
#include "broker/partition/kpart.h"
#include "broker/replica/condition.h"
#include "broker/replica/txn_guard.h"
#include "broker/store/store.h"

// Waits until a record is committed: see kreplica_await_commit().
struct kcommit_wait {
    struct kpart_producer producer; // first
    void (*done)(struct kcommit_wait *w, int16_t error);
};

// What a partition that is followed here waits for: see leader.h.
enum kfollow_state {
    KFOLLOW_NOT,
    KFOLLOW_DUE,
    KFOLLOW_REQUESTED,
    KFOLLOW_BUSY,
    KFOLLOW_LATE,
    KFOLLOW_LOST,    // its offset is outside of the leader's log
    KFOLLOW_SEEKING, // the leader is being asked where that is
    KFOLLOW_STATES
};

// Kafka's leaders do not say where their log is if a fetch is outside of it. The follower asks for
// its end, and then for its start.
enum kfollow_lost { KLOST_END, KLOST_START };

struct kfollow {
    enum kfollow_state state;
    enum kfollow_lost lost;
    struct kfetcher *fetcher; // unless NOT
    bool in_session;          // the leader's fetch session has it
    int64_t leader_start;     // of the leader's log
    TAILQ_ENTRY(kreplica) link;
};

// The ask for other in-sync replicas: see isr.h.
struct kproposal {
    // For calls.c.
    int32_t untried;         // the first version of the partition for which nothing was proposed
    uint64_t sent;           // the change that was last sent to the controller
    int32_t brokers_version; // when the open proposal was made

    struct kchange change;
    struct kproposals *list; // NULL: none is open
    TAILQ_ENTRY(kreplica) link;
};

// Follows the replicas of one internal topic.
struct kreplica_listener {
    const char *topic;
    void (*on_lead)(struct kreplica_listener *l, struct kreplica *p);
    void (*on_resign)(struct kreplica_listener *l, struct kreplica *p);
    void (*on_marker)(struct kreplica_listener *l, int32_t partition,
                      const struct plog_txn *txn); // it is committed
    struct kreplica_listener *next;
};

struct kreplica {
    struct kstore_log log; // first
    struct kreplicas *rm;
    struct ktopic *topic; // NULL: the topic is forgotten
    int32_t index;
    enum kreplica_state state;
    struct kpart core;                  // who leads, what is committed, who waits for it
    bool no_space;                      // why it is broken: it is tried again
    bool removed;                       // its log was deleted
    struct kreplica_listener *listener; // NULL: it is of an ordinary topic
    bool coordinates;                   // the listener has had on_lead, and no on_resign since
    struct ktxn_guards txn_guards;      // producers with a transaction here
    struct kcondition condition;        // what is wrong with the replica
    struct kfollow follow;
    TAILQ_HEAD(, kslot) slots; // of the fetch sessions that read it
    struct plog_epochs epochs; // a copy of the log's, so that a fetch needs no job for them
    bool throttles_leader, throttles_follower; // its topic lists it as throttled
    struct kpart_epoch_end diverging;          // the answer to the last FETCHED; -2: none
    struct kproposal proposal;
};

static inline struct kreplica *kreplica_of(const struct kwork *w)
{
    return (struct kreplica *)w->log;
}

static inline bool kreplica_is_closed(const struct kreplica *p)
{
    return p->state == KREPLICA_ELSEWHERE || p->state == KREPLICA_OFFLINE;
}

// Gives an event to the partition's core, and carries out the actions that result.
void kreplica_step(struct kreplica *p, struct kpart_event ev);
// Calls w->done when the high watermark passes `offset` or the leadership ends. Unlike the `done`
// of an operation, it may run inside this call.
void kreplica_await_commit(struct kreplica *p, int64_t offset, struct kcommit_wait *w);
// Begins to lead or follow. The log must be open, and a leader must begin the epoch in it.
void kreplica_assign(struct kreplica *p, const struct kcluster_partition *state);
void kreplica_stop(struct kreplica *p); // ends the role, and all that waits for the replica

// Takes over the state of the log after a task, which has added `appended` bytes to it.
void kreplica_on_work(const struct kwork *w, size_t appended);
void kreplicas_on_task(struct ktask *t); // the same for all logs of a task that appends nothing
void kreplica_on_no_space(const struct kreplica *p);          // the disk has refused a write
void kreplica_count(struct kreplica *p, int what, int64_t n); // `what` is a KTRAFFIC_*
