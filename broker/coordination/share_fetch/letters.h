// SPDX-License-Identifier: Apache-2.0
//
// Dead letters (KIP-1191): a record that is rejected or reaches the delivery limit is named in
// another topic, and perhaps copied there. The leader writes one batch of letters at a time for
// each share partition, with acks=all. Kafka: ShareGroupDLQStateManager.
//
// A record is archived only after its letter is committed. Kafka gives up after five attempts, or
// at once if the topic is unfit. Here the attempts go on, and the start offset waits for them. A
// failover or a lost response may repeat a letter.
#pragma once

#include "broker/coordination/share_fetch/partition.h"

// Begins to write the next letters, unless some are in flight or a retry is not yet due.
void kletters_continue(struct kshare_partition *p);
void kletters_drop(struct kshare_partition *p); // those in flight may still be written
