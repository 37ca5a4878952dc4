// SPDX-License-Identifier: Apache-2.0
//
// struct ks3_request: one request to S3, with its signature, its timeouts and its attempts.
#pragma once

#include "broker/outbound/bucket/credentials.h"
#include "broker/outbound/bucket/response.h"

enum { KS3_ATTEMPTS = 3 };

struct ks3 {
    struct kbucket bucket;
    const char *scheme, *host;
    const char *path; // of the bucket; empty if it is in the host name
    const char *proxy;
    const char *region;
    const char *storage_class, *own_folder; // the class is not for the objects in that folder
    int64_t call_timeout_ms, attempt_timeout_ms;
    int attempts; // 0: not set
    bool checks_certificates, checks_checksums;
    struct ks3_credentials credentials;
    _Atomic bool has_told_of_parts;    // that the store refuses them
    _Atomic int64_t no_parts_until_ns; // after an abort was denied
};

struct ks3_request {
    struct kbucket_call *c;
    struct ks3 *s;
    const char *name; // NULL: the request is for the bucket

    // The caller may set these. NULL leaves a header out.
    const char *query;  // encoded, and sorted by name
    const uint8_t *md5; // of fetch.upload
    const char *etag;   // the condition of a PUT
    const char *range, *storage_class, *content_type;
    const char *result; // the element that the body of a success must have
    bool is_repeatable; // no harm comes of an attempt that arrives late
    bool is_urgent;     // it makes only short pauses
    int attempts;
    int64_t timeout_ms; // of all attempts; 0: none
    struct env_fetch fetch;

    struct mono began;
    int64_t paced_ns;           // of the call, at that time
    struct ks3_refusal refusal; // of the last attempt
    struct arena mem;
};

void ks3_request_init(struct ks3_request *r, struct kbucket_call *c, const char *method,
                      const char *name);
enum err ks3_request_fini(struct ks3_request *r, enum err e); // returns e
// ERR_OK: the status is 2xx.
must_check enum err ks3_request_send(struct ks3_request *r);
// Copies the ETag of the response to the call.
must_check enum err ks3_request_take_etag(struct ks3_request *r);
// Compares that with the content's MD5.
must_check enum err ks3_request_compare_etag(struct ks3_request *r, const uint8_t md5[KBUCKET_MD5]);
const char *ks3_encoded(struct arena *mem, const char *text, bool keeps_slashes);
