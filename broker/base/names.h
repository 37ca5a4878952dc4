// SPDX-License-Identifier: Apache-2.0
//
// A table of things that have a name: topics, groups. A struct kname is the first member of each.
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/arena.h"
#include "base/slice.h"

struct kname {
    struct slice name; // its memory is the owner's, and lives as long as the entry
    uint64_t hash;
};

struct knames {
    struct kname **slots; // a power of two of them; NULL: free
    size_t slots_n, n;
    uint64_t seed; // random, since clients choose the names
};

int kname_compare(struct slice a, struct slice b); // as strcmp()

void knames_init(struct knames *t, uint64_t seed);
void knames_fini(struct knames *t);                                  // does not free the entries
void knames_put(struct knames *t, struct kname *x);                  // the name must be new
void knames_del(struct knames *t, struct kname *x);                  // x must be in the table
struct kname *knames_get(const struct knames *t, struct slice name); // NULL: none
// Iterates in no order; *i begins at 0. NULL: the end. Nothing may be put or deleted meanwhile.
struct kname *knames_next(const struct knames *t, size_t *i);
// All entries, sorted by name, in memory of the arena.
struct kname **knames_sorted(const struct knames *t, struct arena *a);
