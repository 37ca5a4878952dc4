// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/batch/codec.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "base/give_way.h"
#include "base/must.h"
#include "broker/limits.h"
#include "broker/storage/batch/unpack.h"

enum {
    SNAPPY_BLOCK = 32 * 1024, // of plain bytes, as Java's snappy writes them
    LZ4_BLOCK = 64 * 1024,
    GZIP_PIECE = 8 * 1024,
    GZIP_WINDOW = MAX_WBITS + 16 // with gzip's header
};

enum err plog_unpack(enum kbatch_codec codec, struct slice packed, struct buf *out)
{
    return plog_unpack_within(NULL, codec, packed, KLIMIT_BATCH_PLAIN_BYTES, out);
}

enum err plog_unpack_within(struct plog_unpacker *u, enum kbatch_codec codec, struct slice packed,
                            size_t max, struct buf *out)
{
    if (codec == KBATCH_PLAIN) {
        buf_put_slice(out, packed);
        return ERR_OK;
    }
    size_t from = out->n;
    struct plog_unpacker own = {0};
    u = u ? u : &own;
    plog_unpacker_begin(u, codec, packed);
    enum err e = ERR_OK;
    while (!u->ended && !e) {
        e = plog_unpacker_next(u, max, out);
        if (!e && out->n - from > max) {
            e = ERR_LIMIT;
        }
    }
    plog_unpacker_fini(&own);
    out->n = e ? from : out->n;
    return e;
}

// ---- compressing

// Takes the next piece of the input.
static struct slice take(struct slice *in, size_t most)
{
    struct slice piece = slice_of(in->p, in->n < most ? in->n : most);
    *in = slice_skip(*in, piece.n);
    give_way();
    return piece;
}

static void gzip(struct slice in, struct buf *out)
{
    z_stream z = {0};
    must(deflateInit2(&z, Z_DEFAULT_COMPRESSION, Z_DEFLATED, GZIP_WINDOW, 8, Z_DEFAULT_STRATEGY) ==
         Z_OK);
    size_t most = deflateBound(&z, (uLong)in.n);
    z.next_out = buf_reserve(out, most);
    z.avail_out = (uInt)most;
    do {
        struct slice piece = take(&in, GZIP_PIECE);
        z.next_in = (Bytef *)(uintptr_t)piece.p;
        z.avail_in = (uInt)piece.n;
        must(deflate(&z, in.n ? Z_NO_FLUSH : Z_FINISH) == (in.n ? Z_OK : Z_STREAM_END));
    } while (in.n);
    out->n -= z.avail_out;
    deflateEnd(&z);
}

static void snap(struct slice in, struct buf *out)
{
    buf_put_slice(out, SLICE_LIT(PLOG_SNAPPY_MAGIC));
    buf_put_i32(out, 1); // version, and the oldest one that reads it
    buf_put_i32(out, 1);
    while (in.n) {
        struct slice piece = take(&in, SNAPPY_BLOCK);
        size_t most = snappy_max_compressed_length(piece.n), at = out->n;
        char *p = (char *)buf_reserve(out, most + 4) + 4;
        must(snappy_compress((const char *)piece.p, piece.n, p, &most) == SNAPPY_OK);
        be32_put(out->p + at, (uint32_t)most);
        out->n = at + 4 + most;
    }
}

static size_t lz4_size(size_t result)
{
    must(!LZ4F_isError(result));
    return result;
}

static void lz4(struct slice in, struct buf *out)
{
    // Java's reader refuses blocks that depend on each other.
    LZ4F_preferences_t how = {
        .frameInfo = {.blockSizeID = LZ4F_max64KB, .blockMode = LZ4F_blockIndependent},
        .autoFlush = 1};
    LZ4F_cctx *c;
    must(!LZ4F_isError(LZ4F_createCompressionContext(&c, LZ4F_VERSION)));
    size_t most = LZ4F_compressFrameBound(in.n, &how);
    uint8_t *to = buf_reserve(out, most);
    size_t n = lz4_size(LZ4F_compressBegin(c, to, most, &how));
    while (in.n) {
        struct slice piece = take(&in, LZ4_BLOCK);
        n += lz4_size(LZ4F_compressUpdate(c, to + n, most - n, piece.p, piece.n, NULL));
    }
    n += lz4_size(LZ4F_compressEnd(c, to + n, most - n, NULL));
    out->n -= most - n;
    LZ4F_freeCompressionContext(c);
}

static void zstd(struct slice in, struct buf *out)
{
    ZSTD_CCtx *c = ZSTD_createCCtx();
    must(c && !ZSTD_isError(ZSTD_CCtx_setPledgedSrcSize(c, in.n)));
    size_t most = ZSTD_compressBound(in.n);
    ZSTD_outBuffer target = {buf_reserve(out, most), most, 0};
    do {
        struct slice piece = take(&in, ZSTD_BLOCKSIZE_MAX);
        ZSTD_inBuffer source = {piece.p, piece.n, 0};
        size_t left =
            ZSTD_compressStream2(c, &target, &source, in.n ? ZSTD_e_continue : ZSTD_e_end);
        must(!ZSTD_isError(left) && source.pos == source.size && (in.n || !left));
    } while (in.n);
    out->n -= most - target.pos;
    ZSTD_freeCCtx(c);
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
