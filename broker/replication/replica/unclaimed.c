// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/unclaimed.h"

#include "broker/base/text.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/log/folder.h"

// The search is repeated while it finds marked folders, because an operator can remove them.
enum { PAUSE_MS = 1000, PAUSE_PER_FOLDER_MS = 5 };

static bool were_restored(const struct kreplicas *rm)
{
    return rm->store->stamps.latest.era > 0;
}

// A log or a topic without an id matches any.
static bool is_claimed(const struct kreplicas *rm, const struct plog_unserved *f)
{
    static const uint8_t none[sizeof(f->id.topic_id)];
    const struct ktopic *t = ktopics_get(&rm->meta->topics, f->id.topic);
    if (f->is_stray || !t || f->id.partition >= t->image->partitions_n) {
        return false;
    }
    const struct kcluster_partition *p = &t->image->partitions[f->id.partition];
    return kcluster_ids_have(p->replicas, p->replicas_n, rm->self) &&
           (!t->has_id || memcmp(f->id.topic_id, none, sizeof(none)) == 0 ||
            memcmp(f->id.topic_id, t->image->id, sizeof(none)) == 0);
}

// ---- the search

static void list(struct kfolder_search *s)
{
    const struct kstore *store = s->rm->store;
    s->folders = NULL;
    for (size_t i = 0; i < store->dirs_n; i++) {
        enum err e = plog_unserved_list(store->dirs, i, &s->mem, &s->folders);
        s->error = s->error ? s->error : e;
    }
}

static void run(struct env_job *job)
{
    struct kfolder_search *s = (struct kfolder_search *)job;
    list(s);
    if (s->change && !s->error) {
        s->error = s->change(s);
        list(s);
    }
    for (struct plog_unserved *f = s->folders; f && s->finds_ends && !s->error; f = f->next) {
        s->error = plog_unserved_find_end(s->rm->store->dirs[f->dir], f);
    }
}

static void report(struct kreplicas *rm)
{
    struct kcluster_change *change = kcluster_change_new(KCLUSTER_UNCLAIMED, 0);
    for (const struct plog_unserved *f = rm->unclaimed.folders; f; f = f->next) {
        if (f->is_marked) {
            kcluster_change_add_target(change, f->id.topic, f->id.partition);
        }
    }
    if (change->targets_n) {
        kloop_after(rm->loop, &rm->unclaimed.timer,
                    PAUSE_MS + (int64_t)change->targets_n * PAUSE_PER_FOLDER_MS);
    }
    kchange_send(rm->admin, change);
}

static void on_job(struct kstore *store, struct kstore_job *j)
{
    struct kfolder_search *s = (struct kfolder_search *)j;
    struct kreplicas *rm = s->rm;
    for (struct plog_unserved **f = &s->folders; *f;) {
        (*f)->is_marked &= were_restored(rm);
        if (is_claimed(rm, *f)) {
            *f = (*f)->next;
        } else {
            f = &(*f)->next;
        }
    }
    arena_fini(&rm->unclaimed.mem);
    rm->unclaimed.mem = s->mem;
    rm->unclaimed.folders = s->folders;
    s->mem = (struct arena){0};
    if (were_restored(rm) && !kloop_is_stopping(store->loop)) {
        report(rm);
    }
    s->done(s);
}

void kfolder_search_begin(struct kreplicas *rm, struct kfolder_search *s)
{
    s->rm = rm;
    s->error = ERR_OK;
    s->job = (struct kstore_job){.job.run = run, .done = on_job};
    kstore_put_on_lane(rm->store, ENV_LANE_LOG, &s->job);
}

static void on_searched(struct kfolder_search *s)
{
    s->rm->unclaimed.runs = false;
}

static void on_timer(void *owner)
{
    struct kreplicas *rm = owner;
    if (!rm->unclaimed.runs && !kloop_is_stopping(rm->loop)) {
        rm->unclaimed.runs = true;
        kfolder_search_begin(rm, &rm->unclaimed.search);
    }
}

// The first report must come before the first request that could create a topic.
void kunclaimed_init(struct kreplicas *rm)
{
    struct kunclaimed *u = &rm->unclaimed;
    ktimer_init(&u->timer, on_timer, rm);
    u->search = (struct kfolder_search){.done = on_searched, .rm = rm};
    if (were_restored(rm)) {
        list(&u->search);
        on_job(rm->store, &u->search.job);
    }
}

void kunclaimed_fini(struct kreplicas *rm)
{
    arena_fini(&rm->unclaimed.mem);
}

// ---- findings

// A partition that exists may lack the folder's records. An internal topic is not created over its
// folders, so all groups or transactions wait.
static bool degrades(const struct kreplicas *rm, const struct plog_unserved *f)
{
    return ktopics_have_partition(&rm->meta->topics, f->id.topic, f->id.partition) ||
           ktopic_name_is_internal(f->id.topic);
}

void kunclaimed_find(const struct kreplicas *rm, struct kfindings *to)
{
    const char *example = NULL;
    bool is_degraded = false;
    int32_t n = 0;
    for (const struct plog_unserved *f = rm->unclaimed.folders; f; f = f->next) {
        if (f->is_marked && !is_claimed(rm, f)) {
            example = is_degraded ? example : f->name;
            is_degraded |= degrades(rm, f);
            n++;
        }
    }
    if (n) {
        kfindings_add(to, "unclaimed_folders", is_degraded ? KFINDING_DEGRADED : KFINDING_NOTICE,
                      "broker %d has folders that the restored metadata lack (%d, such as %s); "
                      "`reeve kafka adopt` lists and adopts them",
                      to->self, n, example);
    }
}

static void count_stray(void *n, const char *name, uint64_t size)
{
    (void)size;
    *(int32_t *)n += plog_folder_is_stray(name);
}

void kunclaimed_find_strays(const struct kstore *s, struct kfindings *to)
{
    for (size_t i = 0; i < s->dirs_n; i++) {
        int32_t n = 0;
        if (!s->env->ops->list_dirs(s->env, s->dirs[i]->path, count_stray, &n) && n) {
            kfindings_add(to, "stray_folders", KFINDING_NOTICE,
                          "broker %d does not serve the folders %s/*" PLOG_STRAY " (%d); see "
                          "`reeve kafka adopt --help` before you delete them",
                          to->self, s->dirs[i]->path, n);
        }
    }
}
