// SPDX-License-Identifier: Apache-2.0
//
// struct kdelegation: the cluster's delegation tokens with their secrets, which each broker derives
// from delegation.token.secret.key. The table follows the metadata. It is empty on a broker without
// a key, and at a controller listener. Kafka: DelegationTokenCache.
#pragma once

#include "broker/auth/scram.h"
#include "broker/base/names.h"
#include "broker/metadata/token.h"

struct kauth;
struct kmetadata_delta;

enum { KTOKEN_SECRET_BYTES = 64 };
// A client may use a new token at once, so a broker waits this long for one that it does not know.
enum { KTOKEN_WAIT_MS = 500 };

// It is valid until the metadata change.
struct ktoken {
    struct kname id; // first
    struct kname secret;
    struct token_record r;
    struct scram_keys *keys[2]; // by digest; NULL: no login has needed them yet
};

struct kdelegation {
    struct knames by_id, by_secret;
};

void kdelegation_init(struct kdelegation *d, uint64_t seed);
void kdelegation_fini(struct kdelegation *d);
void kdelegation_on_metadata(struct kauth *auth, const struct kmetadata_delta *d);

bool kdelegation_is_on(const struct kauth *auth);
// These two return NULL if there is none.
struct ktoken *kdelegation_find(const struct kauth *auth, struct slice id);
const struct ktoken *kdelegation_find_secret(const struct kauth *auth, struct slice secret);

struct slice kdelegation_new_id(struct kauth *auth, struct arena *mem);
struct slice kdelegation_secret(const struct kauth *auth, struct slice id, struct arena *mem);
// The first call for a token and a digest takes milliseconds.
const struct scram_keys *kdelegation_keys(struct kauth *auth, struct ktoken *t,
                                          enum scram_digest digest);
