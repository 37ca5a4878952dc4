// SPDX-License-Identifier: Apache-2.0
//
// struct plog_sieve: goes through a segment that may be damaged in any way, and tells its intact
// batches from the holes between them. It has copies of all that it needs of the log, so it runs on
// any thread, beside the log's other calls.
//
// No checksum covers a batch's length, base offset and leader epoch. A wrong length fails the
// checksum all the same. A wrong offset collides with a neighbour, and makes a hole. A wrong epoch
// contradicts the log's list of epochs. It is corrected if its neighbours agree with that list.
#pragma once

#include "broker/storage/log/log.h"

struct plog_sieve {
    struct env *env;
    struct plog_file *file;   // NULL: it is missing
    struct plog_file *direct; // the same file without the page cache, or NULL
    int64_t base, end;        // the segment's offsets
    uint64_t size;
    bool lacks_end; // the offsets after its last batch are a hole
    struct plog_epochs epochs;
    bool keeps_epochs; // see plog.is_ahead

    uint64_t at;      // the next byte
    int64_t next;     // the offset after the last result
    int32_t epoch;    // of the last batch, if the list of epochs has agreed; else -1
    bool searches;    // for the first intact batch after damage
    const char *flaw; // the first one that was found, as a part of a sentence; NULL: none
    enum err err;     // a failure that says nothing about the file, such as too many open files

    struct buf memory;
    struct slice window; // in `memory`
    uint64_t window_at;
    int32_t failed_reads;
};

enum plog_sifted {
    PLOG_SIFTED_BATCH,
    PLOG_SIFTED_HOLE,    // it has no offsets if only bytes are in excess
    PLOG_SIFTED_NOTHING, // so far; each call does a bounded amount of work
    PLOG_SIFTED_END      // also after s->err
};

// For segment i. [cache]
void plog_sieve_init(struct plog_sieve *s, const struct plog *log, size_t i);
void plog_sieve_fini(struct plog_sieve *s);
// Later reads neither use nor fill the page cache, if the file system allows that.
void plog_sieve_bypass_cache(struct plog_sieve *s);
// Goes on at a position where a batch begins with this offset.
void plog_sieve_seek(struct plog_sieve *s, uint64_t at, int64_t offset);
// The bytes of *b are valid until the next call. [disk]
enum plog_sifted plog_sieve_next(struct plog_sieve *s, struct kbatch *b, struct plog_hole *hole);
// Up to n bytes of the file, with zeros for those that cannot be read. [disk]
struct slice plog_sieve_view(struct plog_sieve *s, uint64_t at, size_t n);
void plog_sieve_note(struct plog_sieve *s, const char *flaw);
