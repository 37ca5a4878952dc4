// SPDX-License-Identifier: Apache-2.0
//
// The part of a reader that finds positions. It is private to read.c, and also has kreader_open().
#pragma once

#include "broker/operate/manage/read.h"

void kseek_add_partitions(struct kreader *r); // those that are new in r->layout
// Lets a partition that ends at a time go on for KREAD_LOOKAHEAD offsets behind this one.
void kseek_look_beyond(struct kread_partition *p, int64_t offset);
// The next stage moves the lost partitions to the nearest offset that they have.
void kseek_recover(struct kreader *r, struct ktask *t);
void kseek_fail(struct kreader *r, struct ktask *t, const struct kcall *call, int32_t partition,
                int16_t code);
