// SPDX-License-Identifier: Apache-2.0
//
// struct plog_pass: a walk over a segment that may be damaged. It reads headers only, as long as
// each batch ends where the next one begins. It compares the checksum of any other batch, because a
// wrong length or offset shows only at the next header. All calls are [disk].
#pragma once

#include "broker/storage/segment/walk.h"

struct plog_pass {
    struct plog_walk walk;
    int64_t next, limit; // the offsets that the remaining batches may have
    int64_t checks_from; // all checksums are compared from this offset on
    int64_t known_end;   // a batch is known to end before this offset; -1: none
    int32_t next_epoch;  // of the header after the last batch that was returned; -1: none
};

void plog_pass_init(struct plog_pass *p, struct plog_file *file, uint64_t size, int64_t base,
                    int64_t limit);
void plog_pass_fini(struct plog_pass *p);

// As plog_walk_peek(), but an error of plog_walk_is_damage() names the damaged batch itself.
must_check enum err plog_pass_peek(struct plog_pass *p, struct kbatch *b);
void plog_pass_skip(struct plog_pass *p, const struct kbatch *b);
// After damage: moves to the next intact batch, and p->next to its first offset. *b is its header.
// ERR_NOTFOUND: there is none, and nothing has moved.
must_check enum err plog_pass_resume(struct plog_pass *p, struct kbatch *b);
