// SPDX-License-Identifier: Apache-2.0
//
// A subscription to the metrics of clients (KIP-714) says which clients push which metrics, and how
// often. It is the entity client-metrics/NAME, which ends with its last setting.
// Kafka: ClientMetricsConfigs.
#pragma once

#include "base/regex.h"
#include "broker/metadata/topic_config.h"

#define KSUBSCRIPTION_FOLDER "client-metrics/"

enum { KSUBSCRIPTION_KEYS = 3, KSUBSCRIPTION_INTERVAL_MS = 300000 };
extern const struct ksetting ksubscription_settings[KSUBSCRIPTION_KEYS];

// What the setting `match` can ask about a client.
enum kselector {
    KSELECT_INSTANCE_ID,
    KSELECT_CLIENT_ID,
    KSELECT_SOFTWARE_NAME,
    KSELECT_SOFTWARE_VERSION,
    KSELECT_SOURCE_ADDRESS,
    KSELECT_SOURCE_PORT,
    KSELECTORS
};
extern const char *const kselector_names[KSELECTORS];

struct ksubscription {
    struct slice *prefixes; // of the names of metrics; "*" stands for all
    int32_t prefixes_n;
    int32_t interval_ms;
    const struct regex *patterns[KSELECTORS]; // NULL: any value matches
};

struct slice ksubscription_path(struct slice name, struct arena *a);
struct kconfig ksubscription_stored(const struct kmetadata *meta, struct slice name);
const struct ksetting *ksubscription_setting_find(struct slice key); // NULL: there is none

// Returns 0, or the error code for these settings, which `why` explains. *to lives in the arena.
int16_t ksubscription_read(struct kconfig own, struct arena *a, struct ksubscription *to,
                           struct buf *why);
// A null value matches no pattern. Adds the cost to *steps, and matches nothing beyond
// KLIMIT_SUBSCRIPTION_STEPS.
bool ksubscription_matches(const struct ksubscription *s, const struct slice client[KSELECTORS],
                           size_t *steps);
