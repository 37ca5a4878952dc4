// SPDX-License-Identifier: Apache-2.0
//
// Partitions that this broker follows: it fetches their records from the brokers that lead them,
// over one connection to each.
#pragma once

#include "broker/base/timers.h"
#include "broker/replica/throttle.h"
#include <sys/queue.h>

struct env_event;
struct kfetcher; // a broker that leads what is followed here
struct kreplica;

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
void kfetchers_fetch(struct kreplicas *rm, struct kreplica *p);
void kfetchers_append(struct kreplicas *rm, struct kreplica *p);
void kfetchers_truncate(struct kreplicas *rm, struct kreplica *p, int64_t offset);
// The partition has another leader, or none.
void kfetchers_forget(struct kreplica *p);

// False: the event belongs to somebody else.
bool kfetchers_on_event(struct kreplicas *rm, const struct env_event *ev);
void kfetchers_on_brokers(struct kreplicas *rm); // their registrations have changed
void kfetchers_run(struct kreplicas *rm);        // ends a round: sends what is due
