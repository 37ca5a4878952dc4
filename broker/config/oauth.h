// SPDX-License-Identifier: Apache-2.0
//
// The settings of a listener with OAUTHBEARER: which tokens it accepts, and where this node gets a
// token of its own. The listener's handler classes say whose keys and options count: Kafka's,
// Strimzi's (strimzi.h), or Kafka's for unsigned tokens (unsigned_tokens.h).
#pragma once

#include "broker/config/claim_query.h"
#include "broker/config/settings.h"
#include "sasl/jaas.h"

// An option of a link's login module: the issuer is verified with the trust store of the source.
#define KOAUTH_SAME_TRUST "reeve.same.truststore"

struct koauth_place {
    const char *key;                  // of the setting, for messages
    const char *url;                  // NULL: not needed
    const char *path;                 // NULL: the URL is one of HTTP or HTTPS
    const char *authorization, *form; // of the request; NULL: it has none
    const char *bearer_path; // a file with a token, which replaces `authorization`; may be NULL
    // An unsigned token is not fetched, but made of this JSON object, which lacks its end.
    const char *claims; // NULL: there is no such token. Otherwise `url` is only its user.
    int64_t life_s;
};

// Whose verdicts on tokens a listener has.
enum koauth_rules { KOAUTH_KAFKA, KOAUTH_STRIMZI, KOAUTH_UNSIGNED };

struct koauth_user {
    const struct kclaim_path *claim; // may be NULL
    const char *prefix;              // the same
};

struct koauth_settings {
    enum koauth_rules rules;
    struct koauth_place keys; // needed if the node opens the listener, and tokens are signed
    int64_t refresh_ms;
    int64_t pause_ms;               // between two requests for keys that tokens cause
    const char *issuer, *audiences; // "": any. Kafka's audiences are separated by commas.
    const char *subject_claim;
    int64_t skew_ms;
    const struct kclaim_path *groups; // NULL: users have none
    const char *groups_delimiter;     // "": a text is one group

    // Only with KOAUTH_STRIMZI.
    struct koauth_user users[2]; // instead of subject_claim; the first that a token has counts
    const struct kclaim_test *custom_check; // may be NULL
    int64_t keys_life_ms;                   // after their last fetch
    bool checks_type, ignores_key_use;

    // Only with KOAUTH_UNSIGNED.
    const char *scope_claim, *required_scopes; // separated by blanks
    const char *scope_error;                   // for a client that lacks one

    struct koauth_place token; // needed if the node logs in at others on this listener
    const char *extensions;    // of its login: each is key=value and a byte 1
    bool may_be_opaque;        // the token is for another cluster, and need be no JWT

    struct ktls tls;                               // only the stores; for HTTPS
    const char *client_id, *client_secret, *scope; // of the login module
    int32_t timeout_ms;                            // of a request to the issuer
    struct jaas_module module; // only its options, each with a NUL after the key and the value
};

// Whether any key that lists mechanisms has OAUTHBEARER.
bool koauth_is_named(const struct ksettings *s);
// Whether the key names a handler of OAUTHBEARER or a principal builder that is built in.
bool koauth_is_built_in(const struct kgiven *g);
// Whether this node's file names a claim with groups.
bool koauth_reads_groups(const struct ksettings *s);
// The options with this prefix, in the form of `extensions`.
const char *koauth_extensions(struct ksettings *s, const struct jaas_module *m, const char *prefix);

// The settings of a listener come about in these steps. There may be no login module.
struct koauth_settings *koauth_settings_new(struct ksettings *s);
void koauth_read_module(struct ksettings *s, struct koauth_settings *o,
                        const struct jaas_module *m);
must_check enum err koauth_read(struct ksettings *s, const struct klistener *l,
                                struct koauth_settings *o, struct buf *warnings, struct buf *why);
