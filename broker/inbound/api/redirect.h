// SPDX-License-Identifier: Apache-2.0
//
// Adds the current leaders of partitions to a response (KIP-951), so that the client can retry
// there at once, without a Metadata request. A consumer that keeps coming back also gets them as
// its preferred replicas.
#pragma once
#include "broker/wire/api.h"

struct khandlers;
struct krequest;

// These complete the partitions whose error says that another broker or epoch leads.
void kredirect_producer(struct khandlers *h, struct krequest *r, struct produce_response *out);
void kredirect_consumer(struct khandlers *h, struct krequest *r, struct fetch_response *out);
void kredirect_sharer(struct khandlers *h, struct krequest *r, struct share_fetch_response *out);
