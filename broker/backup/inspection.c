// SPDX-License-Identifier: Apache-2.0
//
// The check of what belongs to no partition: the owner, the cluster's backup, and the objects of
// topics that the cluster does not have.
#include "broker/backup/inspection.h"

#include "broker/backup/archive.h"
#include "broker/backup/inspect.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/inventory.h"

enum {
    LISTED_MAX = 100,
    FIRST_BACKUP_MS = 10000 // which a new owner gets to write its backup
};

void kinspection_refuse(struct kinspection *op, int16_t error, const char *why)
{
    op->response.error_code = error;
    op->response.error_message = arena_copy(op->mem, slice_str(why));
}

void kinspection_add_fault(struct kinspection *op, const char *why)
{
    struct verify_tier_response *r = &op->response;
    r->fault_count++;
    if (r->faults_n < LISTED_MAX) {
        r->faults[r->faults_n++] = arena_copy(op->mem, slice_str(why));
    }
}

void kinspection_add_stray(struct kinspection *op, const char *name, int64_t bytes)
{
    struct verify_tier_response *r = &op->response;
    r->stray_count++;
    r->stray_bytes += bytes;
    if (r->strays_n < LISTED_MAX) {
        r->strays[r->strays_n++] = arena_copy(op->mem, slice_str(name));
    }
}

void kinspection_add_diverged(struct kinspection *op, const char *text)
{
    struct verify_tier_response *r = &op->response;
    r->diverged_count++;
    if (r->diverged_n < LISTED_MAX) {
        r->diverged[r->diverged_n++] = arena_copy(op->mem, slice_str(text));
    }
}

// ---- on the thread

struct work {
    struct kprefix_claim own;
    bool expects_backup;
    struct kinventory inventory;
};

static enum err check_object(struct kinspection *op, int32_t object, int32_t *group_partitions)
{
    struct arena mem = {0};
    struct karchive a = {&op->transfer.call, op->prefix, .mem = &mem};
    memcpy(a.generation.bytes, ((struct work *)op->work)->own.id, KTIER_ID);
    void *content;
    int64_t time_ms;
    enum err e = karchive_get(&a, object, &content, &time_ms);
    if (!e && object == KSAVED_CLUSTER) {
        *group_partitions = ((struct saved_cluster *)content)->group_partitions;
    }
    arena_fini(&mem);
    if (kinspect_is_fault(e)) {
        kinspection_add_fault(op, op->transfer.call.why);
        return ERR_OK;
    }
    return e;
}

static enum err run(struct ktransfer *t)
{
    struct kinspection *op = (struct kinspection *)t;
    struct work *w = op->work;
    struct kprefix_claim c;
    enum err e = kprefix_claim_get(&t->call, op->prefix, KPREFIX_CLAIM_OWNER, &c);
    bool is_ours = !e && kprefix_claim_same_owner(&c, &w->own);
    if (kinspect_is_fault(e)) {
        kinspection_add_fault(op, t->call.why);
        e = ERR_OK;
    } else if (!e && !is_ours) {
        kinspection_add_fault(op, arena_fmt(op->mem,
                                            "the prefix belongs to another cluster, with the id %s",
                                            c.cluster_id));
    }
    bool has_backup = is_ours && w->expects_backup &&
                      w->own.written_ms - c.written_ms > c.wait_ms + FIRST_BACKUP_MS;
    int32_t end = 0;
    for (int32_t i = KSAVED_CLUSTER; has_backup && i < end && !e; i++) {
        e = check_object(op, i, &end);
    }
    return e ? e : kinventory_take(&w->inventory, &t->call);
}

// ---- on the loop

static void on_run(struct ktransfer *t)
{
    struct kinspection *op = (struct kinspection *)t;
    struct work *w = op->work;
    for (size_t i = 0; i < w->inventory.n; i++) {
        const struct kinventory_folder *f = w->inventory.v[i];
        if (!ktopics_get_id(&op->remote->meta->topics, &f->topic_id)) {
            kinspection_add_stray(op, f->path, f->bytes);
        }
    }
    kinventory_fini(&w->inventory);
    if (t->err) {
        kinspection_refuse(op, KERR_UNKNOWN_SERVER_ERROR, t->call.why);
    }
    op->done(op);
}

bool kinspection_begin(struct kremote *r, struct kreplicas *replicas, struct kinspection *op)
{
    kmsg_init(&kmsg_verify_tier_response, &op->response);
    if (!r->bucket) {
        kinspection_refuse(op, KERR_INVALID_CONFIG,
                           "it has no store: remote.log.storage.system.enable is not set");
        return false;
    }
    op->response.faults = arena_alloc(op->mem, LISTED_MAX * sizeof(struct slice));
    op->response.strays = arena_alloc(op->mem, LISTED_MAX * sizeof(struct slice));
    op->response.diverged = arena_alloc(op->mem, LISTED_MAX * sizeof(struct slice));
    op->remote = r;
    op->replicas = replicas;
    op->prefix = r->conf->prefix;
    if (op->request->topic.p) {
        return kinspection_begin_partition(op);
    }
    struct work *w = op->work = arena_zalloc(op->mem, sizeof(*w));
    w->expects_backup = kowner_own_claim(r, &w->own) && r->set->remote_backup_ms >= 0;
    kinventory_init(&w->inventory, op->prefix, r->env->seed);
    op->transfer = (struct ktransfer){.kind = KTRANSFER_OTHER, .run = run, .done = on_run};
    ktransfer_begin(&r->transfers, &op->transfer);
    return true;
}
