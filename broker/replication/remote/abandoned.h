// SPDX-License-Identifier: Apache-2.0
//
// struct kabandoned: aborts the multipart uploads that a crash or an outage has left unfinished. No
// list of objects shows their parts, but the store bills them.
//
// The broker that speaks for the cluster (owner.h) looks once a day, which is usually one request.
// Nobody knows whether another broker is still sending an upload, so only its age decides. A
// mistake loses nothing: that upload fails, and begins again.
#pragma once

#include "broker/replication/remote/transfer.h"

struct kremote;

struct kabandoned {
    struct ktransfer transfer;
    bool is_in_charge, is_busy;
    bool has_warned;
    struct mono next;
    struct ktimer timer;
};

void kabandoned_fini(struct kremote *r); // it begins zeroed
void kabandoned_run(struct kremote *r);  // in each round
