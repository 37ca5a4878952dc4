// SPDX-License-Identifier: Apache-2.0
//
// DescribeCluster: the cluster's id, its controller and its brokers.
#include "broker/api/handlers.h"

enum { ENDPOINTS_BROKERS = 1, ENDPOINTS_CONTROLLERS = 2 }; // endpoint_type

void kserve_describe_cluster(struct khandlers *h, struct krequest *r)
{
    const struct describe_cluster_request *q = r->msg;
    struct describe_cluster_response *out = krequest_make(r, &kmsg_describe_cluster_response, 1);
    if (q->endpoint_type != ENDPOINTS_BROKERS) {
        out->error_code = q->endpoint_type == ENDPOINTS_CONTROLLERS
                              ? KERR_MISMATCHED_ENDPOINT_TYPE
                              : KERR_UNSUPPORTED_ENDPOINT_TYPE;
        out->error_message = SLICE_LIT("only the endpoints of brokers can be asked for here");
        krequest_respond(r, out);
        return;
    }
    int32_t n = h->meta->brokers->brokers_n;
    out->cluster_authorized_operations =
        q->include_cluster_authorized_operations
            ? krequest_operations(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KOPERATIONS_OF_CLUSTER)
            : out->cluster_authorized_operations;
    out->cluster_id = slice_str(h->meta->self.cluster_id);
    out->controller_id = h->meta->controller;
    out->brokers = krequest_make(r, &kmsg_describe_cluster_response_broker, n);
    for (int32_t i = 0; i < n; i++) {
        const struct kcluster_broker *of = &h->meta->brokers->brokers[i];
        const struct kcluster_endpoint *e = krequest_endpoint(r, of);
        if (e) {
            out->brokers[out->brokers_n++] = (struct describe_cluster_response_broker){
                .broker_id = of->id, .host = e->host, .port = e->port, .rack = of->rack};
        }
    }
    krequest_respond(r, out);
}
