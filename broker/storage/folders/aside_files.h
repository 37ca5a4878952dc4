// SPDX-License-Identifier: Apache-2.0
//
// An operator's access to the files that logs have set aside (log/survey.h), in the folders of
// partitions and in -stray folders. The functions wait for the disk, and run on any thread.
#pragma once

#include "base/arena.h"
#include "broker/storage/files/names.h"

struct plog_dir;

struct plog_aside_place {
    struct slice topic; // a stray has at most 200 bytes of it
    int32_t partition;
    bool is_stray;
};

// Parses "<folder>/<file>". False: that is no such file. So a path from a client that passes names
// nothing else. The topic points into `path`.
bool plog_aside_parse(struct slice path, struct plog_aside_place *place);

// The arguments are valid during the call. False: the search ends.
typedef bool plog_aside_fn(void *ctx, const char *path, const struct plog_aside_place *place,
                           uint64_t bytes);
must_check enum err plog_aside_each(const struct plog_dir *d, plog_aside_fn *each, void *ctx);
// Reads up to n bytes. A block that the disk cannot read gives zeros.
must_check enum err plog_aside_read(struct env *env, const char *path, uint64_t at, uint8_t *to,
                                    size_t n, size_t *got);
// Removes the file, and a -stray folder that has become empty. Only on the thread that opens logs.
must_check enum err plog_aside_remove(struct plog_dir *d, const char *path);
