// SPDX-License-Identifier: Apache-2.0
#include "broker/storage/batch/unpack.h"

#include <lz4frame.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "base/give_way.h"
#include "base/must.h"

enum {
    PIECE = 64 * 1024,
    GZIP_WINDOW = MAX_WBITS + 16, // with gzip's header
    SNAPPY_HEADER = 16,
    SNAPPY_RATIO_MAX = 22,           // three bytes can repeat 64
    ZSTD_KEPT_MAX = 16 * 1024 * 1024 // a context that has grown beyond this is not reused
};

// The header of an LZ4 frame.
enum { LZ4_FLAGS_AT = 4, LZ4_HAS_DICTIONARY = 1, LZ4_HAS_SIZE = 8, LZ4_INDEPENDENT = 0x20 };
#define LZ4_MAGIC "\x04\x22\x4d\x18"

void plog_unpacker_fini(struct plog_unpacker *u)
{
    if (u->gzip) {
        inflateEnd(u->gzip);
        mem_free(u->gzip);
    }
    LZ4F_freeDecompressionContext(u->lz4);
    ZSTD_freeDCtx(u->zstd);
    *u = (struct plog_unpacker){0};
}

// Java's reader takes one ordinary frame whose blocks do not depend on each other.
static bool is_kafkas_lz4(struct slice in)
{
    return in.n > LZ4_FLAGS_AT && slice_has_prefix(in, SLICE_LIT(LZ4_MAGIC)) &&
           (in.p[LZ4_FLAGS_AT] & (LZ4_INDEPENDENT | LZ4_HAS_DICTIONARY)) == LZ4_INDEPENDENT;
}

void plog_unpacker_begin(struct plog_unpacker *u, enum kbatch_codec codec, struct slice packed)
{
    if (u->codec == KBATCH_LZ4 && !u->ended) { // a reset would keep the size of the broken frame
        LZ4F_freeDecompressionContext(u->lz4);
        u->lz4 = NULL;
    }
    u->codec = codec;
    u->in = packed;
    u->ended = false;
    if (codec == KBATCH_GZIP && u->gzip) {
        must(inflateReset(u->gzip) == Z_OK);
    } else if (codec == KBATCH_GZIP) {
        u->gzip = mem_zalloc(sizeof(*u->gzip));
        must(inflateInit2(u->gzip, GZIP_WINDOW) == Z_OK);
    } else if (codec == KBATCH_SNAPPY) { // some clients send one block without a frame
        u->framed =
            packed.n >= SNAPPY_HEADER && slice_has_prefix(packed, SLICE_LIT(PLOG_SNAPPY_MAGIC));
        u->in = slice_skip(packed, u->framed ? SNAPPY_HEADER : 0);
    } else if (codec == KBATCH_LZ4) {
        if (!u->lz4) {
            must(!LZ4F_isError(LZ4F_createDecompressionContext(&u->lz4, LZ4F_VERSION)));
        }
        u->in.n = is_kafkas_lz4(packed) ? packed.n : 0;
    } else if (codec == KBATCH_ZSTD) {
        if (!u->zstd || ZSTD_sizeof_DCtx(u->zstd) > ZSTD_KEPT_MAX) {
            ZSTD_freeDCtx(u->zstd);
            u->zstd = ZSTD_createDCtx();
            must(u->zstd);
        }
        ZSTD_DCtx_reset(u->zstd, ZSTD_reset_session_only);
    }
}

static enum err next_gzip(struct plog_unpacker *u, struct buf *out)
{
    z_stream *z = u->gzip;
    z->next_in = (Bytef *)(uintptr_t)u->in.p;
    z->avail_in = (uInt)u->in.n;
    z->next_out = buf_reserve(out, PIECE);
    z->avail_out = PIECE;
    int r = inflate(z, Z_NO_FLUSH);
    out->n -= z->avail_out;
    u->in = slice_skip(u->in, u->in.n - z->avail_in);
    if (r == Z_STREAM_END && u->in.n) { // a file of several members
        r = inflateReset(z);
    }
    u->ended = r == Z_STREAM_END;
    return r == Z_OK || u->ended ? ERR_OK : ERR_MALFORMED;
}

static enum err next_snappy(struct plog_unpacker *u, size_t max, struct buf *out)
{
    if (u->framed && u->in.n == 0) {
        u->ended = true;
        return ERR_OK;
    }
    struct kin in = kin_of(u->in);
    struct slice block = kin_bytes_of(&in, u->framed ? kin_i32(&in) : (int64_t)u->in.n);
    u->in = slice_of(in.p, kin_left(&in));
    u->ended = u->in.n == 0;
    size_t n;
    if (!block.p || snappy_uncompressed_length((const char *)block.p, block.n, &n) != SNAPPY_OK ||
        n / SNAPPY_RATIO_MAX > block.n) {
        return ERR_MALFORMED;
    }
    if (n > max) {
        return ERR_LIMIT;
    }
    buf_grow(out, 1); // an empty block needs an address, too
    char *p = (char *)buf_reserve(out, n);
    bool good = snappy_uncompress((const char *)block.p, block.n, p, &n) == SNAPPY_OK;
    return good ? ERR_OK : ERR_MALFORMED;
}

static enum err next_lz4(struct plog_unpacker *u, struct buf *out)
{
    size_t made = PIECE, used = u->in.n;
    size_t more = LZ4F_decompress(u->lz4, buf_reserve(out, PIECE), &made, u->in.p, &used, NULL);
    out->n -= PIECE - made;
    u->in = slice_skip(u->in, used);
    u->ended = more == 0;
    bool bad = LZ4F_isError(more) || (u->ended ? u->in.n > 0 : !made && !used);
    return bad ? ERR_MALFORMED : ERR_OK;
}

static enum err next_zstd(struct plog_unpacker *u, struct buf *out)
{
    ZSTD_inBuffer source = {u->in.p, u->in.n, 0};
    ZSTD_outBuffer target = {buf_reserve(out, PIECE), PIECE, 0};
    size_t more = ZSTD_decompressStream(u->zstd, &target, &source);
    out->n -= PIECE - target.pos;
    u->in = slice_skip(u->in, source.pos);
    u->ended = more == 0 && u->in.n == 0; // another frame may follow
    return ZSTD_isError(more) || (!target.pos && !source.pos && !u->ended) ? ERR_MALFORMED : ERR_OK;
}

enum err plog_unpacker_next(struct plog_unpacker *u, size_t max, struct buf *out)
{
    must(!u->ended);
    give_way();
    switch (u->codec) {
    case KBATCH_GZIP:
        return next_gzip(u, out);
    case KBATCH_SNAPPY:
        return next_snappy(u, max, out);
    case KBATCH_LZ4:
        return next_lz4(u, out);
    case KBATCH_ZSTD:
        return next_zstd(u, out);
    case KBATCH_PLAIN:
        break;
    }
    return ERR_MALFORMED;
}

// ---- LZ4 in message format 0

static uint32_t rotate(uint32_t v, int by)
{
    return v << by | v >> (32 - by);
}

// xxHash32 with seed 0, for fewer than 16 bytes.
static uint32_t short_xxhash(const uint8_t *p, size_t n)
{
    static const uint32_t prime[] = {2654435761u, 2246822519u, 3266489917u, 668265263u, 374761393u};
    uint32_t h = prime[4] + (uint32_t)n;
    for (; n >= 4; n -= 4, p += 4) {
        h = rotate(h + __builtin_bswap32(be32_get(p)) * prime[2], 17) * prime[3];
    }
    for (; n; n--, p++) {
        h = rotate(h + *p * prime[4], 11) * prime[0];
    }
    h = (h ^ h >> 15) * prime[1];
    h = (h ^ h >> 13) * prime[2];
    return h ^ h >> 16;
}

void plog_fix_lz4_header(uint8_t *frame, size_t n)
{
    size_t summed = n > LZ4_FLAGS_AT && (frame[LZ4_FLAGS_AT] & LZ4_HAS_SIZE) ? 10 : 2;
    if (n > LZ4_FLAGS_AT + summed) {
        frame[LZ4_FLAGS_AT + summed] = (uint8_t)(short_xxhash(frame + LZ4_FLAGS_AT, summed) >> 8);
    }
}
