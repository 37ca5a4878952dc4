// SPDX-License-Identifier: Apache-2.0
//
// struct plog_keymap: the last offset of each key, for compaction. A key is held as 102 bits of its
// SHA-256, so its length does not matter. The memory is bounded, and a log with more keys is
// compacted in several rounds. There are many small tables, so that growing needs little more
// memory than the result.
#pragma once

#include <stdbool.h>

#include "base/slice.h"

enum {
    PLOG_KEYS_MAX = 6000 * 1000, // 128 MB
    PLOG_KEY_TABLES = 64
};

struct plog_key_table {
    struct plog_key {
        uint8_t digest[12];
        uint32_t distance; // of the offset from the map's base, plus 1; 0: the slot is free
    } *slots;
    size_t slots_n, n;
};

struct plog_keymap {
    struct plog_key_table tables[PLOG_KEY_TABLES];
    size_t n, max;
    int64_t base; // the first offset that was put
    uint64_t seed;
    void *digest; // of libcrypto
};

void plog_keymap_init(struct plog_keymap *m, size_t max, uint64_t seed);
void plog_keymap_fini(struct plog_keymap *m);
// Whether the keys of a batch that ends at this offset fit. They always fit into an empty map.
bool plog_keymap_has_room(const struct plog_keymap *m, int64_t last_offset);

struct plog_key_digest {
    uint8_t bytes[32];
};

// Also begins to fetch the key's slot from memory. A large map is fast only if the caller digests
// several keys before it uses the first one.
void plog_keymap_digest(const struct plog_keymap *m, struct slice key, struct plog_key_digest *d);
// The offsets must ascend.
void plog_keymap_put(struct plog_keymap *m, const struct plog_key_digest *d, int64_t offset);
int64_t plog_keymap_get(const struct plog_keymap *m, const struct plog_key_digest *d); // or -1
