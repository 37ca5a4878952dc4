// SPDX-License-Identifier: Apache-2.0
//
// Reads what `kcat -J` prints:
//
//   {"topic": "orders", "partition": 0, "offset": 7, "tstype": "create", "ts": 1795249672123,
//    "broker": 1, "headers": ["trace", "a1"], "key": "anna", "payload": "v"}
//
// kcat copies bytes above 127 into its strings, also those that are not UTF-8.
#pragma once

#include <jansson.h>

#include "base/slice.h"

// Parses JSON. A record of kcat gets the members of record_json.h. NULL: `error` has the reason.
json_t *kcat_json_load(struct slice text, json_error_t *error);
