// SPDX-License-Identifier: Apache-2.0
//
// Partitions that this broker follows: it fetches their records from the brokers that lead them,
// over one connection to each.
#pragma once

#include "broker/base/timers.h"
#include "broker/server/replica.h"
#include "broker/server/replica_rate.h"

struct env_event;
struct kleader; // a broker that leads what is followed here

struct kreplicas {
    LIST_HEAD(, kleader) leaders;
    struct kreplica_rate sent, fetched; // of throttled replicas
    bool closing;
};

void kreplicas_configure(struct kbroker *b); // at the start, and after the settings have changed
// All connections are closed and no partition is followed.
void kreplicas_fini(struct kbroker *b);
void kreplicas_close(struct kbroker *b);
bool kreplicas_are_closed(const struct kbroker *b);

// What a partition's core asks for.
void kreplicas_fetch(struct kbroker *b, struct kpartition *p);
void kreplicas_append(struct kbroker *b, struct kpartition *p);
void kreplicas_truncate(struct kbroker *b, struct kpartition *p, int64_t offset);
// The partition has another leader, or none.
void kreplicas_forget(struct kpartition *p);

// False: the event belongs to somebody else.
bool kreplicas_on_event(struct kbroker *b, const struct env_event *ev);
void kreplicas_on_brokers(struct kbroker *b); // their registrations have changed
void kreplicas_run(struct kbroker *b);        // ends a round: sends what is due
