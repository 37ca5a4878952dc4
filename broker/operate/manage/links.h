// SPDX-License-Identifier: Apache-2.0
//
// Describes the links to other clusters. Each broker knows all links and mirrors, but only the
// partitions that it leads, so this joins the responses of all brokers to DescribeLinks.
#pragma once

#include "broker/metadata/links.h"
#include "broker/operate/manage/manage.h"

// Of a partition, or the sums and the longest time of those that are reported. -1: it is unknown,
// or nothing is being copied.
struct kmanage_link_lag {
    int64_t records, ms, skipped;
};

struct kmanage_copy {
    const struct describe_links_partition *is;
    int32_t leader;
    struct kmanage_link_lag lag;
};

struct kmanage_mirror {
    struct slice topic;                     // first
    const struct describe_links_mirror *is; // the newest state that a broker has
    enum kmirror_state state;
    bool is_agreed;              // each broker that has responded has this state
    struct kmanage_copy *copies; // the partitions that are reported, sorted by index
    int32_t copies_n;
    int32_t unreported;   // partitions that should be among those
    struct slice trouble; // of the first partition that has one, or null
    struct kmanage_link_lag lag;
};

struct kmanage_link {
    struct slice name; // first
    const struct describe_links_link *is;
    bool is_agreed;                 // each broker that has responded has this definition
    struct kmanage_mirror *mirrors; // sorted by name
    int32_t mirrors_n;
    int32_t counts[KMIRROR_STATES];
    struct slice *troubles;
    int32_t troubles_n;
    int64_t bytes;          // copied since the start of each broker
    int64_t offsets_lag_ms; // of the groups; -1: unknown, or none are copied
    struct kmanage_link_lag lag;
};

// It fails if no broker responds, or if one refuses. UNSUPPORTED_VERSION: they are Apache Kafka.
struct kmanage_links {
    struct ktask task;
    struct slice name; // null: all links

    struct kcalls *calls; // one for each broker, with its response to DescribeLinks or its failure
    struct kmanage_link *links; // sorted by name
    int32_t links_n;
};

void kmanage_links_begin(struct kmanage_links *op);
struct kmanage_mirror *kmanage_mirror_find(const struct kmanage_link *l, struct slice topic);
bool kmanage_mirror_is_failing(const struct kmanage_mirror *m);
// "ended" if it is paused and all its mirrors have ended, and else "paused", "failing" or "ok".
const char *kmanage_link_state(const struct kmanage_link *l);

// {"name": "east", "from": "kafka1:9092", "source_cluster_id": "base64", "topics": "orders.*",
//  "groups": ".*", "acls": false, "paused": false, "rate": null, "replicas": null,
//  "excluded_topics": "", "excluded_groups": "", "prefix": "", "source_prefix": "",
//  "start": "earliest", "latest" or a time in ms, "archive": false, "offsets_lag_ms": 4000,
//  "settings": {"retention.ms": "60000"}, "state": "ok", "bytes": 70000, LAG, "troubles": [],
//  "mirrors": [{"topic": "orders", "state": "copying", "since_ms": 1795255872000, "why": null,
//    "own": false, "trouble": null, "partition_count": 6, "unreported": 0, LAG, "ends": [],
//    "partitions": [{"partition": 0, "leader": 1, "end_offset": 200, "source_end_offset": 210, LAG,
//      "trouble": null}]}]}
// LAG is "lag": 10, "lag_ms": 40, "skipped": 0.
void kmanage_link_json(struct json *j, const struct kmanage_link *l);
// {"links": [the same without "partitions"]}
void kmanage_links_json(struct json *j, const struct kmanage_links *op);
