// SPDX-License-Identifier: Apache-2.0
#include "broker/log/codec.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "base/must.h"
#include "broker/limits.h"
#include "broker/log/unpack.h"

enum {
    SNAPPY_BLOCK = 32 * 1024,    // of plain bytes, as Java's snappy writes them
    GZIP_WINDOW = MAX_WBITS + 16 // with gzip's header
};

enum err plog_unpack(enum kbatch_codec codec, struct slice packed, struct buf *out)
{
    if (codec == KBATCH_PLAIN) {
        buf_put_slice(out, packed);
        return ERR_OK;
    }
    size_t from = out->n;
    struct plog_unpacker u = {0};
    plog_unpacker_begin(&u, codec, packed);
    enum err e = ERR_OK;
    while (!u.ended && !e) {
        e = plog_unpacker_next(&u, KLIMIT_BATCH_PLAIN_BYTES, out);
        if (!e && out->n - from > KLIMIT_BATCH_PLAIN_BYTES) {
            e = ERR_LIMIT;
        }
    }
    plog_unpacker_fini(&u);
    out->n = e ? from : out->n;
    return e;
}

// ---- compressing

static void gzip(struct slice in, struct buf *out)
{
    z_stream z = {.next_in = (Bytef *)(uintptr_t)in.p, .avail_in = (uInt)in.n};
    must(deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, 8, Z_DEFAULT_STRATEGY) ==
         Z_OK);
    size_t most = deflateBound(&z, (uLong)in.n);
    z.next_out = buf_reserve(out, most);
    z.avail_out = (uInt)most;
    must(deflate(&z, Z_FINISH) == Z_STREAM_END);
    out->n -= z.avail_out;
    deflateEnd(&z);
}

static void snap(struct slice in, struct buf *out)
{
    buf_put_slice(out, SLICE_LIT(PLOG_SNAPPY_MAGIC));
    buf_put_i32(out, 1); // version, and the oldest one that reads it
    buf_put_i32(out, 1);
    while (in.n) {
        size_t n = in.n < SNAPPY_BLOCK ? in.n : SNAPPY_BLOCK;
        size_t most = snappy_max_compressed_length(n), at = out->n;
        char *p = (char *)buf_reserve(out, most + 4) + 4;
        must(snappy_compress((const char *)in.p, n, p, &most) == SNAPPY_OK);
        be32_put(out->p + at, (uint32_t)most);
        out->n = at + 4 + most;
        in = slice_skip(in, n);
    }
}

static void lz4(struct slice in, struct buf *out)
{
    // Java's reader refuses blocks that depend on each other.
    LZ4F_preferences_t how = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent}};
    size_t most = LZ4F_compressFrameBound(in.n, &how);
    size_t n = LZ4F_compressFrame(buf_reserve(out, most), most, in.p, in.n, &how);
    must(!LZ4F_isError(n));
    out->n -= most - n;
}

static void zstd(struct slice in, struct buf *out)
{
    size_t most = ZSTD_compressBound(in.n);
    size_t n = ZSTD_compress(buf_reserve(out, most), most, in.p, in.n, ZSTD_CLEVEL_DEFAULT);
    must(!ZSTD_isError(n));
    out->n -= most - n;
}

void plog_pack(enum kbatch_codec codec, struct slice plain, struct buf *out)
{
    switch (codec) {
    case KBATCH_PLAIN:
        buf_put_slice(out, plain);
        break;
    case KBATCH_GZIP:
        gzip(plain, out);
        break;
    case KBATCH_SNAPPY:
        snap(plain, out);
        break;
    case KBATCH_LZ4:
        lz4(plain, out);
        break;
    case KBATCH_ZSTD:
        zstd(plain, out);
        break;
    }
}

enum err plog_records_of(const struct kbatch *b, struct buf *memory, struct slice *records)
{
    if (kbatch_codec(b) == KBATCH_PLAIN) {
        *records = b->records;
        return ERR_OK;
    }
    buf_clear(memory);
    enum err e = plog_unpack(kbatch_codec(b), b->records, memory);
    *records = buf_slice(memory);
    return e;
}
