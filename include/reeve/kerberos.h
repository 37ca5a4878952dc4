// SPDX-License-Identifier: Apache-2.0
//
// Kerberos (SASL GSSAPI) for the connections of a client.
//
//     struct reeve_kerberos_options k = {.keytab = "app.keytab"};
//     if (reeve_new(&zk, &o) || reeve_use_kerberos(zk, &k) || reeve_start(zk)) { ... }
//
// The call loads MIT's libgssapi_krb5.so.2, so no program has to be linked with it.
#pragma once

#include "reeve/reeve.h"

#ifdef __cplusplus
extern "C" {
#endif

// NULL selects the default. With all defaults the client uses the tickets that kinit has got.
struct reeve_kerberos_options {
    const char *principal;    // of the client; default: that of the cache, or the keytab's first
    const char *keytab;       // gets and renews tickets with this file; default: none
    const char *ticket_cache; // used if there is no keytab; default: KRB5CCNAME, or the user's
    const char *service;      // each server is SERVICE/HOST; default: "zookeeper"
    const char *server_principal; // one principal for all servers, instead of SERVICE/HOST
};

// Authenticates at the start of each connection and before any request, and checks that the server
// has the key of its principal. Call it directly after reeve_new(), before the client is started or
// used. The options are copied. Memory for Kerberos comes from malloc(), not options.allocator.
//
// A separate thread gets the ticket before each connection. If it cannot, because the KDC is away
// or the cache has expired, options.log says why and the client retries, as if the server were
// unreachable. If a server refuses the ticket, the state becomes REEVE_STATE_AUTH_FAILED.
//
// Errors: BAD_ARGUMENTS (the library, the key or the cache is missing; the client has begun to
// connect, or has SASL already; options.log says which), NO_MEMORY.
REEVE_API enum reeve_error reeve_use_kerberos(struct reeve *zk,
                                              const struct reeve_kerberos_options *o);

#ifdef __cplusplus
}
#endif
