// SPDX-License-Identifier: Apache-2.0
//
// The parts of struct kobserver, for the files of this folder. life.h, scout.h and history.h
// decide.
//
//   observer.c    makes the parts, delivers events and changes, stops
//   link.c        a connection that follows the controller that is to be asked
//   fetch.c       finds the leader, and reads its snapshot and its log
//   membership.c  registration and heartbeats; shows the metadata to the broker
//   requests.c    AlterPartition, AllocateProducerIds and AssignReplicasToDirs
//   asks.c        requests that the broker has encoded itself
//
// Each of the last four has a link, so that no kind of request waits behind another.
#pragma once

#include <stdatomic.h>

#include "base/log_rate.h"
#include "broker/auth/auth.h"
#include "broker/cluster/kraft/publish.h"
#include "broker/cluster/kraft/snapshot.h"
#include "broker/cluster/observer/life.h"
#include "broker/cluster/observer/scout.h"
#include "broker/outbound/peer/conn.h"
#include "broker/outbound/peer/pool.h"

// ---- link.c

struct kuplink {
    struct kpeer peer; // first
    struct kobserver *ob;
    struct kscout_address to;
};

void kuplink_init(struct kuplink *l, struct kobserver *ob); // the caller then sets the callbacks
// Connects as far as needed, and leaves any other address. Returns true if a request can be sent,
// which is never during a pause.
bool kuplink_reach(struct kuplink *l, const struct kscout_address *to);
void kuplink_leave_other(struct kuplink *l, const struct kscout_address *to);
// Uses the highest version up to `last` that the controller has. The link is lost after
// `timeout_ms` without a byte.
void kuplink_send(struct kuplink *l, int16_t key, int16_t last, const void *msg,
                  int64_t timeout_ms);

// ---- fetch.c

struct kmeta_fetcher {
    struct kuplink link;
    struct kraft_image image;
    struct kraft_image *next; // what a snapshot fills; NULL: the log is being read
    struct kraft_loader loader;
    int64_t position;          // in that snapshot
    int64_t commit_wait_ms;    // while the leader has records that are not committed
    bool ends_with_batch;      // the image does, and not with a snapshot
    bool checks_history;       // the next Fetch asks for that batch again
    bool has_gap;              // since the last updates, the history may have changed
    bool may_name_self;        // no controller has this broker's id
    bool is_connected;         // to a leader
    int32_t posted_voters;     // in the last KCLUSTER_VERSIONS
    struct mono since, say_at; // it is not connected
};

void kmeta_fetcher_init(struct kobserver *ob);
void kmeta_fetcher_fini(struct kobserver *ob);
void kmeta_fetcher_run(struct kobserver *ob);
// Sends a Fetch that does not wait, and finds the high watermark in its response, or -1.
void kmeta_fetcher_ask_end(struct kobserver *ob, struct kuplink *l);
int64_t kmeta_fetcher_end_of(const struct fetch_response *a);

// ---- membership.c

struct kmembership {
    struct kuplink link;
    struct klife life;
    struct ktimer timer;
    struct kmsg_uuid incarnation;
    struct kcluster_change *dirs; // the latest KCLUSTER_DIRS; may be NULL
    struct kcluster_change *resignation;
    struct kraft_publisher publisher;
    int64_t shown; // the offset up to which the broker has got updates
};

void kmembership_init(struct kobserver *ob);
void kmembership_fini(struct kobserver *ob);
void kmembership_step(struct kobserver *ob, struct klife_event ev);
void kmembership_on_read(struct kobserver *ob, bool is_current);
void kmembership_run(struct kobserver *ob);

// ---- requests.c and asks.c

// A change on its way from the broker, and in the queues.
struct kerrand {
    struct env_job job; // first
    TAILQ_ENTRY(kerrand) link;
    struct kcluster_change *change;
    bool is_repeated; // only in requests.c
    // Only for KCLUSTER_ASK.
    struct kobserver *ob;
    struct kerrands *list;
    struct ktimer deadline;
    struct kcluster_update *result; // NULL: there is no response yet
    int64_t awaited;                // the end of the log that precedes the result
};
TAILQ_HEAD(kerrands, kerrand);

struct krequests {
    struct kuplink link;
    struct kerrands queued, sent;
};

void krequests_init(struct kobserver *ob);
void krequests_fini(struct kobserver *ob);
void krequests_run(struct kobserver *ob);

struct kasks {
    struct kuplink link;
    struct kerrands queued, sent;
    struct kerrands answered, measured, waiting; // before, during and after kmeta_fetcher_ask_end()
};

void kasks_init(struct kobserver *ob);
void kasks_fini(struct kobserver *ob);
void kasks_take(struct kobserver *ob, struct kerrand *e);
void kasks_run(struct kobserver *ob);

// ---- observer.c

enum { KOBSERVER_RETRY_MS = 100 };

struct kobserver {
    struct env *env;
    struct logger log; // also for LOG_INFO, which env does not write
    struct log_rate log_rate;
    struct ktimer log_timer;
    const struct ksettings *set; // of the whole node; meta.set has those of the controller listener
    const struct kformat *format;
    int32_t id;
    _Atomic enum kfinding finding;
    _Atomic int64_t epoch;

    // The broker's thread writes these before it posts `join`.
    struct env_job join;
    struct kapplication application;
    struct arena mem;

    struct kloop loop;
    struct kmetadata meta;
    struct kauth auth;
    struct kpeers peers;
    struct kscout scout;
    struct kmeta_fetcher fetcher;
    struct kmembership membership;
    struct krequests requests;
    struct kasks asks;
    bool has_joined, has_left;
};

bool kobserver_is_active(const struct kobserver *ob); // it has joined, and has not ended
// Takes the update, and drops it before the join and after KCLUSTER_LEFT.
void kobserver_post(struct kobserver *ob, struct kcluster_update *update);
void kobserver_post_session(struct kobserver *ob, enum kcluster_session state);
struct kcluster_update *kobserver_result(const struct kcluster_change *change, int16_t error);
// Ends the broker, with this reason.
void kobserver_fail(struct kobserver *ob, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
// Logs an error of a controller, but not one that only means a change of the leader.
void kobserver_complain(struct kuplink *l, const char *request, int16_t error);
bool kobserver_passes(int16_t error); // whether it is such an error
void kerrand_free(struct kerrand **e);
