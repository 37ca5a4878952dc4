// SPDX-License-Identifier: Apache-2.0
//
// struct kissuer: one document that this node keeps from an issuer of tokens. It is either the keys
// with which a listener checks tokens, or the node's own token. It comes from a URL or a file,
// except for an unsigned token, which is made here.
// For a login at Amazon MSK, it is the credentials with which each login is signed.
//
// A job fetches and reads the document. The next one begins when the keys are due or the token has
// had four fifths of its life, every second for a file, and after a growing pause if one has
// failed. A failure changes nothing, so the last good document counts while the issuer is down.
#pragma once

#include "broker/auth/jwt.h"
#include "broker/base/loop.h"

struct kaws_keys;

// The operation that waits for the next attempt to fetch the document, whatever its result is.
struct kissuer_wait {
    struct kissuer *of; // NULL: it does not wait
    TAILQ_ENTRY(kissuer_wait) link;
    void (*done)(void *owner);
    void *owner;
};

struct kissuer_document {
    struct jwks keys;
    struct slice token, user; // null: there is none yet
    struct slice groups;
    struct kaws_keys *aws; // instead of a token
    struct wall expires;   // 0: unknown
    uint64_t hash;         // of the bytes; 0: there is no document
    struct arena mem;
};

struct kissuer {
    struct env_job job; // first
    struct kloop *loop;
    const struct koauth_settings *set;
    const struct koauth_place *place; // of `set`
    const struct kiam_settings *iam;  // instead of these two
    struct kissuer_document now;
    uint32_t failures;       // in a row
    char failure[256];       // the reason of the last one
    uint64_t failures_total; // for metrics
    struct mono fetched;     // at the last success
    struct mono quiet_until; // no request on demand begins before
    struct ktimer timer;
    TAILQ_HEAD(, kissuer_wait) waits;
    size_t waits_n;

    bool is_running; // the job, which then owns the following
    struct wall began;
    int provider; // of `iam`: the kremote_provider that has given credentials
    struct env_fetch fetch;
    struct kissuer_document next; // hash 0: the bytes have not changed
    struct buf why;               // empty: it has succeeded
};

// Reads a file at once. For a URL it checks what it can without a request, and the first request
// follows on the loop. NULL: the reason has been logged.
struct kissuer *kissuer_new(struct kloop *loop, const struct koauth_settings *set,
                            const struct koauth_place *place);
// Keeps what this login needs. It does not block, and the first attempt follows on the loop.
// NULL: the login needs nothing.
struct kissuer *kissuer_new_for(struct kloop *loop, const struct ksasl *login);
void kissuer_free(struct kissuer **s); // its job must not be running; *s may be NULL
void kissuer_stop(struct kissuer *s);  // lets a running job end soon
void kissuer_on_job(struct kissuer *s);

// The keys that count now. There are none if they have outlived keys_life_ms.
const struct jwks *kissuer_keys(const struct kissuer *s);

// Whether so many attempts in a row have failed that a login does not wait for another one.
bool kissuer_has_failed(const struct kissuer *s);
// Appends what a login at this host shows. False: the host may not get it, and `to` has the reason.
must_check bool kissuer_put_token(const struct kissuer *s, enum ksasl_mechanism m,
                                  struct slice host, struct buf *to);
// Appends what this side knows about the cause of a refused login.
void kissuer_explain(const struct kissuer *s, struct buf *why);

// Fetches the document again as soon as the rate limit allows it.
void kissuer_want(struct kissuer *s);
// The same, and waits for it. False: too many wait, and `done` is not called.
must_check bool kissuer_await(struct kissuer *s, struct kissuer_wait *w);
void kissuer_cancel(struct kissuer_wait *w); // it need not be waiting
