// SPDX-License-Identifier: Apache-2.0
//
// Sets up TLS from the settings: for the listeners, and for the client of the coordination service.
#pragma once

#include "broker/config/settings.h"
#include "env.h"
#include "reeve/reeve.h"

// Reads the certificates, if a listener needs any. The settings must outlive env. Logs the reason
// of a failure.
must_check enum err secure_listeners(struct env *env, const struct ksettings *s);
// The subject of the certificate with which the node logs in at others. NULL: it has none that can
// be read, or logs in with SASL.
const char *secure_subject(const struct ksettings *s, struct arena *mem);
// Applies zookeeper.ssl.* to the client. Logs the reason of a failure.
must_check enum err secure_zk_client(struct env *env, const struct ksettings *s, struct reeve *zk);
