// SPDX-License-Identifier: Apache-2.0
//
// Constraints on the settings beyond the range of each key. Kafka: KafkaConfig.validateValues().
//
// Kafka refuses every violation. This broker refuses a file only if it would lose records or be
// useless, and warns otherwise. A dynamic config change must not add a violation.
#pragma once

#include "broker/config/settings.h"

struct kviolation {
    const char *key;  // the key that the message names
    const char *text; // follows the key and its value; a constant that identifies the rule
    bool is_fatal;
};

enum { KVIOLATIONS_MAX = 32 };
enum { KSEGMENT_BYTES_MIN = 1 << 20 }; // with process.roles, as in Kafka 4

// Returns the number of violations. The fatal violations come first.
size_t ksettings_violations(const struct ksettings *s, struct kviolation found[KVIOLATIONS_MAX]);
// Checks server.properties: a fatal violation is an error, and the others are warnings.
must_check enum err ksettings_check_rules(const struct ksettings *s, struct buf *warnings,
                                          struct buf *why);
// Caps intervals at what a timer can hold, because operators write the largest number for "never".
void ksettings_bound_times(struct ksettings *s);
