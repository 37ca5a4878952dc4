// SPDX-License-Identifier: Apache-2.0
//
// Tells lost first segments from those that retention has deleted. Otherwise the log would begin
// behind them, and its followers would delete those records, too.
//
// The empty file .start-<offset> says that the segment with that base is the first one, and is not
// being deleted. A log with one segment needs none. A tiered log keeps its start in any case.
#pragma once

#include "broker/storage/log/log.h"

// A failure only leaves the log without the file.
void plog_start_mark(struct plog *log);
// The folder has to be synced between this and the deletion of the first segment.
must_check enum err plog_start_unmark(struct plog *log);
// Puts an empty segment in the place of lost first ones, so that they are a hole like any other.
must_check enum err plog_start_recover(struct plog *log, const struct plog_listing *files);
