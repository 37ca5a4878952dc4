// SPDX-License-Identifier: Apache-2.0
//
// Kafka's checkpoint files are lines of text: the version 0, the number of entries, and an entry a
// line: `topic partition offset` in those of a log directory, `epoch offset` in a log's.
//
// One wrong digit there could delete records, and the format has no checksum. So this broker ends
// the last line with a seal: the CRC-32C of the text before it, as 32 spaces and tabs. Kafka and
// earlier releases ignore those, and write the file without them.
#pragma once

#include "env.h"

struct plog_lines {
    struct slice rest;
    int64_t left; // entries that are still to come
};

// All errors are ERR_CORRUPT.
must_check enum err plog_lines_begin(struct plog_lines *in, struct slice text);
// topic NULL: the lines begin with `first`. Both numbers are at least 0.
must_check enum err plog_lines_next(struct plog_lines *in, struct slice *topic, int64_t *first,
                                    int64_t *offset);

// Adds the seal to a complete text, unless it has no entries.
void plog_lines_seal(struct buf *text);
bool plog_lines_break_seal(struct slice text); // false also if there is no seal
// As plog_small_load() into an empty buffer. If the seal shows that a single byte is wrong, it
// corrects the text and the file. [disk]
must_check enum err plog_lines_load(struct env *env, const char *dir, const char *name,
                                    struct buf *text);

// A whole decimal number; false if the text is something else, or above 2^63 - 1.
bool plog_number(struct slice s, int64_t *n);
