// SPDX-License-Identifier: Apache-2.0
//
// struct plog_scan: goes through the records of a batch of format 2, compressed or not, and checks
// their structure. It skips keys, values and headers, so no record has to fit into memory. One
// struct serves many batches, and a zeroed one is valid.
#pragma once

#include "broker/storage/batch/unpack.h"

struct plog_scan {
    struct kin in; // the plain bytes that are at hand; in.err is the error of the scan
    uint64_t seen; // plain bytes so far, including those at hand
    uint64_t max;
    bool more; // the unpacker has more
    struct plog_unpacker unpacker;
    struct buf window;
};

struct plog_scanned {
    int64_t length, timestamp_delta;
    int32_t offset_delta;
    bool has_key;
};

void plog_scan_fini(struct plog_scan *s);
// Compressed records may unpack to `max` bytes.
void plog_scan_begin(struct plog_scan *s, const struct kbatch *b, uint64_t max);
// False after an error, which is in s->in.err: ERR_LIMIT beyond `max`, else the bytes are no
// record.
bool plog_scan_next(struct plog_scan *s, struct plog_scanned *r);
// Returns the error of the scan, which is ERR_MALFORMED if anything follows the records taken.
must_check enum err plog_scan_end(struct plog_scan *s);

struct plog_usual {
    int32_t n;                       // records
    int64_t least_delta, most_delta; // of their timestamps
    bool all_have_keys;
    const uint8_t *end; // for plog_scan_pass()
};

// Looks at the next records, up to the one with index `count`, as long as they are as nearly all
// are: well-formed, within the bytes at hand, with short numbers, and with their index as their
// offset delta. That is much faster than plog_scan_next(), which has to take the first other one.
struct plog_usual plog_scan_usual(const struct plog_scan *s, int32_t index, int32_t count);

static inline void plog_scan_pass(struct plog_scan *s, const struct plog_usual *u)
{
    s->in.p = u->end;
}
