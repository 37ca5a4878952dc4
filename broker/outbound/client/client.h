// SPDX-License-Identifier: Apache-2.0
//
// struct kclient: a client of a Kafka cluster, on the broker's own codec and connections
// (docs/decisions/0031). It knows the nodes, leaders and coordinators, and which versions each node
// speaks. task.h has the requests.
//
// A connection carries one request at a time. The client opens more of them when requests wait, so
// a slow request holds up no other. Fetch requests have connections of their own.
#pragma once

#include "broker/outbound/client/task.h"

struct kpeers;

struct kclient_options {
    struct kpeers *peers; // delivers the events; all other work happens in timers of its loop
    const struct kdial_profile *as; // it is copied
    // Where the client asks for the nodes. It is copied. A broker names its own listener.
    const struct env_target *bootstrap;
    size_t bootstrap_n;
    const char *client_id; // replaces that of the profile, and is copied
    int32_t timeout_ms;    // the default of tasks
};

struct kclient *kclient_new(const struct kclient_options *o); // connects when it is first used
// A broker's client of its own cluster, with the broker's login. NULL: the cluster has not accepted
// the broker yet.
struct kclient *kclient_new_own(struct kpeers *peers, const char *client_id, int32_t timeout_ms);
// For a client that may be outside of the cluster's network. It then checks who answers at an
// address (identity.c). With routes, it reaches only the brokers that have one. Each is an
// advertised address with a `via`, and must outlive the client.
void kclient_set_routes(struct kclient *c, const struct env_target *routes, size_t n);
void kclient_free(struct kclient **c); // after ktask_fini() of all tasks, and once it is closed
void kclient_close(struct kclient *c); // All calls fail from now on.
bool kclient_is_closed(const struct kclient *c);
struct kloop *kclient_loop(const struct kclient *c);
