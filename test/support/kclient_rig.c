// SPDX-License-Identifier: Apache-2.0
#include "test/support/kclient_rig.h"

#include <stdio.h>

#include "base/mem.h"
#include "broker/outbound/client/job.h"

#define MAKE(type, n) ((struct type *)kmsg_make(mem, &kmsg_##type, n))

// ---- responses

static void fill_versions(const struct krig_node *n, struct api_versions_response *a,
                          struct arena *mem)
{
    a->api_keys = MAKE(api_versions_response_api_key, KRIG_KEYS);
    for (int16_t key = 0; key < (int16_t)KRIG_KEYS; key++) {
        const struct kapi *api = kapi_find(key);
        if (api && (!n->lacks || key != n->lacks)) {
            bool is_old = n->last_version && n->last_version < api->last;
            a->api_keys[a->api_keys_n++] = (struct api_versions_response_api_key){
                key, api->first, is_old ? n->last_version : api->last};
        }
    }
}

static void fill_metadata(const struct kclient_rig *r, const struct metadata_request *q,
                          struct metadata_response *a, struct arena *mem)
{
    must(!q->allow_auto_topic_creation);
    a->controller_id = r->controller;
    a->brokers = MAKE(metadata_response_broker, KRIG_NODES);
    for (int32_t id = KRIG_NODES - 1; id > 0; id--) {
        if (!r->nodes[id].is_hidden) {
            a->brokers[a->brokers_n++] = (struct metadata_response_broker){
                .node_id = id, .host = SLICE_LIT("h"), .port = r->advertised_port + id};
        }
    }
    a->topics = MAKE(metadata_response_topic, a->topics_n = q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct metadata_response_topic *t = &a->topics[i];
        t->name = q->topics[i].name;
        t->error_code = slice_eq_str(t->name, "missing") ? KERR_UNKNOWN_TOPIC_OR_PARTITION : 0;
        t->partitions = MAKE(metadata_response_partition, t->partitions_n = t->error_code ? 0 : 2);
        for (int32_t j = 0; j < t->partitions_n; j++) {
            t->partitions[j].partition_index = 1 - j;
            t->partitions[j].leader_id = r->leaders[1 - j];
        }
    }
}

static void fill_coordinator(const struct kclient_rig *r, struct find_coordinator_response *a,
                             struct arena *mem)
{
    a->error_code = r->coordinator < 0 ? KERR_COORDINATOR_NOT_AVAILABLE : 0;
    a->node_id = r->coordinator;
    a->host = SLICE_LIT("h");
    a->port = r->advertised_port + r->coordinator;
    a->coordinators = MAKE(find_coordinator_response_coordinator, a->coordinators_n = 1);
    *a->coordinators = (struct find_coordinator_response_coordinator){
        .node_id = a->node_id, .host = a->host, .port = a->port, .error_code = a->error_code};
}

// The offset is the node's id plus the request's timestamp. The topics are in reverse order.
static void fill_offsets(const struct kclient_rig *r, int32_t id,
                         const struct list_offsets_request *q, struct list_offsets_response *a,
                         struct arena *mem)
{
    a->topics = MAKE(list_offsets_response_topic, a->topics_n = q->topics_n);
    for (int32_t i = 0; i < q->topics_n; i++) {
        struct list_offsets_response_topic *t = &a->topics[q->topics_n - 1 - i];
        t->name = q->topics[i].name;
        t->partitions =
            MAKE(list_offsets_response_partition, t->partitions_n = q->topics[i].partitions_n);
        for (int32_t j = 0; j < t->partitions_n; j++) {
            const struct list_offsets_request_partition *p = &q->topics[i].partitions[j];
            t->partitions[j].partition_index = p->partition_index;
            t->partitions[j].offset = id + p->timestamp;
            t->partitions[j].error_code =
                r->leaders[p->partition_index & 1] == id ? 0 : KERR_NOT_LEADER_OR_FOLLOWER;
        }
    }
}

static void fill(struct kclient_rig *r, int32_t id, int16_t key, const void *q, void *a,
                 struct arena *mem)
{
    if (key == KAPI_api_versions) {
        fill_versions(&r->nodes[id], a, mem);
    } else if (key == KAPI_metadata) {
        fill_metadata(r, q, a, mem);
    } else if (key == KAPI_find_coordinator) {
        fill_coordinator(r, a, mem);
    } else if (key == KAPI_list_offsets) {
        fill_offsets(r, id, q, a, mem);
    } else if (key == KAPI_describe_groups) {
        struct describe_groups_response *g = a;
        g->groups = kmsg_make(mem, kmsg_field(&kmsg_describe_groups_response, "groups")->type,
                              g->groups_n = 1);
        g->groups->error_code = id != r->coordinator ? KERR_NOT_COORDINATOR
                                : r->loading-- > 0   ? KERR_COORDINATOR_LOAD_IN_PROGRESS
                                                     : 0;
    } else if (key == KAPI_create_topics) {
        struct create_topics_response *t = a;
        t->topics = MAKE(create_topics_response_topic, t->topics_n = 1);
        t->topics->error_code = id == r->controller ? 0 : KERR_NOT_CONTROLLER;
    }
}

// ---- nodes

static int16_t respond(struct kclient_rig *r, int32_t id, struct slice request, struct buf *out);

static void open_envelope(struct kclient_rig *r, int32_t id, const struct envelope_request *q,
                          struct envelope_response *a, struct arena *mem)
{
    struct kin in = kin_of(q->request_principal);
    struct default_principal_data who;
    must(kin_i16(&in) == 0);
    kmsg_decode(&in, (struct kmsg_form){&kmsg_default_principal_data, 0, true}, 0, mem, &who);
    must(q->client_host_address.n == 4);
    const uint8_t *ip = q->client_host_address.p;
    snprintf(r->principal, sizeof(r->principal), "%.*s:%.*s@%u.%u.%u.%u", SLICE_ARG(who.type),
             SLICE_ARG(who.name), ip[0], ip[1], ip[2], ip[3]);
    struct buf inner = {0};
    respond(r, id, q->request_data, &inner);
    a->response_data = arena_copy(mem, buf_slice(&inner));
    buf_fini(&inner);
}

// Returns the key.
static int16_t respond(struct kclient_rig *r, int32_t id, struct slice request, struct buf *out)
{
    struct arena mem = {0};
    struct kin in = kin_of(request);
    struct kapi_header h;
    kapi_get_header(&in, &h);
    const struct kapi *api = kapi_find(h.key);
    void *q = kmsg_make(&mem, api->request, 1), *a = kmsg_make(&mem, api->response, 1);
    kmsg_decode(&in, kapi_request_form(api, h.version), SIZE_MAX, &mem, q);
    must(!in.err && !kin_left(&in));
    if (h.key < KRIG_KEYS) { // Reeve's own requests are not counted
        r->nodes[id].requests[h.key]++;
    }
    r->nodes[id].version = h.version;
    if (h.key == KAPI_envelope) {
        open_envelope(r, id, q, a, &mem);
    }
    fill(r, id, h.key, q, a, &mem);
    if (r->edit) {
        r->edit(h.key, q, a, &mem);
    }
    kapi_put_response_header(out, api, h.version, h.correlation);
    kmsg_encode(out, kapi_response_form(api, h.version), a);
    arena_fini(&mem);
    return h.key;
}

static void deliver(struct kclient_rig *r, struct env_event ev)
{
    must(kpeers_on_event(&r->peers, &ev));
}

// Returns whether anything has happened.
static bool serve(struct kclient_rig *r, uint32_t conn)
{
    struct fake_conn *c = &r->f->net.conns[conn];
    struct krig_node *n = &r->nodes[r->node_of[conn]];
    if (c->closing || n->is_down) {
        fake_net_gone(&r->f->net, conn);
        deliver(r, (struct env_event){.type = ENV_CLOSED, .conn = conn});
        return true;
    }
    if (n->hangs || !c->sent.n || (r->holds_fetches && be16_get(c->sent.p + 4) == KAPI_fetch)) {
        return false;
    }
    must(be32_get(c->sent.p) == c->sent.n - 4);
    struct buf out = {0};
    buf_put_i32(&out, 0);
    int16_t key = respond(r, r->node_of[conn], slice_skip(buf_slice(&c->sent), 4), &out);
    be32_put(out.p, (uint32_t)out.n - 4);
    buf_clear(&c->sent);
    if (n->closes_at && key == n->closes_at) {
        c->closing = true;
    } else {
        struct slice data = n->garbles && key == n->garbles ? n->garbage : buf_slice(&out);
        deliver(r, (struct env_event){.type = ENV_DATA, .conn = conn, .data = data});
    }
    buf_fini(&out);
    return true;
}

static void answer_dial(struct kclient_rig *r, struct fake_dial *d)
{
    int32_t id = d->port - KRIG_PORT;
    struct env_event ev = {.type = ENV_DIAL_FAILED,
                           .dialed = {d->dial, ERR_REFUSED, "connection refused"}};
    d->open = false;
    if (id > 0 && id < KRIG_NODES && !r->nodes[id].is_down) {
        ev.type = ENV_DIALED;
        ev.conn = fake_net_conn(&r->f->net);
        r->node_of[ev.conn] = id;
    }
    deliver(r, ev);
}

static bool run_nodes(struct kclient_rig *r)
{
    bool any = false;
    for (uint32_t i = 0; i < FAKE_CONNS; i++) {
        any |= r->f->net.conns[i].used && serve(r, i);
    }
    for (size_t i = 0; i < FAKE_DIALS; i++) {
        if (r->f->net.dials[i].open) {
            answer_dial(r, &r->f->net.dials[i]);
            any = true;
        }
    }
    return any;
}

int64_t kclient_rig_run(struct kclient_rig *r, const bool *is_done, int64_t ms)
{
    struct env *env = &r->f->env;
    struct mono began = env->now, end = mono_add_ms(began, ms), at;
    for (;;) {
        kloop_fire_timers(&r->loop);
        if ((is_done && *is_done) || env->now.ns >= end.ns) {
            return mono_diff_ms(env->now, began);
        }
        struct env_job *job = r->holds_jobs ? NULL : fake_env_run_work(r->f, ENV_WORK_COMPUTE, 0);
        if (job) {
            must(kjob_on_done(r->client, job));
        } else if (!run_nodes(r)) {
            env->now = ktimers_next(&r->loop.timers, &at) && at.ns < end.ns ? at : end;
        }
    }
}

int kclient_rig_count(const struct kclient_rig *r, int16_t key)
{
    return r->nodes[1].requests[key] + r->nodes[2].requests[key] + r->nodes[3].requests[key];
}

// ---- life

struct kclient_rig *kclient_rig_new(const char *bootstrap)
{
    struct kclient_rig *r = mem_alloc(sizeof(*r));
    *r = (struct kclient_rig){.f = fake_env_new(1),
                              .controller = 1,
                              .coordinator = 2,
                              .leaders = {2, 3},
                              .advertised_port = KRIG_PORT};
    struct env *env = r->loop.env = r->auth.env = &r->f->env;
    r->set.is_client = true;
    r->peers = (struct kpeers){.env = env, .loop = &r->loop, .set = &r->set, .auth = &r->auth};
    struct env_target to[KRIG_NODES];
    size_t n = 0;
    for (; bootstrap[n]; n++) {
        to[n] = (struct env_target){.host = SLICE_LIT("h"),
                                    .port = (uint16_t)(KRIG_PORT + bootstrap[n] - '0')};
    }
    const struct kdial_profile as = {.is_outsider = true};
    r->client = kclient_new(&(struct kclient_options){&r->peers, &as, to, n, "test", 15000});
    return r;
}

void kclient_rig_free(struct kclient_rig **rig)
{
    struct kclient_rig *r = *rig;
    kclient_close(r->client);
    kclient_rig_run(r, NULL, 1);
    must(kclient_is_closed(r->client));
    must(!fake_net_conns(&r->f->net));
    kclient_free(&r->client);
    must(!r->loop.timers.n);
    ktimers_fini(&r->loop.timers);
    fake_env_free(&r->f);
    mem_free(r);
    *rig = NULL;
}
