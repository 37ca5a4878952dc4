// SPDX-License-Identifier: Apache-2.0
//
// The lists of listeners in server.properties: NAME://host:port,NAME://host:port.
#pragma once

#include "broker/config/settings.h"

// Fills s->listeners from the keys about them. An error is told in `why`.
must_check enum err klisteners_read(struct ksettings *s, struct buf *warnings, struct buf *why);
struct klistener *klisteners_find(struct ksettings *s, struct slice name); // NULL: none

// Whether it is a limit of connections that a single listener can have.
bool klistener_has_limit(const struct ksetting *k);
// Sets such a limit. False: the value is wrong.
bool klistener_set_limit(struct klistener *l, const struct ksetting *k, struct slice value);
