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

// Which keys count. Strimzi has only RSA and EC, and finds a key only by its id.
enum jwks_choice {
    JWKS_AS_KAFKA,   // those that are not marked for another use than signatures
    JWKS_AS_STRIMZI, // those that are marked for signatures
    JWKS_OF_ANY_USE  // Strimzi with oauth.jwks.ignore.key.use
};

struct jwks {
    enum jwks_choice choice;
    struct jwk *keys;
    size_t n;
    const char *skipped; // why the first key for signatures is not among them; NULL: all are
    struct arena mem;
};

// Skips keys that are not for signatures or cannot be used, so `n` may be 0. False: the text is no
// set of keys, and `why` says so. The caller must call jwks_fini() in either case.
must_check bool jwks_read(struct jwks *set, enum jwks_choice choice, struct slice text,
                          struct buf *why);
void jwks_fini(struct jwks *set);

enum jwks_verdict {
    JWKS_VERIFIED,
    JWKS_BAD_ALGORITHM,
    JWKS_UNFIT_KEY, // the key with this id has another type or curve
    JWKS_BAD_SIGNATURE,
    JWKS_UNKNOWN_KEY // a newer set may have the key
};

// The members by which a token's header and a set name a key: kid, x5t and x5t#S256.
enum { JWKS_ID, JWKS_NAMES = 3 };
extern const char *const jwks_name_members[JWKS_NAMES];

// names: NULL for each that the token lacks.
enum jwks_verdict jwks_verify(const struct jwks *set, const char *algorithm,
                              const char *const names[JWKS_NAMES], struct slice message,
                              struct slice signature);

// Copies JSON, and replaces what Java reads and Jansson refuses in a string: NUL, half a surrogate
// pair, and bytes that are not UTF-8. The replacement is DEL, which no user's name may have.
struct slice jwks_mend_json(struct slice text, struct arena *mem);

// Decodes base64url into the arena. Some issuers add padding or use the other alphabet, which is
// accepted, too. Null: the text is neither.
struct slice jwks_decode(struct slice text, struct arena *mem);
