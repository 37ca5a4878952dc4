// SPDX-License-Identifier: Apache-2.0
//
// struct kiam_settings: a client's login at Amazon MSK, from the options of the login module of
// aws-msk-iam-auth. Each option is obeyed or refused, because one that is ignored could change the
// identity. Java: MSKCredentialProvider.
#pragma once

#include "broker/config/remote.h"
#include "sasl/jaas.h"

#define KIAM_PACKAGE       "software.amazon.msk.auth.iam."
#define KIAM_HANDLER_KEY   "sasl.login.callback.handler.class"
#define KIAM_TOKEN_HANDLER KIAM_PACKAGE "IAMOAuthBearerLoginCallbackHandler"
#define KIAM_ALLOWED_HOSTS "reeve.link.allowed.iam.hosts"

// No text is NULL, and "" is not set.
struct kiam_settings {
    struct jaas_option *options; // as they were given
    size_t options_n;
    const char *profile, *region;
    const char *key_id, *secret_key, *token; // instead of the machine's credentials
    const char *role_arn, *session_name, *external_id, *sts_region;
    const char *uses_fips, *adds_defaults, *shows_key; // flags
    const char *retries, *pause_max_ms;                // numbers

    // From kiam_read_machine().
    struct kaws_settings aws;
    enum kremote_provider provider;
    const char *sts_url, *sts_signed_region;

    const char *allowed_hosts; // for kaws_is_listed(); NULL: any
};

// Whether the client's settings name one of Amazon's handlers for OAUTHBEARER.
bool kiam_makes_tokens(const struct ksettings *s);
// The settings come about in these steps. There may be no login module.
struct kiam_settings *kiam_settings_new(struct ksettings *s);
void kiam_read_module(struct ksettings *s, struct kiam_settings *iam, const struct jaas_module *m);
must_check enum err kiam_read(struct ksettings *s, struct kiam_settings *iam, struct buf *why);
// On the machine that signs. It uses s->variable and s->read_file. `host` is one of the source.
must_check enum err kiam_read_machine(struct ksettings *s, struct kiam_settings *iam,
                                      struct slice host, struct buf *why);

// Whether this host may get a signature.
bool kiam_allows(const struct kiam_settings *iam, struct slice host, struct buf *why);
// The region of its signature. Null: there is none, or the host may not get one.
struct slice kiam_region_for(const struct kiam_settings *iam, struct slice host, struct buf *why);
