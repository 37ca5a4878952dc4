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
    q->log_end = p->core.log.end;
    q->local_start = q->local_start ? q->local_start : p->log.state.local_start;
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
    bool is_of_copy;
};

static bool has_copy(const struct kreplica *p, int64_t offset)
{
    int64_t end;
    return p->tier && ktier_list_find(&p->tier->log.list, &p->epochs, offset, &end);
}

bool kreplica_may_have_copy(struct kreplica *p, int64_t offset)
{
    return p->tier && (!p->tier->log.is_loaded || has_copy(p, offset));
}

static void try_read(struct kreplica_pause *pause)
{
    struct kstore_task *t = ((struct lone_read *)pause)->task;
    struct kreplica *p = pause->replica;
    struct kwork *w = t->work;
    bool is_of_copy = ((struct lone_read *)pause)->is_of_copy;
    if (!p || w->error) {
        w->error = w->error ? w->error : KERR_NOT_LEADER_OR_FOLLOWER;
        kreplica_pause_fini(pause);
        mem_free(pause);
        t->done(t);
        return;
    }
    if (is_of_copy ||
        (w->read.offset >= p->log.state.start && w->read.offset < p->log.state.local_start)) {
        struct kremote_read q = {.local_start = is_of_copy ? w->read.offset + 1 : 0,
                                 .offset = w->read.offset,
                                 .max = w->read.max,
                                 .committed = t->committed,
                                 .keeps_empty = t->keeps_empty,
                                 .error = KERR_KAFKA_STORAGE_ERROR};
        enum kremote_poll result = is_of_copy && !has_copy(p, q.offset)
                                       ? KREMOTE_FAILED
                                       : kreplica_read_poll(p, &q, &pause->wait);
        if (is_of_copy && result == KREMOTE_LOCAL) { // the object has no such record
            q.error = KERR_UNKNOWN_SERVER_ERROR;
            result = KREMOTE_FAILED;
        }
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

static void begin_lone_read(struct kstore_task *t, bool is_of_copy)
{
    struct lone_read *x = mem_alloc(sizeof(*x));
    x->task = t;
    x->is_of_copy = is_of_copy;
    kreplica_pause_init(&x->pause, kreplica_of(t->work), try_read);
    try_read(&x->pause);
}

void kreplica_read_one(struct kstore_task *t)
{
    struct kreplica *p = kreplica_of(t->work);
    if (t->work->read.offset >= p->log.state.local_start) {
        kreplica_read_begin(p->rm, t);
    } else {
        begin_lone_read(t, false);
    }
}

void kreplica_read_copy(struct kstore_task *t)
{
    begin_lone_read(t, true);
}
