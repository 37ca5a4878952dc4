// SPDX-License-Identifier: Apache-2.0
//
// struct plog_dir: a log directory, with what its checkpoint files say of each log. While a log is
// open it knows better, and tells with plog_dir_checkpoint().
//
// What recovery-point-offset-checkpoint says is durable must be so at any time: a start after a
// crash trusts it. So it is lowered before a log is cut, and raised after a log was synced.
#pragma once

#include "broker/log/file.h"
#include "broker/log/plog.h"

enum plog_fact {
    PLOG_FACT_RECOVERY,
    PLOG_FACT_START,
    PLOG_FACT_HIGH_WATERMARK,
    PLOG_FACT_COMPACTED, // the first offset that no compaction has seen
    PLOG_FACTS
};

struct plog_entry {
    char *topic;
    int32_t partition;
    int64_t fact[PLOG_FACTS]; // as in the files; -1: not there
    struct plog *log;         // NULL: not open
    bool gone;                // its log is forgotten, and the files may still name it
    bool recovered;           // it was open since the start
};

struct plog_dir {
    struct env *env;
    char *path;
    struct plog_owner owner;
    bool was_clean;
    bool unclean;                // a log was closed in such a way that the next start must check it
    struct plog_entry **entries; // sorted by topic and partition
    size_t n, cap;
    struct buf written[PLOG_FACTS]; // the content of each checkpoint file
};

struct plog_entry *plog_dir_entry(struct plog_dir *d, struct slice topic, int32_t partition,
                                  bool create); // NULL: there is none
void plog_dir_path(const struct plog_dir *d, const struct plog_entry *e, char out[PLOG_PATH_MAX]);
void plog_dir_take(struct plog_entry *e); // what its open log knows
void plog_dir_forget(struct plog_dir *d, struct plog_entry *e);

// Makes sure that the file does not say that more of this log is durable than up to `offset`.
must_check enum err plog_dir_lower(struct plog_dir *d, struct plog_entry *e, int64_t offset);
// A new log of this name: what the files say of a former one is no longer true.
must_check enum err plog_dir_renew(struct plog_dir *d, struct plog_entry *e);
// Makes the log start durable.
must_check enum err plog_dir_set_start(struct plog_dir *d, struct plog_entry *e, int64_t offset);
