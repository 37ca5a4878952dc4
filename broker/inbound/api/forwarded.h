// SPDX-License-Identifier: Apache-2.0
//
// Under Kafka's controllers, requests that change the cluster are theirs to serve. The response is
// decoded and encoded again, so quotas, metrics and the console's Envelope work as for any other.
#pragma once

#include "broker/inbound/api/handlers.h"

// The client of a request that has a connection. The texts are valid while it has one.
struct ksender krequest_sender(const struct krequest *r);

// Forwards r->msg, and responds. `amend`, if there is one, may add to the response first.
void krequest_forward(struct krequest *r, void (*amend)(void *owner, void *response), void *owner);
