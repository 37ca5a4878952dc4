// SPDX-License-Identifier: Apache-2.0
//
// config.providers: values of server.properties that come from elsewhere. These are the three
// providers that Kafka comes with:
//
//   ${env:NAME}               an environment variable             EnvVarConfigProvider
//   ${file:PATH:KEY}          a key of a properties file          FileConfigProvider
//   ${directory:PATH:NAME}    the content of a file in a folder   DirectoryConfigProvider
//
// Kafka leaves a reference that it cannot resolve in the value, where it may become a password that
// everybody knows. This broker reports an error instead. Dynamic configs are never resolved,
// because a client could then read the broker's files.
#pragma once

#include "broker/config/settings.h"

// Replaces the references in the values. Call it before ksettings_finish().
must_check enum err providers_resolve(struct ksettings *s, struct buf *warnings, struct buf *why);
