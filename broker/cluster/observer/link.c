// SPDX-License-Identifier: Apache-2.0
#include "broker/cluster/observer/parts.h"

void kuplink_init(struct kuplink *l, struct kobserver *ob)
{
    *l = (struct kuplink){.peer = {.id = -1,
                                   .greeting = KPEER_WITH_RELEASE,
                                   .retry_ms = KOBSERVER_RETRY_MS,
                                   .is_patient = true},
                          .ob = ob};
    kpeer_init(&l->peer, &ob->peers);
}

void kuplink_leave_other(struct kuplink *l, const struct kscout_address *to)
{
    if (l->peer.is_open && !kscout_is_same(&l->to, to)) {
        kpeer_lose(&l->peer);
        kloop_cancel(&l->ob->loop, &l->peer.pause);
    }
}

bool kuplink_reach(struct kuplink *l, const struct kscout_address *to)
{
    kuplink_leave_other(l, to);
    if (to->port && kpeer_may_dial(&l->peer)) {
        l->to = *to;
        l->peer.to = (struct env_target){.host = slice_str(l->to.host), .port = to->port};
        kpeer_dial(&l->peer, l->ob->scout.patience_ms);
    }
    return !l->peer.pause.place && kpeer_is_free(&l->peer);
}

void kuplink_send(struct kuplink *l, int16_t key, int16_t last, const void *msg, int64_t timeout_ms)
{
    kpeer_expect(&l->peer, timeout_ms);
    kpeer_request(&l->peer, key, last, msg);
}
