// SPDX-License-Identifier: Apache-2.0
//
// Who may do what. Each request passes kaccess_begin() before its handler. What the client may not
// do is taken out of the request, and kaccess_end() adds the errors for it to the answer. It also
// removes from the answer what the client may not see.
#pragma once

#include "broker/server/authorizer.h"

struct kaccess_denied; // what was taken out of a request

// False: nothing is left to serve, and the request has been answered.
bool kaccess_begin(struct kbroker *b, struct krequest *r);
void kaccess_end(struct kbroker *b, struct krequest *r, void *answer);
