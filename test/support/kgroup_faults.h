// SPDX-License-Identifier: Apache-2.0
//
// What may happen to the log of a group coordinator, for tests with random histories.
#pragma once

#include "base/rng.h"
#include "test/support/kgroup_rig.h"

// Takes any of the records that have a successor, and of the tombstones without a predecessor; all
// of them if `rng` is NULL. A real cleaner leaves only some of these states. Returns how many
// records remain.
size_t kgroup_rig_compact(struct kgroup_rig *rig, int32_t partition, struct rng *rng);
// A write that fails is in the log or not. If the coordinator has moved, so are all after it.
void kgroup_rig_fail_write(struct kgroup_rig *r, int32_t partition, struct rng *rng);
