// SPDX-License-Identifier: Apache-2.0
//
// A hole is a range of offsets whose batches are missing or damaged. No read passes one. Holes are
// found by a start and by storage/scrub, which also fills them. Until then they are
// lines of the file reeve-holes in the log's folder, in the format of a checkpoint. That file is
// only a reminder: the segments show their damage, and the scrubber verifies them after a start.
#pragma once

#include "broker/storage/log/plog.h"

#define PLOG_HOLES_FILE "reeve-holes"

struct plog_hole {
    int64_t from, to;
};

enum { PLOG_HOLES_MAX = 256 }; // beyond that, a new hole joins a neighbour

struct plog_holes { // they ascend, and do not touch each other
    struct plog_hole *v;
    size_t n, cap;
    bool has_file;
    uint32_t file_sum; // of its text
};

void plog_holes_add(struct plog_holes *h, int64_t from, int64_t to);
void plog_holes_remove(struct plog_holes *h, int64_t from, int64_t to);
// The first hole that ends after the offset, or NULL.
const struct plog_hole *plog_holes_find(const struct plog_holes *h, int64_t offset);

// Lowers *limit to the next hole. False: the offset itself is in a hole.
bool plog_limit_to_hole(const struct plog *log, int64_t offset, int64_t *limit);
// The first local offset from this one on that is in a hole or may be damaged; -1: there is none.
int64_t plog_next_damage(const struct plog *log, int64_t offset);

// After a failure of these two, a read or the scrubber has to meet the damage again. [disk]
void plog_holes_load(struct plog *log, struct plog_holes *stored); // if there is the file
void plog_holes_save(struct plog *log);                            // if they have changed
