// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/remote/transfer.h"

#include <stdio.h>

#include "broker/config/remote.h"

enum { OTHER_THREADS = 16 };

void ktransfers_init(struct ktransfers *all, struct kloop *loop, const struct ksettings *set,
                     struct kbucket *bucket)
{
    *all = (struct ktransfers){.loop = loop, .set = set, .bucket = bucket};
    for (int i = 0; i < KTRANSFER_KINDS; i++) {
        TAILQ_INIT(&all->kinds[i].waiting);
        TAILQ_INIT(&all->kinds[i].running);
    }
}

int64_t ktransfers_max(const struct ktransfers *all, enum ktransfer_kind kind)
{
    const struct ksettings *set = all->set;
    int64_t n = kind == KTRANSFER_READ     ? set->remote_read_threads
                : kind == KTRANSFER_COPY   ? set->remote_copy_threads
                : kind == KTRANSFER_DELETE ? set->remote_delete_threads
                                           : OTHER_THREADS;
    return n > 0 ? n : OTHER_THREADS;
}

bool ktransfers_have_room(const struct ktransfers *all, enum ktransfer_kind kind)
{
    return all->kinds[kind].running_n < ktransfers_max(all, kind);
}

static void run(struct env_job *job)
{
    struct ktransfer *t = (struct ktransfer *)job;
    if (t->call.is_cancelled) {
        snprintf(t->call.why, sizeof(t->call.why), "the transfer was cancelled");
        t->err = ERR_IO;
    } else {
        t->err = t->run(t);
    }
}

static void start_waiting(struct ktransfers *all, enum ktransfer_kind kind)
{
    struct ktransfer_queue *q = &all->kinds[kind];
    struct env *env = all->loop->env;
    for (struct ktransfer *t; ktransfers_have_room(all, kind) && (t = TAILQ_FIRST(&q->waiting));) {
        TAILQ_REMOVE(&q->waiting, t, link);
        TAILQ_INSERT_TAIL(&q->running, t, link);
        q->running_n++;
        env->ops->aside(env, &t->job);
    }
}

// Kafka's key can change at any time.
void ktransfers_run(struct ktransfers *all)
{
    int64_t kafkas = all->set->remote_copy_rate, plugins = all->set->remote->copy_rate;
    kbucket_set_rate(all->bucket, kafkas < plugins ? kafkas : plugins);
}

void ktransfer_begin(struct ktransfers *all, struct ktransfer *t)
{
    must(t->run);
    must(t->done);
    bool is_bulk = t->kind == KTRANSFER_COPY || t->kind == KTRANSFER_READ;
    t->job = (struct env_job){.run = run, .owner = all, .weight = is_bulk};
    ktransfers_run(all);
    kbucket_call_init(&t->call, all->bucket);
    t->call.is_cancelled = kloop_is_stopping(all->loop);
    TAILQ_INSERT_TAIL(&all->kinds[t->kind].waiting, t, link);
    start_waiting(all, t->kind);
}

void ktransfer_cancel(struct ktransfer *t)
{
    t->call.is_cancelled = true;
}

void ktransfers_cancel(struct ktransfers *all)
{
    for (int i = 0; i < KTRANSFER_KINDS; i++) {
        struct ktransfer *t;
        TAILQ_FOREACH (t, &all->kinds[i].waiting, link) {
            ktransfer_cancel(t);
        }
        TAILQ_FOREACH (t, &all->kinds[i].running, link) {
            ktransfer_cancel(t);
        }
    }
}

bool ktransfers_on_job(struct ktransfers *all, struct env_job *job)
{
    if (job->owner != all) {
        return false;
    }
    struct ktransfer *t = (struct ktransfer *)job;
    struct ktransfer_queue *q = &all->kinds[t->kind];
    TAILQ_REMOVE(&q->running, t, link);
    q->running_n--;
    q->requests += t->call.requests;
    q->bytes_read += t->call.bytes_read;
    q->bytes_written += t->call.bytes_written;
    q->errors += t->err && !t->call.is_cancelled;
    start_waiting(all, t->kind);
    t->done(t);
    return true;
}

bool ktransfers_are_idle(const struct ktransfers *all)
{
    for (int i = 0; i < KTRANSFER_KINDS; i++) {
        if (all->kinds[i].running_n) {
            return false;
        }
    }
    return true;
}
