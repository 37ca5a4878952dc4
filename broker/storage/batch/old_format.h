// SPDX-License-Identifier: Apache-2.0
//
// The message formats 0 and 1, which clients before Kafka 0.11 send and expect. A message has no
// headers, and in format 0 no time. Compressed ones are the value of a message around them.
#pragma once

#include "broker/wire/batch.h"

// Appends one plain batch of format 2 with the messages of a producer. *codec is the one that they
// came in, and *unpacked counts the bytes that were decompressed. Errors:
//   CORRUPT_MESSAGE     one is damaged
//   INVALID_RECORD      there is none, their formats differ, or a compressed one is not alone
//   MESSAGE_TOO_LARGE   they are larger than KLIMIT_BATCH_PLAIN_BYTES when decompressed
int16_t plog_from_old(struct slice messages, struct buf *out, enum kbatch_codec *codec,
                      size_t *unpacked);

// Appends a stored message, or those inside a compressed one, as one plain batch of format 2 with
// the same offsets and timestamps. After an error *out is as before.
must_check enum err plog_upgrade(const struct kbatch *b, struct buf *out);

// The same without the messages below offset `from`, and compressed as it was.
must_check enum err plog_convert(const struct kbatch *b, int64_t from, struct buf *out);

// The offset of the first record in a stored batch of any format. If a compressed message cannot be
// read, it is that of the last.
int64_t plog_first_offset(const struct kbatch *b);

// Appends what a consumer of format 0 or 1 gets of stored batches, from offset `from` on. Messages
// that it can read stay as they are, and other records become plain messages. Markers of
// transactions are left out. It stops before a message that would exceed `max` bytes, unless that
// is the first. *unpacked counts the bytes that were decompressed.
must_check enum err plog_to_old(struct slice batches, int8_t format, int64_t from, size_t max,
                                struct buf *out, size_t *unpacked);
