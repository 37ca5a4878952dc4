// SPDX-License-Identifier: Apache-2.0
//
// Stored batches for readers that know only format 2 without compression: the coordinators, whose
// topics Kafka may have written in any format and with any codec.
#pragma once

#include "broker/wire/batch.h"

// Appends the batches to *out, unpacked and in format 2, until it has `enough` bytes. One that is
// damaged is appended as it is. Returns the offset behind the last one, or -1.
int64_t plog_to_plain(struct slice batches, size_t enough, struct buf *out);
