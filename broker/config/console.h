// SPDX-License-Identifier: Apache-2.0
//
// The settings of the console: where it listens, and which listener lends it logins and TLS.
#pragma once

#include "broker/config/settings.h"

// Fills s->console, after the listeners have their TLS and SASL settings. `why` explains an error.
must_check enum err kconsole_settings_read(struct ksettings *s, struct buf *warnings,
                                           struct buf *why);
