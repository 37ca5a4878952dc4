// SPDX-License-Identifier: Apache-2.0
//
// Files of a log as another program has left them, for the log of plog_kit.h.
#pragma once

#include "broker/wire/batch.h"
#include "test/support/plog_kit.h"

// Records are given as text: "5:a=x 7:b" is the value x of key a at offset 5, and a tombstone of
// key b at offset 7. Their time is PPLANT_MS plus their offset.
enum { PPLANT_MS = 1000 };

// Appends the records: as one batch of format 2, as one compressed message of format 0 or 1, or as
// one plain message each.
void pplant_records(struct buf *out, int8_t format, enum kbatch_codec codec, const char *records);
// The path of a file of the log; `suffix` is like ".log". It is valid until the next call.
const char *pplant_path(int64_t base, const char *suffix);
void pplant_file(struct pkit *k, int64_t base, const char *suffix, struct slice content);
// A file with one plain batch of format 2 for each record.
void pplant_segment(struct pkit *k, int64_t base, const char *suffix, const char *records);
// The size of a file; -1: it does not exist.
int64_t pplant_size(struct pkit *k, int64_t base, const char *suffix);

// What a consumer reads from the start of the log and below `limit`, in the text form above.
void pplant_assert_records(struct pkit *k, int64_t limit, const char *want);
