// SPDX-License-Identifier: Apache-2.0
//
// Sets up TLS from the settings for the client of the coordination service.
#pragma once

#include "broker/config/settings.h"
#include "env.h"
#include "reeve/reeve.h"

// Applies zookeeper.ssl.* to the client. Logs the reason of a failure.
must_check enum err secure_zk_client(struct env *env, const struct ksettings *s, struct reeve *zk);
