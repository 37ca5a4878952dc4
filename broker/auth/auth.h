// SPDX-License-Identifier: Apache-2.0
//
// struct kauth: who a client is, and what it may do.
#pragma once

#include "base/err.h"
#include "broker/auth/authorizer.h"
#include "broker/auth/kerberos.h"
#include "sasl/digest_md5.h"

struct kmetadata;

struct kauth {
    struct env *env;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauthorizer authorizer;
    struct kgssapi gssapi;
    uint64_t nonces; // so far
};

// An error has been logged, and kauth_fini() must still be called.
must_check enum err kauth_init(struct kauth *auth, const struct kmetadata *meta);
void kauth_fini(struct kauth *auth);
void kauth_nonce(struct kauth *auth, char nonce[DIGEST_NONCE]); // for SCRAM
