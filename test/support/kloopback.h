// SPDX-License-Identifier: Apache-2.0
//
// Connects the broker of a krig to itself, as it is its own client for __remote_log_metadata.
#pragma once

#include "test/support/kbroker_rig.h"

// Set only `rig`, and again after a crash.
struct kloopback {
    struct krig *rig;
    uint32_t other_end[FAKE_CONNS];
};

void kloopback_pass_ms(struct kloopback *l, int64_t ms); // in steps of half a second
