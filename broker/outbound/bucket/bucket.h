// SPDX-License-Identifier: Apache-2.0
//
// struct kbucket: an object store, which is a bucket of S3 or a folder. Names are whole keys: the
// caller adds key.prefix.
//
// The calls block, so they belong in a job of env.aside(), or before the loop runs. Any number of
// threads may make them at the same time. A request usually has three attempts. A write or a
// deletion is repeated only after an error of the store itself, if the server closes a reused
// connection, or within a multipart upload. The pauses take some seconds at most, and 250 ms for a
// write with a condition. The caller owns the longer backoff.
#pragma once

#include "broker/config/settings.h"
#include "env.h"
#include "sasl/md5.h"

enum { KBUCKET_WHY_MAX = 600, KBUCKET_ETAG_MAX = 80, KBUCKET_MD5 = 16 };

struct kbucket;

// What the calls of one thread share. Their errors are:
//   ERR_NOTFOUND  the bucket is there, and the object is not
//   ERR_EXISTS    the condition of a write does not hold
//   ERR_DENIED    the operator must act: credentials, rights, region, clock, or a missing bucket
//   ERR_NOSPACE   the store is full
//   ERR_CORRUPT   the object or the response is not what it has to be
//   ERR_IO        anything else; a later attempt may succeed
struct kbucket_call {
    struct kbucket *bucket;
    struct wall wall; // the time of day at `since`, for signatures
    struct mono since;
    _Atomic bool is_cancelled; // from any thread; the call then fails within about a second
    // After an error: a sentence without a full stop. It names the object, and has no secret.
    char why[KBUCKET_WHY_MAX];
    char etag[KBUCKET_ETAG_MAX]; // of the object that was last read or written
    int64_t requests, bytes_read, bytes_written;

    // Private.
    bool is_paced;
    int64_t paced_ns; // spent in waits for the rate
};

// The checksums of an object's parts.
struct kbucket_sum {
    uint64_t size; // so far

    // Private.
    uint64_t part_bytes;
    struct md5 md5;   // of the last part
    struct buf parts; // their MD5s
};

// The content of an object that is too large for memory.
struct kbucket_body {
    uint64_t size;
    uint8_t md5[KBUCKET_MD5]; // the store refuses other bytes
    // NULL, or it replaces md5. Without it, an object of several parts is read once more.
    const struct kbucket_sum *sum;
    // Fills p with the n bytes from `at` on. The calls go forward, but may begin again anywhere.
    enum err (*read)(void *ctx, uint64_t at, uint8_t *p, size_t n);
    void *ctx;
};

// The settings must have a store. It keeps no pointer into them, and sends no request yet.
struct kbucket *kbucket_new(struct env *env, const struct ksettings *set);
void kbucket_free(struct kbucket **b);
const char *kbucket_name(const struct kbucket *b); // for messages: "s3://logs" or a path
// On the loop, or before it runs.
void kbucket_call_init(struct kbucket_call *c, struct kbucket *b);
// Bytes per second for all calls of kbucket_put_body() together, at once and from any thread.
// INT64_MAX: no limit, as at first.
void kbucket_set_rate(struct kbucket *b, int64_t rate);

// The size need only be roughly right.
void kbucket_sum_init(struct kbucket_sum *s, const struct kbucket_call *c, uint64_t expected_size);
void kbucket_sum_add(struct kbucket_sum *s, struct slice bytes);
// Sets the size and the checksums of the body, which then may point to *s.
void kbucket_sum_end(struct kbucket_sum *s, struct kbucket_body *body);
void kbucket_sum_fini(struct kbucket_sum *s);

// After a success the object is durable, and the store has compared its checksum.
must_check enum err kbucket_put(struct kbucket_call *c, const char *name, struct slice content);
// The same for records. Only this call waits for the rate, however long that takes.
must_check enum err kbucket_put_body(struct kbucket_call *c, const char *name,
                                     const struct kbucket_body *body);
// Writes only if the object has this ETag, or for "" if it is missing. Some stores ignore that.
must_check enum err kbucket_put_if(struct kbucket_call *c, const char *name, struct slice content,
                                   const char *etag);
// Appends a whole object to *to. ERR_CORRUPT: it has more than `max` bytes.
must_check enum err kbucket_get(struct kbucket_call *c, const char *name, size_t max,
                                struct buf *to);
// Reads exactly n bytes, which must be more than 0. ERR_CORRUPT: the object ends before.
must_check enum err kbucket_get_range(struct kbucket_call *c, const char *name, uint64_t at,
                                      uint8_t *p, size_t n);
must_check enum err kbucket_delete(struct kbucket_call *c, const char *name); // it may be missing
// Calls each() for every object whose name has the prefix, in no order, until that returns false.
// each() may make other calls.
must_check enum err kbucket_list(struct kbucket_call *c, const char *prefix,
                                 bool (*each)(void *ctx, const char *name, uint64_t size),
                                 void *ctx);
// Aborts the multipart uploads below the prefix that began more than age_ms ago, if is_own()
// accepts their names. That removes no object.
must_check enum err kbucket_abort_uploads(struct kbucket_call *c, const char *prefix,
                                          int64_t age_ms,
                                          bool (*is_own)(const char *prefix, const char *name));
