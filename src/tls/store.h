// SPDX-License-Identifier: Apache-2.0
//
// Files with keys and certificates: PEM, PKCS12, JKS and JCEKS, which the content tells apart.
#pragma once

#include <stdbool.h>

#include "tls/engine.h"
#include "tls/openssl.h"

struct store {
    EVP_PKEY *key;          // NULL: there is none, or `keys` was false
    STACK_OF(X509) * certs; // in the order of the file
    STACK_OF(X509_CRL) * crls;
};

// password: NULL or empty: none. keys: the private key is wanted, too. On failure `why` has a
// sentence that names the file and what to do.
bool store_read(const char *path, const char *password, bool keys, struct store *s,
                char why[TLS_WHY]);
// The same with `keys`. In a JKS or JCEKS file the key may have another password than the file.
bool store_read_keys(const char *path, const char *password, const char *key_password,
                     struct store *s, char why[TLS_WHY]);
// The same for PEM text. `name` stands for the file in messages.
bool store_read_text(const char *name, const char *text, const char *password, bool keys,
                     struct store *s, char why[TLS_WHY]);
void store_fini(struct store *s);
// Reads a password from a file as Apache's server does: all but the end of the last line. The text
// is to be freed with tls_text_free().
char *store_read_password(const char *path, char why[TLS_WHY]);
