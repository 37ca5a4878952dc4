// SPDX-License-Identifier: Apache-2.0
//
// Data that recovery takes out of a log stays in the log's folder, in files whose names end in
// .aside. Neither this broker nor Kafka reads them, and a log line names each one. Only those of
// unclean elections are ever removed (remove.h).
#pragma once

#include "broker/storage/log/log.h"
#include "broker/storage/log/survey.h"

// `ending` is one of survey.h. The file gets a name that no other one has.
must_check enum err plog_aside_file(struct plog *log, const struct plog_name *name,
                                    const char *ending);
// Takes segment `from` and all later ones out of the log.
must_check enum err plog_aside_segments(struct plog *log, size_t from);

// A file for copies of some bytes of a segment. The first of them creates it.
struct plog_aside {
    int64_t base; // of the segment
    const char *ending;
    struct plog_file *file;
    uint64_t size;
    bool is_whole;
};

must_check enum err plog_aside_put(struct plog *log, struct plog_aside *a, struct slice bytes);
must_check enum err plog_aside_sync(struct plog *log, struct plog_aside *a); // after the last bytes
void plog_aside_close(struct plog_aside *a); // removes the file if it was not synced

// Whether the bytes of a segment from position `at` to `size` are what an interrupted write leaves:
// zeros, or the beginning of a single batch.
must_check enum err plog_tail_is_torn(const struct plog_file *f, uint64_t at, uint64_t size,
                                      bool *torn);
// Copies the bytes of an open segment from position `at` on into a file of their own, durably.
must_check enum err plog_aside_tail(struct plog *log, const struct plog_segment *s, uint64_t at,
                                    const char *ending);
// Removes these bytes from the segment, durably.
must_check enum err plog_cut_tail(struct plog_segment *s, uint64_t at);
