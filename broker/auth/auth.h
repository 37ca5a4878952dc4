// SPDX-License-Identifier: Apache-2.0
//
// struct ksecurity: who a client is, and what it may do.
#pragma once

#include "base/err.h"
#include "broker/auth/authorizer.h"
#include "broker/auth/kerberos.h"
#include "sasl/digest_md5.h"

struct kmetadata;

struct ksecurity {
    struct env *env;
    const struct ksettings *set;
    const struct kmetadata *meta;
    struct kauthorizer authorizer;
    struct kgssapi gssapi;
    uint64_t nonces; // so far
};

// An error has been logged, and ksecurity_fini() must still be called.
must_check enum err ksecurity_init(struct ksecurity *auth, const struct kmetadata *meta);
void ksecurity_fini(struct ksecurity *auth);
void ksecurity_nonce(struct ksecurity *auth, char nonce[DIGEST_NONCE]); // for SCRAM
