// SPDX-License-Identifier: Apache-2.0
//
// Partitions that this broker follows: it fetches their records from the brokers that lead them,
// over one connection to each.
#pragma once

#include "broker/base/timers.h"
#include "broker/replica/throttle.h"
#include <sys/queue.h>

struct env_event;
struct kleader; // a broker that leads what is followed here
struct kpartition;

struct kreplicas {
    LIST_HEAD(, kleader) leaders;
    struct kreplica_rate sent, fetched; // of throttled replicas
};

void kreplicas_configure(struct kmanager *rm); // at the start, and after the settings have changed
// All connections are closed and no partition is followed.
void kreplicas_fini(struct kmanager *rm);
void kreplicas_close(struct kmanager *rm);
bool kreplicas_are_closed(const struct kmanager *rm);

// What a partition's core asks for.
void kreplicas_fetch(struct kmanager *rm, struct kpartition *p);
void kreplicas_append(struct kmanager *rm, struct kpartition *p);
void kreplicas_truncate(struct kmanager *rm, struct kpartition *p, int64_t offset);
// The partition has another leader, or none.
void kreplicas_forget(struct kpartition *p);

// False: the event belongs to somebody else.
bool kreplicas_on_event(struct kmanager *rm, const struct env_event *ev);
void kreplicas_on_brokers(struct kmanager *rm); // their registrations have changed
void kreplicas_run(struct kmanager *rm);        // ends a round: sends what is due
