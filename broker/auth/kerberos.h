// SPDX-License-Identifier: Apache-2.0
//
// struct kgssapi: Kerberos for the listeners that have the mechanism GSSAPI, and for this broker's
// login at other brokers. Each token is handled in a job (sasl/kerberos.h).
#pragma once

#include "broker/auth/profile.h"
#include "broker/config/settings.h"
#include "sasl/kerberos.h"
#include "sasl/principal.h"

struct kauth;

// The operation for one token. `done` is not called after kgssapi_on_closed() for the connection.
struct kgssapi_step {
    uint32_t conn;
    void (*done)(void *owner, const struct kerberos_answer *result);
    void *owner;
};

struct kgssapi {
    struct kerberos talks;
    struct {
        struct env_gss *key; // NULL: the listener has no GSSAPI
        struct principal_rules *rules;
    } listeners[KLISTENERS_MAX];
    struct buf realm; // the default realm, terminated by NUL
};

// Finds the keys in their keytabs. Logs an error that it returns.
must_check enum err kgssapi_open(struct kauth *auth);
void kgssapi_fini(struct kauth *auth);

// Takes a token of a client.
void kgssapi_accept(struct kauth *auth, struct kgssapi_step *step, size_t listener,
                    struct slice token);
// Takes a token of the broker at `host`; the first one is empty.
void kgssapi_initiate(struct kauth *auth, struct kgssapi_step *step, const struct kdial_profile *as,
                      struct slice host, struct slice token);
// Returns false if the job belongs to another part.
bool kgssapi_on_job(struct kauth *auth, struct env_job *job);
void kgssapi_on_closed(struct kauth *auth, uint32_t conn);
bool kgssapi_is_idle(const struct kauth *auth); // whether no job is running
// Appends the user name of a client's principal to the empty `user`. Returns false if no rule
// applies.
bool kgssapi_user(const struct kauth *auth, size_t listener, struct slice principal,
                  struct buf *user);
