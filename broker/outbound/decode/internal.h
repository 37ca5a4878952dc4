// SPDX-License-Identifier: Apache-2.0
//
// The records of Kafka's internal topics as JSON, with the fields of broker/wire/messages. A key
// also has the "type" of its record, and a value its "version".
#pragma once

#include "broker/outbound/decode/datum.h"

struct kinternal_type;

// NULL: the topic is no internal one.
const struct kinternal_type *kinternal_type_of(struct slice topic, struct slice key);
struct kdecoded kinternal_decode(const struct kinternal_type *type, bool is_key, struct slice bytes,
                                 struct arena *mem);
