// SPDX-License-Identifier: Apache-2.0
//
// Gives the batches in a fuzzer's input right checksums, so that it reaches the code behind them.
#pragma once

#include "base/hash.h"
#include "broker/wire/batch.h"

static inline void batch_sums_mend(struct buf *b)
{
    enum { AT_SUM = 12, AT_MAGIC = 16 };
    struct slice in = buf_slice(b);
    struct kbatch m;
    while (b->p && kbatch_next(&in, &m) == ERR_OK) {
        uint8_t *p = b->p + (m.bytes.p - b->p);
        if (m.magic < KBATCH_MAGIC) {
            be32_put(p + AT_SUM, hash_crc32(HASH_CRC_INIT, slice_skip(m.bytes, AT_MAGIC)));
        } else {
            kbatch_stamp(p, m.bytes.n, m.attributes, m.max_timestamp);
        }
    }
}
