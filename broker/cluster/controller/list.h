// SPDX-License-Identifier: Apache-2.0
//
// An immutable list of broker ids, such as the replicas of a partition. NULL is the empty list, and
// every function accepts it.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct klist {
    int32_t n; // > 0
    int32_t id[];
};

struct klist *klist_new(const int32_t *id, int32_t n);
void klist_free(struct klist **l);
int32_t klist_n(const struct klist *l);
bool klist_has(const struct klist *l, int32_t id);
bool klist_eq(const struct klist *a, const struct klist *b); // the same ids in the same order
bool klist_are(const struct klist *l, const int32_t *id, int32_t n); // as klist_eq()
bool klist_match(const struct klist *a, const struct klist *b);      // the same ids in any order
// These return new lists and keep the order: `a` minus `b`, and `a` followed by the rest of `b`.
struct klist *klist_without(const struct klist *a, const struct klist *b);
struct klist *klist_with(const struct klist *a, const struct klist *b);
