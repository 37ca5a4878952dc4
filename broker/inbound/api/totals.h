// SPDX-License-Identifier: Apache-2.0
//
// What a broker has done since its start. The consoles of the other brokers ask for it with a
// tagged field of DescribeLogDirs, which Kafka and earlier releases skip.
#pragma once

#include "broker/inbound/api/handlers.h"
#include "broker/inbound/net/request_metrics.h"

struct ktotals ktotals_of(const struct khandlers *h);
void ktotals_respond(const struct khandlers *h, struct krequest *r);
