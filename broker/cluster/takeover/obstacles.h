// SPDX-License-Identifier: Apache-2.0
//
// What keeps reeve-broker from taking the place of a node of Kafka in KRaft mode. --check-config,
// the import and the start under Kafka's controllers all ask here, so they agree.
//
// An obstacle is something in the cluster's metadata that would lose records, open access or break
// clients if it were ignored. Other differences are only warnings. A metadata.version whose
// records are unknown is refused earlier, by the reader of the log.
#pragma once

#include "base/log.h"
#include "broker/cluster/kraft/image.h"
#include "broker/config/settings.h"

enum kway {
    KWAY_BESIDE = 1 << 0,  // this node as a broker under Kafka's controllers
    KWAY_STOPPED = 1 << 1, // all nodes, on the directories of the stopped cluster
};

// Logs an error for each obstacle to one of `ways`, with the command that removes it, and returns
// those of `ways` that are blocked. `s` are the settings of this node.
must_check unsigned kobstacles_find(const struct logger *log, const struct kraft_image *m,
                                    const struct ksettings *s, unsigned ways);
// Logs a warning for each stored setting that is no obstacle, but would lose its effect.
void kobstacles_warn(const struct logger *log, const struct kraft_image *m,
                     const struct ksettings *s);
