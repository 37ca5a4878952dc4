// SPDX-License-Identifier: Apache-2.0
//
// Strings as Java sees them: Kafka hashes and measures UTF-16 units, the protocol carries UTF-8.
// And copies of strings.
#pragma once

#include "base/slice.h"

int32_t ktext_hash(struct slice s);  // String.hashCode()
size_t ktext_length(struct slice s); // String.length()
// The partition that has the records of a group (__consumer_offsets) or of a transactional id
// (__transaction_state), of `partitions` ones.
int32_t ktext_partition(struct slice id, int32_t partitions);
bool ktopic_name_is_internal(struct slice name); // it is one of these two topics

struct slice ktext_keep(struct slice s); // a copy; null stays null
void ktext_drop(struct slice *s);        // frees it and leaves null
// *to becomes a copy of s, which may be a part of it.
void ktext_set(struct slice *to, struct slice s);
