// SPDX-License-Identifier: Apache-2.0
//
// struct kauth: the state that authentication and authorization share between connections.
#pragma once

#include "broker/auth/authorizer.h"
#include "broker/auth/certificates.h"
#include "broker/auth/delegation.h"
#include "broker/auth/issuer.h"
#include "broker/auth/kerberos.h"
#include "sasl/digest_md5.h"

// Where a controller listener finds users and ACLs. It has no `meta` with entities, because it
// serves before the cluster does.
struct kauth_source {
    // The stored SCRAM credential of a user, or null.
    struct slice (*credential)(void *ctx, struct slice user, const char *mechanism,
                               struct arena *mem);
    void (*apply_acls)(void *ctx, enum kacl_resource type, struct slice name, struct kacl_case *c);
    void *ctx; // NULL: `meta` has the entities
};

enum { KAUTH_OWN_TOKEN = KLISTENERS_MAX, KAUTH_ISSUERS };

struct kauth {
    struct env *env;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauth_source source;
    struct kauthorizer authorizer;
    struct kgssapi gssapi;
    struct kdelegation delegation;
    // For OAUTHBEARER: the keys of each listener, and then this node's own token. NULL: not needed.
    struct kissuer *issuers[KAUTH_ISSUERS];
    struct kdial_profile own; // for the connections that the settings describe
    struct kcertificates certificates;
    uint64_t failed_logins; // of clients
    uint64_t nonces;        // how many have been made
};

// For metrics.
struct kauth_counts {
    uint64_t failed_logins, failed_fetches;
    int64_t keys_fetched_ns; // the oldest keys, on the monotonic clock; INT64_MAX: there are none
};

// Logs an error that it returns. The caller must call kauth_fini() in either case.
must_check enum err kauth_init(struct kauth *auth, struct kloop *loop,
                               const struct kmetadata *meta);
void kauth_fini(struct kauth *auth);
// Checks what kauth_init() needs for OAUTHBEARER, without a request to an issuer.
must_check enum err kauth_check_issuers(struct env *env, const struct ksettings *set);
// Returns false if the job belongs to another part.
bool kauth_on_job(struct kauth *auth, struct env_job *job);
void kauth_stop(struct kauth *auth);          // gives up the requests to issuers
bool kauth_is_idle(const struct kauth *auth); // whether no job is running
struct kauth_counts kauth_count(const struct kauth *auth);
// Checks a token by the rules and the present keys of a listener with OAUTHBEARER.
struct jwt kauth_check_token(const struct kauth *auth, size_t listener, struct slice token,
                             struct arena *mem);
void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE]); // for SCRAM
// The stored SCRAM credential of a user. Null: it has none for this mechanism.
struct slice kauth_credential(const struct kauth *auth, struct slice user, const char *mechanism,
                              struct arena *mem);
