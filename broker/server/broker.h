// SPDX-License-Identifier: Apache-2.0
//
// struct kbroker: a Kafka broker without an operating system and without the coordination service.
// It gets the events of env and the news of the cluster, and answers through env and kcluster_port.
// Everything but the jobs of store.c runs on the core thread.
//
// It listens from the start, so that a taken port is noticed at once, and reads requests from the
// moment on that the cluster's news KCLUSTER_READY has come.
#pragma once

#include "broker/base/update.h"
#include "broker/config/settings.h"
#include "broker/log/plog.h"
#include "broker/metadata/metadata.h"
#include "env.h"

struct kbroker;

struct kbroker_parts {
    const struct ksettings *set;
    struct kbroker_self self;
    struct kcluster_port cluster;
    struct plog_dir **dirs; // open; the caller closes them after kbroker_free()
    size_t dirs_n;
};

// Listens. On failure a line has been logged that says what to do. The parts must outlive it.
must_check enum err kbroker_new(struct env *env, const struct kbroker_parts *parts,
                                struct kbroker **b);
void kbroker_free(struct kbroker **b);

// The endpoints that clients are told, with the ports that were bound; the host of a listener
// without one is self.host_name.
void kbroker_endpoints(const struct kbroker *b, struct arena *mem, struct kcluster_broker *to);

void kbroker_step(struct kbroker *b, const struct env_event *ev);
// After each batch of events: handles the requests that have come, and sends the answers.
void kbroker_turn(struct kbroker *b);
// Whether it has become a member of the cluster, and no partition still counts it as in sync by a
// state from before its crash.
bool kbroker_has_joined(const struct kbroker *b);
// True when a stop has been carried out. failed: it stopped because it could not go on.
bool kbroker_stopped(const struct kbroker *b, bool *failed);
