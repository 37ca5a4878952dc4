// SPDX-License-Identifier: Apache-2.0
//
// struct plog_epochs: at which offset each leader epoch began (KIP-101). Epochs and offsets ascend.
// Kept in the file leader-epoch-checkpoint, and in the header of every batch.
#pragma once

#include "base/buf.h"
#include "base/err.h"

#define PLOG_EPOCHS_FILE "leader-epoch-checkpoint"

struct plog_epoch {
    int32_t epoch;
    int64_t start;
};

struct plog_epochs {
    struct plog_epoch *v;
    size_t n, cap;
    bool dirty; // differs from the file
};

void plog_epochs_fini(struct plog_epochs *x);
int32_t plog_epochs_latest(const struct plog_epochs *x);             // -1: none
int32_t plog_epochs_at(const struct plog_epochs *x, int64_t offset); // of a record; -1: not known
// Records the first offset of an epoch. Removes conflicting entries, of truncated records.
void plog_epochs_assign(struct plog_epochs *x, int32_t epoch, int64_t start);
// The greatest known epoch <= `epoch`, and where it ends. Kafka: LeaderEpochFileCache.endOffsetFor.
struct plog_epoch plog_epochs_end(const struct plog_epochs *x, int32_t epoch, int64_t log_end);
// Removes the epochs outside the log, and raises the start of the first epoch to log_start.
void plog_epochs_cut(struct plog_epochs *x, int64_t log_start, int64_t log_end);

// ERR_CORRUPT: the file is damaged; x has the entries before the damage.
must_check enum err plog_epochs_parse(struct plog_epochs *x, struct slice text);
void plog_epochs_fmt(const struct plog_epochs *x, struct buf *b); // for the file; see checkpoint.h
void plog_epochs_fmt_unsealed(const struct plog_epochs *x, struct buf *b);
