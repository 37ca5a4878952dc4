// SPDX-License-Identifier: Apache-2.0
//
// struct kauth: the state that authentication and authorization share between connections.
#pragma once

#include "broker/auth/authorizer.h"
#include "broker/auth/kerberos.h"
#include "sasl/digest_md5.h"

// Where a controller listener finds users and ACLs. It has no `meta` with entities, because it
// serves before the cluster does.
struct kauth_source {
    // The stored SCRAM credential of a user, or null.
    struct slice (*credential)(void *ctx, struct slice user, const char *mechanism,
                               struct arena *mem);
    void (*apply_cluster_acls)(void *ctx, struct kacl_case *c);
    void *ctx; // NULL: `meta` has the entities
};

struct kauth {
    struct env *env;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth_source source;
    struct kauthorizer authorizer;
    struct kgssapi gssapi;
    uint64_t nonces; // how many have been made
};

// Logs an error that it returns. The caller must call kauth_fini() in either case.
must_check enum err kauth_init(struct kauth *auth, const struct kmetadata *meta);
void kauth_fini(struct kauth *auth);
void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE]); // for SCRAM
// The stored SCRAM credential of a user. Null: it has none for this mechanism.
struct slice kauth_credential(const struct kauth *auth, struct slice user, const char *mechanism,
                              struct arena *mem);
// Returns the text before the next separator, or all of it, and advances *rest past the separator.
struct slice kauth_next_field(struct slice *rest, char separator);
