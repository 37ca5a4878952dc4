// SPDX-License-Identifier: Apache-2.0
//
// Any bytes as the files of a partition's log. The first byte chooses the file: a log, which must
// open whatever is in it, be read to its end, take a record and be compacted; or a smaller file,
// whose decoder is tried alone. With the highest bit the batches get right checksums first.
#include "base/crc32c.h"
#include "base/must.h"
#include "broker/limits.h"
#include "broker/storage/batch/codec.h"
#include "broker/storage/compact/compact.h"
#include "broker/storage/files/checkpoint.h"
#include "broker/storage/files/epochs.h"
#include "broker/storage/producers/producers.h"
#include "test/support/plog_kit.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { SUM_AT = 17 };

static void mend_sums(struct buf *b)
{
    struct slice in = buf_slice(b);
    struct kbatch batch;
    while (kbatch_next(&in, &batch) == ERR_OK) {
        if (batch.magic == KBATCH_MAGIC) {
            struct slice summed = slice_skip(batch.bytes, KBATCH_SUMMED_AT);
            be32_put(b->p + (batch.bytes.p - b->p) + SUM_AT, crc32c(0, summed));
        }
    }
}

static void compact(struct pkit *k)
{
    k->conf.cleanup_compact = true;
    k->conf.min_cleanable_dirty_ratio = 0;
    plog_configure(k->log, &k->conf);
    plog_set_high_watermark(k->log, plog_state(k->log).end);
    must(plog_flush(k->log) == ERR_OK);
    struct plog_compaction *c = plog_compact_begin(k->log, INT64_MAX, k->now);
    if (c) {
        int64_t end = plog_state(k->log).end;
        while (plog_compact_run(c, 300)) {
        }
        must(plog_compact_end(&c) == ERR_OK);
        must(plog_state(k->log).end == end);
    }
}

static void open_log(struct slice content, bool mend)
{
    struct pkit k;
    pkit_init(&k, 1);
    k.conf.segment_bytes = 100; // the next record begins a segment
    struct buf copy = {0};
    buf_put_slice(&copy, content);
    if (mend) {
        mend_sums(&copy);
    }
    fake_env_plant(k.f, PKIT_LOG "/00000000000000000000.log", buf_slice(&copy));
    buf_fini(&copy);
    must(pkit_open(&k) == ERR_OK);
    struct plog_state s = plog_state(k.log);
    must((uint64_t)s.bytes <= content.n);
    int64_t at = s.start;
    struct plog_range r;
    while (plog_find(k.log, at, s.end, 1, true, &r) == KERR_NONE && r.n) {
        struct buf b = {0};
        size_t got;
        must(plog_range_read(&r, buf_reserve(&b, r.n), &got) == ERR_OK);
        must(got == r.n);
        struct slice in = buf_slice(&b);
        struct kbatch batch;
        must(kbatch_next(&in, &batch) == ERR_OK);
        must(kbatch_crc_is_valid(&batch));
        must(kbatch_last_offset(&batch) >= at);
        at = kbatch_last_offset(&batch) + 1;
        buf_fini(&b);
        plog_range_free(&r);
    }
    must(at == s.end);
    struct plog_timestamp_offset spot;
    must(plog_find_time(k.log, PLOG_MAX_TIMESTAMP, s.end, &spot) == KERR_NONE);
    if (s.end < INT32_MAX) {
        must(pkit_put(&k, "new", 1) == s.end);
        compact(&k);
    }
    pkit_fini(&k);
}

static void read_snapshot(struct slice s)
{
    struct plog_producers p = {0};
    if (plog_producers_decode(&p, s) == ERR_OK) {
        struct buf b = {0};
        plog_producers_encode(&p, &b);
        must(b.n <= s.n);
        buf_fini(&b);
    }
    plog_producers_fini(&p);
}

static void read_epochs(struct slice s)
{
    struct plog_epochs x = {0};
    if (plog_epochs_parse(&x, s) == ERR_OK) {
        for (size_t i = 1; i < x.n; i++) {
            must(x.v[i - 1].epoch < x.v[i].epoch);
        }
    }
    plog_epochs_fini(&x);
}

static void read_checkpoint(struct slice s)
{
    struct plog_lines in;
    enum err e = plog_lines_begin(&in, s);
    while (!e && in.left) {
        struct slice topic;
        int64_t partition, offset;
        e = plog_lines_next(&in, &topic, &partition, &offset);
        must(e || (topic.n <= s.n && partition >= 0 && offset >= 0));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0) {
        return 0;
    }
    struct slice s = slice_of(data + 1, size - 1);
    struct buf plain = {0};
    switch (data[0] % 8) {
    case 0:
        read_snapshot(s);
        break;
    case 1:
        read_epochs(s);
        break;
    case 2:
        read_checkpoint(s);
        break;
    case 3:
    case 4:
    case 5:
    case 6: // a codec
        if (plog_unpack((enum kbatch_codec)(data[0] % 8 - 2), s, &plain) == ERR_OK) {
            must(plain.n <= KLIMIT_BATCH_PLAIN_BYTES);
        }
        buf_fini(&plain);
        break;
    default:
        open_log(s, data[0] & 0x80);
    }
    return 0;
}
