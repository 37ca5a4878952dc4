// SPDX-License-Identifier: Apache-2.0
//
// TLS of the listeners: from settings to certificates.
#pragma once

#include "broker/config/settings.h"
#include "env.h"
#include "reeve/tls.h"

// Reads the certificates, if a listener needs any. The settings must outlive env. On failure a line
// has been logged.
must_check enum err secure_listeners(struct env *env, const struct ksettings *s);
// If *file is NULL, it gets the trust store with which KAFKA_OPTS replaces the system's, if any.
void secure_default_trust(const char **file, const char **password);
// Logs the warnings about the stores for the coordination service, which the library does not.
void secure_inspect_stores(struct env *env, const struct reeve_tls_options *o);
