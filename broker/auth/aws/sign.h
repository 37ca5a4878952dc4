// SPDX-License-Identifier: Apache-2.0
//
// Amazon's Signature Version 4 of a request.
#pragma once

#include "base/buf.h"
#include "base/mtime.h"

// The texts of `id` and `token` are fit for a header.
struct kaws_keys {
    char id[256], secret[256];
    char token[8192]; // empty: the keys are permanent
    struct wall ends; // 0: unknown
};

// False: the id or the secret is empty, or a text is too long or cannot stand in a header.
bool kaws_keys_set(struct kaws_keys *k, struct slice id, struct slice secret, struct slice token);

// A request in the form that is signed.
struct kaws_canonical {
    const char *method;
    const char *path;     // encoded
    const char *query;    // encoded, and sorted by name
    struct slice headers; // lines "name: value" with newlines, in lower case and sorted by name
    const char *payload;  // the SHA-256 of the body in hex, or what stands for it
    const char *stamp;    // the value of x-amz-date
    const char *region, *service;
};

#define KAWS_NO_PAYLOAD "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

enum { KAWS_STAMP_MAX = 32 };

void kaws_stamp_fmt(char stamp[KAWS_STAMP_MAX], struct wall t);
// Appends text with percent signs, as the signature needs it.
void kaws_put_encoded(struct buf *to, struct slice text, bool keeps_slashes);
void kaws_put_hash(struct buf *to, struct slice payload);
// Appends only the signature, for a request that has it in its query.
void kaws_put_signature(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k);
void kaws_put_credential(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k);
// Appends the value of the header Authorization.
void kaws_sign(struct buf *to, const struct kaws_canonical *r, const struct kaws_keys *k);
