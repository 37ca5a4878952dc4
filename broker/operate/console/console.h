// SPDX-License-Identifier: Apache-2.0
//
// struct kconsole: the web console at console.listener (docs/decisions/0032). It checks where a
// request comes from and who sends it. Then it asks the brokers like any client, in that user's
// name, so their handlers apply the ACLs.
//
//   http --> guard --> login.h --> web_request.h (a queue) --> api.h --> broker/operate/manage
//
// Until a browser comes, the console is only a listener: it has no timer, no connection
// and no history.
#pragma once

#include "broker/auth/auth.h"

struct kconsole;
struct kpeers;
struct ktotals;

enum { KCONSOLE_SECRET_BYTES = 32 };

struct kconsole_options {
    struct kloop *loop;
    struct kauth *auth; // also has the settings and the metadata
    struct kpeers *peers;
    const uint8_t *secret; // random bytes, of which sessions are made; they are copied
    struct ktotals (*measure)(void *owner);
    void *owner;
};

// Listens, before the loop runs. NULL: the console is off, or a log line says why it cannot listen.
struct kconsole *kconsole_new(const struct kconsole_options *o);
void kconsole_fmt_url(const struct kconsole *c, struct buf *to);

// These also take NULL.
//
// Handshakes of TLS wait for this call, which says that the listeners have their final stores.
void kconsole_release_tls(struct kconsole *c);
bool kconsole_on_event(struct kconsole *c, const struct env_event *ev); // false: not the console's
void kconsole_close(struct kconsole *c);                                // cancels all operations
bool kconsole_is_closed(const struct kconsole *c);
void kconsole_free(struct kconsole **c); // once it is closed
