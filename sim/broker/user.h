// SPDX-License-Identifier: Apache-2.0
//
// struct user: a Kafka client on a host of its own. user.c has its connections and finds leaders
// and coordinators; its role decides what it asks. Like real clients it keeps what it knows until a
// request fails, so it also talks to brokers that have been deposed.
//
// A user works in rounds. A round sends one or more requests to one broker, and ends when each has
// its answer or the connection is given up.
#pragma once

#include "sim/broker/cluster.h"

// STEADY lives for the whole run. SCRATCH is created, grown, trimmed and deleted again and again.
// KEYED also lives for the whole run. It is compacted, and has tombstones.
enum { STEADY, SCRATCH, KEYED, TOPICS };
enum { KEYS = 128, KEYED_PARTITIONS = 1 };
enum { IN_FLIGHT_MAX = 5, BROKER_TIMEOUT_MS = 2500 };
enum coordinator { OF_GROUP, OF_TRANSACTIONS };

extern const char *const topic_names[TOPICS];

int topic_named(struct slice name); // TOPICS: it is none of them
bool cluster_compacts(const struct cluster *c, int topic);

struct user;

struct role {
    const char *name;
    size_t size;     // of its struct, which begins with a struct user and starts as zeros
    int64_t rest_ms; // mean time between two rounds
    bool reads;      // it goes on when the writers have ended
    void (*begin_round)(struct user *u);
    void (*on_answer)(struct user *u, int16_t key, const void *answer);
};

extern const struct role admin_role, plain_producer_role, producer_role, transactor_role,
    consumer_role, committed_consumer_role, member_role, owner_role, sharer_role, steward_role,
    historian_role;

struct user {
    const struct role *role;
    struct cluster *cluster;
    struct world *w;
    struct host *host;
    int32_t number; // among those with its role
    char name[32];
    int64_t success_ns; // when it last finished a piece of its work
    char trouble[96];   // what went wrong last
    bool in_doubt;      // a request had no answer and may still be executed; the role clears it
    bool restarts;      // its role ignores the answers of this round, and then begins as zeros
    bool is_at_tail;    // of a consumer: the disks of all replicas have its next records
    int64_t behind_ns;  // when that was last false

    // What it believes; -1: nothing.
    int32_t leaders[TOPICS][PARTITIONS_MAX], epochs[TOPICS][PARTITIONS_MAX];
    int32_t coordinators[2], controller;
    enum coordinator seeks;

    // The round.
    struct arena mem;
    int32_t broker, waiting, correlation;
    int16_t key, version;
    int64_t began_ns;
    int64_t until_ns; // the end of its patience or of its rest
    int64_t send_ns;  // when the next request of `out` leaves
    bool has_sent;
    struct buf in, out;
    uint32_t conns[BROKERS_MAX]; // CONNS_MAX: none
};

struct user *user_new(struct cluster *c, const struct role *role);
void user_free(struct user **u);
bool user_works(const struct user *u); // in this stage
bool user_may_need_store(const struct user *u);
struct slice user_group(const struct user *u); // of a transactor: also its transactional id
// losses.c: it relies on a partition that the truth does not follow. It then need not make
// progress. A writer goes on for the ledger, and restarts after a fatal error. The others stop.
bool user_is_affected(const struct user *u);

// These return a broker, or -1 if they have used the round to look for it.
int32_t user_leader(struct user *u, int topic, int32_t partition);
int32_t user_coordinator(struct user *u, enum coordinator kind, struct slice key);
int32_t user_controller(struct user *u);

// Sends a request, unless broker is -1.
void user_ask(struct user *u, int32_t broker, int16_t key, int16_t version, const void *request);
// Notes an error code. An error that means "try again" returns true.
bool user_retries(struct user *u, int16_t error);
// The same where every other error would make an application fail, and so fails the run.
bool user_failed(struct user *u, int16_t error);
// Fails the run, because an application would get this error. One that has met a mirror restarts.
void user_end(struct user *u, int16_t error);
void user_succeed(struct user *u);

// admin.c: the settings of a new topic. Returns how many there are.
int32_t topic_settings(const struct cluster *c, int topic, struct arena *mem,
                       struct create_topics_request_config v[TIERS_SETTINGS_MAX]);

// features.c: follows cluster.feature_plan. False: it has sent no request.
bool user_updates_features(struct user *u);

// producer.c: a batch of truth.sent. The same arguments give the same records.
struct outgoing {
    int32_t partition;
    size_t sent;
    int64_t producer_id; // -1: none
    int16_t producer_epoch;
    int32_t sequence;
};

struct produce {
    int topic;
    int16_t acks;
    struct slice transactional_id;
    const struct outgoing *batches; // each for another partition
    size_t batches_n;
    bool adds; // the leader adds the partitions to the transaction
};

int32_t outgoing_records(size_t sent);
void outgoing_label(const struct cluster *c, size_t sent, uint8_t value[LEDGER_LABEL]);
void user_produce(struct user *u, int32_t broker, const struct produce *p);

// member.c: a group's offset for a partition of STEADY. False: the request has failed.
void user_fetch_offset(struct user *u, struct slice group, int32_t partition);
bool user_take_offset(struct user *u, const void *answer, int64_t *offset);
