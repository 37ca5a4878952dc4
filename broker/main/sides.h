// SPDX-License-Identifier: Apache-2.0
//
// A broker with both process.roles and zookeeper.connect uses the side that has the metadata, and
// follows them when they move (move.h). At most one side has the cluster's id without a fence, so
// the broker needs no record of its own.
//
// On each connection the client holds back all requests of the broker, creates an ephemeral znode
// "ready", and then reads /cluster/id. A move raises the fence, and copies the tree when those
// znodes are gone. So either the move waits for a broker, or that broker sees the fence before it
// writes anything.
//
//   sees the fence -> holds back its requests -> deletes "ready"
//                  -> a probe finds an id that is newer than the fence -> resumes its session there
//
// The copy has the sessions and all positions, so to the rest of the broker this is a reconnection.
#pragma once

#include "broker/main/program.h"

struct sides;
struct reeve;

// Starts the probes. `cluster_id` may be NULL. Logs the reason of a failure.
must_check enum err sides_new(struct kprogram *p, const char *cluster_id, struct sides **s);
bool sides_have_metadata(struct sides *s);
// Takes over the broker's new client, which is configured for the external service.
must_check enum err sides_admit(struct sides *s, struct reeve *zk);
void sides_free(struct sides **s); // after that client is closed; *s may be NULL
