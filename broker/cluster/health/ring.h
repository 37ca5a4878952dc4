// SPDX-License-Identifier: Apache-2.0
//
// struct kring: chooses the brokers that get a heartbeat in a tick, so that their number does not
// grow with a cluster that is idle and healthy. The brokers form a ring in the order of their ids.
// Each watches the next two, and raises an alarm if one is late. All others then look for
// themselves. docs/decisions/0023-brokers-decide-on-evidence.md has the design.
#pragma once

#include "broker/base/alarm.h"
#include "broker/cluster/health/detector.h"

struct kring_member {
    struct kdetector detector;
    // The owner sets these.
    bool is_needed;   // it is asked in the next tick, which clears this
    bool is_reported; // another broker reports it
    bool misses_self; // it reports this broker

    bool is_asked;     // the result of a tick: it is to get a heartbeat
    bool was_troubled; // it said so before the last tick
};

struct kring {
    int32_t self;
    struct kring_member **members; // the other brokers, beginning with the next higher id
    size_t n, cap;
    size_t ticks;
    struct kalarm alarm; // for this broker's heartbeats
    size_t alarm_tick;   // in which it was raised
};

struct kring_tick {
    struct kalarm heard; // since the last tick
    bool has_changed;    // what this broker says of itself
    bool is_cut_off;     // this broker
};

void kring_fini(struct kring *r);
void kring_put(struct kring *r, struct kring_member *m); // The caller keeps *m in place.
void kring_del(struct kring *r, const struct kring_member *m);
struct kring_member *kring_get(const struct kring *r, int32_t id); // NULL: there is none
void kring_on_tick(struct kring *r, struct kring_tick t);
