// SPDX-License-Identifier: Apache-2.0
//
// ShareFetch and ShareAcknowledge: members of share groups get records and acknowledge them. Both
// begin the operation of share_fetch/fetch.h, which also checks the ACLs of the topics. Version 2
// adds the renewal of locks, and the mode with an exact limit of records.
#include "broker/coordination/share_fetch/fetch.h"
#include "broker/inbound/api/describe_traffic.h"
#include "broker/inbound/api/handlers.h"
#include "broker/inbound/api/redirect.h"
#include "broker/inbound/net/conn.h"

static bool may_read(void *owner, struct slice topic)
{
    return krequest_authorize(owner, KACL_TOPIC, topic, KACL_READ);
}

static void respond_to_fetch(struct kshare_fetch *f, struct share_fetch_response *out)
{
    struct krequest *r = f->owner;
    r->waited_ns = f->waited_ns;
    r->records = (struct krecords){.ranges = f->files, .ranges_n = f->files_n};
    ktop_on_share_fetch(r, out);
    kredirect_sharer(r->handlers, r, out);
    krequest_respond(r, out);
}

static void respond_to_acknowledge(struct kshare_fetch *f, struct share_fetch_response *from)
{
    struct krequest *r = f->owner;
    kredirect_sharer(r->handlers, r, from);
    struct share_acknowledge_response out = {.error_code = from->error_code,
                                             .acquisition_lock_timeout_ms =
                                                 from->acquisition_lock_timeout_ms,
                                             .node_endpoints = from->node_endpoints,
                                             .node_endpoints_n = from->node_endpoints_n};
    KLIST_MAKE(r, out.responses, share_acknowledge_response_topic, from->responses_n);
    for (int32_t i = 0; i < from->responses_n; i++) {
        const struct share_fetch_response_topic *t = &from->responses[i];
        struct share_acknowledge_response_topic *to = &out.responses[i];
        to->topic_id = t->topic_id;
        KLIST_MAKE(r, to->partitions, share_acknowledge_response_partition, t->partitions_n);
        for (int32_t k = 0; k < t->partitions_n; k++) {
            const struct share_fetch_response_partition *p = &t->partitions[k];
            to->partitions[k] = (struct share_acknowledge_response_partition){
                p->partition_index, p->acknowledge_error_code, p->acknowledge_error_message,
                p->current_leader};
        }
    }
    krequest_respond(r, &out);
}

static void cancel(struct krequest *r)
{
    kshare_fetch_abort(r->operation, KERR_NETWORK_EXCEPTION);
}

// Kafka: KafkaApis.handleShareFetchRequest
static int16_t check(const struct khandlers *h, const struct share_fetch_request *q)
{
    if (!h->meta->features.levels[KFEATURE_SHARE]) {
        return KERR_UNSUPPORTED_VERSION;
    }
    bool wants_records = q->max_bytes || q->min_bytes || q->max_records || q->max_wait_ms;
    bool has_mode =
        q->share_acquire_mode == KSHARE_MODE_BATCHES || q->share_acquire_mode == KSHARE_MODE_EXACT;
    bool is_valid = q->group_id.p && q->member_id.n && q->member_id.n <= KSHARE_MEMBER_ID_MAX &&
                    has_mode && !(q->is_renew_ack && wants_records);
    return is_valid ? KERR_NONE : KERR_INVALID_REQUEST;
}

static void serve(struct khandlers *h, struct krequest *r, const struct share_fetch_request *q)
{
    bool fetches = r->head.key == KAPI_share_fetch;
    struct kshare_fetch *f = arena_alloc(&r->mem, sizeof(*f));
    *f = (struct kshare_fetch){.request = q,
                               .only_acknowledges = !fetches,
                               .mem = &r->mem,
                               .connection = r->conn->serial,
                               .quota_bytes = fetches ? kquotas_room(r) : 0,
                               .copies_files = !kconn_sends_files(r->conn),
                               .may_read = may_read,
                               .done = fetches ? respond_to_fetch : respond_to_acknowledge,
                               .owner = r};
    r->operation = f;
    r->cancel = cancel;
    r->conn->on_close = khandlers_on_close;
    int16_t error = check(h, q);
    error = error ? error : kshare_fetch_begin(h->shares, f);
    if (error) {
        f->done(f, &(struct share_fetch_response){.error_code = error});
    }
}

void kserve_share_fetch(struct khandlers *h, struct krequest *r)
{
    serve(h, r, r->msg);
}

void kserve_share_acknowledge(struct khandlers *h, struct krequest *r)
{
    const struct share_acknowledge_request *from = r->msg;
    struct share_fetch_request *q = arena_alloc(&r->mem, sizeof(*q));
    *q = (struct share_fetch_request){.group_id = from->group_id,
                                      .member_id = from->member_id,
                                      .share_session_epoch = from->share_session_epoch,
                                      .is_renew_ack = from->is_renew_ack,
                                      .topics = from->topics,
                                      .topics_n = from->topics_n};
    serve(h, r, q);
}
