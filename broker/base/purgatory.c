// SPDX-License-Identifier: Apache-2.0
#include "broker/base/purgatory.h"

void kpurgatory_init(struct kpurgatory *p, struct kloop *loop)
{
    p->loop = loop;
    TAILQ_INIT(&p->all);
}

static bool must_wait(const struct kpurgatory *p, const struct kdelayed *d)
{
    return !kloop_is_closing(p->loop) && !d->is_complete(d->owner);
}

void kpurgatory_check(struct kpurgatory *p)
{
    for (struct kdelayed *d = TAILQ_FIRST(&p->all), *next; d; d = next) {
        next = TAILQ_NEXT(d, link);
        if (!must_wait(p, d)) {
            kdelayed_complete(d);
        }
    }
}

static void on_timeout(void *owner)
{
    kdelayed_complete(owner);
}

bool kdelayed_begin(struct kpurgatory *p, struct kdelayed *d, int64_t timeout_ms)
{
    if (!must_wait(p, d)) {
        return false;
    }
    d->purgatory = p;
    TAILQ_INSERT_TAIL(&p->all, d, link);
    if (timeout_ms >= 0) {
        ktimer_init(&d->timer, on_timeout, d);
        kloop_after(p->loop, &d->timer, timeout_ms);
    }
    return true;
}

void kdelayed_complete(struct kdelayed *d)
{
    TAILQ_REMOVE(&d->purgatory->all, d, link);
    kloop_cancel(d->purgatory->loop, &d->timer);
    d->done(d->owner);
}
