// SPDX-License-Identifier: Apache-2.0
//
// Durations in the notation of ISO 8601, as Java's Duration.parse() reads them: P2DT3H4M5.6S.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

// False: the text is malformed or negative, and *ms has not changed.
bool kduration_read(struct slice text, int64_t *ms);
