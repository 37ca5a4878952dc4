// SPDX-License-Identifier: Apache-2.0
//
// A producer repeats all batches that it had in flight, but Kafka keeps only the last one in a
// snapshot, and takes only that from ours. It would refuse the others, and the producer would then
// store them again under a new epoch. So when directories pass from one program to the other, the
// batches above the high watermark must be read from the log.
#pragma once

#include "env.h"

// Removes the snapshots of producers that lie above the high watermark, in all logs of a directory.
// No log may be open. [disk]
must_check enum err plog_expose_retries(struct env *env, const char *dir);
