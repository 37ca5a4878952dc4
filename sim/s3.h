// SPDX-License-Identifier: Apache-2.0
//
// struct s3: one bucket of an object store, with as much of S3's protocol as the broker uses. It
// takes a whole request and gives a whole response. It checks no signature, and knows no time and
// no network; store.h adds those, and the faults.
//
// Like some real stores, it lists objects in no order, and may ignore the conditions of a write.
// In its list of unfinished uploads, each is old.
#pragma once

#include "base/buf.h"
#include "sasl/md5.h"

#define S3_ENDPOINT "http://store.invalid:9000"
#define S3_BUCKET   "logs"

struct s3_object {
    char *name;
    struct buf bytes;
    char etag[MD5_HEX + 3]; // in quotes
    bool is_outdated;       // its write had a condition that did not hold, and that was ignored
    int64_t note;           // for the owner's hooks
};

// A multipart upload that has not ended. Its parts may have any size.
struct s3_upload {
    char *name;
    uint64_t id;
    struct buf *parts; // by number, from 1
    size_t parts_n;
};

struct s3 {
    struct s3_object *v; // by name
    size_t n, cap;
    struct s3_upload *uploads;
    size_t uploads_n, uploads_cap;
    uint64_t uploads_begun;

    // Set by the owner.
    size_t page_max; // names in one response; 0: S3's 1,000
    bool ignores_conditions;
    bool ignores_deletions;                                    // a plant
    void (*on_put)(void *owner, struct s3_object *o);          // afterwards; may be NULL
    void (*on_delete)(void *owner, const struct s3_object *o); // before; may be NULL
    void *owner;
};

struct s3_request {
    const char *method, *url;
    struct slice headers; // lines "name: value"
    struct slice body;
    bool is_late; // its client has given it up
};

struct s3_response {
    int status;
    struct buf head, body;
};

void s3_fini(struct s3 *s);
void s3_serve(struct s3 *s, const struct s3_request *q, struct s3_response *a); // *a is zeroed
void s3_refuse(struct s3_response *a, int status, const char *code);

// For checkers and plants. An object is valid until the next change.
struct s3_object *s3_get(const struct s3 *s, const char *name); // NULL: it is missing
void s3_put(struct s3 *s, const char *name, struct slice content);
void s3_del(struct s3 *s, const char *name);
