// SPDX-License-Identifier: Apache-2.0
//
// Renames the folders of logs that do not belong on this broker. The job runs on the log lane, so
// it ends before a log of such a name is opened.
#include "base/mem.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/store/store.h"

struct stray {
    struct stray *next;
    size_t dir;
    struct slice topic;
    int32_t partition;
};

struct search {
    struct kstore_job job; // first
    struct arena mem;
    struct stray *strays;
    size_t dir;
    kstrays_filter *belongs;
    void *owner;
};

static void run(struct env_job *job)
{
    const struct kstore *s = job->owner;
    for (const struct stray *x = ((struct search *)job)->strays; x; x = x->next) {
        enum err e = plog_make_stray(s->dirs[x->dir], x->topic, x->partition);
        if (e) {
            log_warn(&s->env->log, "%s/%.*s-%d cannot be renamed, and is not served: %s",
                     s->dirs[x->dir]->path, SLICE_ARG(x->topic), x->partition, err_text(e));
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
    if (!search->belongs(search->owner, topic, partition)) {
        struct stray *x = arena_alloc(&search->mem, sizeof(*x));
        *x =
            (struct stray){search->strays, search->dir, arena_copy(&search->mem, topic), partition};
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
