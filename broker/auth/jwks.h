// SPDX-License-Identifier: Apache-2.0
//
// struct jwks: the public keys with which an issuer signs its tokens (RFC 7517), and the check of a
// signature (RFC 7515).
//
// The token only says which algorithm it claims. That algorithm must be in the table of jwks.c,
// which has neither `none` nor HMAC, and must fit the type and the curve of the key. Keys that a
// token brings or points to (jwk, jku, x5c, x5u) are never used.
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/err.h"

struct jwks {
    struct jwk *keys;
    size_t n;
    const char *skipped; // why the first key for signatures is not among them; NULL: all are
    struct arena mem;
};

// Skips keys that are not for signatures or cannot be used, so `n` may be 0. False: the text is no
// set of keys, and `why` says so. The caller must call jwks_fini() in either case.
must_check bool jwks_read(struct jwks *set, struct slice text, struct buf *why);
void jwks_fini(struct jwks *set);

enum jwks_verdict {
    JWKS_VERIFIED,
    JWKS_BAD_ALGORITHM,
    JWKS_UNFIT_KEY, // the key with this id is for another algorithm
    JWKS_BAD_SIGNATURE,
    JWKS_UNKNOWN_KEY // a newer set may have the key
};

// key_id: NULL if the token names none.
enum jwks_verdict jwks_verify(const struct jwks *set, const char *algorithm, const char *key_id,
                              struct slice message, struct slice signature);

// Decodes base64url into the arena. Some issuers add padding or use the other alphabet, which is
// accepted, too. Null: the text is neither.
struct slice jwks_decode(struct slice text, struct arena *mem);
