// SPDX-License-Identifier: Apache-2.0
//
// A controller as the program of a host. A request that Kafka would not understand, or that the
// model lacks, fails the run.
#include "sim/kafka/controllers.h"

enum { REQUEST_MEMORY_MAX = 1 << 20 };

static const struct route {
    int16_t key, first;
    bool is_forwardable;
    kafka_handler *handle; // NULL: this file has it
} routes[] = {{KAPI_api_versions, 0, false, NULL},
              {KAPI_fetch, 13, false, NULL},
              {KAPI_fetch_snapshot, 0, false, NULL},
              {KAPI_envelope, 0, false, NULL},
              {KAPI_broker_registration, 0, false, kafka_broker_registration},
              {KAPI_broker_heartbeat, 0, false, kafka_broker_heartbeat},
              {KAPI_allocate_producer_ids, 0, false, kafka_allocate_producer_ids},
              {KAPI_alter_partition, 3, false, kafka_alter_partition},
              {KAPI_assign_replicas_to_dirs, 0, false, kafka_assign_replicas_to_dirs},
              {KAPI_create_topics, 2, true, kafka_create_topics},
              {KAPI_delete_topics, 1, true, kafka_delete_topics},
              {KAPI_create_partitions, 0, true, kafka_create_partitions},
              {KAPI_alter_partition_reassignments, 0, true, kafka_alter_partition_reassignments},
              {KAPI_elect_leaders, 0, true, kafka_elect_leaders},
              {KAPI_incremental_alter_configs, 0, true, kafka_incremental_alter_configs},
              {KAPI_describe_quorum, 0, true, kafka_describe_quorum},
              {KAPI_list_partition_reassignments, 0, true, kafka_list_partition_reassignments},
              {KAPI_update_features, 0, true, kafka_update_features}};

enum { ROUTES = sizeof(routes) / sizeof(*routes) };

struct call {
    struct kapi_header header;
    const struct route *route;
    const struct kapi *api;
    void *request, *response;
};

static bool decode(struct controllers *k, struct slice frame, struct call *call)
{
    struct kin in = kin_of(frame);
    *call = (struct call){0};
    kapi_get_header(&in, &call->header);
    int16_t key = call->header.key, version = call->header.version;
    for (size_t i = 0; i < ROUTES; i++) {
        call->route = routes[i].key == key ? &routes[i] : call->route;
    }
    call->api = kapi_find(key);
    if (call->route && version >= call->route->first && version <= call->api->last) {
        call->request = kmsg_make(&k->mem, call->api->request, 1);
        call->response = kmsg_make(&k->mem, call->api->response, 1);
        kmsg_decode(&in, kapi_request_form(call->api, version), REQUEST_MEMORY_MAX, &k->mem,
                    call->request);
    }
    if (!call->request || in.err || kin_left(&in)) {
        report_fail(&k->w->report, "a controller cannot read request %d in version %d", key,
                    version);
        return false;
    }
    return true;
}

static void encode(struct buf *b, const struct call *call)
{
    kapi_put_response_header(b, call->api, call->header.version, call->header.correlation);
    kmsg_encode(b, kapi_response_form(call->api, call->header.version), call->response);
}

static void list_versions(struct controllers *k, struct api_versions_response *a)
{
    a->api_keys = arena_alloc(&k->mem, ROUTES * sizeof(*a->api_keys));
    for (const struct route *r = routes; r < routes + ROUTES; r++) {
        a->api_keys[a->api_keys_n++] =
            (struct api_versions_response_api_key){r->key, r->first, kapi_find(r->key)->last};
    }
}

static void open_envelope(struct controllers *k, const struct envelope_request *q,
                          struct envelope_response *a)
{
    struct call inner;
    struct buf bytes = {0};
    if (!decode(k, q->request_data, &inner)) {
        return;
    }
    if (!inner.route->is_forwardable || q->request_principal.n < 2 ||
        (q->client_host_address.n != 4 && q->client_host_address.n != 16)) {
        report_fail(&k->w->report, "a controller gets an invalid Envelope");
        return;
    }
    inner.route->handle(k, inner.request, inner.response);
    encode(&bytes, &inner);
    a->response_data = arena_copy(&k->mem, buf_slice(&bytes));
    buf_fini(&bytes);
}

// Of the requests that brokers send outside of an Envelope, only CreateTopics has no error code of
// its own.
static void refuse(struct controllers *k, const struct call *call)
{
    if (call->header.key == KAPI_create_topics) {
        const struct create_topics_request *q = call->request;
        struct create_topics_response *a = call->response;
        a->topics = kmsg_make(&k->mem, &kmsg_create_topics_response_topic, q->topics_n);
        for (; a->topics_n < q->topics_n; a->topics_n++) {
            a->topics[a->topics_n].name = q->topics[a->topics_n].name;
            a->topics[a->topics_n].error_code = KERR_NOT_CONTROLLER;
        }
        return;
    }
    const struct kmsg_field *f = kmsg_field(call->api->response, "error_code");
    must(f);
    memcpy((uint8_t *)call->response + f->at, &(int16_t){KERR_NOT_CONTROLLER}, sizeof(int16_t));
}

// Returns false while the response waits. A leader that was replaced holds the request.
static bool write_for(struct controllers *k, struct controller *n, struct kafka_conn *c,
                      const struct call *call)
{
    bool is_active = kafka_believes_to_lead(n) && n->high_watermark >= 0;
    if (!is_active || (c->response.n && c->epoch != n->epoch)) {
        buf_clear(&c->response);
        refuse(k, call);
        return true;
    }
    if (!c->response.n && kafka_leads(k, n)) {
        if (call->header.key == KAPI_envelope) {
            open_envelope(k, call->request, call->response);
        } else {
            call->route->handle(k, call->request, call->response);
        }
        encode(&c->response, call);
        kafka_flush(k);
        c->epoch = n->epoch;
        c->awaited = kafka_log_end(k);
    }
    return c->response.n && c->awaited <= n->high_watermark;
}

static bool answer(struct controllers *k, struct controller *n, struct kafka_conn *c,
                   const struct call *call)
{
    switch (call->header.key) {
    case KAPI_api_versions:
        list_versions(k, call->response);
        return true;
    case KAPI_fetch:
        return kafka_fetch(k, n, c, call->request, call->response);
    case KAPI_fetch_snapshot:
        kafka_fetch_snapshot(k, n, call->request, call->response);
        return true;
    default:
        return write_for(k, n, c, call);
    }
}

static void serve(struct controllers *k, struct controller *n, uint32_t conn)
{
    struct kafka_conn *c = &n->conns[conn];
    struct call call;
    while (c->in.n >= 4 && c->in.n - 4 >= be32_get(c->in.p)) {
        size_t size = be32_get(c->in.p);
        arena_reset(&k->mem);
        if (!decode(k, slice_of(c->in.p + 4, size), &call) || !answer(k, n, c, &call)) {
            return;
        }
        if (!c->response.n) {
            encode(&c->response, &call);
        }
        struct buf frame = {0};
        buf_put_i32(&frame, (int32_t)c->response.n);
        buf_put_slice(&frame, buf_slice(&c->response));
        n->host->env.ops->send(&n->host->env, conn, &frame);
        buf_fini(&frame);
        buf_clear(&c->response);
        buf_consume(&c->in, 4 + size);
        c->until_ns = 0;
    }
}

// ---- the program

static void forget(struct kafka_conn *c)
{
    buf_fini(&c->in);
    buf_fini(&c->response);
    c->until_ns = 0;
}

static enum err start(struct host *h)
{
    struct controller *n = &h->w->kafka->nodes[h->index];
    struct net_addr at = {.port = KAFKA_PORT};
    uint32_t listener;
    h->process = n;
    n->leader = -1;
    n->contact_ns = h->w->now_ns;
    n->patience_ns = faults_up_to(h->w, 1000);
    return h->env.ops->listen(&h->env, &at, ENV_PLAIN, 0, &listener, &at);
}

static void step(struct host *h, const struct env_event *ev)
{
    struct controller *n = h->process;
    if (ev->type == ENV_DATA) {
        buf_put_slice(&n->conns[ev->conn].in, ev->data);
        n->conns_n = ev->conn < n->conns_n ? n->conns_n : ev->conn + 1;
    } else if (ev->type == ENV_CLOSED) {
        forget(&n->conns[ev->conn]);
    }
}

static void turn(struct host *h)
{
    struct controllers *k = h->w->kafka;
    struct controller *n = h->process;
    int64_t next_ns, end;
    do { // a new batch ends the wait of Fetch requests, and needs a timer
        next_ns = kafka_log_turn(k, n);
        end = kafka_log_end(k);
        for (uint32_t conn = 0; conn < n->conns_n; conn++) {
            serve(k, n, conn);
            int64_t until_ns = n->conns[conn].until_ns;
            next_ns = until_ns && until_ns < next_ns ? until_ns : next_ns;
        }
        if (kafka_leads(k, n) && n->high_watermark >= 0) {
            kafka_expire_sessions(k);
            kafka_do_chores(k);
        }
    } while (end != kafka_log_end(k));
    h->env.ops->timer(&h->env, (struct mono){h->env.now.ns + next_ns - h->w->now_ns + 1000});
}

static bool exits(struct host *h, bool *failed)
{
    *failed = false;
    return h->stopping;
}

static void drop(struct host *h, bool power)
{
    struct controller *n = h->process;
    (void)power;
    n->leader = -1;
    while (n->conns_n) {
        forget(&n->conns[--n->conns_n]);
    }
}

void controllers_add(struct world *w, const struct kafka_options *o)
{
    static const struct program program = {start, step, turn, exits, drop, false, NULL};
    struct controllers *k = mem_zalloc(sizeof(*k));
    must(w->hosts_n == 0);
    w->kafka = k;
    w->conf.voters = KAFKA_VOTERS;
    k->w = w;
    k->o = *o;
    for (int i = 0; i < KAFKA_VOTERS; i++) {
        k->nodes[i].host = world_add_host(w, &program);
        k->nodes[i].epoch = 1;
        k->nodes[i].leader = -1;
    }
    kafka_log_init(k);
}

void controllers_free(struct controllers **k)
{
    if (*k) {
        kafka_log_fini(*k);
        arena_fini(&(*k)->mem);
        mem_free(*k);
        *k = NULL;
    }
}

struct kmsg_uuid kafka_new_id(struct world *w)
{
    struct kmsg_uuid id;
    be64_put(id.bytes, rng_next(&w->rng) >> 1 | 1); // Kafka's ids do not begin with a dash
    be64_put(id.bytes + 8, rng_next(&w->rng));
    return id;
}
