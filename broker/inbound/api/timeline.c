// SPDX-License-Identifier: Apache-2.0
//
// ListEvents and CopyEvents: what this broker has of the timeline, and copies from other brokers.
#include "broker/replication/timeline/timeline.h"
#include "broker/inbound/api/handlers.h"
#include "broker/limits.h"

void kserve_list_events(struct khandlers *h, struct krequest *r)
{
    const struct list_events_request *q = r->msg;
    struct list_events_response *out = krequest_make(r, &kmsg_list_events_response, 1);
    if (q->kinds_n > KLIMIT_TIMELINE_KINDS) {
        out->error_code = KERR_INVALID_REQUEST;
    } else {
        kentries_list(&h->timeline->entries, q, h->env->wall, &r->mem, out);
    }
    krequest_respond(r, out);
}

void kserve_copy_events(struct khandlers *h, struct krequest *r)
{
    const struct copy_events_request *q = r->msg;
    struct copy_events_response *out = krequest_make(r, &kmsg_copy_events_response, 1);
    size_t bytes = 0;
    for (int32_t i = 0; i < q->events_n; i++) {
        bytes += q->events[i].n;
    }
    out->error_code = bytes > KNEIGHBOURS_BATCH_BYTES + KENTRY_BYTES_MAX ? KERR_INVALID_REQUEST : 0;
    if (!slice_eq_str(q->cluster_id, h->meta->self.cluster_id)) { // it has dialed an old address
        out->error_code = KERR_INCONSISTENT_CLUSTER_ID;
    }
    for (int32_t i = 0; i < q->events_n && !out->error_code; i++) {
        struct kentry *e = kentry_decode(q->events[i]);
        if (e) {
            kentries_put(&h->timeline->entries, e, h->env->wall);
        }
    }
    krequest_respond(r, out);
}
