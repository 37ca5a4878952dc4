// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as what a producer before Kafka 0.11 sends, with right checksums. What becomes a batch
// must be a good one, and must come back as messages.
#include "broker/log/old_format.h"
#include "base/hash.h"
#include "base/must.h"
#include "broker/wire/api.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { AT_SUM = 12, AT_MAGIC = 16 };

static void mend_sums(struct buf *b)
{
    struct slice in = buf_slice(b);
    struct kbatch m;
    while (kbatch_next(&in, &m) == ERR_OK) {
        if (m.magic < KBATCH_MAGIC) {
            uint32_t sum = hash_crc32(HASH_CRC_INIT, slice_skip(m.bytes, AT_MAGIC));
            be32_put(b->p + (m.bytes.p - b->p) + AT_SUM, sum);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf sent = {0}, batch = {0}, back = {0};
    buf_put(&sent, data, size);
    mend_sums(&sent);
    enum kbatch_codec codec;
    size_t unpacked;
    if (plog_from_old(buf_slice(&sent), &batch, &codec, &unpacked) == KERR_NONE) {
        struct slice in = buf_slice(&batch);
        struct kbatch b;
        must(kbatch_next(&in, &b) == ERR_OK);
        must(in.n == 0);
        must(kbatch_sum_is_right(&b));
        must(plog_to_old(buf_slice(&batch), 1, 0, SIZE_MAX, &back, &unpacked) == ERR_OK);
        must(back.n > 0);
    }
    buf_clear(&back);
    (void)!plog_to_old(buf_slice(&sent), 0, 0, SIZE_MAX, &back,
                       &unpacked); // stored ones may be damaged
    buf_fini(&sent);
    buf_fini(&batch);
    buf_fini(&back);
    return 0;
}
