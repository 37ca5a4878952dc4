// SPDX-License-Identifier: Apache-2.0
//
// Where credentials come from: Aiven's file, or the providers of Amazon's client for Java, in the
// order of its default chain.
//
// The chain passes over a provider only if that is not configured. One that fails ends it, and one
// that has given keys is the only one from then on. So a fault never changes the broker's identity.
#pragma once

#include "broker/auth/aws/sign.h"
#include "broker/config/iam.h"
#include "env.h"

struct kaws_providers {
    const char *file; // "": none
    enum kremote_provider chosen;
    const char *sts_url;
    struct kaws_settings aws;
    struct env_stores stores;          // of all requests, also those to the store
    const char *if_none, *if_indirect; // advice: no provider has keys, or a profile has none itself
};

// The texts of the settings are copied to `mem`.
void kaws_providers_init(struct kaws_providers *p, const struct kremote_settings *set,
                         struct arena *mem);
// It blocks until *cancel is set at the latest. After ERR_DENIED or ERR_IO, `why` has a sentence
// without secrets.
must_check enum err kaws_providers_ask(struct kaws_providers *p, struct env *env,
                                       const _Atomic bool *cancel, struct kaws_keys *keys,
                                       struct buf *why);
// The same for a login at MSK, which may bring its keys along, and may assume a role with them.
// *chosen begins as set->provider.
must_check enum err kaws_providers_ask_iam(const struct kiam_settings *set,
                                           enum kremote_provider *chosen, struct env *env,
                                           const _Atomic bool *cancel, struct wall now,
                                           struct kaws_keys *keys, struct buf *why);
