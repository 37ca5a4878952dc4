// SPDX-License-Identifier: Apache-2.0
//
// Produce: batches go to the logs of their partitions. With acks=all the request then waits until
// each of them is committed.
//
// The batches of a connection reach the log in their order. A request that has to ask the
// coordinator of its transaction holds back the next one until it has the answer. refusals.h deals
// with the batches behind a refused one.
#pragma once

#include "broker/server/replica.h"
#include "broker/server/request.h"

// One batch with acks=all is committed, or never will be.
void kproduce_on_acknowledged(struct kbroker *b, struct kpart_producer *w, int16_t error);
// The producer waits no longer for that.
struct produce;
void kproduce_on_timer(struct kbroker *b, struct produce *p);
