// SPDX-License-Identifier: Apache-2.0
//
// struct kalteration: the job that carries out an AlterLink request. alter.c has the short actions.
#pragma once

#include "broker/replication/link/job.h"

struct kalteration {
    struct klink_job job; // first
    struct kalter_link *op;
    const struct alter_link_request *q;
    struct slice *only;       // those of the request, sorted
    struct kforeign *foreign; // or NULL
    struct slice *topics;     // that it concerns
    int32_t topics_n;
    bool is_decided; // the checks of the action have passed, and `topics` are being changed
    void *state;     // of the action
};

// Runs `next` when job.source is a client with these settings.
void kalteration_connect(struct kalteration *x, struct slice client, void (*next)(struct ktask *t));
bool kalteration_names(const struct kalteration *x, struct slice topic); // or names none
// Fills `topics` with the mirrors that the request names. False: the job has failed.
bool kalteration_choose(struct kalteration *x);
void kalteration_end_mirrors(struct ktask *t); // a stage; it begins the state ENDING of `topics`

void kalteration_define(struct kalteration *x);  // define.c: CREATE, ALTER and REVERSE
void kalteration_promote(struct kalteration *x); // promote.c
