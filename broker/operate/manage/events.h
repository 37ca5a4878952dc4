// SPDX-License-Identifier: Apache-2.0
//
// The timeline of a cluster: the newest events that any broker has, each one once.
#pragma once

#include "broker/operate/manage/census.h"
#include "broker/wire/timeline.h"

// {"events": [{"time_ms": 1, "broker": 2, "category": "change", "kind": "topic_deleted",
//    "principal": "User:ann", "address": "10.0.0.1", "object_type": "topic", "object": "orders",
//    "old": null, "new": null, "text": "...", "id": "5f0c...-7"}],       the oldest comes first
//  "more": whether there are older ones, "silent_brokers": [3]}
struct kmanage_events {
    struct ktask task;
    struct list_events_request filter;
    struct kmanage_census census; // the caller may set its `backoffs`

    const struct timeline_event **events;
    int32_t events_n;
    bool has_more;
};

void kmanage_events_begin(struct kmanage_events *op);
void kmanage_events_json(struct json *j, const struct kmanage_events *op);
void kmanage_event_json(struct json *j, const struct timeline_event *e);
// A name without a type is that of a user: "ann" becomes "User:ann". Null stays null.
struct slice kmanage_events_principal(struct arena *mem, struct slice name);
