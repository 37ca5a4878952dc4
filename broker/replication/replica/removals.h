// SPDX-License-Identifier: Apache-2.0
//
// Deletes the folders of replicas that were deleted or moved while this broker was away
// (docs/decisions/0036). That happens in order with the opening and closing of logs.
#pragma once

#include "broker/base/findings.h"
#include "broker/base/update.h"

struct kreplicas;

void kremovals_begin(struct kreplicas *rm, struct kcluster_update *update); // takes ownership
// Names a deletion that has to wait for a broker that is down.
void kremovals_find(const struct kreplicas *rm, struct kfindings *to);
