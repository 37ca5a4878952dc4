// SPDX-License-Identifier: Apache-2.0
//
// The traffic of a cluster by topic and by client, in rates per second over the last seconds.
#pragma once

#include "broker/operate/manage/census.h"
#include "broker/wire/traffic.h"

enum kmanage_top_order {
    KMANAGE_BY_BYTES, // in both directions
    KMANAGE_BY_IN,
    KMANAGE_BY_OUT,
    KMANAGE_BY_RECORDS,
    KMANAGE_BY_REQUESTS,
    KMANAGE_TOP_ORDERS
};

// Its counts are thousandths of a rate.
struct kmanage_top_list {
    struct traffic_row *rows; // the heaviest first
    int32_t n;
    // Of the rows beyond `max`, those that the user may not see, and those that a broker has
    // dropped. A request can name several topics, so the requests of other topics are unknown: -1.
    struct traffic_row others;
};

// {"total": RATES, "topics": [{"topic": "orders", RATES}], "other_topics": RATES,
//  "clients": [{"user": "ann", "client_id": "app", RATES}], "other_clients": RATES,
//  "silent_brokers": [3]}
// RATES are "bytes_in", "records_in", "bytes_out" and "requests".
struct kmanage_top {
    struct ktask task;
    struct describe_traffic_request request;
    int32_t max; // rows in a list
    enum kmanage_top_order order;
    struct kmanage_census census; // the caller may set its `backoffs`

    struct traffic_row total;
    struct kmanage_top_list topics, clients;
};

void kmanage_top_begin(struct kmanage_top *op);
void kmanage_top_json(struct json *j, const struct kmanage_top *op);
// Reads "bytes", "in", "out", "records" or "requests". False: it is none of them.
bool kmanage_top_read_order(struct slice word, enum kmanage_top_order *order);
