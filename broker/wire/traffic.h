// SPDX-License-Identifier: Apache-2.0
//
// The rows of DescribeTraffic, which brokers and their clients both add up and rank.
#pragma once

#include "broker/wire/kmsg.h"

static inline void ktraffic_row_add(struct traffic_row *to, const struct traffic_row *x)
{
    to->bytes_in += x->bytes_in;
    to->records_in += x->records_in;
    to->bytes_out += x->bytes_out;
    to->requests += x->requests;
}

static inline bool ktraffic_row_is_same(const struct traffic_row *a, const struct traffic_row *b)
{
    return slice_eq(a->topic, b->topic) && slice_eq(a->user, b->user) &&
           slice_eq(a->client_id, b->client_id);
}

// A request weighs as much as some bytes, so that a client that only polls is seen, too.
static inline int64_t ktraffic_row_weight(const struct traffic_row *x)
{
    return x->bytes_in + x->bytes_out + 100 * x->requests;
}
