// SPDX-License-Identifier: Apache-2.0
//
// Adds the current leaders of partitions to a Produce response (KIP-951), so that the producer can
// retry there at once, without a Metadata request.
#pragma once
#include "broker/wire/api.h"

struct khandlers;
struct krequest;

// Completes the partitions of the response that have NOT_LEADER_OR_FOLLOWER.
void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *out);
