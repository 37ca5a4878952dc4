// SPDX-License-Identifier: Apache-2.0
//
// Behind a forwarded port, an advertised address may belong to something else. localhost:9092 is
// often the user's own cluster. So a new connection must tell the same cluster id before it carries
// a request, unless the cluster advertises the address at which it was found.
//
// Two routes may also be swapped. No response names its sender, but a broker describes only its
// own settings. If ACLs forbid that, the broker still refuses what it does not lead or coordinate.
#include "broker/config/setting_table.h"
#include "broker/metadata/topic_config.h"
#include "broker/outbound/client/parts.h"
#include "broker/wire/message.h"

enum { METADATA_VERSION = 4, CONFIGS_VERSION = 1, DECODED_MAX = 1 << 20 };

void kclient_set_routes(struct kclient *c, const struct env_target *routes, size_t n)
{
    c->identity.is_checked = true;
    c->identity.routes = routes;
    c->identity.routes_n = n;
}

static bool is_at(const struct kstation *s, struct slice host, int32_t port)
{
    return s->at.port == port && ksetting_same_word(s->at.host, host);
}

const struct env_target *kidentity_via(const struct kclient *c, const struct kstation *s)
{
    for (size_t i = 0; i < c->identity.routes_n; i++) {
        const struct env_target *route = &c->identity.routes[i];
        if (is_at(s, route->host, route->port)) {
            return route->via;
        }
    }
    return NULL;
}

bool kidentity_lacks_route(const struct kclient *c, const struct kstation *s)
{
    return c->identity.routes_n > 0 && !s->is_bootstrap && !kidentity_via(c, s);
}

void kidentity_advise(const struct kstation *s, struct buf *why)
{
    buf_fmt(why, "; to reach it through a forwarded port, add --via %.*s=localhost:PORT",
            KCLIENT_SHOWN(s->name.name));
}

bool kidentity_learn(struct kclient *c, struct slice cluster_id)
{
    struct buf *known = &c->identity.cluster_id;
    if (cluster_id.n && !known->n) {
        buf_put_slice(known, cluster_id);
    }
    return !cluster_id.n || slice_eq(buf_slice(known), cluster_id);
}

static bool is_in_doubt(const struct kclient *c, const struct kstation *s)
{
    bool is_direct = s->is_bootstrap || s->node < 0;
    for (size_t i = 0; i < c->map.nodes_n; i++) {
        is_direct |= c->map.nodes[i].station->is_bootstrap;
    }
    return c->identity.routes_n > 0 || (c->identity.is_checked && !is_direct);
}

static void ask(struct kpeer *p, int16_t key, int16_t version, const void *msg)
{
    const struct kcluster_api *api = kpeer_api(p, key); // Amazon MSK Serverless has no old versions
    bool has_later = api && api->first > version && api->first <= kapi_find(key)->last;
    struct buf frame = {0};
    kpeer_encode(p, &frame, key, has_later ? api->first : version, msg);
    kpeer_send(p, &frame);
}

static void ask_for_node(struct kpeer *p, int32_t id, struct arena *mem)
{
    struct slice key = SLICE_LIT("broker.id");
    struct describe_configs_request_resource node = {.resource_type = KCONFIG_OF_BROKER,
                                                     .resource_name =
                                                         slice_str(arena_fmt(mem, "%d", id)),
                                                     .configuration_keys = &key,
                                                     .configuration_keys_n = 1};
    ask(p, KAPI_describe_configs, CONFIGS_VERSION,
        &(struct describe_configs_request){.resources = &node, .resources_n = 1});
}

static void on_cluster(struct kclient *c, const struct kstation *s,
                       const struct metadata_response *r, struct arena *mem, struct kpeer *p)
{
    bool has_route = kidentity_via(c, s) != NULL;
    if (!kidentity_learn(c, r->cluster_id)) {
        buf_fmt(&p->why, "leads to another cluster from here (%.*s, not %.*s)",
                KCLIENT_SHOWN(r->cluster_id), KCLIENT_SHOWN(buf_slice(&c->identity.cluster_id)));
        if (!has_route) {
            kidentity_advise(s, &p->why);
        }
        return;
    }
    for (int32_t i = 0; has_route && i < r->brokers_n && kpeer_is_free(p); i++) {
        if (is_at(s, r->brokers[i].host, r->brokers[i].port)) {
            ask_for_node(p, r->brokers[i].node_id, mem);
        }
    }
}

static void on_node(const struct describe_configs_response *r, struct buf *why)
{
    if (r->results_n > 0 && r->results->error_code == KERR_INVALID_REQUEST) {
        buf_fmt(why, "leads to another broker; forward each port to the broker that --via names");
    }
}

void kidentity_step(struct kclient *c, const struct kstation *s, enum kproof *asked,
                    struct slice body, struct kpeer *p)
{
    if (*asked == KPROOF_NONE) {
        if (is_in_doubt(c, s)) {
            *asked = KPROOF_CLUSTER;
            ask(p, KAPI_metadata, METADATA_VERSION, &(struct metadata_request){0});
        }
        return;
    }
    struct arena mem = {0};
    struct kin in = kin_of(body);
    bool is_of_node = *asked == KPROOF_NODE;
    const void *r = kmessage_get_response(&in, is_of_node ? KAPI_describe_configs : KAPI_metadata,
                                          p->version, DECODED_MAX, &mem);
    *asked = KPROOF_NODE;
    if (!r) {
        buf_fmt(&p->why, "has sent a response that is malformed");
    } else if (is_of_node) {
        on_node(r, &p->why);
    } else {
        on_cluster(c, s, r, &mem, p);
    }
    arena_fini(&mem);
}
