// SPDX-License-Identifier: Apache-2.0
//
// A client of broker/outbound/client among three scripted nodes, on a fake env whose clock jumps to
// the next timer. Node N listens on port 9000 + N. Each topic has two partitions, except `missing`.
#pragma once

#include "broker/auth/auth.h"
#include "broker/outbound/client/client.h"
#include "broker/outbound/peer/pool.h"
#include "test/support/fake_env.h"

enum { KRIG_NODES = 4, KRIG_PORT = 9000, KRIG_KEYS = 100 }; // there is no node 0

struct krig_node {
    bool is_down;         // it refuses connections, and closes those that it has
    bool hangs;           // it reads nothing
    bool is_hidden;       // Metadata does not list it
    int16_t last_version; // of all requests; 0: the codec's
    int16_t lacks;        // a key that it does not have; 0: none
    int16_t closes_at;    // a key; 0: none
    int16_t garbles;      // a key whose response is `garbage`; 0: none
    struct slice garbage; // with its length
    int requests[KRIG_KEYS];
    int16_t version; // of the last request
};

struct kclient_rig {
    struct fake_env *f;
    struct ksettings set;
    struct kloop loop;
    struct kauth auth;
    struct kpeers peers;
    struct kclient *client;
    struct krig_node nodes[KRIG_NODES];
    int32_t node_of[FAKE_CONNS];
    int32_t controller, coordinator, leaders[2]; // -1: none
    uint16_t advertised_port;                    // of node 0
    int loading; // so many more requests get COORDINATOR_LOAD_IN_PROGRESS
    bool holds_fetches, holds_jobs;
    char principal[64]; // of the last Envelope: "User:alice@10.0.0.7"
    // Optional. It may change each response before it is encoded.
    void (*edit)(int16_t key, const void *request, void *response, struct arena *mem);
};

// The nodes of the bootstrap are digits, such as "13". Calls have 15 s.
struct kclient_rig *kclient_rig_new(const char *bootstrap);
void kclient_rig_free(struct kclient_rig **r);
// Runs until *is_done or for `ms`, and returns the time that has passed.
int64_t kclient_rig_run(struct kclient_rig *r, const bool *is_done, int64_t ms);
int kclient_rig_count(const struct kclient_rig *r, int16_t key); // requests at all nodes
