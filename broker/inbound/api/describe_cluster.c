// SPDX-License-Identifier: Apache-2.0
//
// DescribeCluster: the cluster's id, and its brokers or, on a controller listener, its controllers.
// A broker counts as fenced if it is a member and has no session.
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/api/query.h"
#include "broker/inbound/net/net.h"
#include "broker/metadata/brokers.h"

enum { ENDPOINTS_BROKERS = 1, ENDPOINTS_CONTROLLERS = 2 }; // endpoint_type

static const char *type_name(int type)
{
    return type == ENDPOINTS_BROKERS       ? "BROKER"
           : type == ENDPOINTS_CONTROLLERS ? "CONTROLLER"
                                           : "UNKNOWN";
}

static struct describe_cluster_response *make_response(struct krequest *r, int32_t room)
{
    const struct describe_cluster_request *q = r->msg;
    struct describe_cluster_response *out = krequest_make(r, &kmsg_describe_cluster_response, 1);
    out->cluster_authorized_operations =
        q->include_cluster_authorized_operations
            ? krequest_operations(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KOPERATIONS_OF_CLUSTER)
            : out->cluster_authorized_operations;
    out->endpoint_type = q->endpoint_type;
    out->cluster_id = slice_str(r->handlers->meta->self.cluster_id);
    out->brokers = krequest_make(r, &kmsg_describe_cluster_response_broker, room);
    return out;
}

static void respond_controllers(struct krequest *r, const struct quorum_answer *a)
{
    if (a->error_code) {
        kquery_respond_error(r, a);
        return;
    }
    struct describe_cluster_response *out = make_response(r, a->endpoints_n);
    for (int32_t i = 0; i < a->endpoints_n; i++) {
        const struct quorum_endpoint *e = &a->endpoints[i];
        out->controller_id = e->node_id == a->leader_id ? a->leader_id : out->controller_id;
        out->brokers[out->brokers_n++] = (struct describe_cluster_response_broker){
            .broker_id = e->node_id, .host = e->host, .port = e->port};
    }
    krequest_respond(r, out);
}

// Controllers know only the first listener of each other, which may have another protocol or login.
// So a tool on a further listener stays with this controller, which serves all its requests.
static void respond_self(struct krequest *r)
{
    const struct kbroker_self *self = &r->handlers->meta->self;
    const struct klistener *l = &r->net->set->listeners[r->conn->listener];
    struct describe_cluster_response *out = make_response(r, 1);
    out->controller_id = self->id;
    out->brokers[out->brokers_n++] = (struct describe_cluster_response_broker){
        .broker_id = self->id,
        .host = slice_str(*l->advertised_host ? l->advertised_host : self->host_name),
        .port = l->advertised_port ? l->advertised_port : l->port};
    krequest_respond(r, out);
}

static void respond_brokers(struct krequest *r)
{
    const struct khandlers *h = r->handlers;
    const struct describe_cluster_request *q = r->msg;
    const struct kcluster_update *all = h->meta->brokers;
    int32_t n = all->brokers_n + (q->include_fenced_brokers ? all->fenced_n : 0);
    struct describe_cluster_response *out = make_response(r, n);
    out->controller_id = kbrokers_named_controller(h->meta);
    for (int32_t i = 0; i < n; i++) {
        bool is_fenced = i >= all->brokers_n;
        const struct kcluster_broker *of =
            is_fenced ? &all->fenced[i - all->brokers_n] : &all->brokers[i];
        const struct kcluster_endpoint *e = krequest_endpoint(r, of);
        if (e) {
            out->brokers[out->brokers_n++] = (struct describe_cluster_response_broker){
                of->id, e->host, e->port, of->rack, is_fenced};
        }
    }
    krequest_respond(r, out);
}

static void refuse_type(struct krequest *r, int8_t own_type)
{
    int8_t type = ((const struct describe_cluster_request *)r->msg)->endpoint_type;
    bool is_known = type == ENDPOINTS_BROKERS || type == ENDPOINTS_CONTROLLERS;
    struct quorum_answer refusal = {
        .error_code = r->head.version == 0 ? KERR_INVALID_REQUEST
                      : is_known           ? KERR_MISMATCHED_ENDPOINT_TYPE
                                           : KERR_UNSUPPORTED_ENDPOINT_TYPE,
        .error_message = slice_str(arena_fmt(
            &r->mem,
            "The request was sent to an endpoint of type %s, but we wanted an endpoint of type %s",
            type_name(own_type), type_name(type)))};
    kquery_respond_error(r, &refusal);
}

void kserve_describe_cluster(struct khandlers *h, struct krequest *r)
{
    const struct describe_cluster_request *q = r->msg;
    int8_t own_type = h->set->is_quorum ? ENDPOINTS_CONTROLLERS : ENDPOINTS_BROKERS;
    if (q->endpoint_type != own_type) {
        refuse_type(r, own_type);
    } else if (own_type == ENDPOINTS_CONTROLLERS && r->conn->listener > 0) {
        respond_self(r);
    } else if (own_type == ENDPOINTS_CONTROLLERS) {
        kquery_begin(r, (struct quorum_question){.kind = KQUESTION_CONTROLLERS},
                     respond_controllers);
    } else {
        respond_brokers(r);
    }
}
