// SPDX-License-Identifier: Apache-2.0
//
// Avro's logical types as JSON strings. False: the type is unknown or the value is out of its
// range, and nothing is written.
#pragma once

#include "base/json.h"

bool logical_put_time(struct json *j, const char *type, int64_t v); // as in ISO 8601
bool logical_put_bytes(struct json *j, const char *type, int64_t scale, struct slice bytes);
