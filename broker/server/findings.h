// SPDX-License-Identifier: Apache-2.0
//
// Runs the finder (inbound/api/findings.h), and gives it the findings that need a view of the whole
// broker: its health, its certificates, and what `reeve kafka status` derives as a client.
#pragma once

#include "base/prometheus.h"

struct kbroker;

void kbroker_findings_init(struct kbroker *b); // after the parts
void kbroker_findings_fini(struct kbroker *b);
void kbroker_findings_put_metrics(const struct kbroker *b, struct prom *p);
