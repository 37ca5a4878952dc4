// SPDX-License-Identifier: Apache-2.0
//
// The message formats 0 and 1, which clients before Kafka 0.11 send and expect. A message has no
// headers, and in format 0 no time. Compressed ones are the value of a message around them.
#pragma once

#include "broker/wire/batch.h"

// Appends one batch of format 2 with the messages of a producer, in the codec that they came in.
// CORRUPT_MESSAGE: one is damaged; INVALID_RECORD: there is none, or one of another format.
int16_t plog_from_old(struct slice messages, struct buf *out);

// Appends a stored message, or those inside a compressed one, as one plain batch of format 2 with
// the same offsets and timestamps. After an error *out is as before.
must_check enum err plog_upgrade(const struct kbatch *b, struct buf *out);

// Appends the records of batches of any format as plain messages of format 0 or 1, from offset
// `from` on. What transactions have written as their markers is left out.
must_check enum err plog_to_old(struct slice batches, int8_t format, int64_t from, struct buf *out);
