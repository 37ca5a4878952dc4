// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/read.h"

#include "base/mem.h"
#include "broker/replication/replica/manager.h"
#include "broker/replication/replica/pause.h"

enum { FAILURE_MS = 500 }; // before a failure is reported, so that its reader does not spin

bool kreplica_read_begin(struct kreplicas *rm, struct kstore_task *t)
{
    t->on_work = kreplica_on_search;
    return kstore_read(rm->store, t);
}

// ---- the bucket

enum kremote_poll kreplica_read_poll(struct kreplica *p, struct kremote_read *q,
                                     struct kremote_wait *wait)
{
    kreplica_tier_require(p);
    if (!p->tier || kloop_is_stopping(p->rm->loop)) {
        q->error = KERR_KAFKA_STORAGE_ERROR;
        return KREMOTE_FAILED;
    }
    q->log = &p->tier->log;
    q->epochs = &p->epochs;
    q->local_start = p->log.state.local_start;
    return kremote_read_poll(p->rm->remote, q, wait);
}

void kreplica_read_take(struct kremote_read *q, enum kremote_poll result, struct kwork *w)
{
    if (result == KREMOTE_READY) {
        kremote_read_take(q, w);
    } else if (result == KREMOTE_LOCAL) {
        w->read.offset = q->next;
    }
}

struct lone_read {
    struct kreplica_pause pause; // first
    struct kstore_task *task;
};

static void try_read(struct kreplica_pause *pause)
{
    struct kstore_task *t = ((struct lone_read *)pause)->task;
    struct kreplica *p = pause->replica;
    struct kwork *w = t->work;
    if (!p || w->error) {
        w->error = w->error ? w->error : KERR_NOT_LEADER_OR_FOLLOWER;
        kreplica_pause_fini(pause);
        mem_free(pause);
        t->done(t);
        return;
    }
    if (w->read.offset >= p->log.state.start && w->read.offset < p->log.state.local_start) {
        struct kremote_read q = {
            .offset = w->read.offset, .max = w->read.max, .committed = t->committed};
        enum kremote_poll result = kreplica_read_poll(p, &q, &pause->wait);
        if (result == KREMOTE_FAILED) {
            w->error = q.error;
            kreplica_pause_for(pause, FAILURE_MS);
        }
        if (result == KREMOTE_FAILED || result == KREMOTE_WAITS) {
            return;
        }
        kreplica_read_take(&q, result, w);
    }
    kreplica_pause_fini(pause);
    mem_free(pause);
    kreplica_read_begin(p->rm, t);
}

void kreplica_read_one(struct kstore_task *t)
{
    struct kreplica *p = kreplica_of(t->work);
    if (t->work->read.offset >= p->log.state.local_start) {
        kreplica_read_begin(p->rm, t);
        return;
    }
    struct lone_read *x = mem_alloc(sizeof(*x));
    x->task = t;
    kreplica_pause_init(&x->pause, p, try_read);
    try_read(&x->pause);
}
