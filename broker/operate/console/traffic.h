// SPDX-License-Identifier: Apache-2.0
//
// The traffic of the whole cluster, which is kept as long as history.h says.
//
// Once a second, a round asks each broker that is up for its totals. A broker's rates come from two
// of its readings and its own clock, so neither a late response nor a restart makes a spike. The
// round's sample has their sums, and says how many brokers it lacks.
#pragma once

#include "broker/inbound/net/request_metrics.h"
#include "broker/operate/console/web_request.h"

struct ktraffic_sum {
    int64_t rates[KTOTALS]; // per second
    struct klatency produce, fetch;
};

// Adds what a broker has done between two readings. False: they are not of the same run.
bool ktraffic_add(struct ktraffic_sum *sum, const struct ktotals *was, const struct ktotals *now);

void kconsole_get_traffic(struct kweb_request *x);
void ktraffic_forget(struct kconsole *c);
