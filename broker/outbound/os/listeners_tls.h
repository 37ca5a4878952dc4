// SPDX-License-Identifier: Apache-2.0
//
// Sets up the TLS of listeners, and of the connections to other nodes, from the settings.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

// Reads the certificates, if a listener needs any. The settings must outlive env. Logs the reason
// of a failure.
must_check enum err secure_listeners(struct env *env, const struct ksettings *s);
// Whether nodes with the same stores would accept this one's certificate. Logs why not. A start
// only warns, because the others may have other trust stores.
must_check enum err secure_check_peers(const struct logger *log, const struct ksettings *s);
// The subject of the certificate with which the node logs in at others. NULL: it has none that can
// be read, or logs in with SASL.
const char *secure_subject(const struct klistener *l, struct arena *mem);
// Without a configured trust store, the one that KAFKA_OPTS names replaces the system's.
void secure_default_trust(const char **file, const char **password);
