// SPDX-License-Identifier: Apache-2.0
//
// struct shell: `reeve kafka` on a host of its own, with the real code of broker/operate/manage.
// Each command is a process, and its call runs the world until that process has ended.
#pragma once

#include "broker/auth/auth.h"
#include "broker/outbound/peer/pool.h"
#include "sim/broker/cluster.h"

enum { SHELL_TEXT_MAX = 2048 };

struct shell {
    struct cluster *cluster;
    struct host *host;
    char error[SHELL_TEXT_MAX]; // of the last command that has failed

    // The process.
    struct kloop loop;
    struct kauth auth;
    struct kpeers peers;
    struct kclient *client;
};

struct status {
    bool is_complete;       // all nodes are up, and all replicas are in sync
    int32_t least_replicas; // of any partition
    char summary[SHELL_TEXT_MAX];
};

void shell_init(struct shell *s, struct cluster *c);
struct status shell_status(struct shell *s);

// These return an error code of Kafka. Records of the steady topic go into the receipts.
int16_t shell_create(struct shell *s, int topic);
int16_t shell_delete(struct shell *s, int topic);
int16_t shell_write(struct shell *s, int topic); // a few batches to each partition
int16_t shell_read(struct shell *s, int topic, size_t *oldest_batch); // SIZE_MAX: it is empty
int16_t shell_start_group(struct shell *s);                           // commits its first offsets
int16_t shell_dismiss(struct shell *s, int topic); // sends what `adopt --dismiss` sends
// Sends the requests of `tier restore` for the topics, until one of them has to be repeated.
int16_t shell_restore(struct shell *s);
int16_t shell_elect_unclean(struct shell *s);
// Sends what `tier verify` sends for a partition of the steady topic. It fails unless that names a
// diverged segment.
int16_t shell_find_diverged(struct shell *s, int32_t partition);
