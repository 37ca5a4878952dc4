// SPDX-License-Identifier: Apache-2.0
//
// ListTrash, PurgeTrash and RestoreOffsets: the steps of `reeve kafka topic undelete`
// (broker/operate/manage/undeletion.h). AdoptFolders writes the metadata.
#include "broker/coordination/runtime/coordinators.h"
#include "broker/coordination/runtime/deleted_topic.h"
#include "broker/inbound/api/handlers.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/folders/unserved.h"
#include "broker/storage/log/dir.h"
#include "broker/storage/log/incomplete.h"

enum { HOLD_MS = 5 * 60 * 1000 }; // in which the client is to write the metadata

static bool is_same(const struct kmsg_uuid *a, const struct kmsg_uuid *b)
{
    return memcmp(a, b, sizeof(*a)) == 0;
}

struct visit {
    struct ktrash_task task; // first
    void *response;
};

// The job has the request's memory until it is done.
static void begin_visit(struct krequest *r, const struct kmsg_struct *response,
                        struct ktrash_task task)
{
    struct visit *v = arena_alloc(&r->mem, sizeof(*v));
    *v = (struct visit){task, krequest_make(r, response, 1)};
    v->task.owner = r;
    ktrash_task_begin(r->handlers->replicas, &v->task);
}

static void respond(struct ktrash_task *t)
{
    krequest_respond(t->owner, ((struct visit *)t)->response);
}

// ---- ListTrash

static bool is_listed(const struct kstore *s, const struct plog_trashed *x, struct wall now)
{
    return !x->is_gone && !s->dirs_failed[x->dir] &&
           (x->expires_ms > now.ms || x->held_until_ms > now.ms);
}

static void list_topics(struct ktrash_task *t, struct kstore *s)
{
    struct krequest *r = t->owner;
    struct list_trash_response *to = ((struct visit *)t)->response;
    struct trash_topic *last = NULL;
    to->topics = kmsg_make(&r->mem, &kmsg_trash_topic, (int32_t)s->trash.n);
    for (size_t i = 0; i < s->trash.n; i++) {
        const struct plog_trashed *x = &s->trash.v[i];
        if (!is_listed(s, x, t->now)) {
            continue;
        }
        if (!last || !is_same(&last->id, &x->key.topic_id)) {
            last = &to->topics[to->topics_n++];
        }
        *last = (struct trash_topic){.name = arena_copy(&r->mem, slice_str(x->topic)),
                                     .id = x->key.topic_id,
                                     .deleted_ms = x->deleted_ms,
                                     .expires_ms = x->expires_ms,
                                     .bytes = last->bytes + (int64_t)x->bytes,
                                     .has_note = x->key.partition == PLOG_TRASH_TOPIC};
    }
}

static enum err describe_replica(const struct plog_dir *d, const struct plog_trashed *x,
                                 const struct trash_note *note, struct trash_replica *to)
{
    char name[PLOG_NAME_MAX], folder[PLOG_PATH_MAX];
    plog_trash_name(x, name);
    plog_path(folder, d->path, name, "");
    struct plog_unserved log = {.name = name};
    struct buf mark = {0};
    bool is_marked = plog_small_load(d->env, folder, PLOG_INCOMPLETE_FILE, &mark) != ERR_NOTFOUND;
    buf_fini(&mark);
    enum err e = plog_unserved_find_end(d, &log);
    *to = (struct trash_replica){.partition = x->key.partition,
                                 .end = log.end,
                                 .last_epoch = log.last_epoch,
                                 .is_incomplete =
                                     is_marked || log.end < note->checkpoints[PLOG_RECOVERY_POINT],
                                 .is_compacted = note->checkpoints[PLOG_FIRST_DIRTY] > 0,
                                 .has_open_txn = note->has_open_txn};
    return e;
}

// What cannot be read is left out, because another broker may have it.
static void describe_topic(struct ktrash_task *t, struct kstore *s)
{
    struct krequest *r = t->owner;
    const struct list_trash_request *q = r->msg;
    struct list_trash_response *to = ((struct visit *)t)->response;
    to->replicas = kmsg_make(&r->mem, &kmsg_trash_replica, (int32_t)s->trash.n);
    for (size_t i = 0; i < s->trash.n; i++) {
        struct plog_trashed *x = &s->trash.v[i];
        if (!is_same(&x->key.topic_id, &q->topic_id) || !is_listed(s, x, t->now)) {
            continue;
        }
        x->held_until_ms = t->now.ms + HOLD_MS;
        struct trash_note *note = kmsg_make(&r->mem, &kmsg_trash_note, 1);
        enum err e = plog_trash_read(&s->trash, x, &r->mem, note);
        if (!e && x->key.partition == PLOG_TRASH_TOPIC) {
            to->note = note;
        } else if (!e) {
            e = describe_replica(s->dirs[x->dir], x, note, &to->replicas[to->replicas_n]);
            to->replicas_n += !e;
        }
        if (e) {
            log_warn(&s->env->log, "%s: a folder of the deleted topic %s cannot be read: %s",
                     s->dirs[x->dir]->path, x->topic, err_text(e));
        }
    }
}

void kserve_list_trash(struct khandlers *h, struct krequest *r)
{
    const struct list_trash_request *q = r->msg;
    bool describes = !ktopic_id_is_null(&q->topic_id);
    const struct ktopic *t = describes ? ktopics_get_id(&h->meta->topics, &q->topic_id) : NULL;
    // Folders are still to come, and the offsets of groups are still to be deleted.
    if (describes && (!h->meta->ready || (t && t->image->deleting))) {
        krequest_respond(r,
                         &(struct list_trash_response){.error_code = KERR_INVALID_UPDATE_VERSION});
        return;
    }
    if (describes) {
        kreaper_hold(h->replicas->remote, &q->topic_id, h->env->wall.ms + HOLD_MS);
    }
    begin_visit(
        r, &kmsg_list_trash_response,
        (struct ktrash_task){.run = describes ? describe_topic : list_topics, .done = respond});
}

// ---- PurgeTrash

// The ACLs of the name speak for the id only if a folder has both.
static bool has_had_name(const struct plog_trash *trash, const struct purge_trash_request *q)
{
    bool has = false;
    for (const struct plog_trashed *x = trash->v; x < trash->v + trash->n; x++) {
        has |= is_same(&q->topic_id, &x->key.topic_id) && slice_eq_str(q->topic, x->topic);
    }
    return has;
}

// A topic that was undeleted under another name can have folders with either one.
static void purge(struct ktrash_task *t, struct kstore *s)
{
    const struct purge_trash_request *q = krequest_of(t->owner)->msg;
    struct purge_trash_response *to = ((struct visit *)t)->response;
    bool may = s->trash.n && has_had_name(&s->trash, q);
    for (size_t i = 0; may && i < s->trash.n; i++) {
        struct plog_trashed *x = &s->trash.v[i];
        if (!x->is_gone && is_same(&q->topic_id, &x->key.topic_id)) {
            to->folders++;
            if (plog_trash_erase(&s->trash, x,
                                 (struct kremoval){.reason = KREMOVAL_TRASH_PURGED})) {
                to->error_code = KERR_KAFKA_STORAGE_ERROR;
            }
        }
    }
}

void kserve_purge_trash(struct khandlers *h, struct krequest *r)
{
    const struct purge_trash_request *q = r->msg;
    int16_t error = KERR_NONE;
    if (!krequest_authorize(r, KACL_TOPIC, q->topic, KACL_DELETE)) {
        error = KERR_TOPIC_AUTHORIZATION_FAILED;
    } else if (!ktopic_name_is_valid(q->topic)) {
        error = KERR_INVALID_TOPIC;
    } else if (!h->meta->ready || ktopics_get_id(&h->meta->topics, &q->topic_id)) {
        error = KERR_INVALID_UPDATE_VERSION;
    }
    if (error) {
        krequest_respond(r, &(struct purge_trash_response){.error_code = error});
        return;
    }
    kreaper_purge(h->replicas->remote, q->topic, &q->topic_id);
    begin_visit(r, &kmsg_purge_trash_response, (struct ktrash_task){.run = purge, .done = respond});
}

// ---- RestoreOffsets

static void on_committed(struct kcoordinator_call *call, const void *response)
{
    const struct offset_commit_response_topic *t =
        ((const struct offset_commit_response *)response)->topics;
    struct restore_offsets_response to = {0};
    for (int32_t i = 0; i < t->partitions_n; i++) {
        int16_t error = t->partitions[i].error_code;
        to.restored += !error;
        if (error && error != KERR_DUPLICATE_RESOURCE) {
            to.error_code = error;
        }
    }
    krequest_respond(call->owner, &to);
}

static void ask_to_commit(struct krequest *r, struct kcoordinator_call *call)
{
    enum { VERSION_COMMIT = 9 };
    const struct restore_offsets_request *q = r->msg;
    struct offset_commit_request *commit = krequest_make(r, &kmsg_offset_commit_request, 1);
    KLIST_MAKE(r, commit->topics, offset_commit_request_topic, 1);
    commit->group_id = q->group_id;
    *commit->topics =
        (struct offset_commit_request_topic){q->topic, q->topic_id, q->partitions, q->partitions_n};
    call->request.key = KAPI_offset_commit;
    call->request.version = VERSION_COMMIT;
    call->request.msg = commit;
    call->done = on_committed;
}

static void on_altered(struct kcoordinator_call *call, const void *response)
{
    const struct alter_share_group_offsets_response *a = response;
    struct restore_offsets_response to = {.error_code = a->error_code};
    for (int32_t i = 0; a->responses_n && i < a->responses->partitions_n; i++) {
        int16_t error = a->responses->partitions[i].error_code;
        to.restored += !error;
        to.error_code = error ? error : to.error_code;
    }
    krequest_respond(call->owner, &to);
}

static void ask_to_alter(struct krequest *r, struct kcoordinator_call *call)
{
    const struct restore_offsets_request *q = r->msg;
    struct alter_share_group_offsets_request *alter =
        krequest_make(r, &kmsg_alter_share_group_offsets_request, 1);
    KLIST_MAKE(r, alter->topics, alter_share_group_offsets_request_topic, 1);
    KLIST_MAKE(r, alter->topics->partitions, alter_share_group_offsets_request_partition,
               q->partitions_n);
    alter->group_id = q->group_id;
    alter->topics->topic_name = q->topic;
    for (int32_t i = 0; i < q->partitions_n; i++) {
        alter->topics->partitions[i].partition_index = q->partitions[i].partition_index;
        alter->topics->partitions[i].start_offset = q->partitions[i].committed_offset;
    }
    call->request.key = KAPI_alter_share_group_offsets;
    call->request.version = 0;
    call->request.msg = alter;
    call->done = on_altered;
}

void kserve_restore_offsets(struct khandlers *h, struct krequest *r)
{
    const struct restore_offsets_request *q = r->msg;
    bool is_valid = ktopic_name_is_valid(q->topic);
    for (int32_t i = 0; i < q->partitions_n; i++) {
        int32_t index = q->partitions[i].partition_index;
        is_valid &= index >= 0 && index < KLIMIT_TOPIC_PARTITIONS;
    }
    if (!is_valid) {
        krequest_respond(r, &(struct restore_offsets_response){.error_code = KERR_INVALID_REQUEST});
        return;
    }
    struct kcoordinator_call *call = kcoordinator_call_of(r);
    call->request.restores = true;
    if (kdeleted_topic_is_for_shares(h->coordinators, q->group_id)) {
        ask_to_alter(r, call);
    } else {
        ask_to_commit(r, call);
    }
    kcoordinator_serve(&h->coordinators->groups, call);
}
