// SPDX-License-Identifier: Apache-2.0
#include "broker/replication/replica/tier_view.h"

#include "broker/replication/replica/manager.h"

struct ktier_replica kreplica_tier_state(const struct kreplica *p)
{
    return (struct ktier_replica){.list = &p->tier->log.list,
                                  .epochs = &p->epochs,
                                  .leader_epoch = p->core.epoch,
                                  .start = p->log.state.start,
                                  .local_start = p->log.state.local_start,
                                  .high_watermark = p->core.high_watermark,
                                  .local_bytes = p->log.state.bytes,
                                  .now_ms = p->rm->env->wall.ms};
}

struct ktier_view kreplica_tier_view(const struct kreplica *p)
{
    const struct kreplica_tier *t = p->tier;
    bool is_tiered = t && p->topic && (p->topic->conf.remote || t->log.list.n);
    if (!is_tiered || !t->log.is_loaded || p->state != KREPLICA_OPEN) {
        return (struct ktier_view){.is_tiered = is_tiered};
    }
    struct ktier_replica r = kreplica_tier_state(p);
    bool lags = t->backlog.segments && p->topic->conf.remote && !p->topic->conf.remote_copy_off;
    const char *trouble = t->copy.trouble ? t->copy.trouble : t->deletion.trouble;
    if (p->core.role == KPART_LEADER && !ktier_is_current(&r)) {
        trouble = "a later leader epoch has changed the list of its segments";
    }
    return (struct ktier_view){.is_tiered = true,
                               .is_loaded = true,
                               .copied_end = ktier_copied_end(&r),
                               .remote_bytes = r.list->bytes,
                               .remote_segments = (int64_t)r.list->n - r.list->unready,
                               .lag_bytes = lags ? t->backlog.bytes : 0,
                               .lag_segments = lags ? t->backlog.segments : 0,
                               .lag_ms = lags ? mono_diff_ms(p->rm->env->now, t->behind_since) : 0,
                               .trouble = trouble};
}

void kreplica_tier_last(const struct kreplica *p, int64_t floor, uint8_t id[16], int64_t *start)
{
    int64_t end;
    const struct ktier_segment *s =
        p->tier && p->tier->log.is_loaded && floor > 0
            ? ktier_list_find(&p->tier->log.list, &p->epochs, floor - 1, &end)
            : NULL;
    memset(id, 0, KTIER_ID);
    *start = s ? s->start : 0;
    if (s) {
        memcpy(id, s->id, KTIER_ID);
    }
}
