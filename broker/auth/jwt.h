// SPDX-License-Identifier: Apache-2.0
//
// Signed JSON Web Tokens (RFC 7519), and the first message of OAUTHBEARER (RFC 7628), which carries
// one. Kafka: BrokerJwtValidator, OAuthBearerClientInitialResponse.
//
// Nothing of a token is logged, except for the user of one whose signature is right. So a reason
// for a refusal is a fixed text.
#pragma once

#include "base/mtime.h"
#include "broker/auth/jwks.h"
#include "broker/config/oauth.h"

struct jwt {
    const char *refusal; // NULL: the token is accepted
    bool lacks_key;      // it is refused, but a newer set of keys may change that
    struct slice user;   // in the arena; null: unknown
    struct wall expires;
};

struct jwt jwt_check(const struct koauth_settings *o, const struct jwks *keys, struct slice token,
                     struct wall now, struct arena *mem);
// The rest of an accepted token's life. One that has expired counts only within the allowed skew.
int64_t jwt_life_ms(const struct koauth_settings *o, const struct jwt *t, struct wall now);
// Only finds the user and the end of this node's own token. The receiver checks the rest.
// An opaque token has neither.
struct jwt jwt_peek(const struct koauth_settings *o, struct slice token, struct arena *mem);

struct jwt_message {
    struct slice token;
    struct slice acts_as; // in the arena; empty: the token's user
};

// Extensions are checked for their form, and then ignored. False: the message is malformed.
must_check bool jwt_message_read(struct slice text, struct jwt_message *m, struct arena *mem);
void jwt_message_put(const struct koauth_settings *o, struct slice token, struct buf *to);
