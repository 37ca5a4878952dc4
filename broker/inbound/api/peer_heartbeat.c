// SPDX-License-Identifier: Apache-2.0
//
// PeerHeartbeat: tells another broker how this one is.
#include "broker/inbound/api/handlers.h"

void kserve_peer_heartbeat(struct khandlers *h, struct krequest *r)
{
    const struct kown_health *health = &h->loop->health;
    krequest_respond(r, &(struct peer_heartbeat_response){.process = h->meta->self.process,
                                                          .is_unwell = health->is_unwell,
                                                          .is_cut_off = health->is_cut_off,
                                                          .stays = health->stays});
}
