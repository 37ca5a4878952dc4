// SPDX-License-Identifier: Apache-2.0
//
// The lists of listeners in server.properties: NAME://host:port,NAME://host:port.
#pragma once

#include "broker/config/settings.h"

// Fills the listeners of `s` and s->quorum. `why` explains an error.
must_check enum err klisteners_read(struct ksettings *s, struct buf *warnings, struct buf *why);
struct klistener *klisteners_find(struct ksettings *s, struct slice name); // NULL: none

// What any listener of `s` or s->quorum uses.
struct klisteners_use {
    bool tls, sasl;
};
struct klisteners_use klisteners_use(const struct ksettings *s);
// Whether the node only connects with the settings of these listeners, and does not open them.
bool klisteners_are_outgoing(const struct ksettings *s);

// Whether the key is a connection limit that can be set for a single listener.
bool klistener_has_limit(const struct ksetting *k);
// Sets a connection limit of the listener. False: the value is invalid.
bool klistener_set_limit(struct klistener *l, const struct ksetting *k, struct slice value);
const char *klisteners_prefix(const struct ksettings *s); // of a message about a listener
// Whether the clients of a listener log in, with SASL or with a certificate.
bool klistener_has_login(const struct klistener *l);
