// SPDX-License-Identifier: Apache-2.0
//
// Kafka's checkpoint files are lines of text: the version 0, the number of entries, and an entry a
// line: `topic partition offset` in those of a log directory, `epoch offset` in a log's.
#pragma once

#include "base/buf.h"
#include "base/err.h"

struct plog_lines {
    struct slice rest;
    int64_t left; // entries that are still to come
};

// All errors are ERR_CORRUPT.
must_check enum err plog_lines_begin(struct plog_lines *in, struct slice text);
// topic NULL: the lines begin with `first`. Both numbers are at least 0.
must_check enum err plog_lines_next(struct plog_lines *in, struct slice *topic, int64_t *first,
                                    int64_t *offset);

// A whole decimal number; false if the text is something else, or above 2^63 - 1.
bool plog_number(struct slice s, int64_t *n);
