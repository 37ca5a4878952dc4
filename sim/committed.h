// SPDX-License-Identifier: Apache-2.0
//
// struct committed: the transactions that the ensemble has committed, in order. There is one
// history for all hosts and the whole run, and it only grows. A transaction is added when a serving
// server has applied it, or when a client has been sent its zxid.
//
// Each server must have a prefix of this history (PrefixConsistency, TotalOrder, Agreement of
// Zab.tla). It must contain only requests of clients, each once (Integrity; check_tree.c).
#pragma once

#include "base/slice.h"

struct committed_entry {
    int64_t zxid;
    uint32_t sum;    // checksum of the record
    bool has_digest; // the record has a digest of the tree
    uint64_t digest;
    int64_t seen_ns; // when it was seen first
    uint32_t host;   // where it was seen first
};

struct committed {
    struct committed_entry *v;
    size_t n, cap;
};

void committed_fini(struct committed *h);
int64_t committed_end(const struct committed *h); // the last zxid; 0: it is empty
void committed_add(struct committed *h, struct committed_entry e);
// The number of entries up to this zxid.
size_t committed_count(const struct committed *h, int64_t zxid);
bool committed_has(const struct committed *h, int64_t zxid);
uint32_t committed_sum(struct slice record);
