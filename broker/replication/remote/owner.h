// SPDX-License-Identifier: Apache-2.0
//
// struct kowner: finds out whether the prefix in the bucket belongs to this cluster. Only then the
// broker writes or deletes there.
#pragma once

#include "broker/base/findings.h"
#include "broker/replication/remote/transfer.h"

struct kremote;

struct kowner {
    struct ktransfer transfer;
};

void kowner_init(struct kremote *r);
void kowner_fini(struct kremote *r);
void kowner_run(struct kremote *r); // in each round
// Whether a recent look has shown that the prefix is this cluster's. Ask before each transfer that
// writes or deletes. After `false`, ask again within a second or so.
bool kowner_permits(struct kremote *r);
void kowner_find(const struct kremote *r, struct kfindings *to);
