// SPDX-License-Identifier: Apache-2.0
//
// struct kforeign: a broker's client of another cluster, with its own TLS and login. It is made
// from the text of a client.properties, which an administrator has sent.
#pragma once

#include "broker/auth/tls_survey.h"
#include "broker/outbound/client/client.h"

struct kforeigns {
    struct kloop *loop;
    struct kpeers *peers;
    const struct kmetadata *meta;
    LIST_HEAD(, opening) all; // also those that are released, until they have closed
};

struct kforeign {
    // After `done`, exactly one of these two is set.
    struct kclient *client;
    const char *why; // a sentence without secrets and without a full stop
    // With `client`: the text as the cluster may store it, which is encrypted if the broker has
    // password.encoder.secret. Null: it has secrets that others could read there, and `exposure`
    // says what to do.
    struct slice stored;
    const char *exposure;
    bool has_new_login; // release 0.3 cannot use it
    void *owner;
    struct slice link; // the owner may set its name, so that the certificates are watched
};

// `text` is plain, or a former `stored`. It is copied. `done` runs once from the loop, unless the
// client is released before.
struct kforeign *kforeign_open(struct kforeigns *all, struct slice text,
                               void (*done)(struct kforeign *f), void *owner);
// After ktask_fini() of all its tasks, at any time, also inside `done`. *f may be NULL.
void kforeign_release(struct kforeign **f);

bool kforeigns_on_job(struct kforeigns *all, struct env_job *job); // false: it is another's
void kforeigns_run(struct kforeigns *all);                         // in each round
bool kforeigns_are_idle(const struct kforeigns *all); // all have been released, and have closed
void kforeigns_survey(const struct kforeigns *all, struct ktls_survey *to);
void kforeigns_fini(struct kforeigns *all);
