// SPDX-License-Identifier: Apache-2.0
#include "os/poller.h"

#include <errno.h>
#include <stddef.h>

#include "base/must.h"

bool poller_watch(struct poller *poller, struct polled *p, uint32_t events)
{
    if (events == p->events) {
        return true;
    }
    int op = !events ? EPOLL_CTL_DEL : p->events ? EPOLL_CTL_MOD : EPOLL_CTL_ADD;
    if (epoll_ctl(poller->fd, op, p->fd, &(struct epoll_event){.events = events, .data.ptr = p})) {
        must(op == EPOLL_CTL_ADD);
        return false;
    }
    p->events = events;
    for (int i = poller->ready_at; !events && i < poller->ready_n; i++) {
        if (poller->ready[i].data.ptr == p) {
            poller->ready[i].data.ptr = NULL;
        }
    }
    return true;
}

void poller_wait(struct poller *poller, int timeout_ms)
{
    int n = epoll_wait(poller->fd, poller->ready, POLLER_BATCH, timeout_ms);
    must(n >= 0 || errno == EINTR);
    poller->ready_at = 0;
    poller->ready_n = n < 0 ? 0 : n;
}

void poller_deliver(struct poller *poller, struct env_uv *e)
{
    while (poller->ready_at < poller->ready_n) {
        struct epoll_event ev = poller->ready[poller->ready_at++];
        struct polled *p = ev.data.ptr;
        if (p) {
            // After a hang-up, the next read or write finds out what has happened.
            p->on_ready(e, p, ev.events & EPOLLHUP ? ev.events | p->events : ev.events);
        }
    }
}
