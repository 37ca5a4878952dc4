// SPDX-License-Identifier: Apache-2.0
//
// A node follows each leader in a thread, because all three loops may wait for their followers at
// the same time. The sockets block, so a round costs each end one send and one receive.
#include "replicas.h"

#include <fcntl.h>
#include <pthread.h>

#include "fatal.h"

struct follower {
    struct link leader;
    const struct topics *all;
};

static void greet(struct link *l)
{
    fatal_if_negative(fcntl(l->fd, F_SETFL, 0), "fcntl");
    link_send(l, SLICE_LIT("\0\0\0\0"));
}

static struct slice receive(struct link *l)
{
    struct slice frame;
    while (!link_take(l, &frame)) {
        if (l->closed) {
            fatal("another node has ended");
        }
        link_fill(l);
    }
    return slice_skip(frame, 4);
}

void replicas_init(struct replicas *r, const struct options *o)
{
    *r = (struct replicas){0};
    buf_put_i32(&r->round, 0);
    for (int i = 0; i < o->ports.n; i++) {
        if (i != o->id) {
            struct link *l = &r->followers[r->followers_n++];
            link_dial(l, o->ports.v[i], false);
            greet(l);
            receive(l);
        }
    }
}

void replicas_write(struct replicas *r, const struct topics *all)
{
    if (r->round.n <= 4) {
        return;
    }
    be32_put(r->round.p, (uint32_t)(r->round.n - 4));
    for (int i = 0; i < r->followers_n; i++) {
        link_send(&r->followers[i], buf_slice(&r->round));
    }
    topic_write(all, slice_skip(buf_slice(&r->round), 4));
    for (int i = 0; i < r->followers_n; i++) {
        receive(&r->followers[i]);
    }
    r->round.n = 4;
}

static _Noreturn void *follow(void *follower)
{
    struct follower *f = follower;
    greet(&f->leader);
    for (;;) {
        topic_write(f->all, receive(&f->leader));
        link_send(&f->leader, SLICE_LIT("\0\0\0\0"));
    }
}

void replicas_follow(struct link leader, const struct topics *all)
{
    struct follower *f = mem_alloc(sizeof(*f));
    pthread_t thread;
    *f = (struct follower){leader, all};
    if (pthread_create(&thread, NULL, follow, f)) {
        fatal("a thread cannot start");
    }
}
