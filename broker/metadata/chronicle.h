// SPDX-License-Identifier: Apache-2.0
//
// struct kchronicle: turns updates of the metadata into events about brokers, leaders and ISRs.
//
// All brokers see each update, but only one reports it: the reeve-broker with the lowest id that is
// up. That also works when the controller has failed, or is Kafka's. A broker itself reports that
// it has joined, or has become the controller.
//
// The changes of partitions are counted, and reported together a moment later. A cluster that does
// not come to rest gets fewer and larger sums.
#pragma once

#include "broker/base/loop.h"
#include "broker/base/names.h"
#include "broker/base/update.h"

struct kmetadata;

enum { KCHRONICLE_BROKERS = 8, KCHRONICLE_SUMS = 4 };

struct kchronicle_sum {
    int64_t partitions;
    int32_t brokers[KCHRONICLE_BROKERS], brokers_n; // those that are concerned, as far as they fit
    bool has_more_brokers;
    struct buf topic; // of all these partitions; empty: there are several
    struct buf examples;
    int64_t examples_n;
    uint64_t last_change;  // its number
    struct knames counted; // the partitions, which may change several times
    struct arena mem;
};

struct kchronicle {
    struct kloop *loop;
    struct kchronicle_sum sums[KCHRONICLE_SUMS];
    uint64_t changes;
    struct ktimer timer;
    bool is_due;          // the timer is set
    struct mono spent_to; // each report moves it on, and the next one waits the longer for it
};

void kchronicle_init(struct kmetadata *meta, struct kloop *loop);
void kchronicle_fini(struct kchronicle *c);
void kchronicle_on_update(struct kmetadata *meta,
                          const struct kcluster_update *n); // before it applies
// Reports that a broker has failed or recovered. The brokers that do not report only log it.
void kchronicle_verdict(struct kmetadata *meta, const struct kcluster_broker *of, const char *text);
