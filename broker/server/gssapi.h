// SPDX-License-Identifier: Apache-2.0
//
// struct kgssapi: Kerberos for the listeners that have the mechanism GSSAPI, and for this broker's
// login at others. Each token is handled in a job (sasl/kerberos.h), whose result goes to auth.c
// for a client and to peer.c for another broker.
#pragma once

#include "broker/config/settings.h"
#include "sasl/kerberos.h"
#include "sasl/principal.h"

struct kbroker;
struct kconn;
struct kpeer;

struct kgssapi {
    struct kerberos talks;
    struct {
        struct env_gss *key; // NULL: the listener has no GSSAPI
        struct principal_rules *rules;
    } listeners[KLISTENERS_MAX];
    struct buf realm; // the default one, with a NUL
};

// Finds the keys in their keytabs. An error has been logged.
must_check enum err kgssapi_open(struct kbroker *b);
void kgssapi_fini(struct kbroker *b);

// Takes a token of a client. kauth_on_kerberos() follows, unless the connection ends first.
void kgssapi_accept(struct kbroker *b, const struct kconn *c, struct slice token);
// Takes a token of the broker at `host`; the first one is empty. kpeer_on_kerberos() follows.
void kgssapi_ask(struct kbroker *b, struct kpeer *p, struct slice host, struct slice token);
// False: the job belongs to somebody else.
bool kgssapi_on_job(struct kbroker *b, struct env_job *job);
// Gives the user name of a client's principal to the empty `user`. False: no rule applies.
bool kgssapi_user(const struct kbroker *b, const struct kconn *c, struct slice principal,
                  struct buf *user);
