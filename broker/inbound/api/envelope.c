// SPDX-License-Identifier: Apache-2.0
//
// Envelope: a request of the console of another broker, or of this one.
#include "broker/inbound/net/envelope.h"
#include "broker/inbound/api/handlers.h"

void kserve_envelope(struct khandlers *h, struct krequest *r)
{
    (void)h;
    int16_t error = kenvelope_open(r);
    if (error) {
        krequest_respond(r, &(struct envelope_response){.error_code = error});
    } else {
        krequest_serve(r);
    }
}
