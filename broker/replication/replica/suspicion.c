// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/suspicion.h"

#include "base/mem.h"
#include "broker/replication/replica/manager.h"
#include "broker/storage/log/log.h"

enum {
    PATIENCE_MS = 5000, // of readers; a repair waits less for a replica that hangs
    RETRY_MS = 2000     // a reader that still waits has tried again within this time
};

void ksuspicion_on_opened(struct kreplica *p)
{
    if (p->log.state.has_holes) {
        p->suspicion.has_damage = p->rm->has_suspicions = true;
    }
}

void ksuspect(struct kreplica *p, int64_t offset)
{
    p->suspicion.is_due = p->rm->has_suspicions = true;
    p->suspicion.at = offset;
}

void ksuspect_leader(struct kreplica *p, int64_t below, bool has_refused)
{
    p->suspicion.doubts_leader = p->rm->has_suspicions = true;
    p->suspicion.has_refused = has_refused;
    p->suspicion.doubted_below = below;
}

// ---- reads that meet damage

struct report {
    struct kstore_task task; // first
    struct kwork work;
    int64_t offset;
};

static void report_damage(struct kstore *s, struct kstore_task *t)
{
    (void)s;
    struct plog *log = t->work->log->plog;
    if (!log->failed) {
        plog_report_damage(log, plog_segment_of(log, ((struct report *)t)->offset));
    }
}

static void on_work(struct kstore_task *t, struct kwork *w)
{
    (void)t;
    kreplica_on_work(w, 0);
}

static void on_reported(struct kstore_task *t)
{
    mem_free(t);
}

// The repair of a large segment on a slow disk takes long. The leader then counts as damaged, so
// that another replica serves the readers.
static void note_refusal(struct kreplica *p, int64_t offset)
{
    struct ksuspicion *s = &p->suspicion;
    struct mono now = p->rm->env->now;
    if (!s->refused_at.ns || mono_diff_ms(now, s->refused_at) > RETRY_MS) {
        s->refused_since = now;
    }
    s->refused_at = now;
    if (mono_diff_ms(now, s->refused_since) < PATIENCE_MS || s->stuck.from < s->stuck.to ||
        p->state != KREPLICA_OPEN || p->core.role != KPART_LEADER || p->core.replicas_n < 2 ||
        p->log.state.damaged >= 0) {
        return;
    }
    s->refused_since = now;
    struct report *r = mem_alloc(sizeof(*r));
    *r = (struct report){.task = {.op = KSTORE_RUN,
                                  .work = &r->work,
                                  .work_n = 1,
                                  .run = report_damage,
                                  .is_short = true,
                                  .on_work = on_work,
                                  .done = on_reported},
                         .work = {.log = &p->log},
                         .offset = offset};
    kstore_put(p->rm->store, &r->task);
}

// Clients retry after KAFKA_STORAGE_ERROR, and pass CORRUPT_MESSAGE on to the application.
void ksuspicion_on_search(struct kreplica *p, struct kwork *w)
{
    struct ksuspicion *s = &p->suspicion;
    const struct plog_seek *seek = &w->read.seek;
    int64_t offset = w->read.next > w->read.offset ? w->read.next : w->read.offset;
    if (w->read.is_at_hole || (w->error == KERR_KAFKA_STORAGE_ERROR && seek->damaged)) {
        note_refusal(p, offset);
    }
    if (w->read.is_at_hole) {
        w->error = s->is_lost ? KERR_CORRUPT_MESSAGE : KERR_KAFKA_STORAGE_ERROR;
    } else if (w->error == KERR_KAFKA_STORAGE_ERROR && !w->read.source) {
        ksuspect(p, offset);
    } else if (seek->indexed && !w->task->keeps_empty) {
        s->was_read = p->rm->has_reads = true;
        s->read_base = seek->base;
    }
}
