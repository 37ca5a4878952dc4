// SPDX-License-Identifier: Apache-2.0
//
// Gives the responses of a connection to env. Small ones are gathered in kconn.out. Records are not
// copied on the loop: env sends them from their files, or borrows their memory.
#pragma once

#include "broker/inbound/net/conn.h"

void ksend_response(struct kconn *c, struct krequest *r); // frees r, at once or later
void ksend_gathered(struct kconn *c);
void ksend_on_drained(struct kconn *c); // also when the connection has closed
