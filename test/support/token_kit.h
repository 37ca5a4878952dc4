// SPDX-License-Identifier: Apache-2.0
//
// Signed tokens for tests. A key is an Ed25519 key that follows from its number, which is its id.
#pragma once

#include "base/arena.h"

struct slice token_kit_keys(uint8_t key, struct arena *mem); // a set with only this key
struct slice token_kit_sign(uint8_t key, struct slice claims, struct arena *mem);
