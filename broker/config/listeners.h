// SPDX-License-Identifier: Apache-2.0
//
// The lists of listeners in server.properties: NAME://host:port,NAME://host:port.
#pragma once

#include "broker/config/settings.h"

// Fills s->listeners from `listeners` and the related keys. `why` explains an error.
must_check enum err klisteners_read(struct ksettings *s, struct buf *warnings, struct buf *why);
struct klistener *klisteners_find(struct ksettings *s, struct slice name); // NULL: none

// Whether the key is a connection limit that can be set for a single listener.
bool klistener_has_limit(const struct ksetting *k);
// Sets a connection limit of the listener. False: the value is invalid.
bool klistener_set_limit(struct klistener *l, const struct ksetting *k, struct slice value);
