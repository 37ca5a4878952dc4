// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/partitioner.h"

#include "base/buf.h"
#include "base/hash.h"
#include "broker/wire/murmur2.h"

// librdkafka and Sarama take the absolute value of the signed hash.
static uint32_t fnv1a(struct slice key)
{
    uint32_t h = 0x811c9dc5;
    for (size_t i = 0; i < key.n; i++) {
        h = (h ^ key.p[i]) * 0x01000193;
    }
    return h > INT32_MAX ? 0U - h : h;
}

// Only consistent_random treats an empty key as no key.
int32_t kpartitioner_of_key(enum kpartitioner how, struct slice key, int32_t partitions)
{
    uint32_t hash;
    if (how == KPARTITIONER_MURMUR2 || (how == KPARTITIONER_MURMUR2_RANDOM && key.p)) {
        hash = murmur2(key);
    } else if (how == KPARTITIONER_CONSISTENT || (how == KPARTITIONER_CONSISTENT_RANDOM && key.n)) {
        hash = hash_crc32(HASH_CRC_INIT, key);
    } else if (how == KPARTITIONER_FNV1A || (how == KPARTITIONER_FNV1A_RANDOM && key.p)) {
        hash = fnv1a(key);
    } else {
        return -1;
    }
    return (int32_t)(hash % (uint32_t)partitions);
}
