// SPDX-License-Identifier: Apache-2.0
//
// How compacted segments take the place of the old ones, so that a crash at any point leaves the
// old or the new ones. They are written as .cleaned, and become .swap together when they are whole.
// That is the commit point: the old segments that they cover are then removed, and the suffix is
// dropped.
#pragma once

#include "broker/storage/log/log.h"

struct plog_swap {     // a segment written as .cleaned
    int64_t base, end; // it covers the old segments that begin in [base, end)
    uint64_t size;
    struct plog_time latest;
};

must_check enum err plog_swap_in(struct plog *log, const struct plog_swap *s);
must_check enum err plog_swap_forget(struct plog *log, const struct plog_swap *s);
// At startup: finishes or discards the swaps that a crash has interrupted, and renews the listing.
must_check enum err plog_finish_swaps(struct plog *log, struct plog_listing *l);
