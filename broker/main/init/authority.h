// SPDX-License-Identifier: Apache-2.0
//
// The certificate authority of `reeve-broker init`. Keys are EC on P-256, which all clients know.
#pragma once

#include "base/buf.h"
#include "tls/openssl.h"

enum { AUTHORITY_DAYS = 7300 };

// All nodes have this common name, so a further node changes nothing in the files of the others.
#define AUTHORITY_NODE_NAME "reeve-node"

struct authority {
    EVP_PKEY *key;
    X509 *certificate;
};

void authority_init(struct authority *a);
// False: `pem` lacks a key without a password, or the certificate of that key.
bool authority_decode(struct authority *a, struct slice pem);
// These two append PEM: the key and the certificate, or only the certificate.
void authority_encode(const struct authority *a, struct buf *pem);
void authority_encode_public(const struct authority *a, struct buf *pem);
int authority_days_left(const struct authority *a);
// Appends a new key, and its certificate for a node as a server and as a client. `host` is a valid
// name, or an address without brackets.
void authority_issue(const struct authority *a, const char *host, int days, struct buf *pem);
void authority_fini(struct authority *a);
