// SPDX-License-Identifier: Apache-2.0
//
// Consumer groups (KIP-848), as far as they differ from share groups.
#pragma once

#include "broker/coordination/group/modern/modern.h"

extern const struct kmodern_ops kconsumer_ops;

// ---- heartbeat.c, describe.c

bool kconsumer_is_on(const struct kgroup_coord *c, const struct kgroup_config *config);
void kgroup_on_consumer_heartbeat(struct kgroup_coord *c, const struct kcoord_request *r);
void kgroup_on_consumer_describe(struct kgroup_coord *c, const struct kcoord_request *r);

// ---- classic.c

bool kconsumer_serve_classic(struct kgroup *g, const struct kcoord_request *r);

// ---- convert.c

struct slice kconsumer_make_id(struct kgroup_coord *c);
// Converts a classic group with members. Returns why that is refused, or NULL. *may_retry says
// whether the obstacle passes by itself.
const char *kconsumer_upgrade(struct kgroup *g, bool *may_retry);
// Converts a group that has only classic members, if that is allowed, and one without members if
// the protocol is off. Returns whether it did.
bool kconsumer_downgrade(struct kgroup *g);
bool kconsumer_is_off(const struct kgroup *g);

// ---- embedded.c

// Classic members name topics, and may know one before the coordinator has its id.
struct kembedded_partitions {
    struct kmodern_partitions known;
    bool has_unknown; // they are not in `known`
};

struct kembedded_subscription {
    struct slice *topics;
    int32_t topics_n;
    struct kembedded_partitions owned;
    struct slice rack;
};

// Both return false if the bytes are malformed.
bool kembedded_decode_subscription(struct kgroup_coord *c, struct slice bytes,
                                   struct kembedded_subscription *s);
bool kembedded_decode_assignment(struct kgroup_coord *c, struct slice bytes,
                                 struct kembedded_partitions *s, bool *has_user_data);
// The result has the version of the member's subscription.
struct slice kembedded_encode_assignment(struct kgroup_coord *c, struct kmodern_partitions s,
                                         struct slice subscription);
