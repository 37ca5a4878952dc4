// SPDX-License-Identifier: Apache-2.0
//
// Amazon's Signature Version 4 for requests to S3.
#pragma once

#include "base/buf.h"
#include "base/mtime.h"

// The texts of `id` and `token` are fit for a header.
struct ks3_keys {
    char id[256], secret[256];
    char token[8192]; // empty: the keys are permanent
    struct wall ends; // 0: unknown
};

// False: the id or the secret is empty, or a text is too long or cannot stand in a header.
bool ks3_keys_set(struct ks3_keys *k, struct slice id, struct slice secret, struct slice token);

// A request in the form that is signed.
struct ks3_canonical {
    const char *method;
    const char *path;     // encoded
    const char *query;    // encoded, and sorted by name
    struct slice headers; // lines "name: value" with newlines, in lower case and sorted by name
    const char *payload;  // the value of x-amz-content-sha256
    const char *stamp;    // the value of x-amz-date
    const char *region;
};

enum { KS3_STAMP_MAX = 32 };

void ks3_stamp_fmt(char stamp[KS3_STAMP_MAX], struct wall t);
// Appends text with percent signs, as the signature needs it.
void ks3_put_encoded(struct buf *to, struct slice text, bool keeps_slashes);
// Appends the value of the header Authorization.
void ks3_sign(struct buf *to, const struct ks3_canonical *r, const struct ks3_keys *k);
