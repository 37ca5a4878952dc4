// SPDX-License-Identifier: Apache-2.0
//
// Renames the folders of logs that do not belong on this broker. The job runs on the log lane, so
// it ends before a log of such a name is opened.
#include "base/mem.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/remove.h"
#include "broker/storage/store/store.h"

struct stray {
    struct stray *next;
    size_t dir;
    struct kstray is;
};

struct search {
    struct kstore_job job; // first
    struct arena mem;
    struct stray *strays;
    size_t dir;
    kstrays_filter *belongs;
    void *owner;
};

// A folder that cannot be opened is renamed all the same.
static enum err rename_folder(struct plog_dir *d, const struct kstray *x)
{
    struct plog *log;
    struct wall now = {x->removal.now_ms};
    if (x->removal.lossy > 0 && !plog_open(d, &x->id, &x->conf, PLOG_OPEN_EXISTING, now, &log) &&
        !plog_keep_log(&log, &x->removal)) {
        return ERR_OK;
    }
    return plog_make_stray(d, x->id.topic, x->id.partition);
}

static void run(struct env_job *job)
{
    const struct kstore *s = job->owner;
    for (const struct stray *x = ((struct search *)job)->strays; x; x = x->next) {
        enum err e = rename_folder(s->dirs[x->dir], &x->is);
        if (e) {
            log_warn(&s->env->log, "%s/%.*s-%d cannot be renamed, and is not served: %s",
                     s->dirs[x->dir]->path, SLICE_ARG(x->is.id.topic), x->is.id.partition,
                     err_text(e));
        }
    }
}

static void on_job(struct kstore *s, struct kstore_job *j)
{
    (void)s;
    arena_fini(&((struct search *)j)->mem);
    mem_free(j);
}

static void examine(void *ctx, struct slice topic, int32_t partition)
{
    struct search *search = ctx;
    struct kstray is = {.id = {.topic = topic, .partition = partition}};
    if (!search->belongs(search->owner, &is)) {
        struct stray *x = arena_alloc(&search->mem, sizeof(*x));
        is.id.topic = arena_copy(&search->mem, topic);
        *x = (struct stray){search->strays, search->dir, is};
        search->strays = x;
    }
}

void kstrays_set_aside(struct kstore *s, kstrays_filter *belongs, void *owner)
{
    struct search *search = mem_alloc(sizeof(*search));
    *search = (struct search){
        .job = {.job.run = run, .done = on_job}, .belongs = belongs, .owner = owner};
    for (; search->dir < s->dirs_n; search->dir++) {
        plog_dir_each_locked(s->dirs[search->dir], examine, search);
    }
    kstore_put_on_lane(s, ENV_LANE_LOG, &search->job);
}
