// SPDX-License-Identifier: Apache-2.0
#include "base/mem.h"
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
