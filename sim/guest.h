// SPDX-License-Identifier: Apache-2.0
//
// struct guest: a program on a machine of its own that uses the client library. Below its struct
// reeve are the simulated network and a clock of its own; above it are recipes (guest_work.c).
//
// A guest is a struct client whose bytes come from the library. The requests of the library
// are decoded and recorded as those of any client, and everything it receives is checked
// first. So the committed history must have each of its requests, and it never sees an
// unchecked reply or notification.
//
//   library -> engine_output -> tap (asks) -> net -> server
//   server -> net -> check_order -> engine_received -> library -> callbacks -> guest_work
//
// A guest may stop for seconds, like a program in a debugger or on a machine that swaps. Its
// clock continues and bytes accumulate. When it wakes up it may have lost its session, and
// must act accordingly.
#pragma once

#include "client/client.h"
#include "sim/client.h"
#include "sim/clock.h"

// Only guests use the paths below this one.
#define GUESTS_PATH "/guests"

struct guest_work;
struct guest_common;

struct guest {
    struct client *c;
    struct reeve *zk; // NULL: it has left
    struct guest_work *work;
    struct clock clock;
    int64_t paused_until_ns, rests_until_ns;
    int64_t apart_ns; // since when it has had no connection without a fault; 0: it has one
    struct guest_link {
        bool used, open;
        uint32_t link, host;
        struct buf out; // sent by the library, not yet a complete frame
    } links[ENGINE_LINKS_MAX];
    bool leaving, running;
    bool closes; // it closes its session when it leaves
};

struct guest *guest_new(struct client *c);
void guest_free(struct guest **g);

void guest_tick(struct client *c); // SCHED_CLIENT
void guest_on_connected(struct client *c, uint32_t link);
void guest_on_data(struct client *c, uint32_t link, struct slice bytes);
void guest_on_closed(struct client *c, uint32_t link);
bool guest_is_paused(const struct guest *g);
bool guest_must_know(const struct guest *g); // of a loss, before another guest wins

// guest_work.c: the parts of the program, and the checks on all guests together.
struct guest_work *guest_work_new(struct guest *g);
void guest_work_free(struct guest_work **w); // after the library: every callback has been called
void guest_work_tick(struct guest_work *w);  // starts something new
void guest_work_woke(struct guest_work *w);  // after a pause
void guest_work_leave(struct guest_work *w); // gives back everything it holds
// The faults are long over: checks that every call has made progress.
void guest_work_check_calm(struct guest_work *w);

// Shared by all guests of a world: the parts of their programs, and what is known of all guests.
struct guest_common *guest_common_new(struct world *w);
void guest_common_end(struct guest_common *c, struct world *w); // every guest has left
void guest_common_free(struct guest_common **c);
// Parses a list of parts, separated by commas, to bits for struct options. False: a
// part does not exist.
bool guest_parts_parse(const char *list, unsigned *parts);
