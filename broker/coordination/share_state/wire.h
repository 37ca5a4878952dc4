// SPDX-License-Identifier: Apache-2.0
//
// The share coordinator on the wire: the text of a key, and requests 83 to 87. These requests and
// their responses all list topics with partitions, and differ only in the fields of a partition.
#pragma once

#include "broker/coordination/share_state/request.h"

// Returns "group:topic id:partition", whose hash chooses the partition of __share_group_state.
// Kafka: SharePartitionKey.asCoordinatorKey
struct slice kshare_state_key_fmt(struct arena *mem, const struct share_state_key *key);
// Returns false if the text is no key. The group id points into the text.
bool kshare_state_key_parse(struct slice text, struct share_state_key *key);

int16_t kshare_state_api_key(enum kshare_state_verb verb);
// Returns a message of this type that lists the items in their order. It points to their texts and
// batches. A request gets the group id of the first item.
void *kshare_state_pack(struct arena *mem, const struct kmsg_struct *type,
                        const struct kshare_state_item *items, int32_t n);
// Returns the number of items of a message. As for Kafka, it has none if its group id is empty or
// one of its topics has no partitions.
int32_t kshare_state_unpack(struct arena *mem, const struct kmsg_struct *type, const void *msg,
                            struct kshare_state_item **items);
