// SPDX-License-Identifier: Apache-2.0
//
// Replication throttles (KIP-73), as kafka-reassign-partitions --throttle sets them. A topic lists
// its throttled replicas, and a broker has one rate for what it sends of them and one for what it
// fetches. All their bytes count, but only replicas that are not in sync have to wait.
#pragma once

#include "broker/base/rate.h"
#include "broker/replica/replica.h"

struct kthrottle {
    bool is_on;
    struct kaccount account;
};

// bytes_per_s INT64_MAX: no limit.
void kthrottle_set(struct kthrottle *r, struct mono now, int64_t bytes_per_s);
void kthrottle_add(struct kthrottle *r, struct mono now, size_t bytes);
// After how long to ask again whether more may be copied. 0: it may now.
int64_t kthrottle_wait_ms(struct kthrottle *r, struct mono now);
// So much of `room` may one answer with throttled records have.
size_t kthrottle_room(const struct kthrottle *r, size_t room);

// Marks the partitions that the settings of their topic list for this broker.
void kthrottle_mark_replicas(const struct kreplicas *rm, const struct ktopic *t);
