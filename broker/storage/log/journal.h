// SPDX-License-Identifier: Apache-2.0
//
// The journal of a log directory makes small appends to many logs durable with one sync. It is a
// file of fixed size, so a sync of it changes no metadata, either. An entry is a copy of some bytes
// of a segment, with their place. After a crash, plog_dir_open() writes them into the segments
// again. docs/decisions/0019-one-journal-for-many-syncs.md has the reasons and the format.
//
// An entry counts only while its log's folder has the mark that the entry names. A log removes its
// mark before it changes a segment in any other way than by appending. So an entry that counts is
// never wrong, however old it is, and the order of the entries does not matter.
//
// The caller chooses the places in the file. It overwrites an entry only after a sync of that log.
#pragma once

#include "broker/storage/files/file.h"
#include "broker/storage/log/plog.h"

// ---- the file. These calls may run on any thread, one at a time.

// Each half of `bytes` is a multiple of ENV_BLOCK. [disk]
must_check enum err plog_journal_create(struct plog_dir *d, uint64_t bytes);
// The entries are durable afterwards. `at` is the start of a half, or the end of the last write. A
// start reads each half as long as one entry follows the other. [disk]
must_check enum err plog_journal_write(struct plog_dir *d, uint64_t at, struct slice entries);

// ---- a log

// The following appends leave up to `max` bytes in *entry, so that plog_journal_copy() need not
// read them from the segment. That call ends it, and so does NULL. [memory]
void plog_journal_collect(struct plog *log, size_t max, struct buf *entry);
// Makes an entry of all bytes that neither a sync nor an earlier entry has covered; it is empty if
// there are none. False: the log needs a sync instead, because these are more than `max`, or
// because it has not been synced since it got its mark or its active segment. [cache]
bool plog_journal_copy(struct plog *log, size_t max, struct buf *entry);
void plog_journal_retract(struct plog *log); // the last entry is not written [memory]
// Syncs what the journal has of the log, and voids these. The log fails if that does. [disk]
must_check enum err plog_journal_leave(struct plog *log);

// ---- for this folder

// How far the active segment is durable, through syncs and entries.
struct plog_covered {
    int64_t mark; // 0: the log has none
    int64_t base; // of the segment; -1: nothing is covered
    uint64_t size;
};

void plog_journal_on_written(struct plog *log, const struct slice *pieces, size_t n);
void plog_journal_on_synced(struct plog *log, struct plog_covered synced);
must_check enum err plog_journal_unmark(struct plog *log);   // the caller syncs before and after
must_check enum err plog_journal_replay(struct plog_dir *d); // and removes the file
must_check enum err plog_journal_remove(struct plog_dir *d);

// Keeps Kafka from starting on the directory while it has a journal, which Kafka would ignore.
// Call it before any log is open. [memory]
void plog_journal_guard(struct plog_dir *d);
