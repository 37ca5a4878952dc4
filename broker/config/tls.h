// SPDX-License-Identifier: Apache-2.0
//
// The TLS settings of the listeners.
#pragma once

#include "broker/config/settings.h"
#include "env.h"

// Fills the TLS settings of s->listeners. `why` explains an error.
must_check enum err ktls_read(struct ksettings *s, struct buf *warnings, struct buf *why);

// The keys that say where the certificate and the issuers are. A running broker can change them.
enum ktls_store_key {
    KTLS_KEY_STORE,
    KTLS_STORE_PASSWORD,
    KTLS_KEY_PASSWORD,
    KTLS_KEY,
    KTLS_CHAIN,
    KTLS_TRUST_STORE,
    KTLS_TRUST_PASSWORD,
    KTLS_ISSUERS,
    KTLS_STORE_KEYS
};

const char *ktls_store_key_name(enum ktls_store_key key); // "ssl.keystore.location"
// KTLS_STORE_KEYS: the row is of another key, or NULL.
enum ktls_store_key ktls_store_key_of(const struct ksetting *row);
const char **ktls_store_field(struct ktls *t, enum ktls_store_key key);
// Fills own_pem and issuers_pem from the other fields.
void ktls_lay_out_pem(struct ktls *t, struct arena *mem);
struct env_stores ktls_stores(const struct ktls *t); // after that
// The listener with TLS that has this name, also among the controller listeners. NULL: none.
const struct klistener *ktls_find_listener(const struct ksettings *s, struct slice name);
