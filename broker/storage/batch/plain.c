// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/batch/plain.h"

#include "broker/storage/batch/codec.h"
#include "broker/storage/batch/old_format.h"

static enum err unpack(const struct kbatch *b, struct buf *memory, struct buf *out)
{
    if (!kbatch_crc_is_valid(b)) {
        return ERR_CORRUPT; // a new checksum would hide that
    }
    if (b->magic < KBATCH_MAGIC) {
        return plog_upgrade(b, out);
    }
    struct slice records;
    enum err e = plog_records_of(b, memory, &records);
    if (!e) {
        struct kbatch header = *b;
        header.attributes &= (int16_t)~KBATCH_CODEC_MASK;
        kbatch_encode(out, &header, records);
    }
    return e;
}

int64_t plog_to_plain(struct slice batches, size_t enough, struct buf *out)
{
    struct buf memory = {0};
    struct kbatch b;
    int64_t next = -1;
    while (out->n < enough && kbatch_next(&batches, &b) == ERR_OK) {
        bool is_plain = b.magic == KBATCH_MAGIC && kbatch_codec(&b) == KBATCH_PLAIN;
        if (is_plain || unpack(&b, &memory, out)) {
            buf_put_slice(out, b.bytes);
        }
        next = kbatch_last_offset(&b) + 1;
    }
    buf_fini(&memory);
    return next;
}
