// SPDX-License-Identifier: Apache-2.0
//
// TLS for the connections of a client, with a certificate of its own if the servers want one.
//
//     struct reeve_tls_options t = {.trust_file = "ca.pem", .key_file = "app.pem"};
//     if (reeve_new(&zk, &o) || reeve_use_tls(zk, &t) || reeve_start(zk)) { ... }
//
// A program that is linked with libreeve.a and calls this function also needs -lssl -lcrypto.
#pragma once

#include "reeve/reeve.h"

#ifdef __cplusplus
extern "C" {
#endif

// NULL or false selects the default. The files are PEM, PKCS12 or JKS.
struct reeve_tls_options {
    const char *trust_file;     // certificates of trusted issuers; default: those of the system
    const char *trust_password; // default: none
    const char *key_file;       // private key and certificate of the client; default: none
    const char *key_password;   // default: none
    bool any_host;              // accept a server whose certificate belongs to another host
};

// Encrypts all connections of a client, and checks the certificates of the servers. Each must
// belong to the host that the list of servers names. Call it directly after reeve_new(), before the
// client is started or used. The files are read now. Errors: BAD_ARGUMENTS (a file or password is
// wrong, which options.log explains; the client has begun to connect, or has TLS already),
// NO_MEMORY.
REEVE_API enum reeve_error reeve_use_tls(struct reeve *zk, const struct reeve_tls_options *o);

#ifdef __cplusplus
}
#endif
