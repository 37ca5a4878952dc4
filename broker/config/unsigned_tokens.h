// SPDX-License-Identifier: Apache-2.0
//
// The options of Kafka's login module for tokens without a signature, which are only for tests.
// Kafka: OAuthBearerUnsecuredValidatorCallbackHandler, OAuthBearerUnsecuredLoginCallbackHandler.
#pragma once

#include "broker/config/oauth.h"

// Reads the options unsecuredValidator*, for the tokens of clients.
must_check enum err kunsigned_read_server(struct ksettings *s, const struct klistener *l,
                                          struct koauth_settings *o, struct buf *why);
// Reads the options unsecuredLogin*, from which this node makes its own token.
must_check enum err kunsigned_read_client(struct ksettings *s, const struct klistener *l,
                                          struct koauth_settings *o, struct buf *why);
