// SPDX-License-Identifier: Apache-2.0
//
// struct plog_dir: a log directory, with the checkpointed offsets of each log. An open log has
// newer values, which plog_dir_checkpoint() writes to the files.
//
// Recovery trusts that all records below the offset in recovery-point-offset-checkpoint are
// durable. So that offset is lowered before a truncation, and raised only after a sync.
#pragma once

#include "broker/log/file.h"
#include "broker/log/plog.h"

enum plog_checkpoint {
    PLOG_RECOVERY_POINT,
    PLOG_LOG_START,
    PLOG_HIGH_WATERMARK,
    PLOG_FIRST_DIRTY, // the first offset that no compaction has seen
    PLOG_CHECKPOINTS
};

struct plog_entry {
    char *topic;
    int32_t partition;
    int64_t offsets[PLOG_CHECKPOINTS]; // as in the checkpoint files; -1: no entry
    struct plog *log;                  // NULL: not open
    bool gone;                         // the log is deleted, but the files may still name it
    bool recovered;                    // the log has been opened since the broker started
};

struct plog_dir {
    struct env *env;
    char *path;
    struct plog_owner owner;
    bool was_clean;
    bool unclean;                // a log was closed in such a way that the next start must check it
    struct plog_entry **entries; // sorted by topic and partition
    size_t n, cap;
    struct buf written[PLOG_CHECKPOINTS]; // the content of each checkpoint file
};

struct plog_entry *plog_dir_entry(struct plog_dir *d, struct slice topic, int32_t partition,
                                  bool create); // NULL: there is none
void plog_dir_path(const struct plog_dir *d, const struct plog_entry *e, char out[PLOG_PATH_MAX]);
void plog_entry_update(struct plog_entry *e); // copies the offsets of the open log
void plog_dir_forget(struct plog_dir *d, struct plog_entry *e);

// Lowers the log's checkpointed recovery point to `offset`, durably, if it is higher.
must_check enum err plog_lower_recovery(struct plog_dir *d, struct plog_entry *e, int64_t offset);
// Removes the checkpointed offsets of a former log of this name, before a new one is created.
must_check enum err plog_dir_renew(struct plog_dir *d, struct plog_entry *e);
// Makes the log start durable.
must_check enum err plog_dir_set_start(struct plog_dir *d, struct plog_entry *e, int64_t offset);
