// SPDX-License-Identifier: Apache-2.0
//
// The first job of the client's queue is the one that runs.
#include "broker/outbound/client/job.h"

#include "broker/outbound/client/parts.h"

static void run(struct env_job *job)
{
    struct kjob *j = (struct kjob *)job;
    j->run(j);
}

void kjob_init(struct kjob *j, struct ktask *t)
{
    must(!t->job);
    t->job = j;
    j->task = t;
}

static void spawn(struct kclient *c, struct kjob *j)
{
    j->job = (struct env_job){.run = run};
    c->loop->env->ops->spawn(c->loop->env, ENV_WORK_COMPUTE, &j->job);
}

void kjob_begin(struct kjob *j)
{
    struct kclient *c = j->task->client;
    must(!j->is_queued);
    ktask_hold(j->task);
    j->is_queued = true;
    TAILQ_INSERT_TAIL(&c->jobs, j, link);
    if (TAILQ_FIRST(&c->jobs) == j) {
        spawn(c, j);
    }
}

bool kjob_on_done(struct kclient *c, struct env_job *job)
{
    if (job->run != run) {
        return c && kdecoding_on_job(c->decoding, job);
    }
    struct kjob *j = (struct kjob *)job;
    TAILQ_REMOVE(&c->jobs, j, link);
    j->is_queued = false;
    if (!TAILQ_EMPTY(&c->jobs)) {
        spawn(c, TAILQ_FIRST(&c->jobs));
    }
    if (j->task) {
        ktask_release(j->task);
    } else {
        struct arena mem = j->mem; // *j lies in it
        j->fini(j);
        arena_fini(&mem);
    }
    return true;
}

void kjob_leave(struct kjob *j)
{
    struct ktask *t = j->task;
    t->job = NULL;
    j->task = NULL;
    if (TAILQ_FIRST(&t->client->jobs) == j) {
        j->mem = t->mem;
        t->mem = (struct arena){0};
        return;
    }
    if (j->is_queued) {
        TAILQ_REMOVE(&t->client->jobs, j, link);
    }
    j->fini(j);
}
