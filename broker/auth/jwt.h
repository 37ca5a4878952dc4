// SPDX-License-Identifier: Apache-2.0
//
// JSON Web Tokens (RFC 7519), and the first message of OAUTHBEARER (RFC 7628), which carries one.
// Kafka: BrokerJwtValidator, OAuthBearerUnsecuredValidatorCallbackHandler,
// OAuthBearerClientInitialResponse. Strimzi: JWTSignatureValidator.
//
// Nothing of a token is logged, except for the user of one whose signature is right or need not
// be. So a reason for a refusal is a fixed text.
#pragma once

#include "base/mtime.h"
#include "broker/auth/jwks.h"
#include "broker/config/oauth.h"

struct jwt {
    const char *refusal; // NULL: the token is accepted
    bool lacks_key;      // it is refused, but a newer set of keys may change that
    bool lacks_scope;    // that is the reason of the refusal
    struct slice user;   // in the arena; null: unknown
    struct slice groups; // in the arena, as in struct kacl_case
    struct wall expires;
};

// With KOAUTH_UNSIGNED, `keys` may be NULL.
struct jwt jwt_check(const struct koauth_settings *o, const struct jwks *keys, struct slice token,
                     struct wall now, struct arena *mem);
// The rest of an accepted token's life. One that has expired counts only within the allowed skew.
int64_t jwt_life_ms(const struct koauth_settings *o, const struct jwt *t, struct wall now);
// Only finds the user, the groups and the end of this node's own token. The receiver checks the
// rest. An opaque token has none of them.
struct jwt jwt_peek(const struct koauth_settings *o, struct slice token, struct arena *mem);
void jwt_put_unsigned(const struct koauth_place *place, struct wall now, struct buf *to);
bool jwt_is_bearer_token(struct slice token); // by its characters

struct jwt_message {
    struct slice token;
    struct slice acts_as; // in the arena; empty: the token's user
};

// Extensions are checked for their form, and then ignored. False: the message is malformed.
must_check bool jwt_message_read(struct slice text, struct jwt_message *m, struct arena *mem);
// What the client is told about a token that is refused (RFC 7628, 3.2.2).
const char *jwt_error_of(const struct koauth_settings *o, const struct jwt *t);
void jwt_message_put(const struct koauth_settings *o, struct slice token, struct buf *to);
