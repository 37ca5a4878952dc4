// SPDX-License-Identifier: Apache-2.0
//
// struct kleftovers: finds the objects of topics that the metadata lack, for `reeve kafka status`.
//
// The reaper needs evidence of a deletion. A broker that was down has none, and a snapshot of
// Kafka's metadata is none, because restored controllers lack topics, too. So such objects stay,
// and the operator decides. They are found in the bucket itself, whatever has left them there.
//
// The broker that speaks for the cluster (owner.h) lists the whole prefix, which is expensive and
// therefore rare. In between it only checks that the folder which it reports still has an object.
#pragma once

#include "broker/base/findings.h"
#include "broker/metadata/metadata.h"
#include "broker/replication/remote/inventory.h"
#include "broker/replication/remote/transfer.h"

struct kremote;

struct kleftovers {
    struct kinventory found; // only the folders whose topics were missing

    // Private.
    struct ktransfer transfer;
    struct kinventory listed; // these two belong to the transfer while is_busy
    size_t emptied;           // folders at the start of `found`
    bool is_in_charge, is_busy;
    struct mono next_list, next_check;
    struct mono changed;    // when the last list began, or a folder was found empty
    struct mono not_before; // of the next list
    struct ktimer timer;
};

void kleftovers_init(struct kremote *r);
void kleftovers_fini(struct kremote *r);
void kleftovers_on_metadata(struct kremote *r, const struct kmetadata_delta *d);
void kleftovers_run(struct kremote *r); // in each round
void kleftovers_find(const struct kremote *r, struct kfindings *to);
