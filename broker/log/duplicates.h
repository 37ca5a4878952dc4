// SPDX-License-Identifier: Apache-2.0
//
// A partition with a folder in two log directories: somebody has copied it, or Kafka has crashed at
// the end of a move. Nothing shows which folder has the latest records.
#pragma once

#include "broker/log/plog.h"

// ERR_INVALID: there is such a partition, and a log line names both folders; do not start. Folders
// of two topics with the same name do not count. [disk]
must_check enum err plog_refuse_duplicates(struct plog_dir *const *dirs, size_t n);
