// SPDX-License-Identifier: Apache-2.0
#include "broker/outbound/bucket/pace.h"

enum { LOOK_MS = 250 }; // a thread that waits sees a cancellation or a new rate after this time

void kpace_init(struct kpace *p)
{
    *p = (struct kpace){.rate = INT64_MAX};
    pthread_mutex_init(&p->lock, NULL);
}

void kpace_fini(struct kpace *p)
{
    pthread_mutex_destroy(&p->lock);
}

bool kpace_pause(struct env *env, int32_t ms, const _Atomic bool *cancel)
{
    for (; ms > 0 && !*cancel; ms -= LOOK_MS) {
        if (!env->ops->delay(env, ms < LOOK_MS ? ms : LOOK_MS)) {
            return false;
        }
    }
    return !*cancel;
}

// Asks for n more bytes, and returns how many have been granted in all.
static double ask(struct kpace *p, struct env *env, double rate, size_t n, double *asked)
{
    pthread_mutex_lock(&p->lock);
    struct mono now = env->ops->clock(env);
    double granted = p->granted + rate * ((double)now.ns - (double)p->at.ns) / 1e9;
    granted = p->asked > 0 && granted < p->asked + rate ? granted : p->asked + rate;
    p->granted = granted;
    p->at = now;
    *asked = p->asked += (double)n;
    pthread_mutex_unlock(&p->lock);
    return granted;
}

bool kpace_wait(struct kpace *p, struct env *env, size_t n, const _Atomic bool *cancel)
{
    double turn = 0, asked;
    for (int64_t rate; (rate = p->rate) < INT64_MAX; n = 0) {
        double granted = ask(p, env, (double)rate, n, &asked);
        turn = n ? asked : turn;
        double ms = (turn - granted) * 1000 / (double)rate;
        if (ms <= 0) {
            break;
        }
        if (!kpace_pause(env, ms < LOOK_MS ? (int32_t)ms + 1 : LOOK_MS, cancel)) {
            return false;
        }
    }
    return true;
}
