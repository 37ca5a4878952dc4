// SPDX-License-Identifier: Apache-2.0
//
// UpdateFeatures is always refused, because a cluster in ZooKeeper mode has no features.
#include "broker/api/handlers.h"

void kserve_update_features(struct khandlers *h, struct krequest *r)
{
    (void)h;
    const struct update_features_request *q = r->msg;
    struct update_features_response *out = krequest_make(r, &kmsg_update_features_response, 1);
    KLIST_MAKE(r, out->results, update_features_response_result, q->feature_updates_n);
    for (int32_t i = 0; i < q->feature_updates_n; i++) {
        out->results[i].feature = q->feature_updates[i].feature;
        out->results[i].error_code = KERR_INVALID_REQUEST;
        out->results[i].error_message = SLICE_LIT("no broker of this cluster has this feature");
    }
    krequest_respond(r, out);
}
