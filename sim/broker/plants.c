// SPDX-License-Identifier: Apache-2.0
//
// The planted bugs that reach into a broker from outside: they change its news, its state or its
// tasks. Those of the users change a request or an answer, and are where that is made.
#include "broker/cluster/zk/source_internal.h"
#include "broker/replication/mirror/parts.h"
#include "broker/server/parts.h"
#include "broker/storage/files/names.h"
#include "sim/broker/cluster.h"

static bool has_partitions(const struct kcluster_update *u)
{
    return u->type == KCLUSTER_TOPIC || u->type == KCLUSTER_PARTITIONS;
}

static void plant_in_update(enum plant plant, struct kcluster_update *u)
{
    if (plant == PLANT_NO_MEMBERS) {
        u->fenced_n = 0;
    } else if (plant == PLANT_NO_RESCUE && has_partitions(u)) {
        for (int32_t i = 0; i < u->topic->partitions_n; i++) {
            ((struct kcluster_partition *)(uintptr_t)u->topic->partitions)[i].lossy_epoch = 0;
        }
    }
}

void plant_on_disk(struct broker *b)
{
    for (size_t i = 0; b->host->w->opt.plant == PLANT_NO_STAMPS && i < b->settings.dirs_n; i++) {
        char prefix[PLOG_PATH_MAX];
        plog_path(prefix, b->settings.dirs[i], PLOG_STAMP_PREFIX, "");
        crashdisk_lose(b->host->disk, prefix);
    }
}

static void plant_in_source(enum plant plant, struct kzk *k)
{
    k->self.answers &= plant != PLANT_NO_ROLL_CALL;
    k->self.cleans_up &= plant != PLANT_NO_CLEANUP;
    if (plant == PLANT_HELD_ADDRESS) {
        k->wait_until_ms = INT32_MIN;
    }
}

bool plant_drops_event(struct broker *b, const struct env_event *ev)
{
    struct world *w = b->host->w;
    if (!w->opt.plant || ev->type != ENV_JOB_DONE || w->cluster->stage == STAGE_BEGIN) {
        return false;
    }
    struct kcluster_update *n = kcluster_update_of(ev->job);
    if (n) {
        plant_in_update(w->opt.plant, n);
    }
    return n && b->id == 0 &&
           ((w->opt.plant == PLANT_DEAF_BROKER && has_partitions(n)) ||
            (w->opt.plant == PLANT_LOST_RESULT && n->type == KCLUSTER_RESULT &&
             w->cluster->stage == STAGE_CALM));
}

static void take_copies_for_finished(struct ktier_list *l)
{
    for (struct ktier_segment *s = l->v; l->unready && s < l->v + l->n; s++) {
        if (s->state == KTIER_COPYING) {
            s->state = KTIER_COPIED;
            l->bytes += s->size;
            l->unready--;
        }
    }
}

static void plant_in_partition(struct broker *b, struct kreplica *p)
{
    struct world *w = b->host->w;
    struct kpart *core = &p->core;
    p->condition.is_blank &= w->opt.plant != PLANT_BLANK_LEADER;
    if (w->opt.plant == PLANT_EARLY_COMMIT && core->role == KPART_LEADER) {
        core->replicas[core->replicas_n - 1].end = core->log.end;
    } else if (w->opt.plant == PLANT_STALE_ELR && core->has_elr) {
        core->has_elr = false;
        core->min_insync = 1;
    } else if (w->opt.plant == PLANT_TWO_LEADERS && core->role == KPART_FOLLOWER) {
        core->role = KPART_LEADER; // only for the check, because the broker would not survive it
        truth_check_broker(&b->host->cluster->truth, b->id, b->run.broker);
        core->role = KPART_FOLLOWER;
    } else if (w->opt.plant == PLANT_EARLY_OFFLOAD && core->role == KPART_FOLLOWER && p->tier) {
        take_copies_for_finished(&p->tier->log.list);
    } else if (w->opt.plant == PLANT_FALSE_STOP && p->copy) {
        p->copy->history.last.crc = 0;
    }
}

static void change_batch(struct slice bytes)
{
    struct kbatch b;
    if (kbatch_next(&bytes, &b) == ERR_OK) {
        kbatch_stamp((uint8_t *)(uintptr_t)b.bytes.p, b.bytes.n, b.attributes, CLOCK_EPOCH_MS);
    }
}

static void plant_in_work(struct world *w, enum kstore_task_op op, struct kwork *work)
{
    if (w->opt.plant == PLANT_WRONG_MARKER && op == KSTORE_END_TXN &&
        kreplica_of(work)->index == 1) {
        work->append.txn.commit = false;
    } else if (w->opt.plant == PLANT_SAME_EPOCH && op == KSTORE_END_TXN &&
               work->append.txn.version) {
        work->append.txn.version = 0;
        work->append.txn.producer_epoch--;
    } else if (w->opt.plant == PLANT_DEEP_CUT && op == KSTORE_TRUNCATE) {
        work->removal.reason = KREMOVAL_REBASED; // with a false proof
        work->removal.offset = kreplica_of(work)->log.state.start;
        work->removal.bound = INT64_MAX;
    } else if (w->opt.plant == PLANT_OTHER_BATCH && op == KSTORE_FOLLOW) {
        change_batch(work->follow.batches);
    } else if (w->opt.plant == PLANT_OTHER_MIRROR && op == KSTORE_MIRROR) {
        change_batch(slice_of(work->append.batch, work->append.n));
    }
}

struct spoiling {
    struct crashdisk *disk;
    const char *dir;
};

static void spoil_copy(void *ctx, const char *folder, uint64_t size)
{
    (void)size;
    enum { IN_HEADER = 30 }; // of the first batch, and below its checksum
    const struct spoiling *s = ctx;
    char path[PLOG_PATH_MAX];
    plog_path(path, s->dir, folder, "/00000000000000000000.log");
    if (strstr(folder, PLOG_FUTURE) && crashdisk_peek(s->disk, path).n > IN_HEADER) {
        crashdisk_poke(s->disk, path, IN_HEADER, 0x55, 1);
    }
}

static void let_requests_overtake(struct kbroker *core)
{
    for (size_t i = 0; i < core->net.at_cap; i++) {
        struct kconn *c = core->net.at[i];
        for (struct krequest *r = c ? TAILQ_FIRST(&c->queue) : NULL; r; r = TAILQ_NEXT(r, link)) {
            if (r->holds_next) {
                r->holds_next = false;
                kconn_on_waited(c);
            }
        }
    }
}

void plant_in_broker(struct broker *b)
{
    struct world *w = b->host->w;
    struct kbroker *core = b->run.broker;
    if (w->opt.plant == PLANT_NONE || b->host->dropping) {
        return;
    }
    if (w->opt.plant == PLANT_NEEDS_SERVICE && w->cluster->stage == STAGE_AWAY) {
        host_pause(b->host, w->cluster->away_ns, false);
    }
    if (w->opt.plant == PLANT_NEEDS_STORE && w->cluster->stage == STAGE_OUTAGE) {
        host_pause(b->host, 60 * SIM_S, false);
    }
    if (w->opt.plant == PLANT_OVERTAKING) {
        let_requests_overtake(core);
    }
    if (w->opt.plant == PLANT_OLD_FEATURES && core->meta.ready) {
        core->meta.features.epoch = 1;
    }
    for (size_t i = 0; w->opt.plant == PLANT_WRONG_COPY && i < b->settings.dirs_n; i++) {
        struct spoiling s = {b->host->disk, b->settings.dirs[i]};
        (void)!crashdisk_list_dirs(s.disk, s.dir, spoil_copy, &s);
    }
    if (b->run.kzk) {
        plant_in_source(w->opt.plant, b->run.kzk);
    }
    queue_plant(b);
    core->loop.health.is_isolated &= w->opt.plant != PLANT_LONE_LEADER;
    core->loop.health.stays &= w->opt.plant != PLANT_NO_STAY;
    if (w->opt.plant == PLANT_NO_MINIMUM) {
        b->run.kzk->common.min_insync = 1;
    }
    struct kreplica *p;
    TAILQ_FOREACH (p, &core->replicas.all, link) {
        plant_in_partition(b, p);
    }
    for (size_t i = 0; i < core->store.logs_n; i++) {
        const struct klog_job *job = core->store.logs[i]->queue->job;
        for (struct kwork *x = job ? STAILQ_FIRST(&job->works) : NULL; x;
             x = STAILQ_NEXT(x, link)) {
            plant_in_work(w, x->task->op, x);
        }
    }
}
