// SPDX-License-Identifier: Apache-2.0
//
// Strings as Java sees them, and copies of strings. Kafka hashes and measures UTF-16 units, while
// the protocol carries UTF-8.
#pragma once

#include "base/slice.h"

int32_t ktext_hash(struct slice s);  // String.hashCode()
size_t ktext_length(struct slice s); // String.length()
bool ktext_is_blank(struct slice s); // String.trim().isEmpty(); false for null
// Returns the partition in which Kafka stores a group (__consumer_offsets) or a transactional id
// (__transaction_state).
int32_t ktext_partition(struct slice id, int32_t partitions);
bool ktopic_name_is_internal(struct slice name); // one of these, or __share_group_state

struct slice ktext_keep(struct slice s); // returns a copy; null stays null
void ktext_drop(struct slice *s);        // frees a copy and sets it to null
// Replaces the copy *to with a copy of s, which may point into *to.
void ktext_set(struct slice *to, struct slice s);
