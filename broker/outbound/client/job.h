// SPDX-License-Identifier: Apache-2.0
//
// struct kjob: a computation of a task on another thread. A client runs one at a time, so a console
// takes at most one core from its broker.
//
// The job lies in the arena of its task, and uses no memory that the task's caller may free. If the
// task is finished while the job runs, the job keeps the arena until it has ended.
#pragma once

#include "broker/outbound/client/task.h"

struct kjob {
    struct env_job job; // private; first
    void (*run)(struct kjob *j);
    void (*fini)(struct kjob *j); // runs once, on the loop, before the arena is freed

    // Private.
    struct ktask *task; // NULL: it is finished
    struct arena mem;   // of that task
    TAILQ_ENTRY(kjob) link;
    bool is_queued;
};

void kjob_init(struct kjob *j, struct ktask *t); // after `run` and `fini` are set; one for a task
// The next stage of the task waits for run(). A job may begin again then. It needs env's spawn().
void kjob_begin(struct kjob *j);
bool kjob_on_done(struct kclient *c, struct env_job *job); // false: it belongs to another part
void kjob_leave(struct kjob *j);                           // for ktask_fini()
