// SPDX-License-Identifier: Apache-2.0
//
// Which producers may write in a transaction. Before the first records of a transaction in a
// partition, its leader asks the coordinator whether the partition belongs to that transaction.
// Else records that arrive late, after their producer was replaced, would never get a marker, and
// hide all that comes behind them from consumers of committed records.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct ktxn_guard {
    int64_t producer_id;
    int16_t epoch;
    bool may;
    uint64_t verification; // the first one about it
};

// Of a partition: those with an open transaction, or about which the coordinator was asked. A
// marker ends it, also while the answer is under way.
struct ktxn_guards {
    struct ktxn_guard *v; // sorted by producer id
    size_t n, cap;
    uint64_t verification; // the last one about this partition
};

bool ktxn_guards_allow(const struct ktxn_guards *w, int64_t producer_id, int16_t epoch);
void ktxn_guards_forget(struct ktxn_guards *w, int64_t producer_id);
void ktxn_guards_clear(struct ktxn_guards *w);
struct ktxn_guard *ktxn_guards_find(const struct ktxn_guards *w, int64_t producer_id); // NULL: none
struct ktxn_guard *ktxn_guards_insert(struct ktxn_guards *w,
                                      int64_t producer_id); // the caller fills it
