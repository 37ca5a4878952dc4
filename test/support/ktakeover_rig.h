// SPDX-License-Identifier: Apache-2.0
//
// The nodes of a stopped KRaft cluster, each with a crash disk and the real broker/cluster/quorum,
// on a network without delays. A node runs up to the point at which its broker would start.
//
// Node N has /m as its metadata.log.dir. A broker has the log directories /a and /b, and a replica
// of t-0 in /a. All logs end at offset 90 of epoch 7, where t-0 has the leader epoch 41.
//
// Each step checks that brokers are served by one history only.
#pragma once

#include "broker/cluster/quorum/parts.h"
#include "test/support/fake_env.h"

#define KTRIG_CLUSTER "SurWGDQZREKoD2cnhL6DJQ"
#define KTRIG_FOLDER  "/m/__cluster_metadata-0"
#define KTRIG_QUORUM  "/m/reeve-quorum"

enum { KTRIG_NODES = 5, KTRIG_OFFSET = 90, KTRIG_EPOCH = 7, KTRIG_LEADER_EPOCH = 41 };

struct ktrig_node {
    int32_t id;
    bool is_controller, is_broker;
    const char *settings; // further lines of its file
    bool is_cut_off;
    struct fake_env *f;

    struct kquorum *q; // NULL: its process does not run
    struct ksettings set;
    struct kformat format;
    struct ktakeover takeover;
    struct arena mem;
    struct ktrig_link {
        struct ktrig_node *node; // NULL: the other end is gone
        uint32_t conn;
    } links[FAKE_CONNS];
};

struct ktrig {
    struct ktrig_node nodes[KTRIG_NODES + 1]; // by id, from 1
    int32_t n;
    struct kraft_image image;
    char history[KID_TEXT + 1]; // the founding id of the first controller that has served
};

// `roles` has a letter for each node: c for a controller, b for a broker, and x for both.
void ktrig_init(struct ktrig *r, const char *roles, uint64_t seed);
void ktrig_fini(struct ktrig *r);
void ktrig_apply(struct ktrig *r, struct kraft_record record); // to r->image
// Replaces the node's metadata log with a snapshot of r->image that ends at this offset.
void ktrig_plant_log(struct ktrig *r, struct ktrig_node *n, int64_t offset);
// `topic` is the first byte of the topic's id, which is 9 for t.
void ktrig_plant_replica(struct ktrig_node *n, const char *folder, uint8_t topic, int32_t epoch);

void ktrig_start(struct ktrig_node *n); // as main.c; a node that refuses has no `q` afterwards
void ktrig_start_all(struct ktrig *r);  // those that do not run
void ktrig_kill(struct ktrig_node *n, bool loses_power);
// Lets some time pass. A node that fails, or whose disk is down, is killed.
void ktrig_step(struct ktrig *r);
// Whether all nodes that run have found the controllers, and the controllers among them vote.
bool ktrig_is_settled(const struct ktrig *r);
bool ktrig_settle(struct ktrig *r); // steps until then. False: it takes too long, or no node runs

bool ktrig_serves(const struct ktrig_node *n);
bool ktrig_is_guarded(struct ktrig_node *n, const char *dir);
bool ktrig_has_files(struct ktrig_node *n, const char *dir);
void ktrig_print_logs(const struct ktrig *r);
