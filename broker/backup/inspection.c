// SPDX-License-Identifier: Apache-2.0
//
// The check of what belongs to no partition: the owner, the cluster's backup, and the objects of
// topics that the cluster does not have.
#include "broker/backup/inspection.h"

#include <stdio.h>

#include "broker/backup/archive.h"
#include "broker/backup/inspect.h"
#include "broker/config/remote.h"
#include "broker/replication/remote/inventory.h"
#include "broker/wire/kid.h"

enum {
    LISTED_MAX = 100,
    FIRST_BACKUP_MS = 10000, // beyond the permitted lag
    DAY_MS = 86400000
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
    bool expects_backup;
    int64_t first_ms; // which a new owner gets for its first point
    struct kinventory inventory;
};

static enum err check_object(struct kinspection *op, int32_t object, int32_t *group_partitions)
{
    struct arena mem = {0};
    struct karchive a = {&op->transfer.call, op->prefix, .mem = &mem};
    memcpy(a.generation.bytes, op->own.id, KTIER_ID);
    a.point = kinspection_point(op);
    void *content;
    int64_t time_ms;
    enum err e = karchive_get(&a, object, &content, &time_ms);
    if (!e && object == KSAVED_CLUSTER) {
        *group_partitions = ((struct saved_cluster *)content)->group_partitions;
    }
    arena_fini(&mem);
    if (e == ERR_NOTFOUND && object == KSAVED_CLUSTER) {
        kinspection_add_fault(op, "the bucket has no restore point of this cluster");
        return ERR_OK;
    }
    if (kinspect_is_fault(e)) {
        kinspection_add_fault(
            op, arena_fmt(op->mem, "%s: %s",
                          object == KSAVED_CLUSTER ? "the metadata" : "the offsets of groups",
                          op->transfer.call.why));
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
    bool is_ours = !e && kprefix_claim_same_owner(&c, &op->own);
    if (kinspect_is_fault(e)) {
        kinspection_add_fault(op, t->call.why);
        e = ERR_OK;
    } else if (!e && !is_ours) {
        kinspection_add_fault(op, arena_fmt(op->mem,
                                            "the prefix belongs to another cluster, with the id %s",
                                            c.cluster_id));
    }
    if (op->loan.choice->skipped) {
        kinspection_add_fault(op, op->loan.choice->flaw);
    }
    bool is_due =
        is_ours && !c.is_restoring && op->own.written_ms - c.written_ms > c.wait_ms + w->first_ms;
    bool has_backup = w->expects_backup && (is_due || kinspection_point(op));
    int32_t end = 0;
    for (int32_t i = KSAVED_CLUSTER; has_backup && i < end && !e; i++) {
        e = check_object(op, i, &end);
    }
    return e ? e : kinventory_take(&w->inventory, &t->call);
}

// ---- on the loop

// The points keep the records of a topic that the cluster has lost or has not restored.
static void find_gone(struct kinspection *op, const struct backup_point *p)
{
    for (int32_t i = 0; i < p->topics_n; i++) {
        const struct backup_topic *t = &p->topics[i];
        if (!kchoice_is_gone(t) || ktopics_get_id(&op->remote->meta->topics, &t->id)) {
            continue;
        }
        char id[KID_TEXT + 1];
        int64_t bytes = 0;
        kid_fmt(t->id.bytes, id);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            bytes += kpoint_chain_bytes(&t->partitions[k].saved);
        }
        kinspection_add_stray(op,
                              arena_fmt(op->mem, "%s" KPOINT_PACKS " (topic %.*s, id %s)",
                                        op->prefix, SLICE_ARG(t->name), id),
                              bytes);
    }
}

static void on_run(struct ktransfer *t)
{
    struct kinspection *op = (struct kinspection *)t;
    struct work *w = op->work;
    const struct backup_point *newest = op->loan.choice->newest;
    for (size_t i = 0; i < w->inventory.n; i++) {
        const struct kinventory_folder *f = w->inventory.v[i];
        const struct backup_topic *held = newest ? kpoint_topic(newest, &f->topic_id) : NULL;
        if (!ktopics_get_id(&op->remote->meta->topics, &f->topic_id) &&
            !(held && held->last_round >= 0)) {
            kinspection_add_stray(op, f->path, f->bytes);
        }
    }
    if (!t->err && kinspection_point(op)) {
        find_gone(op, kinspection_point(op));
    }
    kinventory_fini(&w->inventory);
    kshelf_return(&op->loan);
    if (t->err) {
        kinspection_refuse(op, KERR_UNKNOWN_SERVER_ERROR, t->call.why);
    }
    op->done(op);
}

static enum err pass_error(struct ktransfer *t)
{
    const struct kinspection *op = (struct kinspection *)t;
    snprintf(t->call.why, sizeof(t->call.why), "%s", op->loan.why);
    return op->loan.err;
}

static void begin_transfer(struct kshelf_loan *l)
{
    struct kinspection *op = l->owner;
    bool is_cancelled = op->transfer.call.is_cancelled;
    op->transfer.run = l->err ? pass_error : op->transfer.run;
    ktransfer_begin(&op->remote->transfers, &op->transfer);
    if (is_cancelled) {
        ktransfer_cancel(&op->transfer);
    }
}

// The requests of one command share the point and the listing of the packs.
void kinspection_run(struct kinspection *op, enum err (*work)(struct ktransfer *t),
                     void (*done)(struct ktransfer *t))
{
    int64_t age_ms = op->request->age_ms > 0 ? op->request->age_ms : 0;
    op->transfer = (struct ktransfer){.kind = KTRANSFER_OTHER, .run = work, .done = done};
    op->loan = (struct kshelf_loan){.lists_packs = true,
                                    .since = mono_add_ms(op->remote->env->now, -age_ms),
                                    .done = begin_transfer,
                                    .owner = op};
    if (!kshelf_borrow(op->backups, &op->loan)) {
        begin_transfer(&op->loan);
    }
}

const struct backup_point *kinspection_point(const struct kinspection *op)
{
    const struct backup_point *p = op->loan.choice->point;
    return p && op->has_claim && memcmp(&p->generation, op->own.id, KTIER_ID) == 0 ? p : NULL;
}

bool kinspection_begin(struct kbackups *backups, struct kinspection *op)
{
    struct kremote *r = backups->remote;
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
    op->backups = backups;
    op->replicas = backups->replicas;
    op->has_claim = kowner_own_claim(r, &op->own);
    op->prefix = r->conf->prefix;
    if (op->request->topic.p) {
        return kinspection_begin_partition(op);
    }
    struct work *w = op->work = arena_zalloc(op->mem, sizeof(*w));
    w->expects_backup = op->has_claim && r->set->remote_backup_ms >= 0;
    w->first_ms =
        FIRST_BACKUP_MS + (r->set->remote_backup_ms < DAY_MS ? r->set->remote_backup_ms : DAY_MS);
    kinventory_init(&w->inventory, op->prefix, r->env->seed);
    kinspection_run(op, run, on_run);
    return true;
}
