// SPDX-License-Identifier: Apache-2.0
//
// The compression of a batch's records, for callers that need all of them in memory at once. To
// look at one record after the other, see scan.h.
#pragma once

#include "broker/wire/batch.h"

// Appends the plain records to *out. After ERR_MALFORMED or ERR_LIMIT (they are larger than
// KLIMIT_BATCH_PLAIN_BYTES), *out is as before.
must_check enum err plog_unpack(enum kbatch_codec codec, struct slice packed, struct buf *out);
// The same with `max` as the limit. An unpacker, which may be NULL, speeds up many small batches.
struct plog_unpacker;
must_check enum err plog_unpack_within(struct plog_unpacker *u, enum kbatch_codec codec,
                                       struct slice packed, size_t max, struct buf *out);
// Appends the compressed records, in the framing that Kafka's clients read.
void plog_pack(enum kbatch_codec codec, struct slice plain, struct buf *out);

// The records of a batch: in place if they are plain, else in *memory.
must_check enum err plog_records_of(const struct kbatch *b, struct buf *memory,
                                    struct slice *records);
