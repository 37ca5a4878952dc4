// SPDX-License-Identifier: Apache-2.0
//
// The page of /metrics is a list of sections, which the files metrics_*.c write. A part of the page
// ends when it has cost enough: after a section, or within one that visits topics, replicas or
// clients. docs/reference/broker/metrics.md lists the names.
#pragma once

#include "base/prometheus.h"
#include "broker/server/parts.h"

// A look at a partition costs 1. A look at a replica or a topic costs as much as a sample.
enum { KMETRICS_SAMPLE_COST = 16, KMETRICS_PART_COST = 4096 * KMETRICS_SAMPLE_COST };
enum { KMETRICS_BYTES_PER_COST = 4 }; // of the other sections

struct kmetrics_page {
    struct kbroker *b;
    struct prom prom;
    struct buf labels; // of the next sample
    struct kmetrics_cursor *at;
    int64_t cost; // of this part so far
};

void kmetrics_put(struct kmetrics_page *p, const char *name, double v); // with `labels`

// Both functions are optional.
struct kmetrics_visitor {
    void (*on_replica)(struct kmetrics_page *p, struct kreplica *of, size_t what);
    void (*on_topic)(struct kmetrics_page *p, const struct ktopic *t, size_t what); // after them
};

// Goes on where the section has paused. False: the part is full.
bool kmetrics_visit(struct kmetrics_page *p, struct kmetrics_visitor v, size_t what);

static inline bool kmetrics_section_begins(const struct kmetrics_page *p)
{
    return !p->at->topic.n;
}

// ---- sections that visit topics, replicas or clients. `what` is the index of a family.

enum { KMETRICS_PARTITION_NAMES = 10, KMETRICS_TIER_NAMES = 6 };

typedef bool kmetrics_long_section(struct kbroker *b, struct kmetrics_page *p, size_t what);
kmetrics_long_section kmetrics_tally, kmetrics_put_traffic, kmetrics_put_partitions; // _topics.c
kmetrics_long_section kmetrics_tally_links;                                          // _link.c
kmetrics_long_section kmetrics_put_tiers;                                            // _tier.c
kmetrics_long_section kmetrics_put_clients;                                          // _clients.c

// ---- sections that are written at once

typedef void kmetrics_section(struct kbroker *b, struct kmetrics_page *p);
kmetrics_section kmetrics_put_state;                          // _state.c
kmetrics_section kmetrics_put_requests;                       // _requests.c
kmetrics_section kmetrics_put_load;                           // _load.c
kmetrics_section kmetrics_put_coordinators, kmetrics_put_lag; // _groups.c
kmetrics_section kmetrics_put_store;                          // _tier.c
kmetrics_section kmetrics_put_links;                          // _link.c
kmetrics_section kmetrics_put_telemetry;                      // _clients.c
