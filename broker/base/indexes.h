// SPDX-License-Identifier: Apache-2.0
//
// struct kindexes: a set of indexes of partitions, or of ids of brokers. Its cost depends only on
// the number of its members.
#pragma once

#include <stddef.h>
#include <stdint.h>

// A zeroed struct is empty.
struct kindexes {
    int32_t *v;
    size_t n, cap;
};

void kindexes_put(struct kindexes *s, int32_t index);
// Empties *s and returns its members, each once and in ascending order.
struct kindexes kindexes_take(struct kindexes *s);
void kindexes_fini(struct kindexes *s); // leaves it empty
