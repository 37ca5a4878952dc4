// SPDX-License-Identifier: Apache-2.0
//
// struct koffer: what all subscriptions that match a client ask of it together. It is worked out
// for each request, so a change of a subscription needs no visit to the instances.
#pragma once

#include "broker/metadata/metadata.h"
#include "broker/metadata/subscription.h"

// The stored subscriptions with their compiled patterns. A zeroed struct is valid.
struct koffers {
    struct ksubscription *v;
    size_t n;
    uint64_t version; // of the entities, when they were read
    struct arena mem;
};

struct koffer {
    struct slice *prefixes; // sorted and distinct. "*" stands alone
    int32_t prefixes_n;
    int32_t interval_ms;
    int32_t id; // the same at each broker, so a client can go on at another one
};

void koffers_fini(struct koffers *all);
// The offer is valid until the arena or the metadata change.
struct koffer koffer_for(struct koffers *all, const struct kmetadata *meta,
                         const struct slice client[KSELECTORS], struct arena *a);
bool koffer_wants(const struct koffer *o, struct slice metric);
bool koffer_is_librdkafka(struct slice software_name); // or a client that is built on it
