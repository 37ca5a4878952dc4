// SPDX-License-Identifier: Apache-2.0
//
// Segments that retention has taken out of a log, and whose files are still there. The log's next
// sync deletes them, because that takes long and appends should not wait for it. It does so first,
// so the recovery point never passes such a segment. A crash before that brings them back.
#pragma once

#include "broker/storage/log/log.h"

// Takes the first n segments out of a log that has no expired ones. They are below its start.
must_check enum err plog_expire_segments(struct plog *log, size_t n);
// The same for segments from the start on, whose records the bucket has.
must_check enum err plog_offload_segments(struct plog *log, size_t n);
must_check enum err plog_expired_delete(struct plog *log); // may run beside the log's other calls
void plog_expired_forget(struct plog *log);                // after that has succeeded
// Both at once. No sync that deletes may be running.
must_check enum err plog_expired_finish(struct plog *log);
