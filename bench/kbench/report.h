// SPDX-License-Identifier: Apache-2.0
//
// struct report: what a load has done, and what that has cost the servers.
#pragma once

#include "base/histogram.h"
#include "options.h"

struct report {
    int64_t begin_ns, servers_begin_ns, load_begin_ns;
    int64_t requests;             // acknowledged requests, or committed transactions
    int64_t produced_bytes;       // of batches
    int64_t consumed_bytes;       // likewise
    struct histogram response_ns; // until the acknowledgement
    struct histogram delivery_ns; // until a consumer has the batch
};

int64_t report_now_ns(void);
// Clears the report, reads the clocks, and prints a line that says so. bench/broker waits for that
// line before it starts other work beside a load.
void report_begin(struct report *r, const struct options *o);
// Prints the result as one line of JSON.
void report_end(const struct report *r, const struct options *o);
