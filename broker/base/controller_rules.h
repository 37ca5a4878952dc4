// SPDX-License-Identifier: Apache-2.0
//
// The kinds of controller under which a broker can live, and their properties. Code asks for a
// property and not for the kind, so the rules of one kind can be read in one column. Only
// partition/fitness.c and controller/to_controller.c choose by the kind, which tools/tidy enforces.
#pragma once

#include <stdbool.h>

// With metadata in znodes, the kind changes when another broker becomes the controller.
enum kcontroller_kind {
    KCONTROLLER_OWN, // also while the znodes name no controller
    KCONTROLLER_KAFKA_ZK,
    KCONTROLLER_KAFKA_KRAFT,
    KCONTROLLER_KINDS
};

struct kcontroller_rules {
    enum kcontroller_kind kind;
#define RULE(name, own, kafka_zk, kafka_kraft) bool name;
#include "broker/base/controller_rules.def"
#undef RULE
};

extern const struct kcontroller_rules kcontroller_rules[KCONTROLLER_KINDS];
