// SPDX-License-Identifier: Apache-2.0
//
// struct rounds: the heartbeats of a group's members, each on its own connection.
//
// The members do not wait for their heartbeat interval, which would hide the broker's own time. In
// a round each sends one heartbeat, and acknowledges a new assignment at once, as clients do.
#pragma once

#include "broker/wire/api.h"
#include "link.h"
#include "options.h"

struct rounds {
    enum kapi_key key;
    int16_t version;
    void (*send)(struct rounds *r, int member);    // calls rounds_send()
    void (*receive)(struct rounds *r, int member); // calls rounds_await(), and may send again
    bool (*has_settled)(struct rounds *r);

    int n; // the members that have joined
    struct link *links;
    int links_n;
    bool *waits;      // for a response
    bool was_refused; // in this round
    struct buf out;
    struct arena scratch; // of the last response
};

// The caller has set the first five fields.
void rounds_init(struct rounds *r, const struct options *o);
void rounds_fini(struct rounds *r);

void rounds_send(struct rounds *r, int member, const void *request);
void rounds_await(struct rounds *r, int member, void *response);
// Returns false if the next round has to try again. Other errors end the program.
bool rounds_is_accepted(struct rounds *r, int16_t error, const char *request);
// Another request, on the first member's connection and between two rounds.
void rounds_call(struct rounds *r, enum kapi_key key, int16_t version, const void *request,
                 void *response);

void rounds_run(struct rounds *r, int first); // one round of the members from `first` on
void rounds_grow_to(struct rounds *r, int n); // returns when the group has settled
