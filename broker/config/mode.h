// SPDX-License-Identifier: Apache-2.0
//
// The mode of a process says who keeps the metadata. The roles of a node are a separate matter.
#pragma once

#include "broker/config/settings.h"

enum kmode {
    KMODE_NONE,      // the settings name no mode, or contradict --embedded
    KMODE_QUORUM,    // our controllers
    KMODE_KRAFT,     // Kafka's controllers. Only their response tells this from KMODE_QUORUM
    KMODE_ZOOKEEPER, // the service of zookeeper.connect
    KMODE_MOVING,    // that service or our controllers, as `reeve-broker move` decides
    KMODE_EMBEDDED   // a service inside the only broker
};

// The settings must be finished. `embedded` is the flag --embedded.
enum kmode kmode_of(const struct ksettings *s, bool embedded, bool has_file);
