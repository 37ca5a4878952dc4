// SPDX-License-Identifier: Apache-2.0
//
// A transaction has ended: the leaders of its partitions write markers. Those that are led here are
// written at once, and the other leaders get a request. What fails is tried again with the leaders
// of that moment, until all have theirs or another broker coordinates the transaction.
#pragma once

#include <sys/queue.h>

#include "broker/coord/step.h"

struct kcoordinators;

struct kmarker_sender {
    TAILQ_HEAD(, kmarker_send)
    all, due; // the latter: those that kmarker_sender_run() has to look at
};

void kmarker_sender_add(struct kcoordinators *rt, const struct kaction *mark);
void kmarker_sender_cancel(struct kcoordinators *rt, int32_t partition); // of __transaction_state
void kmarker_sender_run(struct kcoordinators *rt);
