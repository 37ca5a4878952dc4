// SPDX-License-Identifier: Apache-2.0
//
// Takes the steps that goal.c derives, and removes the goals that are reached. The broker of the
// command does that, and so does the active controller. Each write names the state that it
// replaces, so they cannot harm each other.
#include <stdlib.h>

#include "broker/replication/link/job.h"
#include "broker/replication/link_rules/goal.h"

enum { PASSES_MAX = 20, CONFLICT_MS = 50 };

struct pursuit {
    struct klink_job job; // first
    int passes;
    const struct klink_write *last; // of the last pass
};

struct pass {
    int32_t steps[KLINK_STEP_REFUSE + 1]; // how many of each
};

static void take_step(struct pursuit *x, struct slice name, const struct klink_goal *g,
                      struct pass *pass)
{
    const struct kmetadata *meta = x->job.keeper->meta;
    const struct ktopic *t = ktopics_get(&meta->topics, name);
    struct kmirror m = kmirror_stored(meta, name);
    enum klink_step step =
        klink_next_step(g, x->job.name, t && !t->image->deleting ? t->image : NULL, &m);
    pass->steps[step]++;
    if (step == KLINK_STEP_PUT) {
        struct klink_write *w = klink_put_mirror(&x->job, name, &m);
        w->is_needed = false;
        x->last = w;
    }
}

static void remove_keys(struct pursuit *x, const struct klink_conf *conf, const char *prefix)
{
    struct arena *mem = &x->job.task.mem;
    struct kconfig all = klink_conf_below(conf, prefix, mem);
    struct kcluster_setting *keys = arena_alloc(mem, (size_t)all.own_n * sizeof(*keys));
    for (int32_t i = 0; i < all.own_n; i++) {
        const char *key = arena_fmt(mem, "%s%.*s", prefix, SLICE_ARG(all.own[i].key));
        keys[i] = (struct kcluster_setting){slice_str(key), SLICE_NULL};
    }
    struct klink_write *w =
        klink_put_keys_if(&x->job, klink_version_of(conf, mem), (struct kconfig){keys, all.own_n});
    w->is_needed = false;
    x->last = w;
}

static void run_pass(struct ktask *t);

static void on_written(struct ktask *t)
{
    struct pursuit *x = (struct pursuit *)t;
    int16_t error = x->last->error;
    if (x->passes++ == PASSES_MAX || (error && error != KERR_INVALID_UPDATE_VERSION)) {
        ktask_fail(t, error ? error : KERR_REQUEST_TIMED_OUT,
                   "the cluster has not stored all changes of the mirrors yet, and goes on: %s",
                   kerr_name(error ? error : KERR_REQUEST_TIMED_OUT));
    } else {
        ktask_after(t, x->passes > 2 ? CONFLICT_MS : 0, run_pass);
    }
}

static void run_pass(struct ktask *t)
{
    struct pursuit *x = (struct pursuit *)t;
    struct klink_conf conf = klink_conf_of(&x->job);
    struct kconfig goals = klink_conf_below(&conf, KLINK_GOAL, &t->mem);
    struct klink_goal common = klink_goal_read(kconfig_own(goals, SLICE_LIT(KLINK_GOAL_ALL)));
    struct slice *named = arena_alloc(&t->mem, (size_t)(goals.own_n + 1) * sizeof(*named));
    struct pass pass = {0};
    for (int32_t i = 0; i < goals.own_n; i++) {
        struct klink_goal g = klink_goal_read(goals.own[i].value);
        named[i] = goals.own[i].key;
        take_step(x, named[i], &g, &pass); // KLINK_GOAL_ALL is the name of no topic
    }
    qsort(named, (size_t)goals.own_n, sizeof(*named), klinks_compare);
    for (const struct slice *name = klinks_list(x->job.keeper->meta, KMIRRORS_FOLDER, &t->mem);
         common.aim && name->p; name++) {
        if (!bsearch(name, named, (size_t)goals.own_n, sizeof(*named), klinks_compare)) {
            take_step(x, *name, &common, &pass);
        }
    }
    bool is_reached = goals.own_n && !pass.steps[KLINK_STEP_PUT] && !pass.steps[KLINK_STEP_WAIT];
    if (is_reached) {
        bool deletes = common.aim == KLINK_AIM_DELETE && !pass.steps[KLINK_STEP_REFUSE];
        remove_keys(x, &conf, deletes ? "" : KLINK_GOAL);
    }
    if (is_reached || pass.steps[KLINK_STEP_PUT]) {
        ktask_then(t, on_written);
    }
}

struct klink_job *klink_pursue(struct klink_job *parent)
{
    struct klink_conf conf = klink_conf_of(parent);
    if (!klink_conf_below(&conf, KLINK_GOAL, &parent->task.mem).own_n) {
        return NULL;
    }
    struct pursuit *x = klink_job_child(parent, sizeof(*x));
    ktask_then(&x->job.task, run_pass);
    return &x->job;
}
