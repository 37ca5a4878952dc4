// SPDX-License-Identifier: Apache-2.0
//
// Who may do what. Each request passes kaccess_begin() before its handler. What the client may not
// do is taken out of the request, and kaccess_end() adds the errors for it to the answer. It also
// removes from the answer what the client may not see.
#pragma once
#include "broker/auth/authorizer.h"
#include "broker/metadata/acl.h"

struct krequest;
struct kaccess_denied; // what was taken out of a request
struct knet;

// False: nothing is left to serve, and the request has been answered.
bool kaccess_begin(struct knet *net, struct krequest *r);
void kaccess_end(struct knet *net, struct krequest *r, void *answer);

// A bit for each of Kafka's operations that exist for a topic or the cluster.
enum {
    KACCESS_TOPIC = 1 << 3 | 1 << 4 | 1 << 5 | 1 << 6 | 1 << 7 | 1 << 8 | 1 << 10 | 1 << 11,
    KACCESS_CLUSTER = 1 << 5 | 1 << 7 | 1 << 8 | 1 << 9 | 1 << 10 | 1 << 11 | 1 << 12
};

const char *kaccess_user(const struct krequest *r);
struct kprincipal krequest_principal(const struct krequest *r);
// Whether the client of a request may do something.
bool kaccess(const struct krequest *r, enum kacl_resource type, struct slice name,
             enum kacl_operation operation);
// Those of the operations in a bit set that it may do.
int32_t kaccess_bits(const struct krequest *r, enum kacl_resource type, struct slice name,
                     int32_t all);
