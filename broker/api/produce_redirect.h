// SPDX-License-Identifier: Apache-2.0
//
// Tells a producer which broker leads the partitions that this one does not (KIP-951), so that it
// can retry there at once, without a Metadata request.
#pragma once
#include "broker/wire/api.h"

struct khandlers;
struct krequest;

// Completes the partitions of the response that have NOT_LEADER_OR_FOLLOWER.
void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *a);
