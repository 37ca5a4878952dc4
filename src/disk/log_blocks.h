// SPDX-License-Identifier: Apache-2.0
//
// struct log_blocks: makes whole blocks of the log's records, for direct writes. Pure.
//
//   | what the file has in its last block | new records ... | zeros |
//   ^ the block of pos                    ^ pos                     ^ end of a block
//
// So each write repeats the durable bytes of its first block unchanged. A power cut leaves each
// sector old or new, and both have these bytes. The page cache writes a log in the same way.
#pragma once

#include "env.h"

enum { LOG_BLOCKS_RECORDS_MAX = 1024 * 1024 }; // bytes for one write

// A zeroed struct is valid. Between writes, p begins with the records of the file's last block.
struct log_blocks {
    uint8_t *p;
};

void log_blocks_fini(struct log_blocks *b);
// Begins a file whose content is `file`, or goes back to one that ends with it. It starts at a
// multiple of ENV_BLOCK.
void log_blocks_reset(struct log_blocks *b, struct slice file);
// Returns the blocks that append `records` to a file of `pos` bytes.
struct slice log_blocks_make(struct log_blocks *b, uint64_t pos, struct slice records);
// Called when these blocks are written, with the same position and the length of the records.
void log_blocks_advance(struct log_blocks *b, uint64_t pos, size_t n);

static inline uint64_t log_round_down(uint64_t n)
{
    return n - n % ENV_BLOCK;
}

static inline uint64_t log_round_up(uint64_t n)
{
    return log_round_down(n + ENV_BLOCK - 1);
}
