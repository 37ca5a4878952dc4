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

#include "base/slice.h"

struct kwriter {
    int64_t producer_id;
    int16_t epoch;
    bool may;
    uint64_t question; // the first one about it
};

// Of a partition: those with an open transaction, or about which the coordinator was asked. A
// marker ends it, also while the answer is under way.
struct kwriters {
    struct kwriter *v; // sorted by producer id
    size_t n, cap;
    uint64_t question; // the last one about this partition
};

bool kwriters_may(const struct kwriters *w, int64_t producer_id, int16_t epoch);
void kwriters_forget(struct kwriters *w, int64_t producer_id);
void kwriters_clear(struct kwriters *w);
struct kwriter *kwriters_find(const struct kwriters *w, int64_t producer_id); // NULL: none
struct kwriter *kwriters_insert(struct kwriters *w, int64_t producer_id);     // the caller fills it
