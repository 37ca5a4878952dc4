// SPDX-License-Identifier: Apache-2.0
//
// struct consumer: a connection that fetches one partition, with one request in flight.
//
// It reads the beginning of a response, and lets the kernel discard the rest. That is enough to
// find the next offset, because all batches of a partition are alike.
#pragma once

#include "link.h"
#include "report.h"

enum { CONSUMER_HEAD_BYTES = 512 }; // includes the header of the first batch

struct consumer {
    struct link link;
    int partition;
    int64_t offset;         // the next one to fetch
    int64_t high_watermark; // of the last response
    struct buf request;
    uint8_t head[CONSUMER_HEAD_BYTES];
    size_t received_n; // bytes of the present response
};

void consumer_init(struct consumer *c, const struct options *o, int partition);
void consumer_fetch(struct consumer *c, const struct options *o);
// Reads what has arrived. Returns true if the response is whole, and then has advanced c->offset.
bool consumer_receive(struct consumer *c, struct report *r);
