// SPDX-License-Identifier: Apache-2.0
#include "broker/base/rate.h"

static void pay(struct kaccount *a, struct mono now)
{
    a->owed -= a->rate * (double)(now.ns - a->at.ns) / 1e9;
    a->owed = a->owed > 0 ? a->owed : 0;
    a->at = now;
}

int32_t kaccount_wait_ms(struct kaccount *a, struct mono now, int32_t credit_ms, int32_t most)
{
    if (!a) {
        return 0;
    }
    pay(a, now);
    double above = a->owed - a->rate * credit_ms / 1000;
    if (above <= 0) {
        return 0;
    }
    return above * 1000 >= a->rate * most ? most : (int32_t)(above * 1000 / a->rate) + 1;
}

void kaccount_owe(struct kaccount *a, struct mono now, double amount)
{
    if (a) {
        pay(a, now);
        a->owed += amount;
    }
}
