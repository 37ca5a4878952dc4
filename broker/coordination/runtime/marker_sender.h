// SPDX-License-Identifier: Apache-2.0
//
// Has the leaders of an ended transaction's partitions write its markers. A failure is retried with
// the current leader, until all markers are written or another broker coordinates the transaction.
// Kafka: TransactionMarkerChannelManager.
#pragma once

#include <sys/queue.h>

#include "broker/coordination/frame/step.h"

struct kcoordinators;

struct kmarker_sender {
    TAILQ_HEAD(, kmarker_send) all;
    TAILQ_HEAD(, kmarker_send) due; // for the next kmarker_sender_run()
};

void kmarker_sender_add(struct kcoordinators *rt, const struct kaction *mark);
void kmarker_sender_cancel(struct kcoordinators *rt, int32_t partition); // of __transaction_state
void kmarker_sender_run(struct kcoordinators *rt);
