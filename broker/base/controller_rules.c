// SPDX-License-Identifier: Apache-2.0
#include "broker/base/controller_rules.h"

enum { NO, YES };

const struct kcontroller_rules kcontroller_rules[KCONTROLLER_KINDS] = {
    [KCONTROLLER_OWN].kind = KCONTROLLER_OWN,
    [KCONTROLLER_KAFKA_ZK].kind = KCONTROLLER_KAFKA_ZK,
    [KCONTROLLER_KAFKA_KRAFT].kind = KCONTROLLER_KAFKA_KRAFT,
#define RULE(name, own, kafka_zk, kafka_kraft)                                \
    [KCONTROLLER_OWN].name = (own), [KCONTROLLER_KAFKA_ZK].name = (kafka_zk), \
    [KCONTROLLER_KAFKA_KRAFT].name = (kafka_kraft),
#include "broker/base/controller_rules.def"
#undef RULE
};
