// SPDX-License-Identifier: Apache-2.0
//
// What a leader checks and corrects in the records of a producer before it stores them. Afterwards
// the header of the batch agrees with its records, so the rest of the log may rely on headers.
#pragma once

#include "broker/storage/log/plog.h"
#include "broker/wire/batch.h"

#define PLOG_NOT_APPENDED \
    ((struct plog_appended){.base_offset = -1, .last_offset = -1, .append_time_ms = -1})

// Returns an error of an append, with details in *r. Otherwise *b is the batch to store, in the
// codec and with the timestamps of the topic. Its bytes may be written to. They are `bytes`, or lie
// in *remade, which the caller frees in any case.
int16_t plog_validate(struct plog_validator *v, const struct plog_conf *conf, uint8_t *bytes,
                      size_t n, struct wall now, struct kbatch *b, struct buf *remade,
                      struct plog_appended *r);
// For a batch that another cluster has accepted. It checks the checksum, and that the records can
// be read within the limits of one request, but no rule of the topic.
int16_t plog_validate_foreign(struct plog_validator *v, const struct kbatch *b);
