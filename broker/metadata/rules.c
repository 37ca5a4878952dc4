// SPDX-License-Identifier: Apache-2.0
#include "broker/metadata/rules.h"

#include "broker/metadata/brokers.h"
#include "broker/metadata/metadata.h"

const struct kcontroller_rules *krules_of(const struct kmetadata *meta)
{
    if (meta->self.under_kafka) {
        return &kcontroller_rules[KCONTROLLER_KAFKA_KRAFT];
    }
    const struct kcluster_broker *c = kbrokers_find(meta, meta->controller);
    bool is_kafka = c && !c->is_reeve && c->id != meta->self.id;
    return &kcontroller_rules[is_kafka ? KCONTROLLER_KAFKA_ZK : KCONTROLLER_OWN];
}
