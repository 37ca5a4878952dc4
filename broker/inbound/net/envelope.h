// SPDX-License-Identifier: Apache-2.0
//
// struct kenvelope: another broker sends a request in the name of a user of its console
// (docs/decisions/0032). The request inside takes the place of the Envelope in its struct krequest,
// so ACLs, quotas and metrics treat it like any other. Kafka: EnvelopeUtils.
#pragma once

#include "broker/inbound/net/admission.h"

struct kenvelope {
    const char *user;
    struct slice groups; // as in struct kacl_case
    struct net_addr address;
    char ip[KADDRESS_TEXT];
    int32_t correlation; // of the Envelope
    uint64_t serial;     // taken from those of the connections
};

// Replaces an authorized Envelope by the request inside, which is not decoded yet. If it returns an
// error code, nothing has changed.
int16_t kenvelope_open(struct krequest *r);
// Puts the encoded response, which has n bytes with its gaps, into the response to the Envelope.
// Returns the new length.
size_t kenvelope_wrap(struct krequest *r, size_t n);
