// SPDX-License-Identifier: Apache-2.0
//
// Replication throttles (KIP-73), as kafka-reassign-partitions --throttle sets them. A topic lists
// its throttled replicas, and a broker has one rate for what it sends of them and one for what it
// fetches. All their bytes count, but only replicas that are not in sync have to wait.
#pragma once

#include <stddef.h>

#include "broker/base/rate.h"

struct ktopic;
struct kmanager;

struct kreplica_rate {
    bool is_on;
    struct kaccount account;
};

// bytes_per_s INT64_MAX: no limit.
void kreplica_rate_set(struct kreplica_rate *r, struct mono now, int64_t bytes_per_s);
void kreplica_rate_add(struct kreplica_rate *r, struct mono now, size_t bytes);
// After how long to ask again whether more may be copied. 0: it may now.
int64_t kreplica_rate_wait_ms(struct kreplica_rate *r, struct mono now);
// So much of `room` may one answer with throttled records have.
size_t kreplica_rate_room(const struct kreplica_rate *r, size_t room);

// Marks the partitions that the settings of their topic list for this broker.
void kreplica_rates_mark(const struct kmanager *rm, const struct ktopic *t);
