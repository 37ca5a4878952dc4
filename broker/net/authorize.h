// SPDX-License-Identifier: Apache-2.0
//
// Who may do what. Each request passes kauthorize_request() before its handler. What the client may
// not do is taken out of the request, and kauthorize_response() adds the errors for it to the
// answer. It also removes from the answer what the client may not see.
#pragma once
#include "broker/auth/authorizer.h"
#include "broker/metadata/acl.h"

struct krequest;
struct kdenied; // what was taken out of a request
struct knet;

// False: nothing is left to serve, and the request has been answered.
bool kauthorize_request(struct knet *net, struct krequest *r);
void kauthorize_response(struct knet *net, struct krequest *r, void *answer);

// A bit for each of Kafka's operations that exist for a topic or the cluster.
enum {
    KOPERATIONS_OF_TOPIC = 1 << 3 | 1 << 4 | 1 << 5 | 1 << 6 | 1 << 7 | 1 << 8 | 1 << 10 | 1 << 11,
    KOPERATIONS_OF_CLUSTER = 1 << 5 | 1 << 7 | 1 << 8 | 1 << 9 | 1 << 10 | 1 << 11 | 1 << 12
};

const char *krequest_user(const struct krequest *r);
struct kprincipal krequest_principal(const struct krequest *r);
// Whether the client of a request may do something.
bool krequest_may(const struct krequest *r, enum kacl_resource type, struct slice name,
                  enum kacl_operation operation);
// Those of the operations in a bit set that it may do.
int32_t krequest_operations(const struct krequest *r, enum kacl_resource type, struct slice name,
                            int32_t all);
