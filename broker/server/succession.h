// SPDX-License-Identifier: Apache-2.0
//
// struct ksuccession: the moment between the death of another broker and its successors. A client
// asks for the leaders as soon as its connection ends. librdkafka may never ask again if the
// response still names the dead broker. So Metadata requests wait for the new leaders, for a short
// time. A client that has asked too early or too late for that is disconnected, which makes it ask
// again.
#pragma once

#include "broker/base/timers.h"

struct kbroker;

struct ksuccession {
    bool is_pending;
    int32_t of;        // the broker
    struct mono since; // its connection has ended
    uint64_t version;  // of the metadata that were examined last
    struct ktimer hold;
};

void ksuccession_begin(struct kbroker *b, int32_t of);  // its connection has ended
void ksuccession_cancel(struct kbroker *b, int32_t of); // it has responded again
void ksuccession_run(struct kbroker *b);                // in each turn, before requests are served
