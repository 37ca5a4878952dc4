// SPDX-License-Identifier: Apache-2.0
#include "broker/backup/rounds.h"
#include "broker/inbound/api/handlers.h"

static void cancel(struct krequest *r)
{
    kparticipant_cancel(r->handlers->rounds->participant, r->operation);
}

static void respond(struct kparticipant_call *c)
{
    krequest_respond(c->owner, &c->response);
}

void kserve_backup_round(struct khandlers *h, struct krequest *r)
{
    struct kparticipant_call *c = arena_alloc(&r->mem, sizeof(*c));
    *c = (struct kparticipant_call){.request = r->msg, .mem = &r->mem, .done = respond, .owner = r};
    if (kparticipant_serve(h->rounds->participant, c)) {
        r->operation = c;
        r->cancel = cancel;
    } else {
        respond(c);
    }
}
