// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
#include "broker/auth/auth.h"
#include "broker/metadata/brokers.h"
#include "broker/outbound/client/parts.h"
#include "broker/outbound/peer/pool.h"

struct kclient *kclient_new(const struct kclient_options *o)
{
    struct kclient *c = mem_zalloc(sizeof(*c));
    c->peers = o->peers;
    c->loop = o->peers->loop;
    c->id = mem_strdup(o->client_id);
    c->as = *o->as;
    c->as.client_id = slice_str(c->id);
    c->timeout_ms = o->timeout_ms;
    TAILQ_INIT(&c->jobs);
    klinks_init(c);
    kmap_init(c);
    for (size_t i = 0; i < o->bootstrap_n; i++) {
        klinks_station(c, o->bootstrap[i].host, o->bootstrap[i].port)->is_bootstrap = true;
    }
    c->home = TAILQ_FIRST(&c->links.stations);
    return c;
}

struct kclient *kclient_new_own(struct kpeers *peers, const char *client_id, int32_t timeout_ms)
{
    const struct kmetadata *meta = peers->meta;
    const struct kcluster_broker *self = meta->ready ? kbrokers_find(meta, meta->self.id) : NULL;
    const struct kcluster_endpoint *at =
        self ? kbrokers_endpoint(meta, self, peers->set->inter) : NULL;
    if (!at) {
        return NULL;
    }
    struct env_target own = {.host = at->host, .port = (uint16_t)at->port};
    return kclient_new(&(struct kclient_options){.peers = peers,
                                                 .as = &peers->auth->own,
                                                 .bootstrap = &own,
                                                 .bootstrap_n = 1,
                                                 .client_id = client_id,
                                                 .timeout_ms = timeout_ms});
}

void kclient_free(struct kclient **c)
{
    if (*c) {
        kdecoding_free(&(*c)->decoding);
        kmap_fini(*c);
        klinks_fini(*c);
        buf_fini(&(*c)->identity.cluster_id);
        mem_free((*c)->id);
        mem_free(*c);
        *c = NULL;
    }
}

struct kloop *kclient_loop(const struct kclient *c)
{
    return c->loop;
}
