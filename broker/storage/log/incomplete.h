// SPDX-License-Identifier: Apache-2.0
//
// How a broker knows that a log may lack records that it has acknowledged.
//
// An empty file in the log's folder marks such a log. It is written before the evidence is gone,
// and stays until the cluster no longer relies on those records, so a restart does not make the log
// trusted.
//
// A log directory has a generation, a number that the coordination service also stores. A directory
// whose generation is lower is an old copy, or has been replaced (broker/base/generation.h).
//
// All calls wait for the disk.
#pragma once

#include "broker/storage/files/listing.h"
#include "broker/storage/log/plog.h"

#define PLOG_INCOMPLETE_FILE "reeve-incomplete"
#define PLOG_BLANK_FILE      "reeve-blank"

// Whether a log that no directory has may have existed. A crash can also come before its creation.
bool plog_may_be_lost(struct plog_dir *const *dirs, size_t n, const struct plog_id *id);
// Whether `from` names a log whose folder, with its topic id, is in `to`. A crash soon after a move
// leaves such checkpoints behind, which are no sign of a loss.
bool plog_has_moved(struct plog_dir *from, struct plog_dir *to, const struct plog_id *id);
// Creates the folder of a log that does not exist with these marks, if there are any.
must_check enum err plog_mark_missing(struct plog_dir *d, const struct plog_id *id,
                                      bool is_incomplete, bool is_blank);
// Adds the second mark if a crash has come between the two.
must_check enum err plog_finish_marks(struct env *env, const char *folder,
                                      const struct plog_listing *files);
// The signs of a loss are gone before each missing log has its folder again. So between these two
// calls a file makes any later start take a missing log for lost.
must_check enum err plog_begin_doubt(struct plog_dir *d);
void plog_end_doubt(struct plog_dir *d);
// Marks every log of a directory, before any of them is open.
must_check enum err plog_mark_all(struct plog_dir *d);
// Right after plog_open(): whether plog_reconcile() has found the log incomplete, which is then
// marked. If the cluster does not rely on the log, the result is false and the mark is removed.
bool plog_is_incomplete(struct plog *log, bool is_relied_on);
void plog_mark(struct plog *log);
// Whether it has its mark only because the metadata were restored, and so has lost nothing.
bool plog_is_marked_by_restore(const struct plog *log);
void plog_unmark(struct plog *log);
// Whether the log was created in the place of a lost one, and has not been in sync since. If it is
// empty, that does not show that the partition is.
bool plog_is_blank(const struct plog *log);
void plog_unmark_blank(struct plog *log);

must_check enum err plog_dir_generation(const struct plog_dir *d, int64_t *generation); // 0: none
must_check enum err plog_dir_set_generation(struct plog_dir *d, int64_t generation);
