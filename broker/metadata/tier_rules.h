// SPDX-License-Identifier: Apache-2.0
//
// What tiered storage demands of the settings of topics. Kafka: LogConfig.validate().
#pragma once

#include "broker/metadata/topic_config.h"

enum { KTIER_BACKUP_AUTO, KTIER_BACKUP_ON, KTIER_BACKUP_OFF }; // remote.log.backup.enable

// Whether a topic can get these settings. before: NULL for a new topic. `why` explains a refusal.
bool ktier_rules_check(const struct ksettings *set, struct slice topic,
                       const struct ktopic_conf *before, const struct ktopic_conf *after,
                       struct buf *why);
// The same for the topic's own values, which must not endanger the list of remote segments.
bool ktier_rules_check_own(const struct ksettings *set, struct slice topic, struct kconfig before,
                           struct kconfig after, struct buf *why);
// Corrects the settings in force. Kafka's controllers and a broker's defaults pass by the checks.
void ktier_rules_enforce(const struct ksettings *set, struct slice topic, struct ktopic_conf *c);
