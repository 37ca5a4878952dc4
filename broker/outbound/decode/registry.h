// SPDX-License-Identifier: Apache-2.0
//
// struct kregistry: requests to a schema registry, and a cache of the responses. It also remembers
// failures for some seconds, so that many records do not each wait for the same one. Its calls
// block.
#pragma once

#include "broker/config/registry.h"

struct kregistry {
    struct env *env;
    const struct kregistry_settings *set;
    struct env_fetch fetch; // any thread may set its is_cancelled

    struct knames responses; // by path
    struct arena mem;
    size_t bytes;
    size_t url; // the index of the one to ask first
    struct buf why;
    struct mono silent_until; // no request is sent before, because of `why`
    int misses;               // requests that were refused
    struct mono misses_until;
};

void kregistry_init(struct kregistry *r, struct env *env, const struct kregistry_settings *set);
void kregistry_fini(struct kregistry *r);
void kregistry_clear(struct kregistry *r); // forgets all responses and failures
// *text is the body, or after false a sentence. It is valid until the next call.
bool kregistry_get(struct kregistry *r, struct slice path, struct slice *text);
