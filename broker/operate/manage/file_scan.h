// SPDX-License-Identifier: Apache-2.0
//
// struct kfile_scan: finds the intact batches in a file that may be damaged anywhere. The caller
// gives it the bytes piece by piece, so it holds one batch and one piece at most. After damage it
// tries each position, and the checksum decides.
//
// struct kfile_markers: the ends of the transactions in such a file, from a scan of their own.
#pragma once

#include "base/buf.h"
#include "broker/wire/batch.h"

struct kfile_scan {
    int64_t size;     // of the file; the caller sets it, and zeroes the rest
    int64_t position; // behind the last batch that was found
    int64_t gaps, lost_bytes;

    // Private.
    struct buf window;
    size_t used; // of the window
    bool is_in_gap;
};

enum kfile_step { KFILE_BATCH, KFILE_NEEDS_BYTES, KFILE_END };

// The batch is valid until the next call of any function.
enum kfile_step kfile_scan_next(struct kfile_scan *s, struct kbatch *b);
int64_t kfile_scan_wanted(const struct kfile_scan *s);         // the position of the next piece
void kfile_scan_put(struct kfile_scan *s, struct slice piece); // empty: the file ends here
void kfile_scan_fini(struct kfile_scan *s);

enum kfile_outcome { KFILE_COMMITTED, KFILE_ABORTED, KFILE_UNKNOWN };

struct kfile_markers {
    struct kfile_marker *v;
    size_t n, cap;
    bool is_sorted;
    int64_t bytes, gaps; // of the files that have ended
};

// `b` is the batch that the scan has just found. Markers beyond a limit are left out.
void kfile_markers_add(struct kfile_markers *m, const struct kfile_scan *s, const struct kbatch *b);
// Further markers are from a file that continues the one of this scan.
void kfile_markers_end_file(struct kfile_markers *m, const struct kfile_scan *s);
// `b` is from the first file. The outcome is unknown if no marker follows, or if damage before it
// may hide another one.
enum kfile_outcome kfile_markers_judge(struct kfile_markers *m, const struct kfile_scan *s,
                                       const struct kbatch *b);
void kfile_markers_fini(struct kfile_markers *m);
