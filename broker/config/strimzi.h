// SPDX-License-Identifier: Apache-2.0
//
// The options of Strimzi's OAuth library (strimzi.def), for a listener that names one of its
// handlers. As in Strimzi, -Doauth.a.b in KAFKA_OPTS comes first, then the variables OAUTH_A_B and
// oauth.a.b, and then the option of the login module.
//
// An option that is not served stops the start, because it may be what keeps people out.
#pragma once

#include "broker/config/oauth.h"

#define KSTRIMZI_VALIDATOR "io.strimzi.kafka.oauth.server.JaasServerOauthValidatorCallbackHandler"
#define KSTRIMZI_LOGIN     "io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler"
#define KSTRIMZI_BUILDER   "io.strimzi.kafka.oauth.server.OAuthKafkaPrincipalBuilder"

// Which settings come from Strimzi's options.
enum kstrimzi_part { KSTRIMZI_USER = 1, KSTRIMZI_SERVER = 2, KSTRIMZI_CLIENT = 4 };

// Of each place it sets only the key and the URL, which the caller has to check.
must_check enum err kstrimzi_read(struct ksettings *s, const struct klistener *l, unsigned parts,
                                  struct koauth_settings *o, struct buf *warnings, struct buf *why);
