// SPDX-License-Identifier: Apache-2.0
//
// struct kauth: the state that authentication and authorization share between connections.
#pragma once

#include "broker/auth/authorizer.h"
#include "broker/auth/kerberos.h"
#include "sasl/digest_md5.h"

struct kauth {
    struct env *env;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauthorizer authorizer;
    struct kgssapi gssapi;
    uint64_t nonces; // how many have been made
};

// Logs an error that it returns. The caller must call kauth_fini() in either case.
must_check enum err kauth_init(struct kauth *auth, const struct kmetadata *meta);
void kauth_fini(struct kauth *auth);
void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE]); // for SCRAM
// Returns the text before the next separator, or all of it, and advances *rest past the separator.
struct slice kauth_next_field(struct slice *rest, char separator);
