// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/suspicion.h"

#include "broker/replication/replica/manager.h"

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

// Clients retry after KAFKA_STORAGE_ERROR, and pass CORRUPT_MESSAGE on to the application.
void ksuspicion_on_search(struct kreplica *p, struct kwork *w)
{
    struct ksuspicion *s = &p->suspicion;
    const struct plog_seek *seek = &w->read.seek;
    int64_t offset = w->read.next > w->read.offset ? w->read.next : w->read.offset;
    if (w->read.is_at_hole) {
        w->error = s->is_lost ? KERR_CORRUPT_MESSAGE : KERR_KAFKA_STORAGE_ERROR;
    } else if (w->error == KERR_KAFKA_STORAGE_ERROR && !w->read.source) {
        ksuspect(p, offset);
    } else if (seek->indexed && !w->task->keeps_empty) {
        s->was_read = p->rm->has_reads = true;
        s->read_base = seek->base;
    }
}
