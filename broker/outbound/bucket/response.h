// SPDX-License-Identifier: Apache-2.0
//
// Reads the responses of S3. All functions accept any bytes.
#pragma once

#include "broker/auth/aws/xml.h"
#include "broker/outbound/bucket/backend.h"

enum { KS3_PAGE_BYTES_MAX = 8 * 1024 * 1024 }; // 1,000 of the longest names, all bytes encoded

// The value of a header in env_fetch.head. Null: it is missing.
struct slice ks3_header(struct slice head, const char *name);
// Reads "Wed, 02 Jan 2030 03:04:05 GMT".
bool ks3_date_parse(struct slice text, struct wall *t);

struct ks3_range {
    int64_t first, last;
    int64_t total; // -1: unknown
};

bool ks3_range_parse(struct slice content_range, struct ks3_range *r);

// What a status other than 2xx means, or a success without its result.
struct ks3_refusal {
    enum err err;    // one of bucket.h, or ERR_CUT: the range begins behind the object
    bool needs_keys; // other credentials may help
    bool blames_clock, is_unsupported, is_throttled;
    const char *why;
    bool is_from_store; // it has a code of S3, so the request is not still under way behind a proxy
};

struct ks3_refusal ks3_refusal_of(int status, struct slice head, struct slice body,
                                  struct arena *mem);

struct ks3_object {
    const char *name;
    uint64_t size;
};

// A response to ListObjectsV2.
struct ks3_page {
    struct ks3_object *objects;
    size_t objects_n;
    const char *token; // for the next page; NULL: this is the last
};

// False: the text is no whole page, or has a name without the prefix.
bool ks3_page_parse(struct slice xml, const char *prefix, struct arena *mem, struct ks3_page *page);

struct ks3_upload {
    const char *name, *id; // neither is empty
    struct wall began;
};

// Takes the next usable entry of a response to ListMultipartUploads. False: there is none.
bool ks3_next_upload(struct slice *rest, struct arena *mem, struct ks3_upload *u);
