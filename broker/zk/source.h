// SPDX-License-Identifier: Apache-2.0
//
// struct kzk: this broker's part in the cluster, as Kafka keeps it in the coordination service:
// registration, election of the controller, the controller's work, and a warm copy of all topics.
//
// It runs on the thread of its libreeve client. The core is told by messages of env (news.h) and
// asks through kzk_port(). Nothing that clients do waits for the coordination service: without it
// the core goes on with what it was told last, and only topics cannot be made or changed.
#pragma once

#include "broker/base/update.h"

struct kzk;
struct reeve;

// Gives a new client its TLS and its login. On failure a line has been logged.
typedef enum err kzk_secure_fn(void *ctx, struct reeve *zk);

struct kzk_options {
    struct env *env;        // for messages and log lines
    const char *connect;    // zookeeper.connect: host:port,host:port/path
    const char *cluster_id; // that the log directories name; NULL: none
    int32_t session_ms, connect_ms;
    // The coordination service is this broker's own: whoever is registered there under its number
    // is a former run of it.
    bool own;
    bool unclean;          // unclean.leader.election.enable
    int64_t balance_ms;    // how often leaders go back to the first replicas; 0: never
    bool abstains;         // it never becomes the controller
    bool keeps_topics;     // not delete.topic.enable
    bool no_topic_ids;     // as below inter.broker.protocol.version 2.8
    bool protects;         // zookeeper.set.acl
    kzk_secure_fn *secure; // may be NULL
    void *secure_ctx;
};

// Connects, makes the nodes that Kafka expects, and reads the cluster's id, or makes one. Waits for
// connect_ms at the longest. On failure a line has been logged. Before the event loop runs.
must_check enum err kzk_new(const struct kzk_options *o, struct kzk **k);
const char *kzk_cluster_id(const struct kzk *k);
// A number for a broker without broker.id, as Kafka gives them: 1001 and up. Waits as kzk_new().
must_check enum err kzk_new_broker_id(struct kzk *k, int32_t *id);

// The generation that the log directories of a broker must have at least; 0: none. Waits as
// kzk_new().
must_check enum err kzk_read_generation(struct kzk *k, int32_t broker, int64_t *generation);
// Those of this broker, which has registered, have this one. It does not wait.
void kzk_store_generation(struct kzk *k, int64_t generation);

// Registers the broker, and begins to tell the core. again: the last stop of this broker was not a
// clean one, so records may be lost and every partition gets a new leader epoch. `self` is copied.
// `generation`, unless 0, is stored after the registration, because the id may be another broker's.
must_check enum err kzk_join(struct kzk *k, const struct kcluster_broker *self, bool again,
                             int64_t generation);
struct kcluster_port kzk_port(struct kzk *k);

// Ends the session, and with it the registration. After KCLUSTER_LEFT, or if kzk_join() was never
// called.
void kzk_free(struct kzk **k);
