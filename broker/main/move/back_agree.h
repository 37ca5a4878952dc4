// SPDX-License-Identifier: Apache-2.0
//
// How the commands of all nodes agree on one snapshot for Kafka. It is a two-phase commit whose
// decision is a write of the quorum:
//
//   report (takeover/roll.h) -> all nodes are there, and no other broker is registered
//     -> read the tree, stage the snapshot, report its id
//     -> all have the same id: any node raises the fence (znodes/fence.h) -> each commits its files
//
// The fence is raised only if no report has changed and no broker has started since the tree was
// read. Before it, a command that ends leaves the cluster as it was.
#pragma once

#include "broker/cluster/format/format.h"
#include "broker/cluster/quorum/founding.h"
#include "broker/cluster/takeover/back.h"

struct back_order {
    int16_t level;          // metadata.version; 0: the former one
    struct kvoters without; // nodes of any role
    struct kformat format;
};

// Runs this node's part of the quorum until kback_commit() has succeeded. Logs why it fails.
must_check enum err back_agree(struct kback *b, const struct back_order *o);
