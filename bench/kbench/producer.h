// SPDX-License-Identifier: Apache-2.0
//
// struct producer: a connection that sends prepared Produce requests.
//
// The load shares its cores with the server. So a producer encodes and encrypts its requests before
// the measurement, into a file in memory: its tape. The kernel sends large requests from there
// without a copy. A plaintext tape has one request for each partition and repeats. A tape for TLS
// has all requests of the run, because a TLS record cannot be sent twice.
#pragma once

#include "link.h"
#include "report.h"

struct producer {
    struct link link;
    int partitions; // how many it writes to, in turn
    int tape;
    const uint8_t *tape_p;
    size_t tape_n, request_n;
    int64_t started, answered; // requests
    size_t sent_n;             // bytes, of all requests
    int64_t last_offset;       // of the first record in the last acknowledged batch
    int64_t began_ns[OPTIONS_DEPTH_MAX];
};

// Connection `index` writes to that partition, and to every o->connections-th after it. It can send
// one request to each of them and `quota` more.
void producer_init(struct producer *p, const struct options *o, int index, struct slice batch,
                   int64_t quota);
// Adds a request to those that producer_flush() sends. Its latency counts from began_ns.
void producer_start(struct producer *p, int64_t began_ns);
// Sends as much as the socket takes.
void producer_flush(struct producer *p);
// Counts the responses that have arrived, and returns their number.
int producer_receive(struct producer *p, struct report *r);
