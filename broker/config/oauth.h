// SPDX-License-Identifier: Apache-2.0
//
// The settings of a listener with OAUTHBEARER: which tokens it accepts, and where this node gets a
// token of its own. Unsigned tokens cannot be turned on.
#pragma once

#include "broker/config/settings.h"
#include "sasl/jaas.h"

// An option of a link's login module: the issuer is verified with the trust store of the source.
#define KOAUTH_SAME_TRUST "reeve.same.truststore"

struct koauth_place {
    const char *key;  // of the setting, for messages
    const char *url;  // NULL: not needed
    const char *path; // NULL: the URL is one of HTTP or HTTPS
};

struct koauth_settings {
    struct koauth_place keys; // needed if the node opens the listener
    int64_t refresh_ms;
    const char *issuer, *audiences; // "": any. The audiences are separated by commas.
    const char *subject_claim;
    int64_t skew_s;

    struct koauth_place token;        // needed if the node logs in at others on this listener
    const char *authorization, *form; // of the request for it
    const char *extensions;           // of its login: each is key=value and a byte 1
    bool may_be_opaque;               // the token is for another cluster, and need be no JWT

    struct ktls tls;                               // only the stores; for HTTPS
    const char *client_id, *client_secret, *scope; // of the login module
};

// Whether any key that lists mechanisms has OAUTHBEARER.
bool koauth_is_named(const struct ksettings *s);
// Whether the key names Kafka's class for signed tokens as the handler of OAUTHBEARER.
bool koauth_is_validator(const struct kgiven *g);

// The settings of a listener come about in these steps. There may be no login module.
struct koauth_settings *koauth_settings_new(struct ksettings *s);
void koauth_read_module(struct ksettings *s, struct koauth_settings *o,
                        const struct jaas_module *m);
must_check enum err koauth_read(struct ksettings *s, const struct klistener *l,
                                struct koauth_settings *o, struct buf *warnings, struct buf *why);
