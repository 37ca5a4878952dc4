// SPDX-License-Identifier: Apache-2.0
//
// Writes the latest stamp of the metadata (broker/storage/files/stamp.h) to all log directories. A
// write that fails leaves a lower stamp, which raises no false alarm.
#include "broker/storage/log/dir.h"
#include "broker/storage/store/store.h"

static void run(struct env_job *job)
{
    struct kstore *s = job->owner;
    for (size_t i = 0; i < s->dirs_n; i++) {
        const char *dir = s->dirs[i]->path;
        struct plog_stamp *stored = &s->stamps.stored[i];
        if (!s->dirs_failed[i] && (stored->count || !plog_stamp_get(s->env, dir, stored))) {
            (void)!plog_stamp_put(s->env, dir, s->stamps.running, stored);
        }
    }
}

static void on_job(struct kstore *s, struct kstore_job *j)
{
    (void)j;
    s->stamps.runs = false;
    kstamps_put(s, s->stamps.latest.count);
}

void kstamps_put(struct kstore *s, int64_t count)
{
    struct kstamps *x = &s->stamps;
    x->latest.count = count;
    if (!x->runs && x->running.count != count) {
        x->runs = true;
        x->running = x->latest;
        x->job = (struct kstore_job){.job.run = run, .done = on_job};
        kstore_spawn(s, ENV_WORK_WAIT, &x->job);
    }
}
