// SPDX-License-Identifier: Apache-2.0
//
// Kafka's 128-bit ids, of topics and clusters, as text: base64 for URLs, without padding.
#pragma once

#include "base/slice.h"

enum { KID_TEXT = 22 };

void kid_fmt(const uint8_t id[16], char text[KID_TEXT + 1]); // with a NUL
bool kid_parse(struct slice text, uint8_t id[16]);           // false: invalid text; id is unchanged
