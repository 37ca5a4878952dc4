// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/removals.h"

#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/metadata/leaders.h"
#include "broker/replication/replica/lifecycle.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/files/topicid.h"
#include "broker/storage/folders/purge.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/remove.h"

// A replica that has moved away from a partition with a lossy election. Only its log can tell
// whether it has followed since.
struct doubt {
    struct doubt *next;
    struct plog_id id;
    struct plog_conf conf;
    struct kremoval removal;
};

struct removals {
    struct kstore_task task; // first
    struct kwork work;
    struct kstore_log log; // it is never opened
    struct kcluster_update *update;
    struct doubt *doubts;
    int64_t *periods_ms; // of each removal
    size_t folders;      // that were deleted
    bool has_failed;
};

static struct plog_id id_of(const struct kcluster_removal *r, int32_t i)
{
    struct plog_id id = {.topic = r->topic, .partition = r->partitions[i]};
    memcpy(id.topic_id, r->topic_id, sizeof(id.topic_id));
    return id;
}

// ---- in the job

static bool is_deleted(void *removals, struct plog_id *id, int64_t *period_ms)
{
    const struct removals *x = removals;
    for (int32_t k = 0; k < x->update->removals_n; k++) {
        const struct kcluster_removal *r = &x->update->removals[k];
        if (r->version < 0 && memcmp(r->topic_id, id->topic_id, sizeof(r->topic_id)) == 0) {
            id->topic = r->topic;
            *period_ms = x->periods_ms[k];
            return true;
        }
    }
    return false;
}

// The folders of other topics, and those without an id, are left to plog_purge().
static enum err remove_doubted(struct plog_dir *d, const struct doubt *x, struct wall now)
{
    static const uint8_t no_id[16];
    const struct plog_entry *entry = plog_dir_entry(d, x->id.topic, x->id.partition, false);
    if (!entry || entry->is_open) {
        return ERR_OK;
    }
    char path[PLOG_PATH_MAX];
    uint8_t found[16];
    plog_dir_path(d, entry, path);
    enum err e = plog_topic_id_check(d->env, path, no_id, found);
    if (e || memcmp(found, x->id.topic_id, sizeof(found)) != 0) {
        return e;
    }
    struct plog *log;
    e = plog_open(d, &x->id, &x->conf, PLOG_OPEN_EXISTING, now, &log);
    if (e) {
        return e == ERR_NOTFOUND ? ERR_OK : e;
    }
    return plog_keep_aside(d, &x->id) ? plog_close_as_stray(&log)
                                      : plog_remove_log(&log, &x->removal);
}

// A broker that was only cut off may have seen the next topic of the name first, and has then
// renamed the folders.
static enum err purge_dir(struct removals *x, struct kstore *s, size_t dir)
{
    struct plog_dir *d = s->dirs[dir];
    const struct kcluster_update *u = x->update;
    enum err first = ERR_OK;
    bool has_deletions = false;
    for (const struct doubt *doubt = x->doubts; doubt; doubt = doubt->next) {
        enum err e = remove_doubted(d, doubt, x->task.now);
        if (e) {
            return e;
        }
    }
    for (const struct kcluster_removal *r = u->removals; r < u->removals + u->removals_n; r++) {
        has_deletions |= r->version < 0;
        enum kremoval_reason reason = r->version < 0 ? KREMOVAL_TOPIC_DELETED : KREMOVAL_REASSIGNED;
        struct plog_disposal how =
            kopener_disposal(s, dir, x->task.now, x->periods_ms[r - u->removals]);
        for (int32_t i = 0; i < r->partitions_n; i++) {
            struct plog_id id = id_of(r, i);
            bool was_there = false;
            enum err e = r->version < 0 ? ERR_OK : plog_keep_aside(d, &id);
            e = e ? e : plog_purge(how, &id, reason, &was_there);
            first = first ? first : e;
            x->folders += was_there && !e;
        }
    }
    if (first || !has_deletions) {
        return first;
    }
    return plog_purge_strays(kopener_disposal(s, dir, x->task.now, 0), is_deleted, x);
}

static void run(struct kstore *s, struct kstore_task *task)
{
    struct removals *x = (struct removals *)task;
    for (size_t i = 0; i < s->dirs_n; i++) {
        enum err e = purge_dir(x, s, i);
        if (e) {
            log_warn(&s->env->log,
                     "%s: the folders of deleted or moved replicas stay until the next start: %s",
                     s->dirs[i]->path, err_text(e));
            x->has_failed = true;
        }
    }
}

// ---- on the loop

static void on_done(struct kstore_task *task)
{
    struct removals *x = (struct removals *)task;
    struct kreplicas *rm = task->owner;
    if (x->folders) {
        log_info(&rm->env->log,
                 "deleted the folders of replicas that were deleted or moved while this broker "
                 "was away (%zu)",
                 x->folders);
    }
    for (int32_t i = 0; i < x->update->removals_n && !x->has_failed; i++) {
        kreaper_end_removal(rm->remote, &x->update->removals[i]);
    }
    kcluster_update_free(&x->update);
    mem_free(x);
}

static void add_doubts(struct removals *x, const struct kreplicas *rm,
                       const struct kcluster_removal *r)
{
    const struct ktopic *t =
        ktopics_get_id(&rm->meta->topics, (const struct kmsg_uuid *)r->topic_id);
    for (int32_t i = 0; t && r->version >= 0 && !t->image->deleting && i < r->partitions_n; i++) {
        const struct kcluster_partition *state =
            ktopics_have_partition(&rm->meta->topics, t->image->name, r->partitions[i])
                ? kleaders_latest(t, r->partitions[i])
                : NULL;
        if (state && state->lossy_epoch > 0) {
            struct doubt *doubt = arena_alloc(&x->update->mem, sizeof(*doubt));
            *doubt = (struct doubt){.next = x->doubts,
                                    .id = id_of(r, i),
                                    .conf = kreplicas_log_conf(rm, &t->conf),
                                    .removal = {.reason = KREMOVAL_REASSIGNED,
                                                .leader_epoch = state->leader_epoch,
                                                .now_ms = rm->env->wall.ms,
                                                .lossy = state->lossy_epoch}};
            memcpy(doubt->removal.topic_id, r->topic_id, sizeof(r->topic_id));
            x->doubts = doubt;
        }
    }
}

void kremovals_begin(struct kreplicas *rm, struct kcluster_update *update)
{
    if (kloop_is_closing(rm->loop)) {
        kcluster_update_free(&update);
        return;
    }
    for (int32_t k = 0; k < update->removals_n; k++) {
        for (int32_t i = 0; i < update->removals[k].partitions_n; i++) {
            struct plog_id id = id_of(&update->removals[k], i);
            kmoves_on_purge(rm->store, &id);
        }
    }
    struct removals *x = mem_zalloc(sizeof(*x));
    x->update = update;
    x->periods_ms = arena_alloc(&update->mem, (size_t)update->removals_n * sizeof(int64_t));
    for (int32_t k = 0; k < update->removals_n; k++) {
        x->periods_ms[k] = ktopic_trash_ms_of_removal(rm->meta, &update->removals[k]);
        add_doubts(x, rm, &update->removals[k]);
    }
    x->work = (struct kwork){.log = &x->log, .open.id.topic = SLICE_LIT("")};
    x->task = (struct kstore_task){.op = KSTORE_DELETE,
                                   .work = &x->work,
                                   .work_n = 1,
                                   .owner = rm,
                                   .run = run,
                                   .done = on_done};
    kstore_put(rm->store, &x->task);
}

// ---- for `reeve kafka status`

static int32_t awaited_broker(const struct kmetadata *meta, const struct ktopic *t)
{
    for (int32_t i = 0; t->image->deleting && i < t->image->partitions_n; i++) {
        const struct kcluster_partition *p = &t->image->partitions[i];
        for (int32_t k = 0; k < p->replicas_n; k++) {
            const struct kcluster_broker *b = kbrokers_member(meta, p->replicas[k]);
            if (!kbrokers_find(meta, p->replicas[k]) && !(b && b->cleans_up && t->has_id)) {
                return p->replicas[k];
            }
        }
    }
    return -1;
}

void kremovals_find(const struct kreplicas *rm, struct kfindings *to)
{
    size_t at = 0;
    bool controls = rm->meta->controller == rm->self;
    for (const struct ktopic *t; controls && (t = ktopics_next(&rm->meta->topics, &at));) {
        int32_t id = awaited_broker(rm->meta, t);
        if (id >= 0) {
            kfindings_add(to, "deletion_waits", KFINDING_DEGRADED,
                          "the deletion of topic %.*s waits for broker %d; start a broker with "
                          "that id, on an empty disk if it is lost",
                          SLICE_ARG(t->image->name), id);
        }
    }
}
