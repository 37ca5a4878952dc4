// SPDX-License-Identifier: Apache-2.0
//
// Where credentials come from: Aiven's file, or the providers of Amazon's client for Java, in the
// order of its default chain.
//
// The chain passes over a provider only if that is not configured. One that fails ends it, and one
// that has given keys is the only one from then on. So a fault never changes the broker's identity.
#pragma once

#include "broker/outbound/bucket/backend.h"
#include "broker/outbound/bucket/sign.h"

struct ks3_providers {
    const char *file; // "": none
    enum kremote_provider chosen;
    const char *sts_url;
    struct kaws_settings aws;
    struct env_stores stores; // of all requests, also those to the store
};

// The texts of the settings are copied to `mem`.
void ks3_providers_init(struct ks3_providers *p, const struct kremote_settings *set,
                        struct arena *mem);
// It blocks. After ERR_DENIED or ERR_IO, `why` has a sentence without secrets.
must_check enum err ks3_providers_ask(struct ks3_providers *p, struct kbucket_call *c,
                                      struct ks3_keys *keys, struct buf *why);
