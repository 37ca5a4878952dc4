// SPDX-License-Identifier: Apache-2.0
//
// struct kalarm: a broker's call on all others to send each broker a heartbeat, because it misses
// some or its own health has changed (docs/decisions/0023).
#pragma once

#include <stdint.h>

enum kalarm_level { KALARM_NONE, KALARM_SELF, KALARM_ONE, KALARM_MANY }; // as on the wire

struct kalarm {
    enum kalarm_level level;
    int32_t missed; // with KALARM_ONE: that broker
};

static inline void kalarm_add(struct kalarm *to, struct kalarm a)
{
    if (a.level == KALARM_ONE && to->level == KALARM_ONE && a.missed != to->missed) {
        to->level = KALARM_MANY;
    } else if (a.level > to->level) {
        *to = a;
    }
}
