// SPDX-License-Identifier: Apache-2.0
//
// What the values of a broker must fulfil beyond the range of each key. Kafka: validateValues() in
// KafkaConfig.
//
// Kafka refuses every violation. Here, a file is refused only if the broker would lose records or
// be useless with it, and gets a warning otherwise. A change at run time must not add a violation.
#pragma once

#include "broker/config/settings.h"

struct kviolation {
    const char *key;  // that is blamed
    const char *text; // follows the key and its value; a constant that identifies the rule
    bool is_fatal;
};

enum { KVIOLATIONS_MAX = 24 };

// Returns their number. The fatal ones come first.
size_t ksettings_violations(const struct ksettings *s, struct kviolation found[KVIOLATIONS_MAX]);
// The same for server.properties: a fatal violation is an error, and the others are warnings.
must_check enum err ksettings_check_rules(const struct ksettings *s, struct buf *warnings,
                                          struct buf *why);
// People write the greatest number for "never". This limits intervals to what a timer can hold.
void ksettings_bound_times(struct ksettings *s);
