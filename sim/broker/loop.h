// SPDX-License-Identifier: Apache-2.0
//
// struct loop: another event loop of a host's process, which has a thread of its own in the real
// program. It shares the host's clock, network and disk, and has its own connections and timer.
#pragma once

#include "sim/host.h"

struct loop {
    struct second_env second; // first
    struct env_ops ops;
    bool listens[LISTENERS_MAX];
    bool owns[CONNS_MAX];
    struct mono timer_at;
    bool has_timer;
    int64_t wake_ns; // when the host gets a turn for the timer
    size_t jobs;     // in flight
};

void loop_init(struct loop *l, struct host *h);
// Whether an event of the host is for this loop. If so, *own is the event as the loop must get it.
bool loop_takes(struct loop *l, const struct env_event *ev, struct env_event *own);
struct env_event loop_event(struct loop *l, enum env_event_type type); // sets its clock, too
bool loop_timer_fires(struct loop *l);                                 // the same
void loop_await_timer(struct loop *l);                                 // after each turn
