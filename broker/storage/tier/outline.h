// SPDX-License-Identifier: Apache-2.0
//
// struct ktier_outline: what a reader keeps of the indexes of a segment in the bucket. They can
// have megabytes, and a thousand consumers may each read another segment.
#pragma once

#include "broker/storage/tier/manifest.h"

enum { KTIER_MARKS_MAX = 512 };

// A batch, by its last offset.
struct ktier_mark {
    int64_t last;
    uint64_t at;
};

struct ktier_aborted {
    int64_t producer_id, first, last, stable; // as in a .txnindex file
};

struct ktier_outline {
    struct ktier_mark *marks; // evenly spread, ascending
    size_t marks_n;
    struct ktier_aborted *aborted; // by their markers
    size_t aborted_n, aborted_cap;
    // The first offset of the oldest transaction that may be open at the end. INT64_MAX: none is.
    int64_t open_from;
};

// A damaged offset index or snapshot only makes reads slower. ERR_CORRUPT: the index of aborted
// transactions is damaged.
must_check enum err ktier_outline_init(struct ktier_outline *o, const struct ktier_record *segment,
                                       const struct slice parts[KTIER_INDEX_KINDS], uint64_t seed);
void ktier_outline_fini(struct ktier_outline *o);
size_t ktier_outline_bytes(const struct ktier_outline *o);
void ktier_outline_add(struct ktier_outline *o, struct ktier_aborted a); // behind the others

// The last mark that is not above the offset, or NULL.
const struct ktier_mark *ktier_outline_find(const struct ktier_outline *o, int64_t offset);
// An offset above those of all batches that begin below this position. INT64_MAX: none is known.
int64_t ktier_outline_bound(const struct ktier_outline *o, uint64_t at);
// The index of the first aborted transaction whose marker is not below the offset.
size_t ktier_outline_first_aborted(const struct ktier_outline *o, int64_t offset);
