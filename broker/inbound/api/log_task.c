// SPDX-License-Identifier: Apache-2.0
#include "broker/inbound/api/log_task.h"
#include "base/hash.h"

static void on_work(struct kstore_task *task, struct kwork *w)
{
    ((struct klog_task *)task)->put(task->owner, w, w->item);
}

static void on_done(struct kstore_task *task)
{
    struct klog_task *t = (struct klog_task *)task;
    if (t->done) {
        t->done(t);
    } else {
        krequest_respond(task->owner, t->response);
    }
}

struct klog_task *klog_task_new(struct krequest *r, enum kstore_task_op op, int32_t partitions,
                                const void *response, klog_task_put *put)
{
    size_t n = (size_t)partitions;
    struct klog_task *t = arena_alloc(&r->mem, sizeof(*t));
    *t = (struct klog_task){.response = response, .put = put, .seen_n = 2 * n + 1};
    t->task = (struct kstore_task){.op = op, .owner = r, .on_work = on_work, .done = on_done};
    t->task.work = arena_alloc(&r->mem, n * sizeof(*t->task.work));
    return t;
}

bool klog_task_repeats(struct klog_task *t, const struct kreplica *p)
{
    if (!t->seen) {
        t->seen = arena_zalloc(&krequest_of(t->task.owner)->mem, t->seen_n * sizeof(*t->seen));
    }
    size_t i = hash_bytes(0, slice_of(&p, sizeof(p))) % t->seen_n;
    while (t->seen[i] && t->seen[i] != p) {
        i = (i + 1) % t->seen_n;
    }
    bool repeated = t->seen[i] != NULL;
    t->seen[i] = p;
    return repeated;
}

void klog_task_add(struct klog_task *t, struct kwork work, void *item)
{
    work.item = item;
    t->task.work[t->task.work_n++] = work;
}

void klog_task_serve(struct klog_task *t)
{
    struct krequest *r = t->task.owner;
    if (t->task.work_n) {
        kstore_put(r->handlers->store, &t->task);
    } else {
        krequest_respond(r, t->response);
    }
}
