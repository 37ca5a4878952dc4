// SPDX-License-Identifier: Apache-2.0
//
// Java's own formats for key stores: JKS and JCEKS. They differ only in how keys are encrypted.
#pragma once

#include "tls/store.h"

struct jks_file {
    const char *path; // for messages
    const unsigned char *p;
    size_t n;
    // NULL or empty: none. As in Java, a store is then read without a check of its integrity.
    const char *password;
    const char *key_password; // NULL or empty: the same
};

bool jks_is(const unsigned char *p, size_t n);
// With `keys`, `s` gets the first private key and its chain. Otherwise it gets what Java trusts:
// the entries that are certificates, and the first certificate of each key's chain.
bool jks_read(const struct jks_file *f, bool keys, struct store *s, char why[TLS_WHY]);
