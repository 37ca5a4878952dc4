// SPDX-License-Identifier: Apache-2.0
//
// struct plog_move: moves an open log to another log directory. Its files are copied beside its
// other calls, into a folder that has Kafka's name for that: <topic>-<partition>.<id>-future. The
// last step has the log, and keeps the struct plog with all its state:
//
//   1. The copy is completed and synced, and its directory's checkpoints get the log's offsets.
//   2. The copy gets the log's name. It has a mark, with which it loses against the original.
//   3. The original is renamed to <...>-delete. This is the commit point.
//   4. The mark is removed, durably.
//
// A failure before step 3 leaves the log where it was. If the result of step 3 is unknown, the log
// fails, so both folders stay equal. docs/decisions/0030-a-log-moves-as-files.md has the reasons.
//
// The calls for one move run one at a time, on any thread. Those with a log are calls of that log.
#pragma once

#include "broker/storage/log/plog.h"

struct plog_move;

bool plog_move_name_fits(struct slice topic, int32_t partition); // into the name of the folder
struct plog_move *plog_move_new(struct plog_dir *to, struct slice topic, int32_t partition,
                                struct wall now); // [memory]
// Returns the next move that an earlier run has left in this directory, or NULL. It begins again,
// because the log may have changed in any way. *topic lives as long as the move. [memory]
struct plog_move *plog_move_resume(struct plog_dir *to, struct slice *topic, int32_t *partition);
void plog_move_free(struct plog_move **m); // the files stay

// Creates the folder. From then on the move outlives a restart. [disk]
must_check enum err plog_move_prepare(struct plog_move *m);

struct plog_move_progress {
    uint64_t copied; // bytes, by the last call
    uint64_t bytes;  // of the segments of the copy
    int64_t end;     // an estimate of its end offset; -1: it is empty
    bool is_pass_done;
};

// Begins a pass, which copies what the log has now. is_first: since the log was opened. [memory]
void plog_move_plan(struct plog_move *m, struct plog *log, bool is_first);
// After plog_move_plan(): whether the log has all records of the copy. [disk]
bool plog_move_copy_is_spare(const struct plog_move *m);
// Copies up to `bytes` of the pass. The log may be in use or closed. [disk]
must_check enum err plog_move_copy(struct plog_move *m, uint64_t bytes,
                                   struct plog_move_progress *p);
// The last step, after a pass. ERR_BUSY: another pass must come first, because more than bytes_max
// are missing, or because of a sync, a truncation or a compaction. Any other error ends the move.
// ERR_UNSUPPORTED: one of the two folders is a mount point. [disk]
must_check enum err plog_move_finish(struct plog_move *m, struct plog *log, uint64_t bytes_max,
                                     struct plog_move_progress *p);
// Whether the move's last error has come from the original. [memory]
bool plog_move_original_has_failed(const struct plog_move *m);
// Lets plog_move_clean() leave a copy with records to the operator, as <...>-stray. [memory]
void plog_move_doubt_original(struct plog_move *m);
// Ends the move: removes a part of the folder that is left over, which is the original or the copy.
// False: nothing more is to be done. After the first call, the next start removes the rest. [disk]
bool plog_move_clean(struct plog_move *m);
