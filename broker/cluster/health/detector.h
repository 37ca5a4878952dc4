// SPDX-License-Identifier: Apache-2.0
//
// struct kdetector: what the heartbeats to one other broker show of it. It has no clock: time is
// the number of this broker's own ticks, which stand still while it is paused.
// docs/decisions/0023-brokers-decide-on-evidence.md has the design.
#pragma once

#include "broker/base/update.h"

enum {
    KDETECTOR_TICKS = 8, // in one suspicion timeout
    KDETECTOR_LONG_TICKS = KDETECTOR_TICKS * 3 / 2
};

// What a broker says of itself in a response.
struct kdetector_status {
    bool is_unwell, is_cut_off, stays, is_busy;
    bool raises_alarms; // earlier releases do not
};

struct kdetector {
    int32_t id;
    int64_t process;
    struct kdetector_status status; // of the last response
    bool has_responded, refuses;
    int32_t silent_ticks;
    int32_t grace_ticks;  // that are left before the silence of a busy broker counts
    int32_t rested_ticks; // since the last response, in which it was not asked
    int32_t deaf_ticks;   // in which it was cut off, and this broker was not
    int32_t stays_ticks;  // for which its last request to stay still counts
};

struct kdetector kdetector_of(int32_t id, int64_t process);
void kdetector_tick(struct kdetector *d, bool is_self_cut_off);
bool kdetector_may_rest(const struct kdetector *d); // it is well, and no response is outstanding
void kdetector_rest(struct kdetector *d);           // instead of a tick, if no heartbeat is sent
// After a tick: another broker has missed it for so long. Only rested ticks count.
void kdetector_on_hearsay(struct kdetector *d, int32_t ticks);
void kdetector_on_response(struct kdetector *d, struct kdetector_status status);
void kdetector_on_login(struct kdetector *d); // it has answered a step of a login
void kdetector_on_refused(struct kdetector *d);
struct kcluster_sighting kdetector_sighting(const struct kdetector *d);

bool kevidence_is_unreachable(enum kevidence e);
const char *kevidence_text(enum kevidence e); // a sentence about "it"
