// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/pause.h"

#include "broker/replication/replica/manager.h"

void kreplica_pause_for(struct kreplica_pause *x, int64_t ms)
{
    kloop_after(x->rm->loop, &x->timer, ms);
}

static void wake(struct kremote_wait *w)
{
    kreplica_pause_for((struct kreplica_pause *)w, 0);
}

static void on_timer(void *owner)
{
    struct kreplica_pause *x = owner;
    x->resume(x);
}

static void detach(struct kreplica_pause *x)
{
    if (x->replica) {
        LIST_REMOVE(&x->watch, link);
        x->replica = NULL;
    }
    kremote_wait_cancel(&x->wait);
}

static void on_event(void *owner, bool has_stopped)
{
    struct kreplica_pause *x = owner;
    if (has_stopped) {
        detach(x);
        kreplica_pause_for(x, 0);
    }
}

void kreplica_pause_init(struct kreplica_pause *x, struct kreplica *p,
                         void (*resume)(struct kreplica_pause *x))
{
    *x = (struct kreplica_pause){.wait.wake = wake,
                                 .replica = p,
                                 .resume = resume,
                                 .rm = p->rm,
                                 .watch = {.on_event = on_event, .owner = x}};
    ktimer_init(&x->timer, on_timer, x);
    LIST_INSERT_HEAD(&x->rm->pauses, x, link);
    LIST_INSERT_HEAD(&p->watches, &x->watch, link);
}

void kreplica_pause_fini(struct kreplica_pause *x)
{
    detach(x);
    kloop_cancel(x->rm->loop, &x->timer);
    LIST_REMOVE(x, link);
}

void kreplica_pauses_end(struct kreplicas *rm)
{
    for (struct kreplica_pause *x = LIST_FIRST(&rm->pauses), *next; x; x = next) {
        next = LIST_NEXT(x, link);
        x->resume(x);
    }
}
