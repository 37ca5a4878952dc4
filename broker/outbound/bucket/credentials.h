// SPDX-License-Identifier: Apache-2.0
//
// struct ks3_credentials: the keys that all threads sign with, and their renewal.
//
// The request that finds a renewal due makes it. Meanwhile other threads go on with the old keys,
// and wait only if those have expired. If a renewal fails, the old keys stay in use, also after
// their end: Amazon accepts them longer while its service for instances is down.
#pragma once

#include <pthread.h>

#include "broker/auth/aws/providers.h"
#include "broker/outbound/bucket/backend.h"

struct ks3_credentials {
    bool is_fixed; // `keys` and `err` never change, and no lock is needed

    pthread_mutex_t renewal; // held during a renewal, and guards providers.chosen
    struct kaws_providers providers;

    pthread_mutex_t lock; // guards the rest, and is never held during a request
    struct kaws_keys keys;
    bool has_keys;
    struct mono tried, due; // the last renewal and the next one
    enum err err;           // of the last renewal
    char why[KBUCKET_WHY_MAX];
};

// The texts of the settings are copied to `mem`.
void ks3_credentials_init(struct ks3_credentials *k, const struct kremote_settings *set,
                          struct arena *mem);
void ks3_credentials_fini(struct ks3_credentials *k);
// The id is empty for anonymous requests. The error is ERR_DENIED or ERR_IO.
must_check enum err ks3_credentials_get(struct ks3_credentials *k, struct kbucket_call *c,
                                        struct kaws_keys *keys);
// The store has refused *keys. True: it has others afterwards.
bool ks3_credentials_replace(struct ks3_credentials *k, struct kbucket_call *c,
                             struct kaws_keys *keys);
