// SPDX-License-Identifier: Apache-2.0
//
// A hole is a range of offsets whose batches are missing or damaged. No read passes one. Holes are
// found by a start and by storage/scrub, which also fills them. They are not stored, because the
// files show them again. All calls are [memory].
#pragma once

#include "broker/storage/log/plog.h"

struct plog_hole {
    int64_t from, to;
};

enum { PLOG_HOLES_MAX = 256 }; // beyond that, a new hole joins a neighbour

struct plog_holes { // they ascend, and do not touch each other
    struct plog_hole *v;
    size_t n, cap;
};

void plog_holes_add(struct plog_holes *h, int64_t from, int64_t to);
void plog_holes_remove(struct plog_holes *h, int64_t from, int64_t to);
// The first hole that ends after the offset, or NULL.
const struct plog_hole *plog_holes_find(const struct plog_holes *h, int64_t offset);

// Lowers *limit to the next hole. False: the offset itself is in a hole.
bool plog_limit_to_hole(const struct plog *log, int64_t offset, int64_t *limit);
// The first local offset from this one on that is in a hole or may be damaged; -1: there is none.
int64_t plog_next_damage(const struct plog *log, int64_t offset);
