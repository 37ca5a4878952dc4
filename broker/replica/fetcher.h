// SPDX-License-Identifier: Apache-2.0
//
// struct kfetcher: a broker that leads partitions which are followed here. replicas.c makes the
// requests to it, and replica_log.c brings its answers into the logs.
//
//   DUE --a request names it--> ASKED --an answer names it--> the log changes (BUSY) --> DUE
//                                 '--an error, or a throttle--> LATE --some time--> DUE
//
// A partition stays ASKED as long as the leader's fetch session has its position.
#pragma once
#include "broker/peer/conn.h"
#include "broker/replica/replica.h"
#include "broker/replica/throttle.h"

struct kfetcher {
    struct kpeer peer; // first
    struct kreplicas *rm;
    LIST_ENTRY(kfetcher) link;
    int64_t registration;                                 // its broker epoch, when it was dialed
    TAILQ_HEAD(kfollowed, kreplica) with[KFOLLOW_STATES]; // the partitions, by state
    struct mono followed_since; // when the latest epoch of one of them began here
    struct ktimer again;        // then LATE ones are DUE, and it may be dialed
    struct ktimer silence;      // runs while it `owes`
    bool owes;                  // an answer
    bool has_throttled;         // one of the ASKED ones is throttled

    // The fetch session.
    int32_t session_id, session_epoch; // of the next request; epoch 0: it is a full one
    bool session_is_wrong;             // it has a partition that cannot be named any more
    bool by_id;                        // it names topics by their ids
    struct fetch_request_forgotten_topic *forgotten; // one partition each
    size_t forgotten_n, forgotten_cap;
    struct arena mem; // of the next request

    // The records of the last answer go to their logs in one task, from the answer's own bytes.
    struct ktask append;
    size_t append_cap;
    struct buf answer;
    struct slice records; // that the present KPART_RECEIVED is about
};

struct kfetchers {
    LIST_HEAD(, kfetcher) leaders;
    struct kthrottle sent, fetched; // of throttled replicas
};

void kfetchers_configure(struct kreplicas *rm); // at the start, and after the settings have changed
// All connections are closed and no partition is followed.
void kfetchers_fini(struct kreplicas *rm);
void kfetchers_close(struct kreplicas *rm);
bool kfetchers_are_closed(const struct kreplicas *rm);

// What a partition's core asks for.
void kfetchers_fetch(struct kreplica *p);
void kfetchers_append(struct kreplica *p);
void kfetchers_truncate(struct kreplica *p, int64_t offset);

// False: the event belongs to somebody else.
bool kfetchers_on_event(struct kreplicas *rm, const struct env_event *ev);
void kfetchers_on_brokers(struct kreplicas *rm); // their registrations have changed
void kfetchers_run(struct kreplicas *rm);        // ends a round: sends what is due

// ---- fetcher.c, for fetcher_apply.c
void kfetcher_move(struct kreplica *p, enum kfollow_state to);
void kfetcher_retry(struct kreplica *p); // after an error
// The partition, if it is followed at this leader and in this state.
struct kreplica *kfetcher_find(const struct kfetcher *l, const struct ktopic *t, int32_t index,
                               enum kfollow_state state);

// ---- replica_log.c
void kfetcher_take_records(struct kfetcher *l, const struct fetch_response *a);
void kfetcher_take_offsets(struct kfetcher *l, const struct list_offsets_response *a);
