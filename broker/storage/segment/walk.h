// SPDX-License-Identifier: Apache-2.0
//
// struct plog_walk: goes through the batches of a segment's file, from a place where one begins.
// Only headers are read unless the caller asks for more, so large batches cost one short read each.
#pragma once

#include "broker/storage/files/file.h"
#include "broker/wire/batch.h"

struct plog_walk {
    struct plog_file *file;
    uint64_t at, end; // the next batch; the end of what may be read
    struct buf window;
    uint64_t window_at; // where the window's bytes stand in the file
    size_t chunk;       // read at once
};

// is_short: the caller expects only a few batches, so the file is read in small chunks.
void plog_walk_init(struct plog_walk *w, struct plog_file *file, uint64_t at, uint64_t end,
                    bool is_short);
void plog_walk_fini(struct plog_walk *w);

// Reads the batch at w->at without advancing. b->records is valid only if `whole` is set.
// ERR_NOTFOUND: the end; ERR_CUT, ERR_MALFORMED: no whole batch is here; others: the file cannot be
// read. The bytes are valid until the next call.
must_check enum err plog_walk_peek(struct plog_walk *w, bool whole, struct kbatch *b);

// Compares the checksum of the batch at w->at, whose header is *b. ERR_CORRUPT: it is wrong. The
// memory does not grow with the batch, because its length may be what is wrong.
must_check enum err plog_walk_verify(struct plog_walk *w, const struct kbatch *b);
// The same for format 2 with the length in *b, whatever length the file has.
must_check enum err plog_walk_verify_sum(struct plog_walk *w, const struct kbatch *b);
// Whether these bytes, counted from w->at, are all zeros in some sector, as after a power cut.
must_check enum err plog_walk_find_zeros(struct plog_walk *w, size_t from, size_t to, bool *found);

static inline void plog_walk_skip(struct plog_walk *w, const struct kbatch *b)
{
    w->at += b->bytes.n;
}

// Whether the error means corrupt content rather than a failed read.
static inline bool plog_walk_is_damage(enum err e)
{
    return e == ERR_CUT || e == ERR_MALFORMED || e == ERR_CORRUPT;
}
