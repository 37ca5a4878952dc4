// SPDX-License-Identifier: Apache-2.0
//
// A Reeve server as the program of a host.
#include "node/node.h"
#include "sim/host.h"
#include "sim/world.h"

enum { CHECK_EVERY_TURNS = 16 };

static enum err start(struct host *h)
{
    enum err e = node_new(&h->env, &h->cfg, &h->node);
    if (e == ERR_OK) {
        h->w->opt.scenario->on_boot(h);
    }
    return e;
}

static void step(struct host *h, const struct env_event *ev)
{
    node_step(h->node, ev);
}

static void turn(struct host *h)
{
    node_turn(h->node);
    h->w->opt.scenario->on_turn(h);
    if (++h->turns % CHECK_EVERY_TURNS == 0) {
        node_check(h->node);
    }
}

static bool exits(struct host *h, bool *failed)
{
    return node_stopped(h->node, failed);
}

static void drop(struct host *h, bool power)
{
    (void)power;
    node_free(&h->node);
    trail_end(h);
}

const struct program server_program = {start, step, turn, exits, drop, false, NULL};
