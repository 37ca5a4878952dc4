// SPDX-License-Identifier: Apache-2.0
//
// The policy for topics (metadata/policy.h) in requests.
//
// A link is exempt, because a mirror must be like its source. Kafka's controllers do not know the
// policy, so under them this broker takes the items that violate it out of a request before it
// forwards the rest.
#pragma once

#include "broker/inbound/api/handlers.h"

// These return false if they have refused the item, which has the topic's name.
bool kpolicy_admits_topic(struct kpending_item *i, int32_t replicas, struct kconfig own);
bool kpolicy_admits_growth(struct kpending_item *i);
bool kpolicy_admits_changes(struct kpending_item *i, const struct kconfig_change *changes,
                            int32_t n, bool keeps);
// The same for the new replicas of a partition.
bool kpolicy_admits_replicas(struct krequest *r, struct slice topic,
                             const struct alter_partition_reassignments_request_topic_partition *q,
                             struct alter_partition_reassignments_response_response_partition *to);

// The handler of FORWARD. It adds the refused items to the response of Kafka's controllers.
void kserve_forwarded(struct khandlers *h, struct krequest *r);
