// SPDX-License-Identifier: Apache-2.0
//
// A partition with several folders in the log directories. A move (move.h) was interrupted, or a
// directory has failed while a log was created in it, or somebody has copied the folder, or Kafka
// has crashed at the end of a move. In the last two cases nothing shows which folder has the latest
// records.
#pragma once

#include "broker/storage/log/plog.h"

// At startup. Leaves each partition with one folder, beside the copies of moves that can resume.
// ERR_INVALID: it is unknown which folder counts, and a log line names both; do not start. Folders
// of two topics with the same name are no duplicates. [disk]
must_check enum err plog_resolve_duplicates(struct plog_dir *const *dirs, size_t n);
