// SPDX-License-Identifier: Apache-2.0
#include "sim/broker/observer_loop.h"

enum { DROP_ROUNDS_MAX = 100 };

enum err observer_loop_start(struct observer_loop *l, struct host *h,
                             const struct kobserver_options *o)
{
    *l = (struct observer_loop){0};
    loop_init(&l->loop, h);
    return kobserver_new(&l->loop.second.env, o, &l->observer);
}

bool observer_loop_on_event(struct observer_loop *l, const struct env_event *ev)
{
    struct env_event own;
    if (!l->observer || !loop_takes(&l->loop, ev, &own)) {
        return false;
    }
    kobserver_step(l->observer, &own);
    return true;
}

static void deliver(struct observer_loop *l, enum env_event_type type)
{
    struct env_event ev = loop_event(&l->loop, type);
    kobserver_step(l->observer, &ev);
}

void observer_loop_turn(struct observer_loop *l)
{
    if (!l->observer) {
        return;
    }
    if (loop_timer_fires(&l->loop)) {
        deliver(l, ENV_TIMER);
    }
    kobserver_turn(l->observer);
    if (!l->loop.second.host->dropping) {
        loop_await_timer(&l->loop);
    }
}

bool observer_loop_stop(struct observer_loop *l)
{
    if (l->observer && !l->is_stopping) {
        l->is_stopping = true;
        deliver(l, ENV_STOP);
        host_turn_soon(l->loop.second.host);
    }
    return !l->observer || (kobserver_has_stopped(l->observer) && !l->loop.jobs);
}

void observer_loop_drop(struct observer_loop *l)
{
    for (int round = 0; !observer_loop_stop(l); round++) {
        must(round < DROP_ROUNDS_MAX);
        for (uint32_t conn = 0; conn < CONNS_MAX; conn++) {
            observer_loop_on_event(l, &(struct env_event){.type = ENV_CLOSED, .conn = conn});
        }
        observer_loop_turn(l);
        host_finish_jobs(l->loop.second.host);
    }
    if (l->observer) {
        kobserver_free(&l->observer);
    }
}
