// SPDX-License-Identifier: Apache-2.0
//
// struct observer_loop: the second loop of a broker under Kafka's controllers, which runs the real
// struct kobserver.
#pragma once

#include "broker/cluster/observer/observer.h"
#include "sim/broker/loop.h"

struct observer_loop {
    struct loop loop;
    struct kobserver *observer; // NULL: it does not run
    bool is_stopping;
};

must_check enum err observer_loop_start(struct observer_loop *l, struct host *h,
                                        const struct kobserver_options *o);
bool observer_loop_on_event(struct observer_loop *l,
                            const struct env_event *ev); // false: not its own
void observer_loop_turn(struct observer_loop *l);
bool observer_loop_stop(struct observer_loop *l); // called after each turn, until it returns true
void observer_loop_drop(struct observer_loop *l); // while the host goes down
