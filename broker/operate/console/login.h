// SPDX-License-Identifier: Apache-2.0
//
// The logins of the console are those of one listener. A password or a token begins a session. A
// certificate needs none, because each connection proves it.
//
// A session is checked against its credential at each request. So it ends as soon as the user's
// password is changed or deleted, or the issuer withdraws the key of her token.
#pragma once

#include "broker/base/rate.h"
#include "broker/operate/console/console.h"
#include "http/http.h"

// Of a name or a password, which each round of SCRAM hashes.
enum { KCONSOLE_LOGIN_TEXT_MAX = 1024 };

struct kconsole_logins {
    uint8_t secret[KCONSOLE_SECRET_BYTES];
    uint64_t made;               // secrets so far
    struct kconsole_session **v; // oldest first
    size_t n, cap;
    LIST_HEAD(, kpassword_check) checks; // jobs that run
    struct kaccount *attempts;           // by a hash of the address; NULL before the first one
};

// Bytes that nobody can guess, even from the earlier ones.
void kconsole_make_secret(struct kconsole_logins *l, uint8_t to[KCONSOLE_SECRET_BYTES]);
// Writes the user who sends a request. *groups belongs to her session. False: she has to log in.
bool kconsole_identify(struct kconsole *c, const struct http_request *r, struct buf *user,
                       struct slice *groups);
// These respond, at once or later.
void kconsole_tell_session(struct kconsole *c, const struct http_request *r);
void kconsole_log_in(struct kconsole *c, const struct http_request *r);
void kconsole_log_out(struct kconsole *c, const struct http_request *r);

bool kconsole_on_job(struct kconsole *c, struct env_job *job); // false: it is another part's
void kconsole_logins_on_closed(struct kconsole *c, uint32_t conn);
void kconsole_logins_fini(struct kconsole_logins *l); // when no job runs
