// SPDX-License-Identifier: Apache-2.0
//
// Reads one segment of the metadata log, and tells a write that was interrupted from damage.
#pragma once

#include "broker/cluster/kraft/image.h"
#include "env.h"

struct kraft_segment {
    const char *path;
    // At first the segment's base offset and an epoch that it cannot be below; then its end.
    struct kraft_position end;
    uint64_t torn_bytes;
    enum err (*take)(void *ctx, const struct kbatch *b, struct buf *why); // may be NULL
    void *ctx;
};

// Gives each batch to `take`, after checking its checksum, offset and epoch.
must_check enum err kraft_segment_read(struct env *env, struct kraft_segment *s, struct buf *why);
