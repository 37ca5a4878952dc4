// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/trash.h"

#include <stdlib.h>

#include "base/mem.h"
#include "broker/replication/replica/manager.h"

enum { PAUSE_MS = 1000 };

static void run_task(struct env_job *job)
{
    struct ktrash_task *t = (struct ktrash_task *)job;
    t->run(t, job->owner);
}

static void on_task(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    struct ktrash_task *t = (struct ktrash_task *)j;
    t->done(t);
}

void ktrash_task_begin(struct kreplicas *rm, struct ktrash_task *t)
{
    t->job = (struct kstore_job){.job.run = run_task, .done = on_task};
    t->now = rm->env->wall;
    kstore_put_on_lane(rm->store, ENV_LANE_LOG, &t->job);
}

// ---- the note of a topic

struct noting {
    struct ktrash_task task; // first
    struct trash_note note;
    struct arena mem;
    int64_t period_ms;
};

static void write_note(struct ktrash_task *t, struct kstore *s)
{
    struct noting *x = (struct noting *)t;
    size_t dir = 0;
    while (dir < s->dirs_n && (s->dirs_failed[dir] || s->dirs_full[dir])) {
        dir++;
    }
    struct plog_disposal d = {&s->trash, dir, t->now, x->period_ms};
    enum err e = dir < s->dirs_n ? plog_trash_put_note(d, &x->note) : ERR_NOSPACE;
    if (e) {
        log_warn(&s->env->log,
                 "the settings and offsets of the deleted topic %.*s cannot be kept: %s",
                 SLICE_ARG(x->note.topic), err_text(e));
    }
}

static void on_noted(struct ktrash_task *t)
{
    arena_fini(&((struct noting *)t)->mem);
    mem_free(t);
}

void ktrash_put_note(struct kreplicas *rm, struct trash_note note, struct arena *mem,
                     int64_t period_ms)
{
    struct noting *x = mem_alloc(sizeof(*x));
    *x = (struct noting){{.run = write_note, .done = on_noted}, note, *mem, period_ms};
    *mem = (struct arena){0};
    ktrash_task_begin(rm, &x->task);
}

// ---- sweeps

static void sweep(struct ktrash_task *t, struct kstore *s)
{
    struct ktrash *x = (struct ktrash *)t;
    x->sweep.now = t->now;
    x->has_more = plog_trash_sweep(&s->trash, &x->sweep);
}

static void on_swept(struct ktrash_task *t)
{
    struct kreplicas *rm = t->owner;
    rm->trash.sweeps = false;
    kloop_after(rm->loop, &rm->trash.pause, rm->trash.has_more ? 0 : PAUSE_MS);
}

// The folder of an undeleted topic stays in the trash until its log is opened, however late.
static size_t find_wanted(struct kreplicas *rm)
{
    struct ktrash *x = &rm->trash;
    size_t n = 0;
    const struct kreplica *p;
    TAILQ_FOREACH (p, &rm->all, link) {
        if (p->state == KREPLICA_OPENING || p->state == KREPLICA_OFFLINE) {
            mem_grow((void **)&x->wanted, &x->wanted_cap, n + 1, sizeof(*x->wanted));
            memcpy(&x->wanted[n].topic_id, p->topic->image->id, sizeof(p->topic->image->id));
            x->wanted[n++].partition = p->index;
        }
    }
    if (n) {
        qsort(x->wanted, n, sizeof(*x->wanted), plog_trash_compare);
    }
    return n;
}

void ktrash_run(struct kreplicas *rm)
{
    struct ktrash *x = &rm->trash;
    if (x->sweeps || x->pause.place || !rm->store->trash.has_any || kloop_is_stopping(rm->loop)) {
        return;
    }
    size_t wanted_n = find_wanted(rm);
    x->sweep = (struct plog_sweep){.knows_topics = rm->meta->ready,
                                   .wanted = x->wanted,
                                   .wanted_n = wanted_n,
                                   .dirs_full = rm->store->dirs_full};
    x->task = (struct ktrash_task){.run = sweep, .done = on_swept, .owner = rm};
    x->sweeps = true;
    ktrash_task_begin(rm, &x->task);
}

void ktrash_fini(struct kreplicas *rm)
{
    mem_free(rm->trash.wanted);
}
