// SPDX-License-Identifier: Apache-2.0
//
// The hash by which Kafka chooses a partition for a key. Kafka: Utils.murmur2, Utils.toPositive.
#pragma once

#include "base/endian.h"
#include "base/slice.h"

static inline uint32_t murmur2(struct slice key)
{
    const uint32_t m = 0x5bd1e995;
    uint32_t h = 0x9747b28c ^ (uint32_t)key.n;
    for (; key.n >= 4; key = slice_skip(key, 4)) {
        uint32_t k = __builtin_bswap32(be32_get(key.p)) * m;
        h = h * m ^ (k ^ k >> 24) * m;
    }
    for (size_t i = 0; i < key.n; i++) {
        h ^= (uint32_t)key.p[i] << 8 * i;
    }
    h = key.n ? h * m : h;
    h = (h ^ h >> 13) * m;
    return (h ^ h >> 15) & INT32_MAX;
}
