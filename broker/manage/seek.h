// SPDX-License-Identifier: Apache-2.0
//
// The part of a reader that finds positions. It is private to read.c, and also has kreader_open().
#pragma once

#include "broker/manage/read.h"

struct kread_partition *kseek_find(const struct kreader *r, int32_t index); // or NULL
void kseek_add_partitions(struct kreader *r); // those that are new in r->layout
// The next stage moves the lost partitions to the nearest offset that they have.
void kseek_recover(struct kreader *r, struct ktask *t);
void kseek_fail(struct kreader *r, struct ktask *t, const struct kcall *call, int32_t partition,
                int16_t code);
