// SPDX-License-Identifier: Apache-2.0
//
// Whether the folder of a log has all records of a copy, so that the copy may be discarded.
//
// Two logs with the same batch at the same offset and leader epoch have the same history up to it.
// So the log must have the last batch of the copy, and before it no fewer bytes, or it has a hole.
// Records below its first segment count as deleted. The segments need not begin at the same
// offsets, because Kafka rolls those of a copy on its own. One segment of each folder is read.
#pragma once

#include "env.h"

// False also if one of the two folders cannot be read, or is damaged where it is read. [disk]
bool plog_contains_copy(struct env *env, const char *log, const char *copy);
