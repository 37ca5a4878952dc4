// SPDX-License-Identifier: Apache-2.0
//
// struct ktally: counts traffic by name, in at most KLIMIT_TRAFFIC_ROWS rows.
//
// Up to that number of names the counts are exact. Beyond it, the lighter half of the rows is
// dropped. A row then has what was counted since it was last made, so it is never too high. A new
// row competes as if it had the weight of the heaviest dropped one. So a name with more than a
// 500th of all weight stays, in whatever order the names come (Metwally and others: Space-Saving).
#pragma once

#include "broker/wire/traffic.h"

struct ktally_row {
    struct traffic_row row; // its names point into `names`
    uint64_t hash;
    int64_t rank;
    uint8_t names[];
};

// A zeroed struct is valid.
struct ktally {
    struct ktally_row **rows;
    size_t n;
    uint16_t *slots;      // a hash table of positions in `rows`, from 1
    int64_t dropped_rank; // the highest
};

void ktally_fini(struct ktally *t); // leaves it empty
// `hash` is that of the row's names, none of which is null.
void ktally_add(struct ktally *t, uint64_t hash, const struct traffic_row *x);
