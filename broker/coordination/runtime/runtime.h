// SPDX-License-Identifier: Apache-2.0
//
// struct kcoordinator: runs a pure coordinator (broker/coordination/group, broker/coordination/txn
// or broker/coordination/share_state) on the partitions of its internal topic. When this broker
// begins to lead a partition, the coordinator gets all its records. A write ends only when the ISR
// has it, because responses depend on it. Kafka: CoordinatorRuntime.
#pragma once

#include "broker/coordination/frame/step.h"
#include "broker/replication/replica/replica.h"

struct kcoordinator;
struct kcoordinators;

// What differs between the coordinators.
struct kcoordinator_ops {
    const char *topic;
    // The coordinator acts on what it loads, so the load waits until the whole log is committed.
    // Otherwise the next leader might lack a decision that has been carried out.
    bool loads_committed;
    void (*step)(struct kcoordinator *c, struct kcoord_event *ev, struct kcoord_out *out);
    void (*log)(struct logger *log, const struct kaction *line);
    // Optional. A write waits for the ISR this long or offsets.commit.timeout.ms, whichever is
    // more.
    int32_t (*write_timeout_ms)(const struct kcoordinator *c, uint64_t write);
};

struct kcoordinator {
    struct kreplica_listener listener; // first
    struct kcoordinators *rt;
    const struct kcoordinator_ops *ops;
    void *core;
    bool needs_tick; // from the last step, with the deadline
    struct mono deadline;
    struct ktimer tick;
    LIST_HEAD(, kcoordinator_load) loads;
    // Writes that could not begin. They end with the round, and not inside a step of the core.
    TAILQ_HEAD(, kcoordinator_write) refused;
    TAILQ_HEAD(, kcoordinator_write) appending; // the others
};

// A request to a coordinator. The response is valid until the coordinator's next step.
struct kcoordinator_call {
    struct kcoord_request request; // first
    void (*done)(struct kcoordinator_call *call, const void *response);
    void *owner;
};

void kcoordinator_init(struct kcoordinators *rt, struct kcoordinator *c,
                       const struct kcoordinator_ops *ops, void *core);
void kcoordinator_fini(struct kcoordinator *c); // the caller frees the core
void kcoordinator_run(struct kcoordinator *c);  // ends a round
bool kcoordinator_writes_to(const struct kcoordinator *c, int32_t partition); // at present
static inline bool kcoordinator_is_loading(const struct kcoordinator *c)
{
    return !LIST_EMPTY(&c->loads);
}
void kcoordinator_step(struct kcoordinator *c, struct kcoord_event ev);
// Returns the response if the coordinator has it at once. Otherwise it returns NULL, and `done`
// follows.
must_check const void *kcoordinator_begin(struct kcoordinator *c, struct kcoordinator_call *call);

// ---- find.c -------------------------------------------------------------------------------------

// Returns the broker that coordinates a group or a transactional id, or NULL if there is none yet.
// A missing topic is auto-created.
const struct kcluster_broker *kcoordinator_find(struct kcoordinator *c, struct slice id,
                                                int32_t *partition);
enum kcoord_hash kcoordinator_hash(const struct kcoordinator *c, const struct ktopic *t);
// The coordinator has loaded records of the other hash. The broker stops, unless coordinator.hash
// decides which records count.
void kcoordinator_on_other_hash(const struct kcoordinator *c);

// ---- load.c -------------------------------------------------------------------------------------

void kcoordinator_load(struct kreplica_listener *listener, struct kreplica *p);
void kcoordinator_reload(struct kcoordinator *c, struct kreplica *p); // for KACTION_RELOAD
void kcoordinator_resume_loads(struct kcoordinator *c);               // after a write has ended
void kcoordinator_unload(struct kreplica_listener *listener, struct kreplica *p);
