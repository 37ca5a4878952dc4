// SPDX-License-Identifier: Apache-2.0
//
// check_conn: the connections of clients while their server has an outage, which is a time without
// a leader or a lease. The checks of order, results and watches apply to a connection that is kept
// as to any other. These come in addition:
// - After a renewal was answered, no write of an earlier connection takes effect.
// - A server with an outage lets its clients go before two thirds of their timeouts have passed.
// - In a storm of mild faults (fault.h) a server closes no connection without a reason. One reason
//   is a request that waits for an outage while another leader serves.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct ask;
struct client;
struct host;
struct world;

struct outage { // the last one of a host
    bool is_over;
    int64_t from_ns, to_ns, from_zxid, to_zxid;
};

void check_conn_turn(struct host *h);                  // after each turn of its server
void check_conn_closes(struct host *h, uint32_t link); // any link of any program
void check_conn_executed(struct world *w, const struct ask *q);
// Counts what arrives on connections that were kept. q is NULL for a notification.
void check_conn_count(struct client *c, const struct ask *q, int64_t zxid);
