// SPDX-License-Identifier: Apache-2.0
//
// Coordinators keep their state in the partitions of an internal topic. When this broker begins to
// lead one, its coordinator gets all records of it; and what the coordinator writes there is
// acknowledged when the in-sync replicas have it, since clients are told of it.
#pragma once

#include "broker/base/timers.h"
#include "broker/server/replica.h"

struct ktopic;

// A coordinator. Each write gets one on_written, also after on_unload.
struct kstate_user {
    const char *topic;
    // It acts on what it loads. So it waits until the whole log is committed, or the next leader
    // might lack a decision that has been carried out.
    bool loads_committed;
    void (*on_load)(struct kbroker *b, const struct kpartition *p);
    void (*on_records)(struct kbroker *b, int32_t partition, struct slice batches); // next ones
    void (*on_loaded)(struct kbroker *b, int32_t partition, int16_t error);
    void (*on_unload)(struct kbroker *b, int32_t partition);
    void (*on_written)(struct kbroker *b, uint64_t id, int16_t error);
    // How long a write waits for the ISR, if that is longer than usual. NULL: it never is.
    int32_t (*write_timeout_ms)(struct kbroker *b, uint64_t id);
};

struct kstate_failure {
    const struct kstate_user *user;
    uint64_t id;
    int16_t error;
};

struct kstates {
    // Writes that failed. The coordinator is told at the end of the round, and not from inside a
    // call to it.
    struct kstate_failure *failed;
    size_t failed_n, failed_cap;
    struct ktimer round; // brings about another one
};

const struct kstate_user *kstate_user_of(struct slice topic); // NULL: an ordinary topic
// Whether the ids of a coordinator's topic are spread by the former hash (ktext_partition_by).
bool kstate_has_former_hash(const struct kbroker *b, const struct ktopic *t);
// The coordinator has loaded records of the other hash. Stops the broker, unless coordinator.hash
// says which records count.
void kstate_on_other_hash(struct kbroker *b, const struct kstate_user *user);
// Takes the batch.
void kstate_write(struct kbroker *b, const struct kstate_user *user, int32_t partition, uint64_t id,
                  struct buf *batch);
void kstates_run(struct kbroker *b); // ends a round
void kstates_fini(struct kbroker *b);

// This broker begins and ends to lead a partition that has a user.
void kstate_on_open(struct kbroker *b, struct kpartition *p);
void kstate_on_close(struct kbroker *b, struct kpartition *p);
