// SPDX-License-Identifier: Apache-2.0
//
// struct plog_unpacker: decompresses the records of a batch piece by piece, so that a reader needs
// little memory however large they are. It keeps the contexts of the codecs from one batch to the
// next. It accepts only what Kafka's consumers can decompress. A zeroed struct is valid.
#pragma once

#include "broker/wire/batch.h"

struct plog_unpacker {
    enum kbatch_codec codec;
    struct slice in; // what is left of the compressed bytes
    bool ended;
    bool framed; // snappy: the blocks have lengths
    struct z_stream_s *gzip;
    struct LZ4F_dctx_s *lz4;
    struct ZSTD_DCtx_s *zstd;
};

void plog_unpacker_fini(struct plog_unpacker *u);
// The bytes must stay until the last piece is taken. The codec is not KBATCH_PLAIN.
void plog_unpacker_begin(struct plog_unpacker *u, enum kbatch_codec codec, struct slice packed);
// Appends the next piece, which may be empty, and sets u->ended with the last one. A piece has at
// most 64 KB, except that a block of snappy comes whole. Errors are ERR_MALFORMED, and ERR_LIMIT
// for a block that is larger than `max`.
must_check enum err plog_unpacker_next(struct plog_unpacker *u, size_t max, struct buf *out);

// Snappy's framing as Java writes it: this, two versions, and then blocks behind their lengths.
#define PLOG_SNAPPY_MAGIC "\x82SNAPPY\0"

// Writes the right checksum into the header of an LZ4 frame. Message format 0 has a wrong one.
void plog_fix_lz4_header(uint8_t *frame, size_t n);
