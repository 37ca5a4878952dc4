// SPDX-License-Identifier: Apache-2.0
#include "disk/log_blocks.h"

#include "base/mem.h"
#include "base/must.h"

void log_blocks_fini(struct log_blocks *b)
{
    mem_free(b->p);
    b->p = NULL;
}

void log_blocks_reset(struct log_blocks *b, struct slice file)
{
    if (!b->p) {
        b->p = mem_alloc_aligned(ENV_BLOCK, LOG_BLOCKS_RECORDS_MAX + ENV_BLOCK);
    }
    memmove(b->p, file.p + log_round_down(file.n), file.n % ENV_BLOCK);
}

struct slice log_blocks_make(struct log_blocks *b, uint64_t pos, struct slice records)
{
    must(records.n <= LOG_BLOCKS_RECORDS_MAX);
    size_t end = pos % ENV_BLOCK + records.n, n = log_round_up(end);
    memcpy(b->p + pos % ENV_BLOCK, records.p, records.n);
    memset(b->p + end, 0, n - end);
    return slice_of(b->p, n);
}

void log_blocks_advance(struct log_blocks *b, uint64_t pos, size_t n)
{
    log_blocks_reset(b, slice_of(b->p, pos % ENV_BLOCK + n));
}
