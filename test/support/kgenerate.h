// SPDX-License-Identifier: Apache-2.0
//
// Makes requests from the message tables. Most values are plausible, so that a request gets deep
// into its handler: the name of a field says which values those are, and ids come from earlier
// responses. A few values of each request are extreme.
#pragma once

#include "base/rng.h"
#include "broker/wire/api.h"

enum { KGENERATE_LEARNED = 5, KGENERATE_BOMBS = 2 };

struct kgenerate {
    struct rng rng;
    int32_t items_max; // elements of the arrays of one request
    size_t bomb_bytes; // what a small compressed batch unpacks to
    int64_t now_ms;    // of records
    struct {
        int64_t number;
        struct buf text;
    } learned[KGENERATE_LEARNED];
    struct buf bombs[KGENERATE_BOMBS];
    struct buf shape; // the extreme values of the last request, in words
};

void kgenerate_fini(struct kgenerate *g);
// Appends a whole frame, whose correlation id is 1. Its names are, among others, the topics "t",
// "compacted", "wide" and "n<number>", the group "g" and the transactional id "x".
void kgenerate_request(struct kgenerate *g, const struct kapi *api, int16_t version,
                       struct buf *frame);
// Remembers member ids, producer ids and the like for later requests.
void kgenerate_learn(struct kgenerate *g, struct kmsg_form form, const void *response);
