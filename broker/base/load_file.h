// SPDX-License-Identifier: Apache-2.0
//
// Reads a small file at once. It blocks, so it belongs in a job.
#pragma once

#include "env.h"

// Appends the whole file to *to. ERR_LIMIT: it has more than `max` bytes.
must_check enum err kload_file(struct env *env, const char *path, size_t max, struct buf *to);
