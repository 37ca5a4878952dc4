// SPDX-License-Identifier: Apache-2.0
//
// The TLS settings of the listeners.
#pragma once

#include "broker/config/settings.h"

// Fills the TLS settings of s->listeners, and decides which set each listener uses. `why`
// explains an error.
must_check enum err ktls_read(struct ksettings *s, struct buf *warnings, struct buf *why);
