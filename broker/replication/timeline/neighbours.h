// SPDX-License-Identifier: Apache-2.0
//
// struct kneighbours: sends the entries to this broker's neighbours, with CopyEvents.
//
// The brokers form a ring by their ids. The neighbours are the next and the previous one that take
// copies, and the next one in another rack. A new neighbour first gets all entries, so a broker
// that has restarted or was replaced catches up. After that it gets only the events of this
// process, so no event goes round in circles. Nothing is sent while nothing happens.
#pragma once

#include "broker/outbound/peer/pool.h"
#include "broker/replication/timeline/entries.h"

enum { KNEIGHBOURS_BATCH_BYTES = 64 << 10 }; // a request ends with the entry that reaches this size

struct kneighbours {
    struct kpeers *peers;
    const struct kentries *entries;
    LIST_HEAD(, kneighbour) list;
    bool must_choose;     // the brokers or their responses have changed
    uint64_t own_arrival; // of this broker's last own event
};

void kneighbours_fini(struct kneighbours *c); // after all connections are closed
void kneighbours_send_all(
    struct kneighbours *c);                  // what has arrived so far, also to known neighbours
void kneighbours_run(struct kneighbours *c); // at the end of a turn
