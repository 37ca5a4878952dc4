// SPDX-License-Identifier: Apache-2.0
//
// A struct kbucket on a fake env, whose fetch() gives the responses that a test has lined up.
#pragma once

#include "base/arena.h"
#include "broker/config/remote.h"
#include "broker/outbound/bucket/bucket.h"
#include "test/support/fake_env.h"

struct bucket_reply {
    int status; // 0: no server answers
    const char *head;
    struct slice body;
    bool is_cut; // the connection breaks behind the body
};

struct bucket_rig {
    struct fake_env *f;
    struct kremote_settings set; // at first s3://logs at http://store:9000, with static keys
    struct kbucket *bucket;
    struct kbucket_call call;
    struct bucket_reply replies[64];
    size_t replies_n, requests_n;
    // Each as text: the method and the URL, a line for each option and header, and the body.
    const char *requests[64];
    void (*on_request)(struct bucket_rig *r); // NULL, or it runs once, inside the next request
    struct arena mem;
};

void bucket_rig_init(struct bucket_rig *r, uint64_t seed); // only one rig exists at a time
void bucket_rig_open(struct bucket_rig *r);                // again after a change of the settings
void bucket_rig_fini(struct bucket_rig *r);
void bucket_rig_reply(struct bucket_rig *r, int status, const char *head, const char *body);
// Whether the request has this text. 0 is the last request, and 1 the one before.
bool bucket_rig_sent(const struct bucket_rig *r, size_t back, const char *text);
