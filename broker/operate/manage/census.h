// SPDX-License-Identifier: Apache-2.0
//
// struct kmanage_census: sends one of Reeve's own requests to each broker, and tells which brokers
// have not answered. It fails if none has, or if one refuses the user.
#pragma once

#include "broker/operate/manage/manage.h"

// Apache Kafka and earlier releases log an error for each such request. So a caller that repeats
// it keeps this struct, and a broker that fails is then asked ever more rarely. It begins zeroed.
struct kmanage_backoffs {
    struct kmanage_backoff {
        int32_t broker, pause_ms; // 0 ms: the element is free
        struct mono until;
    } v[64];
};

struct kmanage_census {
    struct ktask task;
    int16_t key;
    const void *request;               // its response begins with an error code
    struct kmanage_backoffs *backoffs; // optional

    const void **responses;
    int32_t responses_n;
    int32_t *silent; // the ids of the other brokers, also of those that are down, sorted
    int32_t silent_n;

    struct kcall *metadata, *members, **calls; // private
};

void kmanage_census_begin(struct kmanage_census *op);
