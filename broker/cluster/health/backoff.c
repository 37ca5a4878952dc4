// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/health/backoff.h"

enum { FAILURES_MAX = 7 }; // 32 rounds

void kbackoff_observe(struct kbackoff *r, bool is_suspect)
{
    if (is_suspect && !r->is_suspect) {
        r->failures += r->failures < FAILURES_MAX;
        r->good_rounds = 0;
    }
    r->is_suspect = is_suspect;
}

int32_t kbackoff_rounds_out(const struct kbackoff *r)
{
    return r->failures < 2 ? 0 : 1 << (r->failures - 2);
}

// A broker is forgiven when it has led again for a good deal longer than it had to wait.
bool kbackoff_on_round(struct kbackoff *r)
{
    int32_t rounds_out = kbackoff_rounds_out(r);
    r->good_rounds += r->failures && !r->is_suspect;
    if (r->good_rounds > 4 * (rounds_out + 1)) {
        r->failures = r->good_rounds = 0;
    }
    return r->is_suspect || (r->failures && r->good_rounds <= rounds_out);
}
