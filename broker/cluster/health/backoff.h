// SPDX-License-Identifier: Apache-2.0
//
// struct kbackoff: how often a broker has failed of late. From its second failure on, it is left
// out of more and more rounds of the automatic leader balance. Time is the number of these rounds.
#pragma once

#include <stdbool.h>
#include <stdint.h>

struct kbackoff {
    int32_t id;
    bool is_suspect;
    int32_t failures;
    int32_t good_rounds; // since the last failure
};

void kbackoff_observe(struct kbackoff *r, bool is_suspect);
// Counts a round in which the broker is registered. Returns whether it is left out of that round.
bool kbackoff_on_round(struct kbackoff *r);
int32_t kbackoff_rounds_out(const struct kbackoff *r); // after the last failure
