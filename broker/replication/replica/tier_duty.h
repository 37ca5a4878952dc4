// SPDX-License-Identifier: Apache-2.0
//
// The leader's copies and deletions in the bucket. A pass of tier.c begins them, and each one that
// ends makes the next pass due.
#pragma once

#include "broker/replication/replica/tier.h"

enum {
    KTIER_RETRY_MS = 100, // after the first failure, and while something else is awaited
    KTIER_RETRY_MS_MAX = 5000
};

// Arranges another pass if it may not begin now.
bool ktier_duty_may_begin(struct kreplica_tier *t, const struct ktier_duty *d);
void ktier_duty_begin_copy(struct kreplica_tier *t, struct plog_closed *closed);
// Does nothing if there is nothing to delete. A crash does not set the log below `saved_start`.
void ktier_duty_begin_deletion(struct kreplica_tier *t, int64_t saved_start);
void ktier_duty_end(struct kreplica_tier *t, struct ktier_duty *d, const char *why); // NULL: done
void ktier_duty_set_trouble(struct ktier_duty *d, const char *why);

// ---- tier.c

void kreplica_tier_set_queued(struct kreplica_tier *t, enum ktier_queue queue, bool is_queued);
void kreplica_tier_set_due(struct kreplica_tier *t);
void kreplica_tier_wake_at(struct kreplica_tier *t, struct mono at);
