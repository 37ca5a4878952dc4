// SPDX-License-Identifier: Apache-2.0
//
// struct ktimeline: this broker's part of the cluster's recent events.
//
//   kevent_report() --> entries.h --> file.h, neighbours.h --CopyEvents--> other brokers
//                          '--ListEvents--> a client, which merges what all brokers have
//
// It uses no topic and no metadata, so it works in each mode, and while the controllers are away.
#pragma once

#include "broker/replication/timeline/file.h"
#include "broker/replication/timeline/neighbours.h"

struct ktimeline {
    struct kloop *loop;
    struct kentries entries;
    struct ktimeline_file file;
    struct kneighbours neighbours;
    bool has_offered_file;
};

// The timeline becomes the sink of the loop's events.
void ktimeline_init(struct ktimeline *t, struct kstore *store, struct kpeers *peers);
void ktimeline_fini(struct ktimeline *t); // when the store is idle and the connections are closed
void ktimeline_on_brokers(struct ktimeline *t);
void ktimeline_run(struct ktimeline *t); // at the end of a turn
