// SPDX-License-Identifier: Apache-2.0
//
// After crashes a replica may lead that lacks acknowledged records of an absent one. If that one
// returns before the leader has stored anything in their place, it does not truncate its log, but
// claims the leadership (docs/decisions/0039).
//
//   the leader says that the logs diverge at X --> ListOffsets: its log ends at X --> a report
//
// The follower repeats these steps until the epoch ends, or the leader's log has grown.
#pragma once

#include "broker/base/update.h"

struct fetch_response_partition;
struct kreplica;

// Whether this log continues the leader's, provided that the latter ends where they diverge.
bool kclaim_is_possible(const struct kreplica *p, const struct fetch_response_partition *diverged);
// These two ask for the end of the leader's log, and take the response.
void kclaim_check(struct kreplica *p, int64_t at);
void kclaim_on_end(struct kreplica *p, int64_t end);
