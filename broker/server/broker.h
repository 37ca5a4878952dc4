// SPDX-License-Identifier: Apache-2.0
//
// struct kbroker: a Kafka broker without an operating system and without the coordination service.
// It gets the events of env and the updates of the cluster, and acts through env and kcluster_port.
// Everything but the jobs of broker/storage/store and broker/auth runs on the event loop.
//
// The broker listens from the start, so that a port in use is noticed at once. It serves TLS,
// logins and heartbeats from its registration on, and other requests after KCLUSTER_READY.
#pragma once

#include "broker/base/update.h"
#include "broker/config/settings.h"
#include "broker/metadata/metadata.h"
#include "broker/storage/log/plog.h"
#include "env.h"

struct kbroker;

struct kbroker_parts {
    const struct ksettings *set;
    struct kbroker_self self;
    struct kcluster_port cluster;
    struct kquorum_port *quorum; // NULL: the node has no process.roles
    struct env *observer_env;    // instead of that, under Kafka's controllers
    struct plog_dir **dirs;      // open; the caller closes them after kbroker_free()
    size_t dirs_n;
    int64_t era; // of the metadata; 0: they were never restored
};

// Listens. On failure a line has been logged that says what to do. The parts must outlive it.
must_check enum err kbroker_new(struct env *env, const struct kbroker_parts *parts,
                                struct kbroker **b);
void kbroker_free(struct kbroker **b);

enum { KBROKER_SECRET_BYTES = 32 };

// Opens console.listener, before the loop runs. `secret` is random. `url` gets the console's
// address, or nothing if there is none.
void kbroker_open_console(struct kbroker *b, const uint8_t secret[KBROKER_SECRET_BYTES],
                          struct buf *url);

// The advertised endpoints, with the ports that were bound. A listener without a host gets
// self.host_name.
void kbroker_endpoints(const struct kbroker *b, struct arena *mem, struct kcluster_broker *to);

void kbroker_step(struct kbroker *b, const struct env_event *ev);
// After each batch of events: handles the requests that have arrived, and sends the responses.
void kbroker_turn(struct kbroker *b);
// Whether the broker is a member of the cluster, and is in no ISR that was written before its
// crash.
bool kbroker_has_joined(const struct kbroker *b);
// True when a stop has been carried out. failed: it stopped because it could not go on.
bool kbroker_stopped(const struct kbroker *b, bool *failed);
