// SPDX-License-Identifier: Apache-2.0
//
// struct plog_excerpt: verified batches of one segment, for another replica that repairs its log or
// compares it with this one.
#pragma once

#include "broker/storage/scrub/sieve.h"

// The numbers are sent to other brokers.
enum plog_excerpt_use {
    PLOG_EXCERPT_BATCHES,
    PLOG_EXCERPT_DIGEST, // of committed batches
    PLOG_EXCERPT_CHECK,  // only whether they are damaged
    PLOG_EXCERPT_USES
};

struct plog_excerpt {
    // The caller sets these.
    int64_t from, to;
    enum plog_excerpt_use use;
    // Memory for the reads, which may be empty. A caller that passes it on to the next excerpt
    // saves page faults that cost more than the reads.
    struct buf memory;

    int64_t until;      // the log has no other batches from `from` to below this offset
    int32_t last_epoch; // of the offset before `until`
    int64_t resumes_at; // if it lacks `from`: the next offset that the log may have
    uint64_t digest;    // the sum of plog_digest()
    bool is_compacted;  // compaction may have run here
    bool is_thinned;    // it has, so the digest may differ from that of other replicas
    bool is_damaged;    // the segment needs a repair
    bool is_known;      // the log has a hole in it already
    struct buf batches;

    struct plog_sieve sieve;
    struct plog_index index;
    uint64_t entry_at;  // the position in the index entry before `from`; 0: there is none
    int64_t entry_last; // its offset
};

uint64_t plog_digest(const struct kbatch *b);
// Whether a batch has lost records, or does not begin at the expected offset.
bool plog_shows_compaction(const struct kbatch *b, int64_t expected);
// Whether compaction may have removed records from this offset on.
bool plog_may_be_compacted(const struct plog *log, int64_t offset);

void plog_excerpt_begin(struct plog *log, struct plog_excerpt *x); // [cache]
// Reads about a megabyte, and closes the files. Any thread. [disk]
void plog_excerpt_read(struct plog_excerpt *x);
void plog_excerpt_fini(struct plog_excerpt *x); // [memory]
