// SPDX-License-Identifier: Apache-2.0
//
// What a kind of store implements for bucket.h, and what the kinds share.
#pragma once

#include "base/arena.h"
#include "broker/config/remote.h"
#include "broker/outbound/bucket/bucket.h"
#include "broker/outbound/bucket/pace.h"

enum { KBUCKET_NAME_MAX = 1024 }; // S3's limit

typedef bool kbucket_each(void *ctx, const char *name, uint64_t size);
typedef bool kbucket_is_own(const char *prefix, const char *name);

// The calls have the contract of bucket.h. Their `why` only gives the reason: bucket.c puts the
// action and the object before it. It also explains ERR_LIMIT of get(), and ERR_CUT of get_range().
struct kbucket_ops {
    // etag is NULL for a write without a condition.
    enum err (*put)(struct kbucket_call *c, const char *name, const struct kbucket_body *body,
                    const char *etag);
    enum err (*get)(struct kbucket_call *c, const char *name, size_t max, struct buf *to);
    enum err (*get_range)(struct kbucket_call *c, const char *name, uint64_t at, uint8_t *p,
                          size_t n);
    enum err (*del)(struct kbucket_call *c, const char *name);
    enum err (*list)(struct kbucket_call *c, const char *prefix, kbucket_each *each, void *ctx);
    // These two may be NULL.
    enum err (*abort_uploads)(struct kbucket_call *c, const char *prefix, int64_t age_ms,
                              kbucket_is_own *is_own);
    void (*fini)(struct kbucket *b);
};

// The first member of each kind's own struct.
struct kbucket {
    const struct kbucket_ops *ops;
    struct env *env;
    const char *name;
    uint64_t part_bytes;     // UINT64_MAX: an object is always one part
    _Atomic int64_t skew_ms; // by which the store's clock is ahead, if it has refused ours
    struct kpace pace;
    struct arena mem; // for texts that live as long as the bucket
};

struct kbucket *kbucket_folder_new(struct env *env, const struct kremote_settings *set);
struct kbucket *kbucket_s3_new(struct env *env, const struct kremote_settings *set);

// Sets c->why and returns e. The arguments may include c->why.
enum err kbucket_fail(struct kbucket_call *c, enum err e, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
struct mono kbucket_now(const struct kbucket_call *c);
struct wall kbucket_own_wall(const struct kbucket_call *c);
struct wall kbucket_wall(const struct kbucket_call *c); // with skew_ms
// Reads the next bytes that go to the store, and waits for the rate if the call is paced.
must_check enum err kbucket_take(struct kbucket_call *c, const struct kbucket_body *body,
                                 uint64_t at, uint8_t *p, size_t n);
// A function for kbucket_body.read, whose ctx is a struct slice.
enum err kbucket_read_slice(void *content, uint64_t at, uint8_t *p, size_t n);
void kbucket_md5(struct slice content, uint8_t md5[KBUCKET_MD5]);
