// SPDX-License-Identifier: Apache-2.0
//
// struct kaccount: enforces a rate. What is used is put on the account, and time pays it off.
#pragma once

#include "base/mtime.h"
#include "broker/base/names.h"

struct kaccount {
    struct kname name; // first; identifies the owner of the account
    double rate;       // per second
    double owed;
    struct mono at; // when `owed` was last updated
};

// Both take NULL for a client without a quota.
void kaccount_owe(struct kaccount *a, struct mono now, double amount);
// How long it takes until the account owes no more than credit_ms of its rate, up to `most`.
int32_t kaccount_wait_ms(struct kaccount *a, struct mono now, int32_t credit_ms, int32_t most);
