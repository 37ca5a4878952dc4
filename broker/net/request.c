// SPDX-License-Identifier: Apache-2.0
//
// Decodes a frame and finds the handler of its request, and encodes the handler's answer.
#include "base/mem.h"
#include "broker/metadata/brokers.h"
#include "broker/net/authorize.h"
#include "broker/net/net.h"
#include "broker/net/split.h"
#include "broker/store/store.h"

// About what a handler allocates for one element of a request, the decoded element included.
enum { ITEM_BYTES = 256 };

static const struct kroute *find(const struct knet *net, int16_t key)
{
    for (size_t i = 0; i < net->routes_n; i++) {
        if (net->routes[i].key == key) {
            return &net->routes[i];
        }
    }
    return NULL;
}

// ApiVersions is the one request that may come in any version: its answer tells the right one.
static bool take_route(struct krequest *r, struct buf *why)
{
    const struct kapi_header *h = &r->head;
    r->route = find(r->net, h->key);
    r->api = kapi_find(h->key);
    if (!r->route) {
        buf_fmt(why, "it asks for the API with key %d, which is not offered", h->key);
        return false;
    }
    if (h->version < r->route->first || h->version > r->route->last) {
        r->too_new = h->key == KAPI_api_versions;
        buf_fmt(why, "it asks for version %d of %s, which is not offered", h->version,
                r->api->name);
        return r->too_new;
    }
    return true;
}

struct krequest *krequest_new(struct knet *net, struct buf *frame, struct buf *why)
{
    struct krequest *r = mem_zalloc(sizeof(*r));
    r->net = net;
    r->handlers = net->handlers;
    r->frame = *frame;
    *frame = (struct buf){0};
    struct kin in = kin_of(buf_slice(&r->frame));
    kapi_get_header(&in, &r->head);
    r->body_at = r->frame.n - kin_left(&in);
    if (in.err == ERR_LIMIT) {
        buf_fmt(why, "its request has too many tagged fields (" KLIMIT_NAME(HEADER_TAGS) ")");
    } else if (in.err) {
        buf_fmt(why, "it sends something else than Kafka's requests");
    } else if (take_route(r, why)) {
        return r;
    }
    krequest_free(net, &r);
    return NULL;
}

void krequest_free(struct knet *net, struct krequest **r)
{
    for (int32_t i = 0; i < (*r)->files_n; i++) {
        kreads_close(&net->store->reads, &(*r)->files[i]);
    }
    kreceiver_recycle(&net->receiver, &(*r)->frame);
    kmemory_release(net, *r);
    ksplit_free(net, &(*r)->split);
    buf_fini(&(*r)->out);
    arena_fini(&(*r)->mem);
    mem_free(*r);
    *r = NULL;
}

void *krequest_make(struct krequest *r, const struct kmsg_struct *type, int32_t n)
{
    return kmsg_make(&r->mem, type, n);
}

static void end(struct knet *net, struct krequest *r)
{
    must(r->state == KREQUEST_BEGUN);
    r->state = KREQUEST_DONE;
    krequest_count_time(net, r);
    if (r->conn) {
        kconn_on_response(net, r->conn);
    } else {
        krequest_free(net, &r);
    }
}

// ---- requests

bool krequest_is_follower_fetch(const struct krequest *r)
{
    const struct fetch_request *q = r->msg;
    return r->head.key == KAPI_fetch && (q->replica_id >= 0 || q->replica_state.replica_id >= 0);
}

// Kafka's controller names all partitions of the cluster in one request.
static bool is_of_controller(struct knet *net, const struct krequest *r)
{
    int16_t key = r->head.key;
    return (key == KAPI_leader_and_isr || key == KAPI_update_metadata ||
            key == KAPI_stop_replica) &&
           kbrokers_have_kafka_controller(net->meta) &&
           krequest_may(r, KACL_CLUSTER, KACL_CLUSTER_NAME, KACL_CLUSTER_ACTION);
}

// False: the connection is closed.
static bool decode(struct knet *net, struct krequest *r)
{
    static const char *const faults[] = {
        [KMSG_NO_EXCESS] = "is malformed",
        [KMSG_STRING_EXCESS] = "has a string that is too long (" KLIMIT_NAME(STRING_BYTES) ")",
        [KMSG_MEMORY_EXCESS] = "has too many elements (" KLIMIT_NAME(CONTROLLER_ARRAY_BYTES) ")",
        [KMSG_ITEMS_EXCESS] = "has too many elements (" KLIMIT_NAME(REQUEST_ITEMS) ")",
        [KMSG_TEXT_EXCESS] = "has too much text (" KLIMIT_NAME(REQUEST_TEXT_BYTES) ")",
        [KMSG_KEYS_EXCESS] =
            "has too many elements below long names (" KLIMIT_NAME(REQUEST_KEY_BYTES) ")"};
    struct kmsg_allowance left = {SIZE_MAX, KLIMIT_REQUEST_ITEMS, KLIMIT_REQUEST_TEXT_BYTES,
                                  KLIMIT_REQUEST_KEY_BYTES};
    bool is_data = r->head.key == KAPI_produce || r->head.key == KAPI_fetch;
    if (is_data) {
        left.items = KLIMIT_DATA_ITEMS;
    } else if (is_of_controller(net, r)) {
        left.memory = KLIMIT_CONTROLLER_ARRAY_BYTES;
        left.items = left.key_bytes = SIZE_MAX;
    }
    size_t items = left.items;
    struct kmsg_form form = kapi_request_form(r->api, r->head.version);
    struct kin in = kin_of(slice_skip(buf_slice(&r->frame), r->body_at));
    r->msg = arena_zalloc(&r->mem, form.type->size);
    enum kmsg_excess excess = kmsg_decode_within(&in, form, &left, &r->mem, r->msg);
    if (in.err) {
        kconn_refuse(net, r->conn, "its request %s, version %d, %s", r->api->name, r->head.version,
                     is_data && excess == KMSG_ITEMS_EXCESS
                         ? "has too many elements (" KLIMIT_NAME(DATA_ITEMS) ")"
                         : faults[excess]);
        return false;
    }
    kmemory_hold(net, r, (items - left.items) * ITEM_BYTES);
    r->split = ksplit_new(r);
    return true;
}

void krequest_serve(struct knet *net, struct krequest *r)
{
    bool is_sound = r->msg || r->too_new || decode(net, r);
    // A producer that expects a response sends its records again on another connection.
    if (!is_sound || (r->conn->is_gone && ((const struct produce_request *)r->msg)->acks != 0)) {
        end(net, r);
        return;
    }
    if (r->split) {
        ksplit_begin_part(r);
    }
    if (kauthorize_request(net, r)) {
        r->route->serve(r->handlers, r);
    }
}

// ---- responses

static void refuse_too_large(struct knet *net, const struct krequest *r)
{
    kconn_refuse(net, r->conn, "the response to its request %s is too large (%s)", r->api->name,
                 KLIMIT_NAME(RESPONSE_BYTES));
}

// False: it is too large.
static bool encode(struct krequest *r, const void *answer)
{
    // One batch may be larger than any limit, and a consumer must get past it.
    size_t max = r->head.key == KAPI_fetch ? INT32_MAX : KLIMIT_RESPONSE_BYTES;
    int16_t version = r->too_new ? 0 : r->head.version;
    size_t *gaps = r->gaps = arena_alloc(&r->mem, ((size_t)r->files_n + 1) * sizeof(*gaps));
    buf_put_i32(&r->out, 0);
    kapi_put_response_header(&r->out, r->api, version, r->head.correlation);
    if (!kmsg_encode_with_gaps(&r->out, kapi_response_form(r->api, version), answer, max, gaps)) {
        return false;
    }
    size_t n = r->out.n - 4;
    if (r->split && r->split->elements.n) {
        r->split->at = gaps[0];
        n += r->split->elements.n;
    }
    for (int32_t i = 0; i < r->files_n; i++) {
        n += r->files[i].n;
    }
    be32_put(r->out.p, (uint32_t)n);
    return true;
}

// Nearly every answer says how long the client has to wait.
static void put_wait(const struct krequest *r, const void *answer, int32_t ms)
{
    const struct kmsg_struct *type = kapi_response_form(r->api, r->head.version).type;
    const struct kmsg_field *f = kmsg_field(type, "throttle_time_ms");
    if (f) {
        memcpy((uint8_t *)(uintptr_t)answer + f->at, &ms, sizeof(ms));
    }
}

static void respond(struct knet *net, struct krequest *r, const void *answer)
{
    if (!encode(r, answer)) {
        refuse_too_large(net, r);
        return;
    }
    int32_t wait_ms = kquotas_on_response(net, r);
    if (wait_ms && !r->too_new) {
        put_wait(r, answer, wait_ms);
        buf_clear(&r->out);
        encode(r, answer);
    }
    kmemory_admit_response(net, r, r->out.n);
    kmemory_hold_response(net, r);
}

void krequest_respond(struct krequest *r, const void *answer)
{
    struct knet *net = r->net;
    void *a = (void *)(uintptr_t)answer;
    r->cancel = NULL;
    if (!r->conn || r->conn->closing) {
        end(net, r);
        return;
    }
    kauthorize_response(net, r, a);
    krequest_count_errors(net, r, a);
    switch (r->split ? ksplit_end_part(net, r, a) : KSPLIT_COMPLETE) {
    case KSPLIT_MORE:
        kmemory_admit_response(net, r, r->split->elements.n);
        kconn_on_part(net, r->conn, r);
        return;
    case KSPLIT_TOO_LARGE:
        refuse_too_large(net, r);
        break;
    case KSPLIT_COMPLETE:
        respond(net, r, a);
    }
    end(net, r);
}

void krequest_end_silently(struct krequest *r, bool fail)
{
    struct knet *net = r->net;
    if ((fail || r->denied) && r->conn) {
        kconn_close(net, r->conn);
    }
    kquotas_on_response(net, r);
    end(net, r);
}
