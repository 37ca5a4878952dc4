// SPDX-License-Identifier: Apache-2.0
#include "broker/operate/manage/coordinators.h"

const struct kfailure *kmanage_coordinators_silence(const struct kcalls *listings)
{
    for (int32_t i = 0; i < listings->n; i++) {
        if (listings->v[i]->response) {
            return &listings->like.failure;
        }
    }
    return listings->n > 0 ? &listings->v[0]->failure : &listings->like.failure;
}

struct kfailure kmanage_coordinators_gap(const struct kcall *c, const char *things)
{
    const struct metadata_response *r = c->response;
    int32_t offline = 0;
    for (int32_t i = 0; r && r->topics_n == 1 && i < r->topics->partitions_n; i++) {
        offline += r->topics->partitions[i].leader_id < 0;
    }
    if (offline == 0) {
        return c->failure;
    }
    return (struct kfailure){KERR_COORDINATOR_NOT_AVAILABLE,
                             arena_fmt(&c->task->mem,
                                       "%s may be missing, because %.*s has no leader for %d of "
                                       "its partitions; see `reeve kafka status`",
                                       things, SLICE_ARG(r->topics->name), offline)};
}
